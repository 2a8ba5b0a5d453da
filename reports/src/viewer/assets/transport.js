// The controls of time: play, step, drag and speed.

import { lastOfPrefix, seconds } from "./data.js";
import { html, useMemo, useRef, useState } from "./preact.js";
import { Dialog, Icon, IconButton, useKeys } from "./ui.js";

const SPEEDS = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3, 10];
const MARKS_MAX = 200;
const KEYS = [
  ["Space", "Play or pause"],
  ["← →", "Previous or next event; with Shift, of the same host"],
  ["[ ]", "Previous or next change, such as a new role or a reply to a client"],
  ["↑ ↓", "Previous or next key event"],
  ["c", "Go to the cause of the event"],
  ["Tab, Enter", "Go to a host, message or link, and open its menu"],
  ["+ − , .", "Diagram: zoom and pan (or Ctrl and the wheel, and drag)"],
  ["0 9", "Diagram: key events, whole run"],
  ["p t a", "Diagram: switch causal past, stretched time, all lanes"],
  ["/", "Diagram: search; Enter finds the next match"],
];

function Marks({ run, span }) {
  const mark = (kind, time) => time <= span &&
    html`<i class=${kind} style=${{ left: `${(100 * time) / span}%` }} />`;
  return html`
    <div class="marks" aria-hidden="true">
      ${run.faults.slice(0, MARKS_MAX).map((fault) => mark("mark-fault", fault.start))}
      ${run.violationTime !== null && mark("mark-violation", run.violationTime)}
    </div>`;
}

// In the playground, most of the run is a future that clicks will replace. So the slider starts
// short, and doubles whenever time passes its end.
function Slider({ run, clock: { moment, seek }, canGrow }) {
  const reach = useRef(canGrow ? 100 * run.latency : Infinity);
  while (reach.current < moment.time) reach.current *= 2;
  const span = Math.min(reach.current, run.end);
  const marks = useMemo(() => html`<${Marks} run=${run} span=${span} />`, [run, span]);
  return html`
    <div class="slider">
      ${marks}
      <input id="time" type="range" aria-label="Time" min="0" max=${span} step="any"
        value=${moment.time} aria-valuetext=${seconds(moment.time, 3)}
        onInput=${({ target }) => seek({ time: Math.round(target.value) })}
        onChange=${({ target }) => target.value >= span && seek({ time: span + 1 })} />
    </div>`;
}

const KeyHelp = ({ onClose }) => html`
  <${Dialog} title="Shortcuts" onClose=${onClose}>
    <table>${KEYS.map(([keys, text]) => html`<tr><th>${keys}</th><td>${text}</td></tr>`)}</table>
  <//>`;

export function Transport({ run, clock, canGrow }) {
  const { moment, isPlaying, select } = clock;
  const [hasHelp, setHelp] = useState(false);
  const current = run.events[moment.event];
  const isBefore = (event) => event.index < moment.event || event.time < moment.time;
  const back = (events) => select(lastOfPrefix(events, isBefore));
  const forth = (events) => clock.stepTo(events.find((event) => event.index > moment.event));
  const eventsFor = ({ shiftKey }) =>
    shiftKey ? run.events.filter((event) => event.lane === current?.lane) : run.events;
  useKeys({
    " ": clock.toggle,
    ArrowLeft: (press) => back(eventsFor(press)),
    ArrowRight: (press) => forth(eventsFor(press)),
    "[": () => back(run.notable),
    "]": () => forth(run.notable),
    c: () => select(run.events[current?.cause]),
    "?": () => setHelp(true),
  });
  return html`
    <div id="transport" role="group" aria-label="Time">
      <button id="play" class="primary" title="Space" onClick=${clock.toggle}>
        <${Icon} name=${isPlaying ? "pause" : "play"} />${isPlaying ? "Pause" : "Play"}
      </button>
      <div class="joined">
        <${IconButton} icon="previousChange" label="Previous change"
          onClick=${() => back(run.notable)} />
        <${IconButton} icon="previous" label="Previous event" onClick=${() => back(run.events)} />
        <button id="step" aria-label="Step" title="Go to the next event"
          onClick=${() => forth(run.events)}><span>Step</span><${Icon} name="next" /></button>
        <button id="skip" aria-label="Next change"
          title="Go to the next change of a role or of the state, or reply to a client"
          onClick=${() => forth(run.notable)}>
          <span>Next change</span><${Icon} name="nextChange" />
        </button>
      </div>
      <${Slider} run=${run} clock=${clock} canGrow=${canGrow} />
      <time id="now">${seconds(moment.time, 3)}</time>
      <select id="speed" aria-label="Speed"
        onChange=${({ target }) => clock.setSpeed(Number(target.value))}>
        <option value="0">Auto speed</option>
        ${SPEEDS.map((speed) => html`<option value=${speed}>${speed}×</option>`)}
      </select>
      <button id="keys" onClick=${() => setHelp(true)}>Shortcuts</button>
    </div>
    ${hasHelp && html`<${KeyHelp} onClose=${() => setHelp(false)} />`}`;
}
