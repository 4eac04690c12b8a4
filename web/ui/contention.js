// @ts-check
// The card with the locks whose claims have waited longest.

import { ask, stringify, text } from './api.js';
import { age, breakButton, breakCommand, claimant } from './claims.js';
import { commandBox, count, h, keep, table, write } from './dom.js';
import { spelled } from './invisible.js';

/**
 * @typedef {import('./claims.js').Claim} Claim
 * @typedef {{ name: unknown, held: number, queued: number, holders: Claim[], queue: Claim[] }} Lock
 * @typedef {{ held: number, contended: number, queued: number, partial: boolean, locks: Lock[] }} Summary
 * @typedef {{ health: string, isOld?: boolean }} State
 */

// refreshInterval is the milliseconds between two queries, each of which may count 50,000 claims.
const refreshInterval = 5000;

/** @param {{ operations: { name: string }[] }} catalog */
export const hasLocks = ({ operations }) => operations.some(({ name }) => name === 'LEASE.OVERVIEW');

/**
 * outageOf returns why no lock can be read now, if that is so.
 * @param {State} state
 */
export function outageOf({ health, isOld }) {
  if (health !== 'down') return undefined;
  return new Error(isOld ? 'this node is not responding' : 'the cluster cannot serve');
}

/** @param {Summary} summary */
function totals({ held, contended, queued, partial }) {
  const counts = `${count(held)} held, ${count(contended)} contended, ${count(queued)} queued`;
  return partial ? `${counts} among the first names; search by prefix for the others` : counts;
}

/**
 * claimsCell lists the holders or the queue of a lock. A row is rebuilt if its claims change, so update changes only figures.
 * @param {string} label
 * @param {Claim[]} claims
 * @param {() => void} broken
 */
function claimsCell(label, claims, broken) {
  const [ages, more] = [claims.map(() => h('span', { class: 'muted' })), h('small')];
  const lines = claims.map((claim, i) => h('div', {}, h('bdi', {}, claimant(claim)), ' ', ages[i], claim.state !== 'queued' && breakButton(claim, broken)));
  return {
    element: h('td', { class: 'claims', 'data-label': claims.length > 0 && label }, lines, more),
    /** @type {(current: Claim[], total: number) => void} */
    update(current, total) {
      current.forEach((claim, i) => write(ages[i], `for ${age(claim)}${claim.state === 'kept' ? ', finished' : ''}`));
      write(more, total > current.length ? `and ${count(total - current.length)} more` : '');
    },
  };
}

/**
 * @param {Lock} lock
 * @param {() => void} broken
 */
function lockRow(lock, broken) {
  const [holders, queue] = [claimsCell('Holders', lock.holders, broken), claimsCell('Queue', lock.queue, broken)];
  return {
    element: h('tr', {}, h('td', { class: 'value' }, spelled(text(lock.name))), holders.element, queue.element),
    /** @param {Lock} current */
    update(current) {
      holders.update(current.holders, current.held);
      queue.update(current.queue, current.queued);
    },
  };
}

/** @param {Lock} lock */
const identity = (lock) => stringify([...lock.holders, ...lock.queue].map((claim) => ({ ...claim, age: undefined })));

/**
 * contentionCard queries only in update, so a hidden tab or a closed page costs the cluster nothing.
 * @param {{ choose: (locks: Lock[]) => Lock[], corner: HTMLElement, loaded?: (shown: Lock[]) => void }} options
 */
export function contentionCard({ choose, corner, loaded }) {
  const [badge, problem, rows, typed] = [h('span'), h('p', { class: 'muted', hidden: true }), h('tbody'), commandBox()];
  const advice = h('div', {}, h('small', {}, 'If the first lock is stuck, press Break or run:'), typed.element);
  const list = h('div', { class: 'stack folding', hidden: true }, table(['Lock', 'Holders', 'Queue'], rows), advice);
  const showRows = keep(rows, identity, (/** @type {Lock} */ lock) => lockRow(lock, () => load()));
  let due = 0, loads = 0, prefix = '', isForbidden = false;

  /**
   * show returns the locks that it shows.
   * @param {Summary | Error} result
   */
  function show(result) {
    const failed = result instanceof Error;
    const locks = failed ? [] : choose(result.locks);
    problem.hidden = !failed;
    badge.hidden = failed;
    list.hidden = !locks.length;
    showRows(locks);
    if (failed) {
      write(problem, `The locks cannot be listed: ${result.message}`);
      return locks;
    }
    write(badge, totals(result));
    badge.className = result.contended || result.partial ? 'badge warning' : 'badge';
    advice.hidden = !result.contended;
    if (result.contended) typed.show(breakCommand(locks[0].holders[0]));
    return locks;
  }

  async function load(newPrefix = prefix) {
    const mine = ++loads;
    prefix = newPrefix;
    due = Infinity;
    const result = await ask('LEASE.OVERVIEW', { prefix }).catch((error) => error);
    if (mine !== loads) return;
    isForbidden = result.code === 'forbidden';
    if (!isForbidden) due = performance.now() + refreshInterval;
    const shown = show(result);
    loaded?.(shown);
  }

  return {
    element: h('section', { class: 'card', 'aria-label': 'Locks' }, h('div', { class: 'row' }, h('div', { class: 'buttons' }, h('h2', {}, 'Locks'), badge), corner), problem, list),
    load,
    /** @param {State} state */
    update(state) {
      const outage = outageOf(state);
      if (outage && !isForbidden) {
        loads++; // a query that is in flight must not bring the locks back
        due = 0;
        show(outage);
      } else if (performance.now() >= due) {
        load();
      }
    },
  };
}
