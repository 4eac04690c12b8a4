// Keeps the stream of events open, and shows the page that the URL names.

import { events, get, isRefusal, isTemporary, loggedIn } from './api.js';
import { clusterPage } from './cluster.js';
import { setCommandLine } from './command.js';
import { hasLocks } from './contention.js';
import { dataPage } from './data.js';
import { fill, h, write } from './dom.js';
import { rescueFocus } from './focus.js';
import { escapeInvisible } from './invisible.js';
import { forgetKept } from './kept.js';
import { locksPage } from './locks.js';
import { loginForm } from './login.js';
import { operationsPage } from './operations.js';
import { ignoreDoublePresses } from './submit.js';
import { isWaiting } from './waiting.js';

const samplesMax = 900;
// silenceMax is after how many milliseconds without a message the node counts as gone. It sends one a second.
const silenceMax = 5000;

const [summary, advice, alarm, frozen, locksLink, logout, where, container] =
  ['summary', 'advice', 'alarm', 'frozen', 'locks-link', 'logout', 'where', 'page'].map((id) => document.getElementById(id));
const login = loginForm(document.getElementById('login'), showSummary);

// state is the last message, with all samples. page has an element, and may have the functions enter, update and close.
let state, catalog, tables, page;

function closePage() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  page?.close?.();
}

function showPage() {
  const [path, ...search] = location.hash.slice(1).split('?');
  const [name, detail] = path.split('/');
  const pages = { cluster: clusterPage, data: dataPage, keys: dataPage, tables: dataPage, operations: operationsPage };
  if (hasLocks(catalog)) pages.locks = locksPage;
  locksLink.hidden = !pages.locks;
  const shown = Object.hasOwn(pages, name) ? name : 'cluster';
  for (const link of document.querySelectorAll('header nav a')) link.ariaCurrent = pages[link.hash.slice(1)] === pages[shown] ? 'page' : null;
  closePage();
  page = pages[shown]({ state, catalog, tables, name, detail, parameters: new URLSearchParams(search.join('?')) });
  fill(container, page.element);
  if (detail) page.enter?.();
  page.update?.(state);
}

function showSummary(sentence, health) {
  write(summary, sentence);
  summary.className = health;
  document.title = `${escapeInvisible(sentence)} · Quorate`;
}

// headline is the summary of the state, unless that has long advice, or counts the voters of a copy.
function headline() {
  if (isWaiting(state)) return state.status.cluster ? 'This node is waiting for its cluster' : 'This node has no cluster yet';
  return state.status.frozen_at && state.health === 'ok' ? 'This is a frozen copy, not the live cluster' : state.summary;
}

// showOutage says that the node has stopped sending, and offers the pages of the other members.
function showOutage(error) {
  const { name, removed } = state?.status ?? {};
  if (removed) showSummary(`${name} was removed from the cluster, and has stopped`, 'notice');
  else showSummary(isRefusal(error) ? error.message : 'This node is not responding', 'down');
  container.classList.add('stale');
  alarm.hidden = true;
  if (state) state = { ...state, health: 'down', isOld: true };
  page?.update?.(state);
  if (!advice.hidden) return; // new links would take the focus away
  advice.hidden = false;
  const others = (state?.members ?? []).filter((member) => member.http && member.name !== name && !state.demo);
  const links = others.map((member, i) => [i > 0 && ', ', h('a', { href: `${location.protocol}//${member.http}/${location.hash}` }, member.name)]);
  const outdated = state && 'What you see below is out of date. ';
  if (removed) fill(advice, 'Continue on another member', links.length > 0 && [': ', links], '.');
  else if (links.length) fill(advice, outdated, 'This page keeps trying. The cluster may still be serving, so open another member: ', links, '.');
  else fill(advice, outdated, 'This page keeps trying. Check that the node is running, or open another member if there is one.');
}

// readTables finds no tables in the demo, or in another server without httpapi.Config.View.
async function readTables() {
  const none = { tables: [] };
  if (state.demo) return none;
  return get('v1/tables').catch((error) => (isTemporary(error) || error.code === 'unauthenticated' ? Promise.reject(error) : none));
}

async function receive(message) {
  if (message.command_line) setCommandLine(message.command_line);
  state = { ...message, members: message.members ?? [], samples: [...(state?.samples ?? []), ...(message.samples ?? [])].slice(-samplesMax) };
  const { name, service, removed, frozen_at: frozenAt, attention = [] } = state.status;
  if (removed) {
    showOutage();
    return;
  }
  showSummary(headline(), attention[0]?.severity ?? (frozenAt ? 'notice' : 'ok'));
  frozen.hidden = !frozenAt;
  if (frozenAt) write(frozen, `Frozen at ${frozenAt.replace(/\.\d+/, '')}. Writes change only this copy.`);
  alarm.hidden = !attention.length;
  if (attention.length) write(alarm.firstChild, `Needs attention: ${attention[0].cause}${attention.length > 1 ? `, and ${attention.length - 1} more` : ''}`);
  write(where, state.demo ? 'demo' : `${service} · seen from ${name}`);
  container.classList.remove('stale');
  login.close();
  advice.hidden = true;
  container.hidden = false;
  logout.hidden = !loggedIn();
  if (!catalog) [catalog, tables] = await Promise.all([get('v1/operations'), readTables()]);
  if (page) page.update?.(state);
  else showPage();
}

const next = (target, type) => new Promise((resolve) => target.addEventListener(type, resolve, { once: true }));

// leavePage drops all that a user has been shown, since the next user may have other rights.
function leavePage() {
  container.hidden = alarm.hidden = advice.hidden = logout.hidden = true;
  closePage();
  forgetKept();
  page = catalog = undefined;
  fill(container);
}

// listen receives messages until the stream ends or the tab is hidden: a browser has six connections for a host.
async function listen() {
  const stream = new AbortController();
  let timer = setTimeout(() => stream.abort(), silenceMax);
  try {
    for await (const message of events(state?.samples.at(-1)?.time ?? 0, stream.signal)) {
      clearTimeout(timer);
      await receive(message);
      if (document.hidden) return;
      timer = setTimeout(() => stream.abort(), silenceMax);
    }
  } finally {
    clearTimeout(timer);
    stream.abort();
  }
}

ignoreDoublePresses();
rescueFocus();
logout.addEventListener('click', () => location.reload());
addEventListener('hashchange', () => page && showPage());

for (;;) {
  try {
    await listen();
  } catch (error) {
    // Without a leader, the node cannot call a password wrong, so any error may be due to a typo.
    if (error.code === 'unauthenticated' || login.isOpen()) {
      leavePage();
      await login.ask(error);
      continue;
    }
    showOutage(error);
  }
  await (document.hidden ? next(document, 'visibilitychange') : new Promise((resolve) => setTimeout(resolve, 500)));
}
