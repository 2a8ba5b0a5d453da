// Draws the pictures of `Protocol::view`. The shapes of one name appear together for all hosts.
// This module knows no protocol.

import { html, useMemo, useState } from "./preact.js";

// More hosts than this get one small box each, in place of a line.
const LINES_MAX = 12;
const SYMBOLS = { pending: "◌", done: "✓", failed: "✕" };
const MEANINGS = { pending: "may still change", done: "final", failed: "failed" };
const STATE_TONES = { pending: 4, done: 2, failed: 3 };

const inNaturalOrder = new Intl.Collator("en", { numeric: true }).compare;
const cursors = new WeakMap();

// The view of each host after an event, from the `ShapeChange`s of a run. A view maps names to
// shapes. An unchanged view stays the same object, and playing forward applies only new changes.
export function viewsAt(changes, event) {
  let cursor = cursors.get(changes);
  if (!cursor || changes[cursor.next - 1]?.event > event) {
    cursor = { next: 0, views: new Map() };
    cursors.set(changes, cursor);
  }
  const copies = new Set();
  const writable = (map) => {
    const copy = copies.has(map) ? map : new Map(map);
    copies.add(copy);
    return copy;
  };
  while (changes[cursor.next]?.event <= event) {
    const { host, shape, removed = [], is_gone: isGone } = changes[cursor.next++];
    const view = writable(cursor.views.get(host));
    cursor.views = writable(cursor.views).set(host, view);
    const tiles = writable(view.get(shape.name)?.tiles);
    for (const key of removed) tiles.delete(key);
    for (const [key, tile] of shape.tiles) tiles.set(key, tile);
    if (isGone) view.delete(shape.name);
    else view.set(shape.name, { ...shape, tiles });
  }
  return cursor.views;
}

// The first badge of a view, which labels the host itself. A later pending one is its `progress`.
export function badgeOf(view) {
  const [shape, ...others] = [...(view?.values() ?? [])].filter(({ kind }) => kind === "badge");
  const tile = shape?.tiles.get("");
  if (!tile) return undefined;
  // A bare number needs its name: `term 3`.
  const text = /^-?\d/.test(tile.text) ? `${shape.name} ${tile.text}` : tile.text;
  const pending = others.map(({ tiles }) => tiles.get("")).find((one) => one?.state === "pending");
  return { text, tone: toneOf(tile), symbol: SYMBOLS[tile.state], progress: pending?.text };
}

export const hasShapes = (hosts) => groupsOf(hosts).length > 0;

// `hosts` is a list of { name, isDown, view }. `selected` is the name of a host, if any.
export function Shapes({ hosts, selected }) {
  const inputs = hosts.flatMap(({ name, isDown, view }) => [name, isDown, view]);
  return useMemo(() => {
    const groups = groupsOf(hosts, selected);
    const isCrowd = hosts.length > LINES_MAX;
    const badges = isCrowd ? [] : groups.filter(({ kind }) => kind === "badge");
    // The panel may be short, so the logs come first.
    const rows = groups.filter(({ kind }) => kind === "row");
    const others = groups.filter((group) => !badges.includes(group) && !rows.includes(group));
    return html`<div class="shapes">
      ${[...rows, ...others].map((group) => html`<${Group} key=${group.id} group=${group} />`)}
      ${badges.length > 0 && html`<${Badges} groups=${badges} />`}
      <${Legend} groups=${groups} />
    </div>`;
  }, [selected, ...inputs]);
}

// Each group has a name, a kind, and the `owners`: the hosts with such a shape.
function groupsOf(hosts, selected) {
  const groups = new Map();
  for (const { name: host, isDown, view } of hosts) {
    for (const shape of view?.values() ?? []) {
      const { name, kind } = shape;
      const id = `${kind} ${name}`;
      if (!groups.has(id)) groups.set(id, { id, name, kind, owners: [] });
      groups.get(id).owners.push({ ...shape, host, isDown, isSelected: host === selected });
    }
  }
  const hasContent = ({ tiles }) => tiles.size > 0;
  return [...groups.values()].filter(({ owners }) => owners.some(hasContent));
}

