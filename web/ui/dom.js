// Builds elements. Text becomes text nodes and never HTML, so no key or value can inject markup.

import { markInvisible } from './invisible.js';

// h returns an element. Attributes that begin with "on" are listeners; false and null are left out.
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
  }
  return fill(element, ...children);
}

// fill replaces the children of an element.
export function fill(element, ...children) {
  const present = children.flat(Infinity).filter((child) => child != null && child !== false);
  element.replaceChildren(...present.flatMap((child) => (typeof child === 'string' ? markInvisible(child) : child)));
  return element;
}

// written has the last text of write for each element, without escapes.
const written = new WeakMap();

// write sets the text of an element unless it has it, which keeps a selection, and screen readers quiet.
export function write(element, text) {
  if (written.get(element) === text) return;
  written.set(element, text);
  fill(element, text);
}

// keep makes one child of parent for each item, and keeps it while its key stays, with its focus.
// make returns an object with the element and a function that updates it.
export function keep(parent, key, make) {
  let made = new Map();
  return (items) => {
    const before = made;
    made = new Map(items.map((item) => [key(item), before.get(key(item)) ?? make(item)]));
    before.forEach((old, id) => made.has(id) || old.element.remove());
    items.forEach((item, i) => {
      const { element, update } = made.get(key(item));
      if (parent.children[i] !== element) parent.insertBefore(element, parent.children[i] ?? null);
      update?.(item);
    });
  };
}

export const card = (title, ...children) => h('section', { class: 'card' }, h('h2', {}, title), children);

// table returns a table that scrolls by itself if the screen is too narrow.
export const table = (headers, body) =>
  h('div', { class: 'scroll' }, h('table', {}, h('thead', {}, h('tr', {}, headers.map((text) => h('th', { scope: 'col' }, text)))), body));

// commandBox shows what a person would type, with a button that copies it.
export function commandBox(text = '') {
  const code = h('code');
  write(code, text);
  const copy = h('button', { type: 'button', class: 'quiet', hidden: !navigator.clipboard }, 'Copy');
  copy.addEventListener('click', async () => {
    await navigator.clipboard.writeText(written.get(code));
    write(copy, 'Copied');
    setTimeout(() => write(copy, 'Copy'), 1500);
  });
  return { element: h('div', { class: 'command' }, code, copy), show: (command) => write(code, command) };
}

// describe returns the message of an error, with its outcome if that is in doubt.
export const describe = (error) => error.message + (error.outcome === 'unknown' ? ' (it may have been applied)' : '');

// reporting returns a listener that runs an action, and shows in an element that it waits, and then its error.
export const reporting = (element, action) => async (event) => {
  event?.preventDefault();
  write(element, '');
  // Without a majority, a call takes seconds to fail.
  const slow = setTimeout(() => element.classList.add('waiting'), 500);
  try {
    await action(event);
  } catch (error) {
    write(element, describe(error));
  } finally {
    clearTimeout(slow);
    element.classList.remove('waiting');
  }
};

export const errorLine = () => h('p', { class: 'error', role: 'alert' });

export const count = (n) => Math.round(n).toLocaleString('en-US');

// size formats bytes, which are unknown if they are negative or absent.
export function size(bytes = -1) {
  if (bytes < 0) return '–';
  const power = Math.floor(Math.log10(bytes || 1) / 3);
  return power ? `${(bytes / 1000 ** power).toFixed(1)} ${'kMGTPE'[power - 1]}B` : `${bytes} B`;
}

// duration formats milliseconds.
export function duration(ms) {
  if (ms < 1000) return `${+ms.toPrecision(ms < 100 ? 2 : 3)} ms`;
  if (ms < 120e3) return `${+(ms / 1000).toFixed(ms < 10e3 ? 1 : 0)} s`;
  return ms < 7200e3 ? `${Math.round(ms / 60e3)} min` : `${Math.round(ms / 3600e3)} h`;
}
