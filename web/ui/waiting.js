// @ts-check
// What a node says while it knows no members, as before init.

import { commandBox, h, keep } from './dom.js';

/** @typedef {{ summary: string, members: unknown[], demo?: unknown }} State */

/** @param {State} state */
export const isWaiting = ({ members, demo }) => !members.length && !demo;

/** waitingCard shows the summary of such a node. Its commands are in backticks, and already have the node's program and flags. */
export function waitingCard() {
  /** @typedef {{ text: string, place: number }} Part */
  const parts = h('div', { class: 'stack' });
  const show = keep(parts, (/** @type {Part} */ part) => `${part.place} ${part.text}`,
    (/** @type {Part} */ { text, place }) => (place % 2 ? commandBox(text) : { element: h('p', {}, text) }));
  const element = h('section', { id: 'waiting', class: 'card', 'aria-label': 'What to do' }, h('h2', {}, 'What to do'), parts,
    h('p', { class: 'muted' }, 'See docs/operate/troubleshooting.md#no-leader'));
  return {
    element,
    /** @param {State} state */
    update(state) {
      element.hidden = !isWaiting(state);
      show(element.hidden ? [] : state.summary.split(/`([^`]+)`/).map((text, place) => ({ text, place })));
    },
  };
}