function Group({ group: { name, kind, owners } }) {
  let Layout = Matrix;
  if (kind === "row") Layout = Rows;
  else if (kind === "ring") Layout = Ring;
  else if (kind === "badge" || owners.length > LINES_MAX) Layout = Crowd;
  else if (owners.length === 1) Layout = Tiles;
  const isCut = kind !== "row" && owners.some((owner) => owner.is_cut);
  return html`<section class="shape shape-${kind}" data-shape=${name}>
    <h3>${name}${Layout === Tiles && html` at <${HostName} owner=${owners[0]} />`}</h3>
    <${Layout} name=${name} owners=${owners} />
    ${isCut && html`<p class="shape-hint">Further entries are not shown.</p>`}
  </section>`;
}

const toneOf = (tile) => tile.color ?? STATE_TONES[tile.state];
const describe = (tile) => [tile.text, tile.note, tile.state].filter(Boolean).join(", ");
const keysOf = (owners) => [...new Set(owners.flatMap(({ tiles }) => [...tiles.keys()]))];
const classOf = (owner) =>
  [owner.isDown && "shape-down", owner.isSelected && "shape-selected"].filter(Boolean).join(" ");

function colorsOf(tile) {
  const tone = toneOf(tile);
  if (tone === undefined) return {};
  return { "--shape-line": `var(--tone${tone})`, "--shape-fill": `var(--tone${tone}-soft)` };
}

function Tile({ tile, label = tile && describe(tile) }) {
  if (!tile) return null;
  return html`<span
    class="shape-tile shape-${tile.state ?? "plain"}"
    style=${colorsOf(tile)}
    role="img"
    aria-label=${label}
    title=${label}
  >
    <b>${tile.text}</b>${tile.note && html`<small>${tile.note}</small>`}
  </span>`;
}

function HostName({ owner }) {
  return html`${owner.host}${owner.isDown && html` <small>down</small>`}`;
}

// A table that scrolls by itself. The keyboard can scroll it too.
function Sheet({ name, columns, children }) {
  return html`<div class="shape-sheet" tabindex="0" role="group" aria-label=${name}>
    <table>
      <thead>
        <tr><td></td>${columns.map((title) => html`<th scope="col">${title}</th>`)}</tr>
      </thead>
      <tbody>${children}</tbody>
    </table>
  </div>`;
}

function Line({ owner, mark, children }) {
  return html`<tr class=${classOf(owner)} data-owner=${owner.host}>
    <th scope="row"><${HostName} owner=${owner} />${mark}</th>
    ${children}
  </tr>`;
}

// One column for each host, and one line for each badge.
function Badges({ groups }) {
  const hosts = new Map(groups.flatMap(({ owners }) => owners.map((owner) => [owner.host, owner])));
  const columns = [...hosts.values()].map((owner) => html`<${HostName} owner=${owner} />`);
  const cell = (owner) =>
    html`<td class=${owner && classOf(owner)}><${Tile} tile=${owner?.tiles.get("")} /></td>`;
  return html`<section class="shape shape-badge">
    <${Sheet} name="values of each host" columns=${columns}>
      ${groups.map(({ name, owners }) => html`<tr data-shape=${name}>
        <th scope="row">${name}</th>
        ${[...hosts.keys()].map((host) => cell(owners.find((owner) => owner.host === host)))}
      </tr>`)}
    <//>
  </section>`;
}

// One line for each host, and one column for each key.
function Matrix({ name, owners }) {
  const keys = keysOf(owners).sort(inNaturalOrder);
  return html`<${Sheet} name=${name} columns=${keys}>
    ${owners.map((owner) => html`<${Line} owner=${owner}>
      ${keys.map((key) => html`<td><${Tile} tile=${owner.tiles.get(key)} /></td>`)}
    <//>`)}
  <//>`;
}

