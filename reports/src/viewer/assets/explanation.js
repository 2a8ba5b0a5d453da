// The verdict, and the explanation of a violation.

import { clamp, isViolated, seconds, violationMoment } from "./data.js";
import { html, useLayoutEffect, useRef } from "./preact.js";
import { Fold, Icon } from "./ui.js";

// Longer titles get a smaller font.
const SHORT_TITLE_MAX = 90;
const VERDICTS = {
  pass: { icon: "check", text: "No violation" },
  fail: { icon: "cross", text: "Violated" },
  unknown: { icon: "warning", text: "Verdict unknown" },
  vacuous: { icon: "warning", text: "Vacuous run" },
};

export function Verdict({ run, clock }) {
  const { verdict, property, message, checked } = run.summary;
  const violation = violationMoment(run);
  // A run that is too slow has a moment at which it was stuck, but no violation.
  const isAhead = verdict === "fail" && violation && !isViolated(run, clock.moment);
  const { icon, text } = isAhead ? { icon: "warning", text: "Violation ahead" } : VERDICTS[verdict];
  const reason = verdict === "pass" ? `Checked: ${checked ?? "nothing"}` : message ?? property;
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
      <p class="faults muted">Faults needed: ${summary.faults.join("; ").replace(":;", ":")}</p>
    </section>`;
}

function Step({ run, step, moment, select }) {
  const [event, isCurrent] = [run.events[step.event], step.event === moment.event];
  return html`
    <li>
      <button class=${step.isDecisive ? "decisive" : ""} aria-current=${String(isCurrent)}
        onClick=${() => select(event)}>
        <b>${step.index + 1}</b>
        <span>${step.text} <time>${seconds(event.time)}</time></span>
        ${(isCurrent || run.summary.isApplication) && html`<small>${step.details}</small>`}
      </button>
    </li>`;
}

export function Steps(props) {
  const { steps, waits } = props.run;
  const panel = useRef();
  // `scrollIntoView` would also move the page.
  useLayoutEffect(() => {
    const outer = panel.current.getBoundingClientRect();
    const inner = panel.current.querySelector('[aria-current="true"]')?.getBoundingClientRect();
    // The requests of an application are read from the top.
    const { run, moment } = props;
    if (!inner || (run.summary.isApplication && moment.event === run.violation)) return;
    panel.current.scrollTop += clamp(0, inner.bottom - outer.bottom, inner.top - outer.top);
  });
  return html`
    ${waits.length > 0 && html`
      <section class="card waits" tabindex="0">
        <h2>Who waits for whom</h2>
        ${waits.map((wait) => html`<p>${wait.text}</p>`)}
      </section>`}
    <section class="card steps">
      <h2>How it happened</h2>
      <ol ref=${panel}>${steps.map((step) => html`<${Step} step=${step} ...${props} />`)}</ol>
      ${!steps.length && html`<p>No single event explains this violation.</p>`}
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
