// Keeps the stream of events open, and shows the page that the URL names.

import { events, get, loggedIn, logIn } from './api.js';
import { clusterPage } from './cluster.js';
import { setCommandLine } from './command.js';
import { hasLocks } from './contention.js';
import { fill, write } from './dom.js';
import { escapeInvisible } from './invisible.js';
import { keysPage } from './keys.js';
import { locksPage } from './locks.js';
import { operationsPage } from './operations.js';
import { tablesPage } from './tables.js';

const samplesMax = 900;
// silenceMax is after how many milliseconds without a message the node counts as gone. It sends one a second.
const silenceMax = 5000;

const [summary, alarm, locksLink, login, logout, where, container] =
  ['summary', 'alarm', 'locks-link', 'login', 'logout', 'where', 'page'].map((id) => document.getElementById(id));

// state is the last message, with all samples. page has an element, and may have the functions update and close.
let state, catalog, page;

// isKV reports whether a service is the built-in one. A service that includes it under another name has tables to show.
const isKV = ({ service, operations }) => service === 'kv' && ['SCAN', 'GETEX', 'MPUT'].every(name => operations.some(op => op.name === name));

function showPage() {
  const [name, detail] = location.hash.slice(1).split('/');
  const pages = { cluster: clusterPage, data: isKV(catalog) ? keysPage : tablesPage, operations: operationsPage };
  if (hasLocks(catalog)) pages.locks = locksPage;
  locksLink.hidden = !pages.locks;
  const shown = Object.hasOwn(pages, name) ? name : 'cluster';
  for (const link of document.querySelectorAll('header nav a')) link.ariaCurrent = link.hash === `#${shown}` ? 'page' : null;
  page?.close?.();
  page = pages[shown]({ state, catalog, detail });
  fill(container, page.element);
  if (detail) container.querySelector('[aria-current]')?.focus(); // the link that had it is gone
  page.update?.(state);
}

function showSummary(sentence, health) {
  write(summary, sentence);
  summary.className = health;
  document.title = `${escapeInvisible(sentence)} · Quorate`;
}

async function receive(message) {
  if (message.command_line) setCommandLine(message.command_line);
  state = { ...message, members: message.members ?? [], samples: [...(state?.samples ?? []), ...(message.samples ?? [])].slice(-samplesMax) };
  const { name, service, attention = [] } = state.status;
  showSummary(state.summary, attention[0]?.severity ?? 'ok');
  alarm.hidden = !attention.length;
  if (attention.length) write(alarm.firstChild, `Needs attention: ${attention[0].cause}${attention.length > 1 ? `, and ${attention.length - 1} more` : ''}`);
  write(where, state.demo ? 'demo' : `${service} · seen from ${name}`);
  container.classList.remove('stale');
  login.hidden = true;
  container.hidden = false;
  logout.hidden = !loggedIn();
  catalog ??= await get('v1/operations');
  if (page) page.update?.(state);
  else showPage();
}

const next = (target, type) => new Promise((resolve) => target.addEventListener(type, resolve, { once: true }));

async function askForLogin(error) {
  showSummary('This cluster requires a login', '');
  write(login.querySelector('.error'), loggedIn() ? error.message : '');
  login.hidden = false;
  container.hidden = alarm.hidden = true;
  // The next user may have other rights.
  page?.close?.();
  page = undefined;
  fill(container);
  login.elements.user.focus();
  await next(login, 'submit');
  logIn(login.elements.user.value, login.elements.password.value);
  login.elements.password.value = '';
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

login.addEventListener('submit', (event) => event.preventDefault());
logout.addEventListener('click', () => location.reload());
addEventListener('hashchange', () => page && showPage());

for (;;) {
  try {
    await listen();
  } catch (error) {
    if (error.code === 'unauthenticated') {
      await askForLogin(error);
      continue;
    }
    showSummary(error.code ? error.message : 'This node is not responding', 'down');
    container.classList.add('stale');
  }
  await (document.hidden ? next(document, 'visibilitychange') : new Promise((resolve) => setTimeout(resolve, 500)));
}
