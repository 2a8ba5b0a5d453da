// The actions on the whole cluster.

import { html, useState } from "./preact.js";
import { Dialog } from "./ui.js";

function PartitionDialog({ hosts, act, onClose }) {
  const names = hosts.map((host) => host.name);
  const [side, setSide] = useState(names.slice(0, names.length / 2));
  const rest = names.filter((name) => !side.includes(name));
  const move = (moved) => setSide(names.filter((name) => side.includes(name) !== (name === moved)));
  function split() {
    act({ partition: { groups: [side, rest] } });
    onClose();
  }
  return html`
    <${Dialog} id="partition" title="Partition the network" onClose=${onClose}>
      <p class="muted">The ticked hosts lose their links to the other hosts.</p>
      <p class="row sides">
        ${names.map((name) => html`
          <label>
            <input type="checkbox" checked=${side.includes(name)} onChange=${() => move(name)} />
            ${name}
          </label>`)}
      </p>
      <button class="primary" disabled=${!side.length || !rest.length} onClick=${split}>
        Split ${side.length} from ${rest.length}
      </button>
    <//>`;
}

export function areTimersHeld(clicks, time) {
  const lastSwitch = clicks.findLast(({ at_ns, action }) =>
    at_ns <= time && (action.hold_timers || action.release_timers));
  return Boolean(lastSwitch?.action.hold_timers);
}

export function Toolbar({ run, clicks, clock, act }) {
  const [isSplitting, setSplitting] = useState(false);
  function showDialog(isShown) {
    clock.setHeld(isShown);
    setSplitting(isShown);
  }
  const { time } = clock.moment;
  const isManual = areTimersHeld(clicks, time);
  const isBroken = run.faults.some(({ start, end }) => start <= time && time < end);
  return html`
    <label class="trailing" title="A timer then fires only from the menu of its host.">
      <input id="manual" type="checkbox" checked=${isManual}
        onChange=${() => act(isManual ? { release_timers: {} } : { hold_timers: {} })} />
      Fire timers by hand
    </label>
    <button onClick=${() => showDialog(true)}>Partition…</button>
    <button disabled=${!isBroken} title="End all faults, and restart the hosts that are down"
      onClick=${() => act({ heal: {} })}>Heal all</button>
    ${isSplitting && html`
      <${PartitionDialog} hosts=${run.hosts} act=${act} onClose=${() => showDialog(false)} />`}`;
}
