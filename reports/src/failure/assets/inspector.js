// The HTML of the three panels that describe the selected event.

// Longer lists need a click, which keeps stepping fast.
const LINES_MAX = 40;

const remark = (html) => `<p class="muted">${html}</p>`;
const field = (path, html) =>
  `<p><span class="muted">${escapeHtml(path).replaceAll(".", ".<wbr>")}</span> ${html}</p>`;
const eventLink = (event) => `<button data-event="${event.index}">event ${event.number}</button>`;

function lines(items, limit, toHtml) {
  const more = `<button data-action="expand">Show all ${items.length}</button>`;
  return items.slice(0, limit).map(toHtml).join("") + (items.length > limit ? more : "");
}

function describeEvent(run, event, limit) {
  const cause = run.events[event.cause];
  const name = (lane) => escapeHtml(run.lanes[lane].name);
  const content = (message) => `<code>${escapeHtml(message.text)}</code>`;
  let html = `<h2>Event ${event.number} at ${seconds(event.time)}</h2>
    <p>${escapeHtml(event.sentence)}</p>`;
  if (cause) {
    const delay = ((event.time - cause.time) / 1e6).toFixed(3);
    html += field("Cause", `${eventLink(cause)} on ${name(cause.lane)}, ${delay}ms earlier`);
  }
  if (!event.isPast) html += remark("Not in the causal past of the violation.");
  if (event.received) html += field("Message", content(event.received));
  const notes = event.notes.split("\n").filter((note) => !event.sentence.includes(note));
  html += lines(notes, limit, (note) => field("Note", escapeHtml(note)));
  html += lines(event.log ?? [], limit, (line) => {
    return field(`Log ${line.level}`, `<code>${escapeHtml(line.text)}</code>`);
  });
  return html + lines(event.produced ?? [], limit, (message) => {
    const fate = message.handled < 0 ? message.fate : eventLink(run.events[message.handled]);
    const heading = `${escapeHtml(message.kind)} to ${name(message.to)} (${fate})`;
    return field("Sends", `${heading} ${content(message)}`);
  });
}

// Returns the changes and the full state.
function describeState(run, event, limit) {
  const lane = run.lanes[event.lane];
  const [first, end] = run.states;
  if (lane.isClient) return [remark("None."), remark("Clients have no recorded state.")];
  if (event.number < first || event.number >= end) {
    const range = `${Math.max(first, 1)} to ${Math.min(end - 1, run.events.at(-1).number)}`;
    const options = `--until ${event.time}ns --show ${escapeHtml(lane.name)}`;
    return [
      remark(`States are recorded only for events ${range}.`),
      remark(`To see it, run the scenario with this seed and <code>${options}</code>.`),
    ];
  }
  const before = stateAfter(lane, event.index - 1);
  const changes = event.isSnapshot ? [] : event.changes ?? [];
  const overwrites = (change) => before.has(change.path) && !change.isRemoved;
  const ranked = changes.toSorted((one, other) => overwrites(other) - overwrites(one));
  const changed = lines(ranked, limit, ({ path, value, isRemoved }) => {
    const old = before.has(path) ? `${escapeHtml(before.get(path))} → ` : "";
    return field(path, old + (isRemoved ? "<i>removed</i>" : `<ins>${escapeHtml(value)}</ins>`));
  });
  // Elements of lists come last, because a log would bury the other fields.
  const [plain, elements] = [[], []];
  for (const entry of stateAfter(lane, event.index)) {
    (/\.\d/.test(entry[0]) ? elements : plain).push(entry);
  }
  const depth = ([path]) => path.split(".").length;
  plain.sort((one, other) => depth(one) - depth(other) || (one[0] < other[0] ? -1 : 1));
  const state = lines(plain.concat(elements), limit, ([path, value]) => {
    const isSame = event.isSnapshot || before.get(path) === value;
    return field(path, isSame ? escapeHtml(value) : `<ins>${escapeHtml(value)}</ins>`);
  });
  return [
    changed || remark(event.isSnapshot ? "The previous state was not recorded." : "None."),
    state || remark("No state is recorded for this host."),
  ];
}

