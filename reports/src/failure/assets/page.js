// Holds the view, and handles keys, the pointer and the address.

const element = (id) => document.getElementById(id);
const articles = [...document.querySelectorAll("article")];
const [stage, help] = [element("stage"), document.querySelector("dialog")];
const unpacked = new Map();

// The open run, its element, the visible times, and their drawing.
let run, article, span, diagram;
// The selected event. It is undefined only if the run has no events.
let selected;
// The events that pass the search and the kind filter, or null if neither is set.
let matches = null;
let addressTimer;

const isShown = (lane) => lane.isShown || element("lanes").checked;

function draw() {
  const kind = element("kind").value;
  const isMatch = (index) => !matches || matches.has(run.events[index]);
  diagram = new Diagram(run, {
    span,
    knots: element("stretch").checked ? run.knots : { times: [0, 1], positions: [0, 1] },
    lanes: run.lanes.filter((lane) => isShown(lane) || lane.index === selected?.lane),
    width: stage.clientWidth,
    height: stage.clientHeight,
    accepts: (it) => (!kind || it.kind === kind) && (isMatch(it.handled) || isMatch(it.producer)),
  });
  for (const layer of stage.children) layer.style.height = `${diagram.bottom + AXIS}px`;
  element("diagram").classList.toggle("all-coloured", !element("past").checked);
  element("diagram").innerHTML = diagram.shapes + diagram.texts;
  element("cursor").innerHTML = diagram.cursor(selected);
  element("overview").innerHTML = diagram.overview();
  const hidden = run.lanes.length - diagram.lanes.length;
  const omitted = [
    hidden && `${hidden} of ${run.lanes.length} lanes`,
    diagram.omitted && `${diagram.omitted} arrows (zoom in)`,
  ].filter(Boolean).join(", ");
  element("omitted").textContent = omitted && `Hidden: ${omitted}`;
}

function show(times, isStretched) {
  span = times;
  element("stretch").checked = isStretched;
  draw();
}

// Moves the view, unless that would lose sight of the run.
function move(start, end) {
  if (end < 0 || start > run.end || end - start < 100 || end - start > 3 * run.end + 1e8) return;
  span = [start, end];
  draw();
}

const pan = (pixels, from = diagram) => move(...from.edges.map((x) => from.time(x + pixels)));
const middle = () => (diagram.left + diagram.right) / 2;

function zoom(factor, x) {
  x ??= selected && diagram.shows(selected.time) ? diagram.x(selected.time) : middle();
  move(...diagram.edges.map((edge) => diagram.time(x + (edge - x) / factor)));
}

function inspect(limit) {
  // A client has no state, but the state of the host that replied explains the reply.
  const reply = run.lanes[selected.lane].isClient && selected.received;
  const subject = reply ? run.events[reply.producer] : selected;
  const [changes, state] = describeState(run, subject, limit);
  const name = escapeHtml(run.lanes[subject.lane].name);
  const moment = reply ? "when it replied" : "afterwards";
  element("event").innerHTML = describeEvent(run, selected, limit);
  element("changes").innerHTML = `<h2>Changes on ${name}</h2>${changes}`;
  element("state").innerHTML = `<h2>State of ${name} ${moment}</h2>${state}`;
}

// Scrolls a panel to one of its parts. `scrollIntoView` would also move the page.
function reveal(panel, part) {
  if (!part) return;
  const [outer, inner] = [panel.getBoundingClientRect(), part.getBoundingClientRect()];
  panel.scrollTop += clamp(0, inner.bottom - outer.bottom, inner.top - outer.top);
}

function mark(event) {
  selected = event;
  if (!diagram.shows(event.time)) pan(diagram.x(event.time) - middle());
  if (!diagram.centres[event.lane]) draw();
  element("cursor").innerHTML = diagram.cursor(event);
  inspect(LINES_MAX);
  for (const step of article.querySelectorAll(".steps button")) {
    step.setAttribute("aria-current", Number(step.dataset.event) === event.index);
  }
  reveal(stage, stage.querySelector(".selected"));
}

