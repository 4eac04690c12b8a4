// The first page: members, calls, latency and events.

import { post } from './api.js';
import { chart } from './chart.js';
import { command } from './command.js';
import { confirmAction } from './confirm.js';
import { demoPanel } from './demo.js';
import { card, commandBox, count, duration, h, keep, table, write } from './dom.js';

// The actions on a member, by their word in the command line and in the path.
const actions = {
  'make-leader': { label: 'Make leader', asks: (m) => `Transfer leadership to ${m.name}? Writes pause briefly.`, fits: (m) => m.duty === 'voter' && m.reached },
  remove: { label: 'Remove', asks: (m) => `Remove ${m.name} from the cluster? It stops, and can come back only as a new member.`, fits: () => true },
};

// confirm asks before an action, and shows its command.
function confirm(word, member) {
  const [path, body] = [`v1/members/${word}`, { member: member.id }];
  const { label, asks } = actions[word];
  confirmAction({ label, question: asks(member), command: command(['members', word, member.id], path, body), dangerous: word === 'remove', run: () => post(path, body) });
}

function memberRow(member) {
  const [name, role, lag, contact, rate, version] = [h('b'), h('span'), h('td'), h('td'), h('td'), h('td', { class: 'muted' })];
  const [address, why] = [h('small'), h('small', { class: 'error' })];
  const buttons = Object.keys(actions).map((word) =>
    [word, h('button', { class: 'quiet', 'aria-label': `${actions[word].label}: ${member.name}`, onclick: () => confirm(word, member) }, actions[word].label)]);
  return {
    element: h('tr', {}, h('td', {}, name, address, why), h('td', {}, role), lag, contact, rate, version, h('td', { class: 'actions' }, buttons.map(([, button]) => button))),
    update(m) {
      member = m;
      write(name, m.name);
      write(address, [m.name !== m.peer && m.peer, m.id.slice(0, 8), m.backups && 'backup schedule'].filter(Boolean).join(' · '));
      write(why, m.error ?? (m.not_ready ? `cannot serve: ${m.not_ready}` : ''));
      write(role, m.duty);
      role.className = `badge ${m.reached && !m.not_ready ? m.duty : 'lost'}`;
      write(lag, m.reached ? count(m.lag) : '–');
      write(contact, m.reached ? 'now' : m.silent_ms ? `${duration(m.silent_ms)} ago` : 'none');
      write(rate, m.reached ? count(m.rate) : '–');
      write(version, m.version ?? '–');
      for (const [word, button] of buttons) button.hidden = !actions[word].fits(m);
    },
  };
}

function membersCard() {
  const rows = h('tbody');
  const show = keep(rows, (m) => m.id, memberRow);
  return {
    element: card('Members', table(['Name', 'Role', 'Lag', 'Contact', 'Calls/s', 'Version', ''], rows), commandBox(command(['members'], 'v1/members')).element),
    update: (state) => show(state.members),
  };
}

function eventsCard() {
  const list = h('ol', { class: 'events', tabindex: 0, 'aria-label': 'Events, newest first' });
  const show = keep(list, (e) => `${e.time} ${e.text}`, (e) => ({
    element: h('li', { class: e.level }, h('time', {}, new Date(e.time).toLocaleTimeString('en-GB')), h('span', {}, e.text)),
  }));
  return { element: card('Events', list), update: (state) => show(state.events.toReversed()) };
}

export function clusterPage({ state }) {
  const parts = [
    state.demo ? demoPanel() : membersCard(),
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
  const [first, ...others] = parts.map((part) => part.element);
  return {
    element: h('div', { class: 'stack' }, first, h('div', { class: 'three' }, others)),
    update: (next) => parts.forEach((part) => part.update(next)),
    close: () => parts.forEach((part) => part.close?.()),
  };
}
