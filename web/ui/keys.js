// @ts-check
// The keys of the built-in service, a page of them at a time.

import { ask, stringify, text } from './api.js';
import { operationCommand } from './command.js';
import { commandBox, duration, fill, h, table, typedText, write } from './dom.js';
import { spelled } from './invisible.js';
import { kept } from './kept.js';
import { countElements } from './key.js';
import { keyCard } from './key_card.js';
import { loader } from './loader.js';
import { pager } from './pager.js';
import { oneLine } from './value.js';

const pageKeys = 25;
// shownMax bounds the characters of a key or a value in the list.
const shownMax = 200;
// previewBytes holds more than shownMax characters of any script, so a value that was cut always ends with an ellipsis.
const previewBytes = 5 * shownMax;

/** @param {{ operations: { name: string, built_in?: boolean }[] }} catalog */
export const hasKeys = ({ operations }) => ['SCAN', 'GET', 'PUT'].every((name) => operations.some((op) => op.built_in && op.name === name));

/**
 * beginningOf returns the beginning of a string or an integer.
 * @param {unknown} key
 */
async function beginningOf(key) {
  const part = await ask('RANGE', { key, start: 0, end: previewBytes - 1 });
  if (typeof part === 'string') return part;
  const bytes = Uint8Array.from(atob(part.base64), (char) => char.charCodeAt(0));
  try {
    // A stream may end inside a character.
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: bytes.length === previewBytes });
  } catch {
    return stringify(part);
  }
}

/** @param {unknown} key */
async function preview(key) {
  const type = await ask('TYPE', { key });
  const [value, { ttl }] = await Promise.all([type === 'string' ? beginningOf(key) : countElements(key, type), ask('TTL', { key })]);
  return { type, value, ttl };
}

/**
 * @param {unknown} key
 * @param {() => unknown} open
 */
function keyRow(key, open) {
  const [type, expires] = ['Type', 'Expires in'].map((label) => h('td', { class: 'muted', 'data-label': label }));
  const [value, problem] = [h('span'), h('span', { class: 'error' })];
  const { load, update } = loader(problem, preview, (found) => {
    write(type, found.type);
    fill(value, spelled(oneLine(found.value, shownMax)));
    write(expires, found.ttl == null ? '' : duration(Number(text(found.ttl))));
  });
  load(key);
  const name = h('button', { class: 'link', onclick: open }, spelled(oneLine(text(key), shownMax)));
  return { element: h('tr', {}, h('td', { class: 'value' }, name), type, h('td', { class: 'value wide' }, value, problem), expires), update };
}

/** @param {URLSearchParams} parameters those of the address */
export function keysPage(parameters) {
  const prefix = h('input', { ...typedText, type: 'search', name: 'prefix', placeholder: 'Prefix of the keys', 'aria-label': 'Prefix' });
  prefix.value = parameters.get('prefix') ?? '';
  const [body, typed] = [h('tbody'), commandBox()];
  const content = h('div', { class: 'folding' }, table(['Key', 'Type', 'Value', 'Expires in'], body));
  const editor = kept('keys', keyCard);
  /** @type {ReturnType<typeof keyRow>[]} */
  let rows = [];

  const pages = pager({
    content,
    query: () => prefix.value,
    address: (searched) => (searched ? `#keys?${new URLSearchParams({ prefix: searched })}` : '#keys'),
    /** @type {(searched: string, after: unknown) => Promise<{ keys: unknown[], next: unknown, more: boolean }>} */
    read: (searched, after) => {
      const args = { prefix: searched || undefined, after, limit: pageKeys };
      typed.show(operationCommand('SCAN', args));
      return ask('SCAN', args);
    },
    show(page, searched, after) {
      rows = page.keys.map((key) => keyRow(key, () => editor.open(key)));
      const none = after === undefined ? `No keys${searched && ' with this prefix'}.` : 'No more keys.';
      fill(body, rows.length ? rows.map((row) => row.element) : h('tr', {}, h('td', { colspan: 4, class: 'muted' }, none)));
      return page.more ? page.next : undefined;
    },
  });
  editor.onWrite(pages.refresh);

  pages.refresh();
  return {
    element: h('div', { class: 'split' },
      h('section', { class: 'card' },
        // In a narrow window, the editor is below the list.
        h('div', { class: 'row' }, h('h2', {}, 'Keys'), h('button', { class: 'quiet', onclick: () => editor.open() }, 'New key')),
        h('form', { class: 'row', role: 'search', onsubmit: pages.search }, prefix, h('button', {}, 'Search')),
        content, pages.error, typed.element, pages.buttons),
      editor.element),
    update: (/** @type {{ health: string }} */ state) => [pages, editor, ...rows].forEach((part) => part.update(state)),
  };
}
