// @ts-check
// The list of what needs attention, as the node has computed it.

import { ownCommand } from './command.js';
import { h, keep, write } from './dom.js';
import { isWaiting } from './waiting.js';

/** @typedef {{ kind: string, severity: string, member?: string, cause: string, detail?: string, next: string, manual: string }} Concern */

/**
 * withCommands returns the nodes of a text that has commands in backticks.
 * @param {string} text
 */
const withCommands = (text) => text.split(/`([^`]+)`/).map((part, i) => (i % 2 ? h('code', {}, ownCommand(part)) : part));

/** @param {Concern} concern */
function item({ kind, severity, next, manual }) {
  const [cause, detail] = [h('b'), h('p', { class: 'value muted' })];
  return {
    element: h('li', { class: severity, 'data-kind': kind },
      h('span', { class: 'badge' }, severity),
      h('div', {}, cause, detail, h('p', {}, h('span', { class: 'muted' }, 'Next: '), withCommands(next)),
        h('p', { class: 'muted' }, `See ${manual}`))),
    /** @param {Concern} concern */
    update(concern) {
      write(cause, concern.cause);
      write(detail, concern.detail ?? '');
    },
  };
}

/** attentionCard is hidden while the list is empty. */
export function attentionCard() {
  const list = h('ul');
  const element = h('section', { id: 'attention', class: 'card', 'aria-label': 'Needs attention' }, h('h2', {}, 'Needs attention'), list);
  // The key omits the cause, which may have a figure that changes while the user selects the command.
  const show = keep(list, (/** @type {Concern & { place: number }} */ c) => `${c.place} ${c.kind} ${c.severity} ${c.next}`, item);
  return {
    element,
    /** @param {import('./waiting.js').State & { status: { attention?: Concern[] } }} state */
    update(state) {
      // The card of a waiting node has more exact advice.
      const attention = (state.status.attention ?? []).filter(({ kind }) => kind !== 'no_majority' || !isWaiting(state));
      element.hidden = !attention.length;
      show(attention.map((concern, place) => ({ ...concern, place })));
    },
  };
}
