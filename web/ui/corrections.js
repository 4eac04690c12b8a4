// @ts-check
// The dialogs of the rows of one table. A closed dialog is kept, and listed above the rows, while it has edits or an Undo.

import { stringify } from './api.js';
import { rowDialog } from './correction.js';
import { fill, h } from './dom.js';
import { spelled } from './invisible.js';
import { requestKeyOf } from './rows.js';

/** @typedef {{ written: () => unknown, closed: (key: string) => unknown }} Listener written is called after each attempt to write */

/**
 * @param {string} table
 * @param {string[]} [fields]
 */
export function corrections(table, fields) {
  const element = h('p', { class: 'unfinished muted optional' });
  /** @type {Map<string, ReturnType<typeof rowDialog>>} by the JSON of the key */
  const dialogs = new Map();
  /** @type {Listener | undefined} */
  let listener;

  /** @type {(key: string, dialog: ReturnType<typeof rowDialog>) => void} */
  function closed(key, dialog) {
    if (dialog.isWorthKeeping()) dialogs.set(key, dialog);
    else dialogs.delete(key);
    fill(element, dialogs.size > 0 && ['Edited:', [...dialogs.values()].map(({ label, open: onclick }) =>
      h('button', { class: 'link', 'aria-label': `Edited: ${label}`, onclick }, spelled(label)))]);
    listener?.closed(key);
  }

  /** @param {import('./rows.js').Line} listed */
  function open(listed) {
    const key = stringify(requestKeyOf(listed));
    /** @type {ReturnType<typeof rowDialog>} */
    const dialog = dialogs.get(key) ?? rowDialog({ table, listed, fields, written: () => listener?.written(), closed: () => closed(key, dialog) });
    dialogs.set(key, dialog);
    dialog.open();
  }

  return {
    element,
    open,
    /** @param {Listener} page takes the place of an earlier page */
    listen(page) { listener = page; },
    update: (/** @type {{ health: string }} */ state) => dialogs.forEach((dialog) => dialog.update(state)),
  };
}
