// The verdict, and the explanation of a violation.

import { isViolated, seconds, violationMoment } from "./data.js";
import { html, useRef } from "./preact.js";
import { Fold, Icon, useKeys } from "./ui.js";

// Longer titles get a smaller font.
const SHORT_TITLE_MAX = 90;
const VERDICTS = {
  pass: { icon: "check", text: "No violation" },
  fail: { icon: "cross", text: "Violated" },
  unknown: { icon: "warning", text: "Verdict unknown" },
};

export function Verdict({ run, clock }) {
  const { verdict, property, message, checked } = run.summary;
  const violation = violationMoment(run);
  // A run that is too slow has a moment at which it was stuck, but no violation.
  const isAhead = verdict === "fail" && violation && !isViolated(run, clock.moment);
  const { icon, text } = isAhead ? { icon: "warning", text: "Violation ahead" } : VERDICTS[verdict];
  const reason = verdict === "pass" ? `Checked ${checked ?? "nothing"}` : message ?? property;
  return html`
    <div id="verdict" data-verdict=${isAhead ? "ahead" : verdict} role="status">
      <b><${Icon} name=${icon} />${text}</b>
      ${violation
        ? html`<button class="plain" onClick=${() => clock.seek(violation)}>
            ${property} at ${seconds(violation.time, 3)}
          </button>`
        : html`<span title=${reason}>${reason}</span>`}
    </div>`;
}

export function Cause({ run: { summary } }) {
  const details = summary.isApplication && summary.message.split("\n").slice(1).join("\n");
  return html`
    <section id="cause" role="alert">
      <h1 class=${summary.title.length > SHORT_TITLE_MAX ? "long" : ""}>${summary.title}</h1>
      ${details && html`<pre>${details}</pre>`}
      <p class="how">${summary.how}</p>
    </section>`;
}

// The facts that qualify a run without a violation.
export function Caveats({ run: { summary } }) {
  const { message, warnings, skipped } = summary;
  const lines = [
    ...(message ? [message] : []),
    ...warnings.map((warning) => `Warning: ${warning}`),
    ...skipped.map((line) => `Not checked: ${line}`),
  ];
  return lines.length > 0 && html`<p id="caveats" class="muted">${lines.join("\n")}</p>`;
}

function Step({ run, step, moment, select }) {
  const event = run.events[step.event];
  const tags = [
    step.event === run.origin && "likely cause",
    step.event === run.violation && "the check fails here",
  ];
  const styles = [step.isDecisive && "decisive", step.isAlarming && "alarming"];
  return html`
    <li>
      <button class=${styles.filter(Boolean).join(" ")} onClick=${() => select(event)}
        aria-current=${String(step.event === moment.event)}>
        <b>${step.index + 1}</b>
        <span>
          <time>${seconds(event.time, 3)}</time>${step.text}
          ${tags.map((tag) => tag && html`${" "}<mark>${tag}</mark>`)}
        </span>
        <small>${step.details}</small>
      </button>
    </li>`;
}

export function Steps(props) {
  const { steps, waits, summary } = props.run;
  const [sentence, ...faults] = summary.faults;
  const alarming = steps.find(({ isAlarming }) => isAlarming);
  const panel = useRef();
  useKeys({ ArrowUp: () => step(-1), ArrowDown: () => step(1) });
  function step(direction) {
    const isBeyond = ({ event }) => direction * (event - props.moment.event) > 0;
    show(direction > 0 ? steps.find(isBeyond) : steps.findLast(isBeyond));
  }
  function show(next) {
    props.select(props.run.events[next?.event]);
    panel.current.children[next?.index]?.scrollIntoView({ block: "nearest" });
  }
  return html`
    <section class="card steps">
      <h2 class="row">
        How it happened
        ${alarming && html`
          <button class="plain trailing" onClick=${() => show(alarming)}>
            Go to event ${alarming.index + 1}
          </button>`}
      </h2>
      <ol ref=${panel}>${steps.map((one) => html`<${Step} step=${one} ...${props} />`)}</ol>
      ${!steps.length && html`<p>No single event explains this violation.</p>`}
    </section>
    ${waits.length > 0 && html`
      <section class="card waits">
        <h2>Who waits for whom</h2>
        ${waits.map((wait) => html`<p>${wait.text}</p>`)}
      </section>`}
    <section class="card faults">
      <h2>${sentence}</h2>
      ${faults.map((fault) => html`<p>${fault}</p>`)}
    </section>`;
}

export function Details({ run: { summary } }) {
  return html`
    <${Fold} id="details" title="Checks and other details">
      ${summary.sections.map(({ title, lines }) => html`
        <h3>${title}</h3>
        ${lines.map((line) => html`<p>${line}</p>`)}`)}
      <h3>Run</h3>
      <p>Seed ${summary.seed}, ${summary.events} events, digest <code>${summary.digest}</code></p>
    <//>`;
}
