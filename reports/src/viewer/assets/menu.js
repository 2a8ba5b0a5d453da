// The menu of a host, message, timer or link describes it. The playground adds actions.

import { cutsAt, describePhase, duration, phaseAt, timersAt } from "./data.js";
import { Fields } from "./inspector.js";
import { html } from "./preact.js";
import { Dialog, Fold } from "./ui.js";

export function describeDeadline({ due }, { time }) {
  return due > time ? `due in ${duration(due - time)}` : "due";
}

function describe(run, moment, { host, message, timer, link }) {
  const name = (lane) => run.lanes[lane].name;
  if (host) {
    return { title: [host.name, describePhase(phaseAt(host, moment))].filter(Boolean).join(": ") };
  }
  if (timer) {
    const text = `It is ${describeDeadline(timer, moment)}.`;
    return { title: `Timer ${timer.name} of ${name(timer.lane)}`, text };
  }
  if (message) {
    const { kind, from, to, handled, end, fate } = message;
    const rest = duration(end - moment.time);
    const text = handled < 0 ? `Outcome: ${fate}.` : `It arrives in ${rest}.`;
    return { title: `${kind} from ${name(from)} to ${name(to)}`, text };
  }
  const cuts = cutsAt(run, moment);
  const cut = [link, link.toReversed()].filter(([from, to]) => cuts.has(from.index, to.index));
  const directions = cut.map(([from, to]) => `from ${from.name} to ${to.name}`).join(" and ");
  const text = directions ? `It is cut ${directions}.` : "It is connected.";
  return { title: `Link between ${link[0].name} and ${link[1].name}`, text };
}

export function Menu({ run, moment, subject, anchor, onClose, children }) {
  const { title, text } = describe(run, moment, subject);
  const [{ host, message }, event] = [subject, run.events[moment.event]];
  return html`
    <${Dialog} id="menu" title=${title} anchor=${anchor} onClose=${onClose}>
      ${message?.text && html`<pre>${message.text}</pre>`}
      ${text && html`<p class="muted">${text}</p>`}
      ${children || (host && timersAt(host, moment).map((timer) =>
        html`<p class="muted">Timer ${timer.name} is ${describeDeadline(timer, moment)}.</p>`))}
      ${host && event && html`
        <${Fold} title="Fields" startsOpen=${!children}>
          <section class="fields" tabindex="0">
            <${Fields} run=${run} lane=${host} event=${event} />
          </section>
        <//>`}
    <//>`;
}
