// The first page: what needs attention, members, locks, backlogs, facts, calls, latency and events.

import { post } from './api.js';
import { attentionCard } from './attention.js';
import { backlogCard } from './backlog.js';
import { chart } from './chart.js';
import { command } from './command.js';
import { confirmAction } from './confirm.js';
import { contentionCard, hasLocks } from './contention.js';
import { demoPanel } from './demo.js';
import { card, commandBox, count, duration, h, keep, size, table, write } from './dom.js';
import { isWaiting, waitingCard } from './waiting.js';

// locksShown bounds the locks on this page.
const locksShown = 3;

// The actions on a member, by their word in the command line and in the path.
const actions = {
  'make-leader': { label: 'Make leader', asks: (m) => `Transfer leadership to ${m.name}? Writes pause briefly.`, fits: (m) => m.duty === 'voter' && m.reached },
  remove: {
    label: 'Remove',
    asks: (m) => `Remove ${m.name} from the cluster? It stops, and can come back only as a new member.${m.isSelf ? ' This page stops with it.' : ''}`,
    fits: (m) => !m.isAlone,
  },
};

// confirm asks before an action, and shows its command.
function confirm(word, member) {
  const [path, body] = [`v1/members/${word}`, { member: member.id }];
  const { label, asks } = actions[word];
  confirmAction({ label, question: asks(member), command: command(['members', word, member.id], path, body), dangerous: word === 'remove', run: () => post(path, body) });
}

const figures = ['Lag', 'Contact', 'Calls/s', 'Data', 'Log', 'Disk free', 'Version'];

// condition returns the class of a member's badge, and what is wrong with the member.
function condition(m) {
  if (m.isOld) return ['away', ''];
  if (m.reached) return m.not_ready ? ['warning', 'cannot serve'] : [m.duty, ''];
  return [m.duty === 'observer' ? 'away' : 'lost', 'does not answer']; // observers come and go
}

function lastContact(m) {
  if (m.isOld) return 'unknown';
  if (m.reached) return 'now';
  return m.silent_ms ? `${duration(m.silent_ms)} ago` : 'unknown'; // only a leader keeps that time
}

function memberRow(member) {
  const [name, address, role, trouble] = [h('b'), h('small'), h('span'), h('small')];
  const [lag, contact, rate, data, log, free, version] = figures.map((label) => h('td', { 'data-label': label }));
  const buttons = Object.keys(actions).map((word) =>
    [word, h('button', { class: 'quiet', 'aria-label': `${actions[word].label}: ${member.name}`, onclick: () => confirm(word, member) }, actions[word].label)]);
  return {
    element: h('tr', {}, h('td', {}, name, address), h('td', {}, role, trouble), lag, contact, rate, data, log, free, version, h('td', { class: 'actions' }, buttons.map(([, button]) => button))),
    update(m) {
      member = m;
      write(name, m.name);
      write(address, [m.name !== m.peer && m.peer, m.id.slice(0, 8), m.backups && 'backup schedule'].filter(Boolean).join(' · '));
      write(role, m.duty);
      const [badge, wrong] = condition(m);
      role.className = `badge ${badge}`;
      write(trouble, wrong);
      write(lag, m.reached && !m.isOld ? count(m.lag) : '–');
      write(contact, lastContact(m));
      write(rate, m.reached && !m.isOld ? count(m.rate) : '–');
      write(data, size(m.usage?.state_bytes));
      write(log, size(m.usage?.log_bytes));
      write(free, size(m.usage?.free_bytes));
      write(version, m.version ?? '–');
      for (const [word, button] of buttons) {
        button.hidden = !actions[word].fits(m);
        button.disabled = !m.canChange;
      }
    },
  };
}

function membersCard() {
  const rows = h('tbody');
  const show = keep(rows, (m) => m.id, memberRow);
  const element = card('Members', h('div', { class: 'folding' }, table(['Name', 'Role', ...figures, ''], rows)), commandBox(command(['members'], 'v1/members')).element);
  return {
    element,
    update(state) {
      const { members, isOld, status: { id, attention = [] } } = state;
      const canChange = !isOld && !attention.some(({ kind }) => kind === 'no_majority');
      element.hidden = isWaiting(state);
      show(members.map((m) => ({ ...m, isOld, canChange, isSelf: m.id === id, isAlone: members.length === 1 })));
    },
  };
}

function factsCard() {
  const list = h('dl', { id: 'facts' });
  const show = keep(list, (fact) => `${fact.place} ${fact.label}`, ({ label }) => {
    const value = h('dd');
    return { element: h('div', {}, h('dt', {}, label), value), update: (fact) => write(value, fact.text) };
  });
  const hasNoCard = (fact) => fact.label !== 'backlog';
  return { element: card('Status', list), update: ({ facts = [] }) => show(facts.filter(hasNoCard).map((fact, place) => ({ ...fact, place }))) };
}

function eventsCard() {
  const list = h('ol', { class: 'events', tabindex: 0, 'aria-label': 'Events, newest first' });
  const show = keep(list, (e) => `${e.time} ${e.text}`, (e) => ({
    element: h('li', { class: e.level }, h('time', {}, new Date(e.time).toLocaleTimeString('en-GB')), h('span', {}, e.text)),
  }));
  return { element: card('Events', list), update: (state) => show(state.events.toReversed()) };
}

export function clusterPage({ state, catalog }) {
  const locks = hasLocks(catalog) ? [contentionCard({ choose: (all) => all.slice(0, locksShown), corner: h('a', { href: '#locks' }, 'All locks') })] : [];
  // In the demo, nothing that changes its height stands above the buttons.
  const above = state.demo ? [demoPanel()] : [waitingCard(), attentionCard(), ...locks, membersCard(), backlogCard(), factsCard()];
  const below = state.demo ? [attentionCard(), ...locks, factsCard()] : [];
  const history = [
    chart('Calls per second', [
      { label: 'writes', color: 'accent', filled: true, of: (s) => s.writes },
      { label: 'reads', color: 'second', of: (s) => s.reads },
      { label: 'failed', color: 'bad', of: (s) => s.failed || null },
    ], count),
    chart('Latency', [
      { label: 'p50', color: 'accent', filled: true, of: (s) => s.p50 || null },
      { label: 'p99', color: 'second', of: (s) => s.p99 || null },
    ], duration, { logarithmic: true }),
    eventsCard(),
  ];
  const parts = [...above, ...history, ...below];
  const elements = (some) => some.map((part) => part.element);
  const element = h('div', { class: 'stack' }, elements(above), h('div', { class: 'three' }, elements(history)), elements(below));
  return {
    element,
    update(next) {
      element.hidden = Boolean(next.status.removed); // such a node has closed its connections, and takes all members for lost
      parts.forEach((part) => part.update(next));
    },
    close: () => parts.forEach((part) => part.close?.()),
  };
}