// The table of a single host.
function Tiles({ owners: [owner] }) {
  const item = (key) => html`<div>
    <dt>${key}</dt>
    <dd><${Tile} tile=${owner.tiles.get(key)} /></dd>
  </div>`;
  return html`<dl class="shape-tiles ${owner.isDown ? "shape-down" : ""}">
    ${keysOf([owner]).sort(inNaturalOrder).map(item)}
  </dl>`;
}

// One key at many hosts. It starts with the last key on which the hosts differ.
function Crowd({ owners }) {
  const [chosen, choose] = useState();
  const keys = keysOf(owners).sort(inNaturalOrder);
  const tileOf = (owner, key) =>
    owner.isDown ? { text: "down", state: "failed" } : (owner.tiles.get(key) ?? { text: "none" });
  const running = owners.filter(({ isDown }) => !isDown);
  const differs = (key) => new Set(running.map((owner) => tileOf(owner, key).text)).size > 1;
  const key = keys.includes(chosen) ? chosen : (keys.findLast(differs) ?? keys.at(-1));

  const counts = new Map();
  const boxes = owners.map((owner) => {
    const tile = tileOf(owner, key);
    counts.set(tile.text, { ...tile, note: (counts.get(tile.text)?.note ?? 0) + 1 });
    const box = { ...tile, text: owner.host, note: tile.text };
    return html`<${Tile} tile=${box} label="${owner.host}: ${describe(tile)}" />`;
  });
  const totals = [...counts.keys()].sort(inNaturalOrder).map((text) => counts.get(text));
  return html`<p class="shape-totals">
      ${key !== "" && html`<select aria-label="key" value=${key}
        onChange=${(event) => choose(event.target.value)}>
        ${keys.map((option) => html`<option value=${option}>${option}</option>`)}
      </select>`}
      ${totals.map((tile) => html`<${Tile} tile=${tile} />`)}
    </p>
    <div class="shape-crowd">${boxes}</div>`;
}

// The indexes that any host has, in order. `null` stands for a stretch that no host shows.
function columnsOf(owners) {
  const indexes = new Set(keysOf(owners).map(Number));
  for (const [, position] of owners.flatMap(({ marks }) => marks)) {
    if (position > 1 || indexes.has(0)) indexes.add(Math.max(position - 1, 0));
  }
  const sorted = [...indexes].sort((one, other) => one - other);
  return sorted.flatMap((index, at) => (index > (sorted[at - 1] ?? 0) + 1 ? [null, index] : index));
}

// Rows that line up by index. A mark stands at the right edge of the index before it.
function Rows({ name, owners }) {
  const columns = columnsOf(owners);
  const markNames = [...new Set(owners.flatMap(({ marks }) => marks.map(([mark]) => mark)))];
  const bar = (mark) => html`<i class="shape-mark" role="img" aria-label=${mark} title=${mark}>
    ${markNames.length > 1 && markNames.indexOf(mark) + 1}
  </i>`;
  const line = (owner) => {
    const marksAfter = (isIndex) =>
      owner.marks.filter(([, position]) => isIndex(position - 1)).map(([mark]) => bar(mark));
    const first = Math.min(...[...owner.tiles.keys()].map(Number));
    const cell = (index) => html`<td data-index=${index}>
      <${Tile} tile=${owner.tiles.get(String(index))} />
      ${index !== null && owner.is_cut && index < first && "⋯"}
      ${marksAfter((marked) => marked === index)}
    </td>`;
    return html`<${Line} owner=${owner} mark=${marksAfter((marked) => !columns.includes(marked))}>
      ${columns.map(cell)}
    <//>`;
  };
  return html`<${Sheet} name=${name} columns=${columns.map((index) => index ?? "⋯")}>
      ${owners.map(line)}
    <//>
    <p class="shape-hint">
      ${markNames.map((mark) => html`<span class="shape-key">${bar(mark)}</span>${mark} `)}
    </p>`;
}

