// The viewer with the controls that edit its run.

import { SubjectActions } from "./actions.js";
import { useClock } from "./clock.js";
import { bootMoment, seconds, violationMoment } from "./data.js";
import { prose } from "./options.js";
import { html, useLayoutEffect, useMemo, useRef } from "./preact.js";
import { Toolbar } from "./toolbar.js";
import { Viewer } from "./viewer.js";

function ClickList({ clicks, clock: { moment, seek } }) {
  const row = ({ at_ns: time, text, reply }) => html`
    <li class=${time > moment.time ? "muted" : ""}>
      <button class="plain" onClick=${() => seek({ time })}>${seconds(time, 3)}</button>
      <span>
        ${text}
        ${time > moment.time && " (ahead)"}
        ${reply && reply.at_ns <= moment.time && html` <b class="answer">→ ${reply.text}</b>`}
      </span>
    </li>`;
  return clicks.length > 0 && html`
    <section id="clicks" class="card">
      <h2>Your clicks</h2>
      <ul class="timed">${clicks.map(row).reverse()}</ul>
    </section>`;
}

const Welcome = ({ about }) => html`
  <section id="welcome" class="card">
    ${about && html`<p>${prose(about)}</p>`}
    <p><b>Click a host, a message or a link to break it.</b> You can undo every click.</p>
  </section>`;

// A link opens where its author stopped. Only a new run plays by itself.
function openingOf({ answer, run }) {
  if (answer.restarted) return { start: bootMoment(run) };
  const lastClick = answer.clicks.at(-1);
  const stop = violationMoment(run) ?? (lastClick && { time: lastClick.at_ns });
  if (stop) return { start: stop };
  const wantsMotion = !matchMedia("(prefers-reduced-motion: reduce)").matches;
  return { start: bootMoment(run), startsPlaying: wantsMotion && !answer.challenge };
}

export function Player({ session, isCovered }) {
  const { answer, run, jump } = session;
  // Playback stops just before the final heal, and the engine postpones the heal.
  const refused = useRef();
  const end = answer.heal_ns ? answer.heal_ns - 1 : run.end;
  const canGrow = !answer.read_only && answer.verdict !== "fail" && refused.current !== end;
  const clock = useClock(run, {
    ...useMemo(() => openingOf(session), []),
    horizon: canGrow ? end : undefined,
    isWaiting: isCovered || session.pending > 0,
  });
  const { time } = clock.moment;
  useLayoutEffect(() => {
    if (!canGrow || time !== end) return;
    // If the run does not grow, playback goes on to its end.
    refused.current = end;
    session.extend(time);
  }, [time === end]);
  useLayoutEffect(() => {
    refused.current = undefined;
    if (!jump) return;
    const violation = violationMoment(run);
    if (violation?.time === jump.time) clock.seek(violation);
    else clock.moveTo(jump);
  }, [jump]);

  if (answer.read_only) {
    const toolbar = html`<p id="read-only" class="muted">${answer.read_only}</p>`;
    return html`<${Viewer} run=${run} clock=${clock} toolbar=${toolbar} />`;
  }
  const act = (...actions) =>
    session.edit(actions.map((action) => ({ click: { at_ns: time, action } })), time);
  const request = (to, text) => session.edit([{ request: { at_ns: time, to, text } }], time);
  function actionsFor(subject, close) {
    const closing = (apply) => (...values) => {
      apply(...values);
      close();
    };
    return html`
      <${SubjectActions} run=${run} time=${time} subject=${subject} examples=${answer.examples}
        act=${closing(act)} actAndStay=${act} request=${closing(request)} />`;
  }
  const toolbar = html`<${Toolbar} run=${run} clicks=${answer.clicks} clock=${clock} act=${act} />`;
  const isUntouched = !answer.clicks.length && !answer.challenge && answer.verdict !== "fail";
  const cards = html`
    ${answer.notes.map((note) => html`<p class="card remark">${note}</p>`)}
    ${isUntouched && html`<${Welcome} about=${answer.about} />`}
    <${ClickList} clicks=${answer.clicks} clock=${clock} />`;
  return html`<${Viewer} ...${{ run, clock, toolbar, cards, actionsFor }} />`;
}
