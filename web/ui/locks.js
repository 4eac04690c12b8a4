// @ts-check
// The page of the locks with a prefix: the contended locks, and all claims, a page at a time.

import { call, text } from './api.js';
import { age, breakButton, claimant } from './claims.js';
import { operationCommand } from './command.js';
import { contentionCard } from './contention.js';
import { commandBox, errorLine, fill, h, reporting, table } from './dom.js';

/**
 * @typedef {import('./claims.js').Claim} Claim
 * @typedef {{ after?: unknown, skip: number }} Position a cursor of LEASE.LOCKS, and an offset into its page of 1,000 claims
 */

const pageClaims = 25;

/**
 * @param {Claim} claim
 * @param {() => void} broken
 */
function claimRow(claim, broken) {
  const holds = claim.state !== 'queued';
  return h('tr', {},
    h('td', { class: 'value' }, text(claim.name)),
    h('td', {}, h('span', { class: holds ? 'badge' : 'badge warning' }, claim.state)),
    h('td', { class: 'claims' }, claimant(claim)),
    h('td', { 'data-label': 'Age' }, age(claim)),
    h('td', { 'data-label': 'Token' }, holds && text(claim.token)),
    h('td', { class: 'value', 'data-label': 'Value' }, text(claim.value)),
    h('td', { class: 'actions' }, holds && breakButton(claim, broken)));
}

export function locksPage() {
  const input = h('input', { type: 'search', placeholder: 'Names that begin with…', 'aria-label': 'Prefix', autocapitalize: 'off', spellcheck: 'false' });
  const [rows, error, typed] = [h('tbody'), errorLine(), commandBox()];
  /** @type {Position[]} where each page up to the shown page begins */
  let positions = [];
  /** @type {Position} */
  let next;
  let prefix = '', loads = 0;

  /** @param {Position[]} to */
  const go = (to) => reporting(error, async () => {
    const mine = ++loads;
    const { after, skip } = to[to.length - 1];
    const args = { prefix: prefix || undefined, after };
    positions = to;
    back.disabled = to.length === 1;
    more.disabled = true;
    typed.show(operationCommand('LEASE.LOCKS', args));
    /** @type {{ claims: Claim[], next: unknown, more: boolean }} */
    const page = await call('LEASE.LOCKS', args);
    if (mine !== loads) return;
    const end = skip + pageClaims;
    const shown = page.claims.slice(skip, end).map((claim) => claimRow(claim, refresh));
    fill(rows, shown.length ? shown : h('tr', {}, h('td', { colspan: 7, class: 'muted' }, 'No claims.')));
    next = end < page.claims.length ? { after, skip: end } : { after: page.next, skip: 0 };
    more.disabled = end >= page.claims.length && !page.more;
  })(undefined);

  function refresh() {
    contention.load(prefix);
    go(positions);
  }

  /** @param {Event} [event] */
  function search(event) {
    event?.preventDefault();
    prefix = input.value;
    positions = [{ skip: 0 }];
    refresh();
  }

  const back = h('button', { onclick: () => go(positions.slice(0, -1)) }, 'Previous');
  const more = h('button', { onclick: () => go([...positions, next]) }, 'Next');
  const contention = contentionCard({
    choose: (locks) => locks.filter((lock) => lock.queued),
    corner: h('form', { class: 'row corner', role: 'search', onsubmit: search }, input, h('button', {}, 'Search')),
    broken: refresh,
  });

  search();
  return {
    element: h('div', { class: 'stack' }, contention.element,
      h('section', { class: 'card folding', 'aria-label': 'All claims' }, h('h2', {}, 'All claims'),
        table(['Lock', 'State', 'Claimant', 'Age', 'Token', 'Value', ''], rows), error,
        h('div', { class: 'buttons' }, back, more, h('button', { onclick: refresh }, 'Refresh')), typed.element)),
    update: contention.update,
  };
}
