// The cards beside the cluster: the state of the hosts, the requests, and the latest changes.

import { phaseAt, prefixLength, seconds } from "./data.js";
import { Fields, hasState } from "./inspector.js";
import { html, useState } from "./preact.js";
import { Shapes, viewsAt } from "./shapes.js";

const REQUESTS_MAX = 4;
const CHANGES_MAX = 5;
const OUTCOMES = { ok: "→", fail: "failed", info: "outcome unknown" };

// For a protocol without a picture of its state.
function HostFields({ run, event }) {
  const [index, setIndex] = useState(run.events[run.violation]?.lane);
  const host = run.hosts[index] ?? run.hosts[0];
  return html`
    <select aria-label="Host" value=${host.index}
      onChange=${({ target }) => setIndex(Number(target.value))}>
      ${run.hosts.map((option) => html`<option value=${option.index}>${option.name}</option>`)}
    </select>
    <section class="fields" tabindex="0">
      <${Fields} run=${run} lane=${host} event=${event} />
    </section>`;
}

export function StatePanel({ run, moment, selected }) {
  const event = run.events[moment.event];
  if (!event) return null;
  const views = viewsAt(run.pictures, event.number);
  const hosts = run.hosts.filter(({ id }) => views.has(id)).map((host) => ({
    name: host.name,
    isDown: phaseAt(host, moment).style === "down",
    view: views.get(host.id),
  }));
  return html`
    <section id="picture" class="card">
      <h2>State</h2>
      ${hosts.length && hasState(run, event)
        ? html`<${Shapes} hosts=${hosts} selected=${selected} />`
        : html`<${HostFields} run=${run} event=${event} />`}
    </section>`;
}

function Request({ run, moment, operation }) {
  const { invoked, ended, message, request, outcome, result } = operation;
  const { time, lane } = run.events[invoked];
  const ends = [lane, run.messages[message]?.to].flatMap((index) => run.lanes[index]?.name ?? []);
  const reply = ended >= 0 && ended <= moment.event
    ? html`<b>${OUTCOMES[outcome]} ${result}</b>`
    : html`<span class="muted">waiting…</span>`;
  return html`
    <li>
      <time>${seconds(time, 3)}</time>
      <span>${ends.join(" to ")}: <code>${request}</code> ${reply}</span>
    </li>`;
}

export function Requests({ run, moment }) {
  const count = prefixLength(run.operations, ({ invoked }) => invoked <= moment.event);
  const latest = run.operations.slice(Math.max(0, count - REQUESTS_MAX), count).reverse();
  return count > 0 && html`
    <section id="requests" class="card">
      <h2>Latest requests</h2>
      <ul class="timed">
        ${latest.map((operation) => html`<${Request} ...${{ run, moment, operation }} />`)}
      </ul>
    </section>`;
}

export function LatestChanges({ run, moment, select }) {
  const count = prefixLength(run.notable, ({ index }) => index <= moment.event);
  const latest = run.notable.slice(Math.max(0, count - CHANGES_MAX), count).reverse();
  return count > 0 && html`
    <section id="latest" class="card">
      <h2>Latest changes</h2>
      <ul class="timed">
        ${latest.map((event) => html`
          <li key=${event.index}>
            <button class="plain" onClick=${() => select(event)}>${seconds(event.time, 3)}</button>
            <span>${event.sentence}</span>
          </li>`)}
      </ul>
    </section>`;
}