function select(event) {
  if (!event) return;
  mark(event);
  reveal(article.querySelector(".steps"), article.querySelector('[aria-current="true"]'));
  // Events that one fault causes share a number, so the address also names the host.
  const moment = new URLSearchParams({ event: event.number, host: run.lanes[event.lane].name });
  // Browsers reject rapid changes of the address, as from a key that is held down.
  clearTimeout(addressTimer);
  addressTimer = setTimeout(() => history.replaceState(null, "", `#${article.id}&${moment}`), 100);
}

const isListed = (event) => (matches ? matches.has(event) : isShown(run.lanes[event.lane]));
const isStep = (event) => run.steps.some((step) => step.event === event.index);
const isOnLane = (event) => event.lane === selected.lane && (!matches || matches.has(event));

function neighbour(direction, accepts) {
  let index = selected?.index + direction;
  while (run.events[index] && !accepts(run.events[index])) index += direction;
  return run.events[index];
}

function filter() {
  const kind = element("kind").value;
  const words = element("search").value.toLowerCase().split(" ").filter(Boolean);
  // A lost message has no event of its own, so the event that produced it matches.
  const hasKind = (event) => !kind || event.kind === kind ||
    event.produced?.some((message) => message.kind === kind && message.handled < 0);
  const passes = (event) => hasKind(event) && words.every((it) => searchText(event).includes(it));
  matches = kind || words.length ? new Set(run.events.filter(passes)) : null;
  element("matches").textContent = matches ? `${matches.size} found` : "";
}

const actions = {
  decisive: () => show([run.knots.times[0], run.knots.times.at(-1)], true),
  whole: () => show([-0.02 * run.end, 1.03 * run.end + 1000], false),
  zoomIn: () => zoom(2),
  zoomOut: () => zoom(0.5),
  previous: () => select(neighbour(-1, isListed)),
  next: () => select(neighbour(1, isListed)),
  expand: () => inspect(Infinity),
  help: () => help.showModal(),
  closeHelp: () => help.close(),
  async copy(button) {
    // If the browser denies access to the clipboard, the command is at least selected.
    getSelection().selectAllChildren(button.previousSibling);
    await navigator.clipboard.writeText(button.previousSibling.textContent);
    button.textContent = "Copied";
    setTimeout(() => (button.textContent = "Copy"), 1500);
  },
};

const keys = {
  ArrowLeft: (isShifted) => select(neighbour(-1, isShifted ? isOnLane : isListed)),
  ArrowRight: (isShifted) => select(neighbour(1, isShifted ? isOnLane : isListed)),
  ArrowUp: () => select(neighbour(-1, isStep)),
  ArrowDown: () => select(neighbour(1, isStep)),
  c: () => select(run.events[selected?.cause]),
  p: () => element("past").click(),
  t: () => element("stretch").click(),
  a: () => element("lanes").click(),
  0: actions.decisive,
  9: actions.whole,
  "+": actions.zoomIn,
  "=": actions.zoomIn,
  "-": actions.zoomOut,
  ",": () => pan(-diagram.right / 4),
  ".": () => pan(diagram.right / 4),
  "/": () => element("search").focus(),
  "?": actions.help,
};

function onKey(press) {
  const { key, target, shiftKey } = press;
  const scrolls = target.matches("section, dd") && ["ArrowUp", "ArrowDown"].includes(key);
  if (press.ctrlKey || press.metaKey || press.altKey || help.open || scrolls) return;
  if (!target.matches("#search, #kind")) {
    if (!keys[key]) return;
    keys[key](shiftKey);
  } else if (key === "Escape") {
    stage.focus();
  } else if (key === "Enter" && target.id === "search") {
    const wrapped = shiftKey ? run.events.findLast(isListed) : run.events.find(isListed);
    select(neighbour(shiftKey ? -1 : 1, isListed) ?? wrapped);
  } else {
    return;
  }
  press.preventDefault();
}

function onClick({ target }) {
  const control = target.closest("button");
  if (control?.dataset.action) actions[control.dataset.action](control);
  if (control?.dataset.event) select(run.events[control.dataset.event]);
}

function nearestEvent({ clientX, clientY }) {
  const { left, top } = element("diagram").getBoundingClientRect();
  let [nearest, least] = [undefined, 40];
  for (const event of run.events.filter((it) => diagram.shows(it.time) && isListed(it))) {
    const [x, y] = [left + diagram.x(event.time), top + diagram.centres[event.lane]];
    const distance = Math.hypot(x - clientX, y - clientY);
    if (distance < least) [nearest, least] = [event, distance];
  }
  return nearest;
}

