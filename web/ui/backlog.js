// @ts-check
// The schedules and outboxes whose rows are waiting, with the oldest failure of each.

import { parse } from './api.js';
import { rowsCommand } from './command.js';
import { commandBox, count, duration, h, keep, table, write } from './dom.js';

/**
 * Job is node.JobStatus.
 * @typedef {{ kind: string, name: string, phase?: string, backlog?: number, failed?: number, failing_since?: string, failed_table?: string, failed_key?: string }} Job
 */

/** @param {Job} job */
function doing({ kind, phase }) {
  if (phase !== 'waiting') return kind;
  return kind === 'outbox' ? 'outbox, which no task of the leader delivers' : 'schedule, which waits for an index or a migration';
}

/** @param {Job} job */
function jobRow({ name, failed_table: failedTable, failed_key: failedKey }) {
  const [state, backlog, failed, since] = [h('small'), h('td', { 'data-label': 'Backlog' }), h('span'), h('span')];
  const oldest = failedTable && [
    since, ' in ', h('a', { href: `#data/${encodeURIComponent(failedTable)}` }, failedTable),
    failedKey && commandBox(rowsCommand('get', { table: failedTable, key: parse(failedKey) })).element,
  ];
  return {
    element: h('tr', {}, h('td', {}, h('b', {}, name), state), backlog, h('td', { 'data-label': 'Failed' }, failed),
      h('td', { class: 'claims', 'data-label': Boolean(oldest) && 'Oldest failure' }, oldest)),
    /** @param {Job & { now: string }} job */
    update(job) {
      write(state, doing(job));
      write(backlog, count(job.backlog ?? 0));
      write(failed, count(job.failed ?? 0));
      failed.className = job.failed ? 'badge warning' : '';
      write(since, job.failing_since ? `${duration(Math.max(Date.parse(job.now) - Date.parse(job.failing_since), 0))} ago` : '');
    },
  };
}

/** backlogCard is hidden while nothing waits. */
export function backlogCard() {
  const rows = h('tbody');
  const title = 'Schedules and outboxes';
  const element = h('section', { class: 'card folding', 'aria-label': title }, h('h2', {}, title), table(['Name', 'Backlog', 'Failed', 'Oldest failure'], rows));
  const show = keep(rows, (/** @type {Job} */ job) => JSON.stringify([job.kind, job.name, job.failed_table, job.failed_key]), jobRow);
  return {
    element,
    /** @param {{ status: { jobs?: Job[], time: string } }} state */
    update({ status: { jobs = [], time } }) {
      const waiting = jobs.filter((job) => job.backlog);
      element.hidden = !waiting.length;
      show(waiting.map((job) => ({ ...job, now: time })));
    },
  };
}
