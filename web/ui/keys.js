// The keys of the built-in service: a page of them at a time, and an editor for one.

import { call, fromText, isInteger, text } from './api.js';
import { operationCommand } from './command.js';
import { card, commandBox, duration, errorLine, fill, h, reporting, table, write } from './dom.js';
import { escapeInvisible, hasInvisible } from './invisible.js';

const pageKeys = 25;
// shownMax bounds the characters of a value in the list.
const shownMax = 200;

const shorten = (value) => (value.length > shownMax ? `${value.slice(0, shownMax)}…` : value);

// preview returns the beginning of a value. Collections can be of any size, so they are only counted.
async function preview(key) {
  const type = await call('TYPE', { key });
  const length = { hash: 'HLEN', list: 'LLEN', set: 'SCARD', zset: 'ZCARD', stream: 'XLEN' }[type];
  const [shown, { ttl }] = await Promise.all([
    length ? call('REDIS_RO', { args: [length, key] }).then((n) => `${n} elements`) : call('RANGE', { key, start: 0, end: shownMax }).then(text),
    call('TTL', { key }),
  ]);
  return [type, shorten(shown), ttl == null ? '' : duration(Number(text(ttl)))];
}

// editor changes one key. It stores a value only if the key is still as it was read.
function editor(changed) {
  const key = h('input', { name: 'key', required: true, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' });
  const value = h('textarea', { name: 'value', rows: 3, spellcheck: 'false' });
  const [error, done, typed] = [errorLine(), h('p', { class: 'fine', role: 'status' }), commandBox()];
  // exact repeats a value with characters that the text area does not show.
  const exact = h('pre', { 'aria-label': 'Invisible characters' });
  // read is the key, its value and whether it expires, as they were opened; undefined for a new key.
  let read;

  const args = () => ({ key: read?.key ?? key.value });
  const actions = {
    save() {
      const stored = { ...args(), value: read && value.value === text(read.value) ? read.value : fromText(value.value) };
      return ['CAS', { ...stored, expect: read?.value, keepttl: read?.expires || undefined }];
    },
    inc: () => ['INC', { ...args(), text: typeof read?.value === 'string' || undefined }],
    delete: () => ['DELETE', args()],
  };
  function show(action) {
    typed.show(operationCommand(...actions[action]()));
    const current = value.readOnly ? text(read.value ?? '') : value.value;
    write(exact, hasInvisible(current) ? current : '');
  }
  const run = (action, sentence) => reporting(error, async () => {
    write(done, '');
    const [operation, given] = actions[action]();
    if (action === 'delete' && !confirm(`Delete ${escapeInvisible(text(given.key))}?`)) return;
    const { key: changedKey } = args();
    await call(operation, given);
    await open(action === 'delete' ? undefined : changedKey, 'string');
    typed.show(operationCommand(operation, given));
    write(done, sentence);
    changed();
  });
  const button = (action, label, attributes) => h('button', { onmouseenter: () => show(action), onfocus: () => show(action), ...attributes }, label);
  const save = button('save', 'Save', { class: 'primary' });
  const inc = button('inc', 'Add 1', { type: 'button', onclick: run('inc', 'Incremented.') });
  const remove = button('delete', 'Delete', { type: 'button', class: 'danger', onclick: run('delete', 'Deleted.') });
  const fresh = h('button', { type: 'button', class: 'quiet', onclick: () => open().then(() => key.focus()) }, 'New key');

  // open shows a key, or an empty form.
  async function open(opened, type) {
    const [found, expiry] = opened !== undefined && type === 'string' ? await Promise.all(['GET', 'TTL'].map((query) => call(query, { key: opened }))) : [];
    read = opened === undefined ? undefined : { key: opened, value: found, expires: expiry?.ttl != null };
    // A text area would change bytes that are no text, and the ends of lines.
    const editable = !read || isInteger(read.value) || (typeof read.value === 'string' && !read.value.includes('\r'));
    Object.assign(key, { value: read ? escapeInvisible(text(read.key)) : '', readOnly: !!read });
    Object.assign(value, { value: read?.value === undefined ? '' : text(read.value), readOnly: !editable, placeholder: read && type !== 'string' ? `This key holds a ${type}. Use the operations REDIS and REDIS_RO to access it.` : '' });
    [save.hidden, inc.hidden, remove.hidden, fresh.hidden] = [!editable, !read || !isInteger(fromText(value.value)), !read, !read];
    [error, done].forEach((line) => write(line, ''));
    show(editable ? 'save' : 'delete');
  }

  open();
  return {
    element: card('Key', h('form', { onsubmit: run('save', 'Saved.'), oninput: () => show('save') },
      h('label', {}, 'Key', key), h('label', {}, 'Value', value), exact, h('div', { class: 'buttons' }, save, inc, remove, fresh), error, done, typed.element)),
    open: (opened, type) => reporting(error, () => open(opened, type).then(() => value.focus()))(),
  };
}

export function keysPage() {
  const prefix = h('input', { type: 'search', name: 'prefix', placeholder: 'Keys that begin with…', 'aria-label': 'Prefix', autocapitalize: 'off', spellcheck: 'false' });
  const [rows, error, typed] = [h('tbody'), errorLine(), commandBox()];
  // afters has where each page up to the shown one begins.
  let afters = [undefined], next, loads = 0;

  function row(key) {
    const cells = [h('td', { class: 'muted' }), h('td', { class: 'value' }), h('td', { class: 'muted' })];
    const previewed = preview(key);
    previewed.then((texts) => cells.forEach((cell, i) => write(cell, texts[i])), (failure) => write(cells[1], failure.message));
    const open = async () => edit.open(key, await previewed.then(([type]) => type, () => 'string'));
    return h('tr', {}, h('td', { class: 'value' }, h('button', { class: 'link', onclick: open }, shorten(text(key)))), cells);
  }

  const load = reporting(error, async () => {
    const [mine, args] = [++loads, { prefix: prefix.value || undefined, after: afters.at(-1), limit: pageKeys }];
    typed.show(operationCommand('SCAN', args));
    const page = await call('SCAN', args);
    if (mine !== loads) return;
    next = page.next;
    fill(rows, page.keys.length ? page.keys.map(row) : h('tr', {}, h('td', { colspan: 4, class: 'muted' }, 'No keys.')));
    [back.disabled, more.disabled] = [afters.length === 1, !page.more];
  });
  const go = (to) => (event) => {
    afters = to();
    return load(event);
  };
  const back = h('button', { disabled: true, onclick: go(() => afters.slice(0, -1)) }, 'Previous');
  const more = h('button', { disabled: true, onclick: go(() => [...afters, next]) }, 'Next');
  const edit = editor(load);
  const search = go(() => [undefined]);

  load();
  return {
    element: h('div', { class: 'split' },
      card('Keys',
        h('form', { class: 'row', role: 'search', onsubmit: search }, prefix, h('button', {}, 'Search')),
        table(['Key', 'Type', 'Value', 'Expires in'], rows), error, h('div', { class: 'buttons' }, back, more), typed.element),
      edit.element),
  };
}
