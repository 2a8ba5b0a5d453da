// The details of one event, and the fields of a host.

import { hasState, seconds, stateAfter } from "./data.js";
import { html, useState } from "./preact.js";

// Longer lists need a click, which keeps stepping fast.
const LINES_MAX = 40;

const remark = (text) => html`<p class="muted">${text}</p>`;
const field = (name, value) => html`<p><span class="muted">${name}</span> ${value}</p>`;

function Lines({ items, render }) {
  const [limit, setLimit] = useState(LINES_MAX);
  return html`
    ${items.slice(0, limit).map(render)}
    ${items.length > limit && html`
      <button class="plain" onClick=${() => setLimit(Infinity)}>
        Show all ${items.length}
      </button>`}`;
}

function EventDetails({ run, event, select }) {
  const cause = run.events[event.cause];
  const name = (lane) => run.lanes[lane].name;
  const link = (target) =>
    html`<button class="plain" onClick=${() => select(target)}>event ${target.number}</button>`;
  const sends = ({ kind, to, handled, fate, text }) => {
    const end = handled < 0 ? fate : link(run.events[handled]);
    return field("Sends", html`${kind} to ${name(to)} (${end}) <code>${text}</code>`);
  };
  const delay = cause && ((event.time - cause.time) / 1e6).toFixed(3);
  const notes = event.notes.split("\n").filter((note) => !event.sentence.includes(note));
  return html`
    <h3>Event ${event.number} at ${seconds(event.time)}</h3>
    <p>${event.sentence}</p>
    ${cause && field("Cause", html`${link(cause)} on ${name(cause.lane)}, ${delay}ms earlier`)}
    ${!event.isPast && remark("Not in the causal past of the violation.")}
    ${event.received && field("Message", html`<code>${event.received.text}</code>`)}
    <${Lines} items=${notes} render=${(note) => field("Note", note)} />
    <${Lines} items=${event.log ?? []}
      render=${(line) => field(`Log ${line.level}`, html`<code>${line.text}</code>`)} />
    <${Lines} items=${event.produced ?? []} render=${sends} />`;
}

function Changes({ run, event }) {
  if (!hasState(run, event)) return remark("Not recorded.");
  if (event.isSnapshot) return remark("The previous state was not recorded.");
  if (!event.changes) return remark("None.");
  const before = stateAfter(run.lanes[event.lane], event.index - 1);
  const overwrites = (change) => before.has(change.path) && !change.isRemoved;
  const ranked = event.changes.toSorted((one, other) => overwrites(other) - overwrites(one));
  const render = ({ path, value, isRemoved }) => field(path, [
    before.has(path) && `${before.get(path)} → `,
    isRemoved ? html`<i>removed</i>` : html`<ins>${value}</ins>`,
  ]);
  return html`<${Lines} items=${ranked} render=${render} />`;
}

// The fields of a lane after an event of any lane.
export function Fields({ run, lane, event }) {
  if (lane.isClient) return remark("Clients have no recorded state.");
  if (!hasState(run, event)) {
    const options = html`<code>--until ${event.time}ns --show ${lane.name}</code>`;
    return [
      remark("This run is too long to keep every state."),
      remark(html`To see this one, run the scenario with this seed and ${options}.`),
    ];
  }
  const state = stateAfter(lane, event.index);
  if (!state.size) return remark("No state is recorded for this host.");
  // Elements of lists come last, because a log would bury the other fields.
  const [plain, elements] = [[], []];
  for (const entry of state) (entry[0].includes("[") ? elements : plain).push(entry);
  const depth = ([path]) => path.split(".").length;
  plain.sort((one, other) => depth(one) - depth(other) || (one[0] < other[0] ? -1 : 1));
  const changes = event.lane === lane.index && !event.isSnapshot ? event.changes : [];
  const changed = new Set(changes?.map((change) => change.path));
  const render = ([path, value]) =>
    field(path, changed.has(path) ? html`<ins>${value}</ins>` : value);
  return html`<${Lines} items=${plain.concat(elements)} render=${render} />`;
}

export function Inspector({ run, event, select }) {
  // A client has no state, but the state of the host that replied explains the reply.
  const reply = run.lanes[event.lane].isClient && event.received;
  const subject = reply ? run.events[reply.producer] : event;
  const lane = run.lanes[subject.lane];
  return html`
    <div id="inspector">
      <section id="event" tabindex="0">
        <${EventDetails} run=${run} event=${event} select=${select} />
      </section>
      <section id="changes" tabindex="0">
        <h3>Changes on ${lane.name}</h3>
        <${Changes} run=${run} event=${subject} />
      </section>
      <section id="state" tabindex="0">
        <h3>State of ${lane.name} ${reply ? "when it replied" : "afterwards"}</h3>
        <${Fields} run=${run} lane=${lane} event=${subject} />
      </section>
    </div>`;
}