// A drag pans, and a click selects.
function onPointerDown(down) {
  if (down.button !== 0 || down.target === stage) return;
  const [origin, badge] = [diagram, down.target.closest("[data-event]")];
  let isDrag = false;
  stage.setPointerCapture(down.pointerId);
  stage.onpointermove = ({ clientX }) => {
    isDrag ||= Math.abs(clientX - down.clientX) > 4;
    if (isDrag) pan(down.clientX - clientX, origin);
  };
  stage.onpointerup = () => {
    if (!isDrag) select(badge ? run.events[badge.dataset.event] : nearestEvent(down));
  };
  stage.onlostpointercapture = () => (stage.onpointermove = stage.onpointerup = null);
}

const stageX = (pointer) => pointer.clientX - stage.getBoundingClientRect().left;

function onWheel(wheel) {
  if (wheel.ctrlKey) zoom(2 ** clamp(-wheel.deltaY / 100, -0.5, 0.5), stageX(wheel));
  else if (Math.abs(wheel.deltaX) > Math.abs(wheel.deltaY)) pan(wheel.deltaX);
  else return;
  wheel.preventDefault();
}

function onOverview(pointer) {
  const time = interpolate(diagram.edges, [0, run.end], stageX(pointer));
  if (pointer.buttons === 1) pan(diagram.x(time) - middle());
}

async function openRun(wanted) {
  if (!unpacked.has(wanted)) unpacked.set(wanted, unpack(wanted.querySelector("script").text));
  [run, article, selected] = [await unpacked.get(wanted), wanted, undefined];
  for (const other of articles) other.hidden = other !== article;
  document.body.classList.add("live");
  article.querySelector("header").after(element("explorer"));
  element("legend").innerHTML = article.querySelector("template").innerHTML;
  const kinds = [...new Set(run.events.concat(run.messages).map((it) => it.kind))].sort();
  const options = kinds.map((kind) => new Option(kind, kind));
  element("kind").replaceChildren(new Option("All kinds", ""), ...options);
  const steps = article.querySelector(".steps");
  const overflows = steps.querySelector("ol").offsetHeight + 24 > steps.clientHeight;
  if (overflows) steps.querySelector("input").checked = false;
  filter();
  actions.decisive();
}

async function openAddress() {
  clearTimeout(addressTimer);
  const address = new URLSearchParams(location.hash.slice(1));
  const wanted = articles.find(({ id }) => address.has(id)) ?? articles[0];
  if (wanted !== article) await openRun(wanted);
  const number = parseInt(address.get("event"));
  const named = run.events.filter((event) => event.number === number);
  const event = named.find(({ lane }) => run.lanes[lane].name === address.get("host")) ??
    named[0] ?? run.events.at(run.violation ?? run.steps.at(-1)?.event ?? -1);
  if (event) mark(event);
}

// A page that lies beside its failure file knows the folder of that file.
if (location.protocol === "file:") {
  const [, folder, name] = decodeURIComponent(location.pathname).match(/^(.*\/)(.*?)(\.html)?$/);
  const quoted = /^[\w./-]*$/.test(folder) ? folder : `'${folder.replaceAll("'", "'\\''")}'`;
  for (const code of document.querySelectorAll(".command code")) {
    const [head, ...tail] = code.textContent.split(` failures/${name}.`);
    // Inside another quoted word, the folder's quotes would end the quoting.
    if (tail.length === 1 && !head.includes("'")) {
      code.textContent = `${head} ${quoted}${name}.${tail[0]}`;
    }
  }
}

await openAddress();
addEventListener("hashchange", openAddress);
addEventListener("keydown", onKey);
addEventListener("click", onClick);
stage.addEventListener("pointerdown", onPointerDown);
stage.addEventListener("wheel", onWheel, { passive: false });
element("overview").onpointerdown = element("overview").onpointermove = onOverview;
element("switches").oninput = draw;
element("tools").oninput = () => {
  filter();
  draw();
};
// The stage has no width in print.
new ResizeObserver(() => stage.clientWidth && draw()).observe(stage);