const turnOf = (position) => Number(position) / 2 ** 64;

function pointAt(turn, radius) {
  const angle = 2 * Math.PI * turn;
  return { x: radius * Math.sin(angle), y: -radius * Math.cos(angle) };
}

// Two halves, because one SVG arc cannot form a whole circle.
function arcPath(from, until, radius) {
  const [start, ...ends] = [from, (from + until) / 2, until].map((turn) => pointAt(turn, radius));
  const halves = ends.map(({ x, y }) => `A${radius} ${radius} 0 0 1 ${x} ${y}`);
  return `M${start.x} ${start.y}${halves.join("")}`;
}

function Spoke({ turn, from, until }) {
  const [inner, outer] = [pointAt(turn, from), pointAt(turn, until)];
  return html`<line x1=${inner.x} y1=${inner.y} x2=${outer.x} y2=${outer.y} />`;
}

// The ring of one host, with the marks of all hosts.
function Ring({ name, owners }) {
  const running = owners.find(({ isDown }) => !isDown);
  const owner = owners.find(({ isSelected }) => isSelected) ?? running ?? owners[0];
  const arcs = [...owner.tiles].map(([position, tile]) => ({ until: turnOf(position), tile }));
  arcs.sort((one, other) => one.until - other.until);
  const arc = ({ until, tile }, at) => {
    const from = arcs[at - 1]?.until ?? (owner.is_cut ? 0 : arcs.at(-1).until - 1);
    const hasRoom = until - from > 0.025;
    return html`<g style=${colorsOf(tile)}>
      <path d=${arcPath(from, until, 84)}><title>${describe(tile)}</title></path>
      <${Spoke} turn=${until} from=${71} until=${97} />
      ${hasRoom && html`<text ...${pointAt((from + until) / 2, 84)}>${tile.text}</text>`}
    </g>`;
  };

  const named = [...new Map(owners.flatMap(({ marks }) => marks))];
  const marks = named.map(([mark, position]) => {
    const turn = turnOf(position);
    const around = arcs.find(({ until }) => until >= turn) ?? (owner.is_cut ? null : arcs[0]);
    return { mark, turn, text: around ? `${mark} → ${around.tile.text}` : mark };
  });
  marks.sort((one, other) => one.turn - other.turn);
  // Neighbours alternate between the outside and the inside, so that their names do not overlap.
  const pin = ({ mark, turn }, at) => html`<g class="shape-pin">
    <${Spoke} turn=${turn} from=${at % 2 ? 73 : 95} until=${at % 2 ? 63 : 105} />
    <text ...${pointAt(turn, at % 2 ? 53 : 115)}>${mark}</text>
  </g>`;
  const summary = marks.map(({ text }) => text).join(", ");
  return html`<svg viewBox="-150 -124 300 248" role="img" aria-label="${name}: ${summary}">
      ${arcs.map(arc)}${marks.map(pin)}
      <text>↻ seen by ${owner.host}</text>
    </svg>
    <p class="shape-hint">${summary}</p>`;
}

// Only rows need a legend, because the text of other tiles usually names their state.
function Legend({ groups }) {
  const owners = groups.flatMap((group) => group.owners);
  const rows = owners.filter(({ kind }) => kind === "row");
  const occurs = (state) =>
    rows.some(({ tiles }) => [...tiles.values()].some((tile) => tile.state === state));
  const sample = (state) =>
    html`<span class="shape-tile shape-${state}">${MEANINGS[state]}</span>`;
  return html`<p class="shape-hint shape-legend">
    ${Object.keys(SYMBOLS).filter(occurs).map(sample)}
    ${owners.some(({ isDown }) => isDown) && "A host that is down shows its last state."}
  </p>`;
}
