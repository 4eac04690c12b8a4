// @ts-check
// The list of the tables or operations of a service. Its own come first, and the built-in ones are folded away.

import { card, h } from './dom.js';

/**
 * menu returns the card with the links to the names, and the name that the URL has chosen, or else the first.
 * @param {{ title: string, page: string, detail?: string, names: string[], builtIn: string[] }} list builtIn is a part of names
 * @returns {{ element: HTMLElement, chosen?: string }}
 */
export function menu({ title, page, detail, names, builtIn }) {
  const own = names.filter((name) => !builtIn.includes(name));
  const rest = names.filter((name) => builtIn.includes(name));
  const chosen = names.find((name) => encodeURIComponent(name) === detail) ?? own[0] ?? rest[0];
  /** @type {(label: string, listed: string[]) => HTMLElement} */
  const links = (label, listed) => h('nav', { class: 'list', 'aria-label': label },
    listed.map((name) => h('a', { href: `#${page}/${encodeURIComponent(name)}`, 'aria-current': name === chosen && 'page' }, name)));
  // Folding a single name, such as TXN, would save no space.
  if (!own.length || rest.length <= 1) return { element: card(title, links(title, [...own, ...rest])), chosen };
  const folded = h('details', { open: rest.includes(chosen) }, h('summary', {}, `Built-in (${rest.length})`), links('Built-in', rest));
  return { element: card(title, links(title, own), folded), chosen };
}
