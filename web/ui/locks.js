// @ts-check
// The page of the locks with a prefix: the contended locks, and all claims, a page at a time.

import { ask, stringify, text } from './api.js';
import { age, breakButton, claimant } from './claims.js';
import { operationCommand } from './command.js';
import { contentionCard, outageOf } from './contention.js';
import { commandBox, errorLine, h, keep, table, typedText, write } from './dom.js';
import { spelled } from './invisible.js';
import { pager } from './pager.js';

/**
 * @typedef {import('./claims.js').Claim} Claim
 * @typedef {import('./contention.js').Lock} Lock
 * @typedef {{ claims: Claim[], next: unknown, more: boolean }} Claims
 * @typedef {{ after?: unknown, skip: number }} Position a cursor of LEASE.LOCKS, and an offset into its page of 1,000 claims
 */

const pageClaims = 25;

/**
 * @param {Claim} claim
 * @param {() => void} broken
 */
function claimRow(claim, broken) {
  const holds = claim.state !== 'queued';
  const since = h('td', { 'data-label': 'Age' });
  return {
    element: h('tr', {},
      h('td', { class: 'value' }, spelled(text(claim.name))),
      h('td', {}, h('span', { class: holds ? 'badge' : 'badge warning' }, claim.state)),
      h('td', { class: 'claims' }, claimant(claim)),
      since,
      h('td', { 'data-label': 'Token' }, holds && text(claim.token)),
      h('td', { class: 'value', 'data-label': 'Value' }, spelled(text(claim.value))),
      h('td', { class: 'actions' }, holds && breakButton(claim, broken))),
    update: (/** @type {Claim} */ current) => write(since, age(current)),
  };
}

/**
 * withHoldersOf gives the claims the holders that the card above them shows. The two come from separate queries, so a
 * handover between the queries would otherwise show two holders of one lock.
 * @param {Lock[]} locks
 * @param {Claim[]} claims
 */
function withHoldersOf(locks, claims) {
  const complete = new Map(locks.filter((lock) => lock.holders.length === lock.held).map((lock) => [stringify(lock.name), lock.holders]));
  /** @type {(claim: Claim) => string} */
  const owner = (claim) => stringify([claim.session, claim.claim]);
  const replaced = new Set();
  return claims.flatMap((claim) => {
    const holders = complete.get(stringify(claim.name));
    if (!holders) return [claim];
    if (claim.state === 'queued') return holders.some((holder) => owner(holder) === owner(claim)) ? [] : [claim];
    if (replaced.has(holders)) return [];
    replaced.add(holders);
    return holders;
  });
}

/** @param {{ parameters: URLSearchParams }} address */
export function locksPage({ parameters }) {
  const input = h('input', { ...typedText, type: 'search', placeholder: 'Prefix of names', 'aria-label': 'Prefix' });
  input.value = parameters.get('prefix') ?? '';
  const [rows, none, typed] = [h('tbody'), h('p', { class: 'muted optional' }), commandBox()];
  const content = h('div', { class: 'stack' }, table(['Lock', 'State', 'Claimant', 'Age', 'Token', 'Value', ''], rows), none);
  const showRows = keep(rows, (/** @type {Claim} */ claim) => stringify({ ...claim, age: undefined }), (/** @type {Claim} */ claim) => claimRow(claim, reload));
  /** @type {Claim[]} */
  let claims = [];
  /** @type {Lock[]} */
  let contended = [];
  let prefix = '';

  /** @param {Claim[]} current */
  function showClaims(current, note = '') {
    claims = current;
    showRows(withHoldersOf(contended, claims));
    write(none, note);
  }

  const pages = pager({
    query: () => input.value,
    address: (searched) => (searched ? `#locks?${new URLSearchParams({ prefix: searched })}` : '#locks'),
    content,
    /** @type {(searched: string, position?: Position) => Promise<Claims>} */
    read: (searched, position) => {
      if (searched !== prefix) {
        prefix = searched;
        reload();
      }
      const args = { prefix: searched || undefined, after: position?.after };
      typed.show(operationCommand('LEASE.LOCKS', args));
      return ask('LEASE.LOCKS', args);
    },
    /** @type {(page: Claims, searched: string, position?: Position) => Position | undefined} */
    show(page, _, position) {
      const { after, skip } = position ?? { skip: 0 };
      const end = skip + pageClaims;
      const shown = page.claims.slice(skip, end);
      const emptiness = position ? 'No more claims after the previous page.' : 'No claims.';
      showClaims(shown, shown.length ? '' : emptiness);
      if (end < page.claims.length) return { after, skip: end };
      return page.more ? { after: page.next, skip: 0 } : undefined;
    },
  });

  function reload() {
    contention.load(prefix);
  }

  const contention = contentionCard({
    choose: (locks) => locks.filter((lock) => lock.queued),
    corner: h('form', { class: 'row corner', role: 'search', onsubmit: pages.search }, input, h('button', {}, 'Search')),
    loaded(locks) {
      contended = locks;
      showRows(withHoldersOf(contended, claims));
      pages.refresh();
    },
  });

  const unlisted = errorLine();
  const listing = h('div', { class: 'stack' }, content, pages.error, pages.buttons);

  /**
   * update removes the claims during an outage, since their ages would stand still and none could be broken.
   * @param {import('./contention.js').State} state
   */
  function update(state) {
    const outage = outageOf(state);
    if (outage) showClaims([]);
    else if (listing.hidden) pages.refresh();
    listing.hidden = Boolean(outage);
    write(unlisted, outage ? `The claims cannot be listed: ${outage.message}` : '');
    contention.update(state);
    pages.update(state);
  }

  pages.refresh();
  return {
    element: h('div', { class: 'stack' }, contention.element,
      h('section', { class: 'card folding', 'aria-label': 'All claims' }, h('h2', {}, 'All claims'), unlisted, listing, typed.element)),
    update,
  };
}
