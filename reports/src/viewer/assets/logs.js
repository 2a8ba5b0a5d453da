// The logs of all hosts on one time line, with the faults and the traffic among them.

import { TONES, clamp, prefixLength, seconds } from "./data.js";
import { html, useLayoutEffect, useMemo, useRef, useState } from "./preact.js";
import { CopyButton } from "./ui.js";

// The list has only this many rows at once, so that a long log stays quick.
const ROWS_MAX = 400;

// Faults and the violation pass every filter, because they give the other lines their meaning.
function filterLines(run, { host, traffic, search }) {
  const wanted = search.toLowerCase();
  return run.lines.filter((line) => {
    if (line.event < 0 || line.kind === "violation") return true;
    const lanes = [run.events[line.event].lane, run.messages[line.message]?.to];
    if (host && !lanes.some((lane) => run.lanes[lane]?.name === host)) return false;
    const isShown = traffic === "all" || (traffic === "steps" && line.isTold);
    if (line.kind === "traffic" && !isShown) return false;
    return line.text.toLowerCase().includes(wanted);
  });
}

function Filters({ run, filter, setFilter, lines }) {
  const bind = (name) => ({
    id: `log-${name}`,
    value: filter[name],
    onInput: ({ target }) => setFilter({ ...filter, [name]: target.value }),
  });
  const { clue } = run.summary;
  const asText = ({ time, source, text }) => `${seconds(time)} ${source} | ${text}\n`;
  return html`
    <div class="row tools">
      <input type="search" aria-label="Filter by text" placeholder="Filter by text"
        ...${bind("search")} />
      <select aria-label="Host" ...${bind("host")}>
        <option value="">All hosts</option>
        ${run.hosts.map(({ name }) => html`<option value=${name}>${name}</option>`)}
      </select>
      <select aria-label="Traffic" ...${bind("traffic")}>
        <option value="steps" hidden=${run.violationTime === null}>
          ${clue ? `Traffic about ${clue}` : "Traffic of the key events"}
        </option>
        <option value="all">All traffic</option>
        <option value="none">No traffic</option>
      </select>
      <${CopyButton} text=${() => lines.map(asText).join("")}>Copy ${lines.length} lines<//>
    </div>`;
}

function Line({ run, line, isCurrent }) {
  const lane = run.events[line.event]?.lane;
  const color = lane === undefined ? "inherit" : `var(--tone${(lane + 1) % TONES})`;
  return html`
    <li data-kind=${line.kind} aria-current=${String(isCurrent)}>
      <time>${seconds(line.time, 3)}</time>
      <b style=${{ color }}>${line.source}</b>
      <span>${line.text}</span>
    </li>`;
}

// The list follows the current event. It opens at the first step, if the steps follow a clue.
export function Logs({ run, event }) {
  const traffic = run.violationTime === null ? "all" : "steps";
  const [filter, setFilter] = useState({ host: "", traffic, search: "" });
  const lines = useMemo(() => filterLines(run, filter), [run, filter]);
  const hasMoved = useRef(false);
  hasMoved.current ||= event?.index !== run.violation;
  const focus = run.summary.clue && !hasMoved.current ? run.events[run.steps[0].event] : event;

  // Paging holds until the event or the filter changes.
  const [paged, setPaged] = useState({});
  const earlier = prefixLength(lines, ({ time }) => time < (focus?.time ?? 0));
  const isPaged = paged.focus === focus && paged.lines === lines;
  const anchor = isPaged ? paged.anchor : Math.min(earlier, lines.length - 1);
  const start = clamp(anchor - ROWS_MAX / 2, 0, lines.length - ROWS_MAX);
  const end = Math.min(start + ROWS_MAX, lines.length);
  const pager = (target, label) => html`
    <button class="plain" onClick=${() => setPaged({ focus, lines, anchor: target })}>
      ${label}
    </button>`;

  const panel = useRef();
  useLayoutEffect(() => {
    const row = panel.current.querySelector("ol").children[anchor - start];
    panel.current.scrollTop = (row?.offsetTop ?? 0) - panel.current.clientHeight / 6;
  }, [lines, anchor]);
  return html`
    <${Filters} ...${{ run, filter, setFilter, lines }} />
    <section id="logs" ref=${panel} tabindex="0" aria-label="Logs">
      ${start > 0 && pager(start, `${start} earlier lines`)}
      <ol>
        ${lines.slice(start, end).map((line) => html`
          <${Line} key=${line.index} run=${run} line=${line}
            isCurrent=${line.event === event?.index} />`)}
      </ol>
      ${end < lines.length && pager(end, `${lines.length - end} later lines`)}
    </section>`;
}
