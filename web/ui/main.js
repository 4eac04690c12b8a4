// Keeps the stream of events open, and shows the page that the URL names.

import { events, get, loggedIn, logIn } from './api.js';
import { clusterPage } from './cluster.js';
import { setCommandLine } from './command.js';
import { fill, h, write } from './dom.js';
import { escapeInvisible } from './invisible.js';
import { keysPage } from './keys.js';
import { operationsPage } from './operations.js';
import { tablesPage } from './tables.js';

const samplesMax = 900;
// silenceMax is after how many milliseconds without a message the node counts as gone. It sends one a second.
const silenceMax = 5000;

const [summary, advice, damage, backups, jobs, login, logout, where, container] =
  ['summary', 'advice', 'damage', 'backups', 'jobs', 'login', 'logout', 'where', 'page'].map((id) => document.getElementById(id));

// state is the last message, with all samples. page has an element, and may have the functions update and close.
let state, catalog, page;

// isKV reports whether a service is the built-in one. A service that includes it under another name has tables to show.
const isKV = ({ service, operations }) => service === 'kv' && ['SCAN', 'GETEX', 'MPUT'].every(name => operations.some(op => op.name === name));

function showPage() {
  const [name, detail] = location.hash.slice(1).split('/');
  const pages = { cluster: clusterPage, data: isKV(catalog) ? keysPage : tablesPage, operations: operationsPage };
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
  const { name, service, if_lost_for_good: recover } = state.status;
  showSummary(state.summary, state.health);
  write(where, state.demo ? 'demo' : `${service} · seen from ${name}`);
  advice.hidden = !recover;
  if (recover && !advice.textContent.endsWith(recover)) fill(advice, 'Restart the lost members. If they are permanently lost: ', h('code', {}, recover));
  damage.hidden = !state.damage;
  write(damage, (state.damage ?? []).map((line) => `Damage: ${line}`).join('\n'));
  backups.hidden = !state.backups;
  backups.className = state.status.backups?.error ? 'problem' : 'muted';
  write(backups, `Backups: ${state.backups}`);
  jobs.hidden = !state.jobs;
  jobs.className = state.status.jobs?.some((job) => job.error) ? 'problem' : 'muted';
  write(jobs, (state.jobs ?? []).map((line) => `Job: ${line}`).join('\n'));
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
  container.hidden = damage.hidden = backups.hidden = jobs.hidden = true;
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
    backups.classList.add('stale');
    jobs.classList.add('stale');
  }
  await (document.hidden ? next(document, 'visibilitychange') : new Promise((resolve) => setTimeout(resolve, 500)));
}
