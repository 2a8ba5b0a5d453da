// The challenges of the course: their list, and the task and state of the open one.

import { CardGroups } from "./chooser.js";
import { prose } from "./options.js";
import { html } from "./preact.js";
import { Dialog, Fold } from "./ui.js";

const STATES = { open: "Not solved yet", solved: "✓ Solved", void: "Does not count" };

export function ChallengeBanner({ challenge: { title, task, hint, state, message } }) {
  return html`
    <section id="challenge" class="card" data-state=${state}>
      <div class="row">
        <b>Challenge: ${title}</b><b class="trailing" role="status">${STATES[state]}</b>
      </div>
      <p>${prose(task)}</p>
      ${message && html`<p><b>${prose(message)}</b></p>`}
      <${Fold} title="Hint">${prose(hint)}<//>
    </section>`;
}

export function ChallengeList({ catalog, open, onClose }) {
  const card = ({ name, title, task }) => html`
    <button data-challenge=${name} onClick=${() => open({ challenge: name })}>
      <b>${title}</b><small>${prose(task)}</small>
    </button>`;
  return html`
    <${Dialog} id="challenges" title="Challenges" onClose=${onClose}>
      <${CardGroups} items=${catalog.challenges} groupOf=${({ unit }) => unit} render=${card} />
    <//>`;
}
