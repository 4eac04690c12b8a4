// @ts-check
// The dialog before an action that changes the cluster.

import { commandBox, errorLine, h, reporting } from './dom.js';

/**
 * confirmAction asks before an action, and shows its command. The dialog stays open with the error if the action fails.
 * @param {{ label: string, question: string, command: string, dangerous: boolean, run: () => Promise<unknown> }} action
 */
export function confirmAction({ label, question, command, dangerous, run }) {
  const error = errorLine();
  const act = reporting(error, async () => {
    await run();
    dialog.close();
  });
  /** @type {HTMLDialogElement} */
  const dialog = h('dialog', { class: 'card', 'aria-label': label, onclose: () => dialog.remove() },
    h('p', {}, question),
    commandBox(command).element,
    error,
    h('div', { class: 'buttons' },
      h('button', { onclick: () => dialog.close() }, 'Cancel'),
      h('button', { class: dangerous ? 'danger' : 'primary', onclick: act }, label)));
  document.body.append(dialog);
  dialog.showModal();
}
