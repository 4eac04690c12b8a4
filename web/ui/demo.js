// The counter and the three nodes of quorate demo, with their buttons.

import { post } from './api.js';
import { curl } from './command.js';
import { commandBox, count, duration, errorLine, h, keep, write } from './dom.js';
import { submitting } from './submit.js';

const faults = [
  ['kill', 'Kill', 'Its connections and its port close immediately, as after kill -9.'],
  ['pause', 'Pause', 'Nothing reaches it or leaves it, and calls to it hang.'],
  ['cut', 'Cut off', 'Clients can reach it, but the other nodes cannot.'],
  ['wipe', 'Wipe', 'It is killed, loses its disk, and restarts with the same command.'],
];
const states = { killed: ['killed', 'Start again'], paused: ['paused', 'Resume'], cut: ['cut off', 'Reconnect'] };

// doing says in a sentence what a node is doing. member is how the cluster sees it, if at all.
function doing(node, member, health) {
  if (node.state === 'killed') return 'Its data remains on disk.';
  if (node.state !== 'running') return node.role === 'leader' ? 'It still believes that it is the leader.' : 'It cannot acknowledge anything.';
  if (!member) return 'It has no data, and is asking to join.';
  if (node.role === 'candidate') return 'It is requesting votes.';
  if (health === 'down' || !member.reached) return node.role === 'leader' ? 'It still believes that it is the leader.' : 'It is waiting for a leader.';
  if (node.role === 'leader') return `It orders all writes, in term ${member.term}.`;
  if (!member.voter) return 'It is catching up, and will become a voter.';
  return member.lag > 20 ? `It is catching up: ${count(member.lag)} entries behind.` : 'It stores every write.';
}

function nodeCard(act, { name }) {
  const [badge, stored, sentence, bar] = [h('span'), h('div', { class: 'stored' }), h('p', { class: 'muted' }), h('progress', { 'aria-label': `Increments that ${name} has` })];
  const button = (action, label, title) => h('button', { title, 'data-action': action, onclick: act(action, name) }, label);
  const [heal, breaks] = [button('heal'), faults.map((fault) => button(...fault))];
  heal.className = 'primary';
  const element = h('section', { 'aria-label': name }, h('div', { class: 'row' }, h('h2', {}, name), badge), stored, bar, sentence, h('div', { class: 'buttons' }, heal, breaks));
  return {
    element,
    update({ node, member, health, acknowledged }) {
      const running = node.state === 'running';
      const role = !member ? 'joining' : node.role === 'leader' || node.role === 'candidate' ? node.role : member.voter ? 'voter' : 'learner';
      element.className = `card node ${running ? role : 'lost'}`;
      badge.className = `badge ${running ? role : 'lost'}`;
      write(badge, running ? role : states[node.state][0]);
      write(stored, node.stored == null ? '' : count(node.stored));
      Object.assign(bar, { max: Math.max(acknowledged, 1), value: node.stored ?? 0 });
      write(sentence, doing(node, member, health));
      const focused = element.contains(document.activeElement);
      heal.hidden = running;
      if (!running) write(heal, states[node.state][1]);
      for (const b of breaks) b.hidden = !running && b.dataset.action !== 'wipe';
      if (focused && element.querySelector(':focus:not([hidden])') == null) (running ? breaks[0] : heal).focus();
    },
  };
}

export function demoPanel() {
  const error = errorLine();
  const typed = commandBox(curl('v1/demo/kill/n1', {}));
  const act = (action, target) => submitting(error, () => {
    typed.show(curl(`v1/demo/${action}/${target}`, {}));
    return post(`v1/demo/${action}/${target}`);
  });
  const figures = { lost: 'lost', doubled: 'counted twice', retried: 'retried', longest: 'longest wait' };
  const shown = Object.fromEntries(['acknowledged', ...Object.keys(figures)].map((id) => [id, h('b', { id })]));
  let paused = false;
  const pause = h('button', { onclick: (event) => act(paused ? 'heal' : 'pause', 'clients')(event) });
  const nodes = h('div', { class: 'three' });
  const showNodes = keep(nodes, ({ node }) => node.name, ({ node }) => nodeCard(act, node));
  const element = h('div', { class: 'stack' },
    h('section', { class: 'card counter', 'aria-label': 'Counter' },
      h('div', { class: 'total' }, shown.acknowledged, h('span', {}, 'increments acknowledged to six clients, which check every reply')),
      h('div', { class: 'figures' }, Object.entries(figures).map(([id, label]) => h('div', {}, shown[id], h('span', {}, label)))),
      pause),
    nodes, error, typed.element);
  return {
    element,
    update({ demo, members, health, isOld }) {
      element.inert = Boolean(isOld); // the demo has ended
      if (isOld) return;
      for (const id of ['acknowledged', 'lost', 'doubled', 'retried']) write(shown[id], count(demo[id]));
      for (const id of ['lost', 'doubled']) shown[id].className = demo[id] ? 'error' : 'fine';
      write(shown.longest, duration(demo.longest_ms));
      paused = demo.paused;
      write(pause, paused ? 'Start the clients' : 'Stop the clients');
      showNodes(demo.nodes.map((node) => ({ node, member: members.find((m) => m.id === node.id), health, acknowledged: demo.acknowledged })));
    },
  };
}
