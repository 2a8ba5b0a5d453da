// Shows one run. The page of a failure uses it as it is, and the playground fills its slots.

import { Cluster } from "./cluster.js";
import { isViolated } from "./data.js";
import { Cause, Details, Steps, Verdict } from "./explanation.js";
import { Explorer } from "./explorer.js";
import { Logs } from "./logs.js";
import { Menu } from "./menu.js";
import { LatestChanges, Requests, StatePanel } from "./panels.js";
import { html, useMemo, useRef, useState } from "./preact.js";
import { Transport } from "./transport.js";

const TABS = { cluster: "Cluster", diagram: "Diagram" };

const tabsOf = (run) => (run.lines.length ? { ...TABS, logs: "Logs" } : TABS);

const Tabs = ({ run, tab, setTab }) => html`
  <div class="joined tabs">
    ${Object.entries(tabsOf(run)).map(([name, label]) => html`
      <button id="show-${name}" aria-pressed=${String(name === tab)} onClick=${() => setTab(name)}>
        ${label}
      </button>`)}
  </div>`;

// The slots:
// - `toolbar` stands above the cluster, `cards` beside it, and `children` among the folded parts.
// - `actionsFor(subject, close)` returns the controls in a menu. Without it, the run is read-only.
export function Viewer({ run, clock, toolbar, cards, actionsFor, children }) {
  const { moment, select } = clock;
  // External programs show no state, so their logs come first.
  const { isApplication } = run.summary;
  const [tab, setTab] = useState(isApplication ? "logs" : "cluster");
  const [menu, setMenu] = useState();
  function openMenu(subject, anchor) {
    clock.setHeld(true);
    setMenu({ subject, anchor });
  }
  function closeMenu() {
    clock.setHeld(false);
    setMenu(undefined);
  }
  // The playground explains a violation once time has reached it. The steps then lead back in time.
  const reached = useRef();
  if (isViolated(run, moment)) reached.current = run;
  const isExplained = run.violationTime !== null && (!actionsFor || reached.current === run);

  // These parts change with each event, but not with each frame.
  const [event, selected] = [run.events[moment.event], menu?.subject.host?.name];
  const shared = { run, moment, event, select, selected };
  const parts = useMemo(() => ({
    state: !isApplication && html`<${StatePanel} ...${shared} />`,
    story: isExplained
      ? html`<${Steps} ...${shared} />`
      : html`<${Requests} ...${shared} /><${LatestChanges} ...${shared} />`,
    logs: html`<${Logs} ...${shared} />`,
    diagram: html`<${Explorer} ...${shared} />`,
  }), [run, event, selected, isExplained]);
  return html`
    <main>
      <div class="screen" data-tab=${tab}>
        ${isExplained && html`<${Cause} run=${run} />`}
        <section class="card scene">
          <div id="toolbar" class="row"><${Tabs} ...${{ run, tab, setTab }} />${toolbar}</div>
          ${tab === "cluster"
            ? html`<${Cluster} run=${run} moment=${moment} onPick=${openMenu} />`
            : parts[tab]}
        </section>
        <aside>${parts.state}${isExplained ? [parts.story, cards] : [cards, parts.story]}</aside>
      </div>
      <div class="folds">
        <${Details} run=${run} />
        ${children}
      </div>
    </main>
    <footer>
      <div class="status">
        <${Verdict} run=${run} clock=${clock} />
        <p id="sentence">${!clock.isPlaying && event?.sentence}</p>
      </div>
      <${Transport} run=${run} clock=${clock} canGrow=${Boolean(actionsFor)} />
    </footer>
    ${menu && html`
      <${Menu} run=${run} moment=${moment} ...${menu} onClose=${closeMenu}>
        ${actionsFor?.(menu.subject, closeMenu)}
      <//>`}`;
}
