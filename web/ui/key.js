// @ts-check
// The editor of one key. It changes or deletes a key only if the key is still as it was opened.

import { ask, fromText, isInteger, pathOf, stringify, text } from './api.js';
import { operationCommand } from './command.js';
import { confirmAction } from './confirm.js';
import { commandBox, counted, duration, errorLine, fill, h, typedText, write } from './dom.js';
import { durationHint, parseDuration } from './duration.js';
import { reveal } from './focus.js';
import { escapeInvisible, hasInvisible, spelled } from './invisible.js';
import { loader } from './loader.js';
import { submit, submitting } from './submit.js';
import { oneLine } from './value.js';

/**
 * @typedef {object} Opened a key as it was read
 * @property {unknown} key
 * @property {unknown} version
 * @property {string} type as TYPE returns it
 * @property {unknown} value of a collection, the number of elements in words
 * @property {unknown} ttl
 * @typedef {[operation: string, args: object]} Call
 */

// comparedMax bounds the characters of a value that a condition repeats.
const comparedMax = 4096;
// shownMax bounds the characters of a key in a question, and of the box with invisible characters.
const shownMax = 2000;
// storedChars bounds the characters of a stored value beside a typed value.
const storedChars = 200;

/** @type {Record<string, string>} */
const lengthCommands = { hash: 'HLEN', list: 'LLEN', set: 'SCARD', zset: 'ZCARD', stream: 'XLEN' };

/**
 * countElements describes a collection, which can be of any size.
 * @param {unknown} key
 * @param {string} type
 */
export const countElements = async (key, type) => counted(await ask('REDIS_RO', { args: [lengthCommands[type] ?? 'HLEN', key] }), 'element');

/**
 * @param {unknown} key
 * @returns {Promise<Opened | undefined>} undefined if the key does not exist
 */
async function readKey(key) {
  // The version is read first, so it cannot vouch for a write that the user has not seen.
  const version = await ask('VERSION', { key });
  const type = await ask('TYPE', { key });
  try {
    const [value, { ttl }] = await Promise.all([type === 'string' ? ask('GET', { key }) : countElements(key, type), ask('TTL', { key })]);
    return type === 'none' ? undefined : { key, version, type, value, ttl };
  } catch (/** @type {any} */ error) {
    if (error.code === 'not_found') return undefined;
    throw error;
  }
}

/**
 * unchanged returns the condition that a key is as it was opened. A small value is compared itself, because the version
 * also changes when only the expiry is renewed.
 * @param {Opened} opened
 */
function unchanged({ key, version, type, value }) {
  return type === 'string' && stringify(value).length <= comparedMax ? { get: { key }, equals: value } : { version: { key }, equals: version };
}

/** @type {(key: unknown, condition: object, change: object) => Call} */
const conditional = (key, condition, change) => ['TXN', { if: [condition], then: [change], else: [{ exists: { keys: [key] } }] }];

/**
 * isEditable is false where a text area would change the value: for bytes that are no text, and for the ends of lines.
 * @param {Opened} opened
 */
const isEditable = ({ type, value }) => type === 'string' && (isInteger(value) || (typeof value === 'string' && !value.includes('\r')));

/**
 * @param {string} typed
 * @param {string} type
 */
function valueOf(typed, type) {
  if (type === 'text') return typed;
  const value = fromText(typed);
  if (type === 'integer' && !isInteger(value)) throw new Error('The value is not a 64-bit integer. To store it as text, change the type.');
  return value;
}

/**
 * ttlOf returns milliseconds, or undefined unless the user has asked for an expiry.
 * @param {string} typed
 */
function ttlOf(typed) {
  if (typed === '' || typed === 'never') return undefined;
  const ttl = parseDuration(typed, 'ms');
  if (!ttl) throw new Error('The expiry must be a positive duration, such as 90s, 1h30m or 7d, or "never".');
  return ttl;
}

/**
 * perform runs a call of the editor, and explains a failed condition. It returns the note of submit.
 * @param {Call} call
 */
async function perform([operation, args]) {
  const { reply, note } = await submit(pathOf(operation), args).catch((error) => {
    throw error.code === 'conflict' ? new Error('This key already exists, so nothing was saved. Open it from the list to change it.') : error;
  });
  if (operation !== 'TXN' || reply.value.held) return note;
  if (reply.value.results[0].value === 0) throw new Error('This key was deleted or has expired since you opened it, so nothing was done.');
  throw new Error('This key has changed since you opened it, so nothing was done. Reload shows its current value, and keeps what you have typed.');
}

/**
 * keyEditor returns the form of one key. No read replaces what the user has typed.
 * @param {unknown} name is undefined for a new key
 * @param {Record<'written' | 'failed' | 'openNew', () => unknown>} card written is called after each attempt to write, and then failed if it has
 */
export function keyEditor(name, { written, failed, openNew }) {
  const key = h('input', { ...typedText, name: 'key', required: true });
  const value = h('textarea', { name: 'value', rows: 3, spellcheck: 'false' });
  const expiry = h('input', { ...typedText, name: 'expiry' });
  const type = h('select', { name: 'type' }, ['automatic', 'text', 'integer'].map((choice) => h('option', {}, choice)));
  const typeLabel = h('label', {}, 'Type', type);
  const [error, done, typed] = [errorLine(), h('p', { class: 'fine', role: 'status' }), commandBox()];
  // exact repeats a value with characters that the text area does not show.
  const exact = h('pre', { 'aria-label': 'Invisible characters' });
  const stored = h('small', { class: 'stored-now optional' });
  const inputs = [value, expiry, type];
  const texts = () => inputs.map((input) => input.value);

  /** @type {Opened | undefined} undefined for a key that does not exist, or has not been read */
  let opened;
  // isKnown is false until the key has been read, and after a read has failed. The buttons that write are then off.
  let isKnown = name === undefined;
  // settled has the texts of the inputs as they were last read or saved. Any other text is an edit.
  let settled = texts();
  let writes = 0;

  const hasEdits = () => (name === undefined && key.value !== '') || texts().some((current, i) => current !== settled[i]);

  /** @returns {Call} */
  function saveCall() {
    const typedExpiry = expiry.value.trim().toLowerCase();
    const ttl = ttlOf(typedExpiry);
    if (!opened) return ['PUT', { key: name ?? key.value, value: valueOf(value.value, type.value), ttl, nx: true }];
    const named = { key: name };
    if (isEditable(opened)) {
      const put = { ...named, value: valueOf(value.value, type.value), ttl, keepttl: typedExpiry === '' || undefined };
      return conditional(name, unchanged(opened), { put });
    }
    if (typedExpiry === '') throw new Error('Only the expiry of this key can be changed here.');
    return conditional(name, unchanged(opened), ttl ? { expire: { ...named, ttl } } : { persist: named });
  }
  /** @type {() => Call} INC alone would create a key that is gone, without its expiry. */
  const incCall = () => conditional(name, { exists: { keys: [name] }, equals: 1 }, { inc: { key: name } });
  /** @type {() => Call} */
  const deleteCall = () => conditional(name, opened ? unchanged(opened) : {}, { delete: { key: name } });

  /** @param {() => Call} call */
  function showCommand(call) {
    try {
      typed.show(isKnown && (name !== undefined || key.value !== '') ? operationCommand(...call()) : '');
    } catch {
      typed.show(''); // Save explains what is wrong
    }
  }

  /** render brings all but the texts of the inputs up to date. */
  function render() {
    key.readOnly = name !== undefined;
    if (key.readOnly) key.value = escapeInvisible(text(name));
    value.readOnly = typeLabel.hidden = opened ? !isEditable(opened) : !isKnown;
    value.placeholder = opened && opened.type !== 'string' ? `A ${opened.type} with ${opened.value}. Use the operations REDIS and REDIS_RO to access it.` : '';
    value.classList.toggle('stale', !isKnown);
    expiry.placeholder = opened?.ttl == null ? (isKnown ? 'never' : '') : duration(Number(text(opened.ttl)));
    type.options[0].hidden = opened !== undefined;
    inc.hidden = !isInteger(opened?.value);
    remove.hidden = !opened;
    reload.hidden = fresh.hidden = name === undefined;
    save.disabled = inc.disabled = remove.disabled = !isKnown;
    discard.hidden = !hasEdits();
    const current = opened?.type === 'string' && value.readOnly ? text(opened.value) : value.value;
    write(exact, hasInvisible(current) ? oneLine(current, shownMax) : '');
    showCommand(saveCall);
  }

  /** @param {Opened | undefined} found */
  function show(found) {
    const [before, edited] = [settled, texts()];
    opened = found;
    isKnown = true;
    // An input normalizes the ends of lines, so the settled texts are read back from the inputs.
    value.value = found?.type === 'string' ? text(found.value) : '';
    expiry.value = '';
    type.value = found ? (isInteger(found.value) ? 'integer' : 'text') : 'automatic';
    settled = texts();
    inputs.forEach((input, i) => {
      if (edited[i] !== before[i]) input.value = edited[i];
    });
    // Save would now replace a value that the text area does not show.
    if (!found || value.value === settled[0]) fill(stored);
    else if (settled[0] !== before[0]) fill(stored, 'Now stored: ', h('span', { class: 'value' }, spelled(oneLine(found.value, storedChars))));
    if (!found && name !== undefined) write(error, 'This key does not exist. It was deleted or has expired, and Save would create it.');
    render();
  }

  /** @param {Opened | undefined} found */
  function showKeepingCursor(found) {
    const { value: before, selectionStart, selectionEnd } = value;
    show(found);
    if (value.value === before) value.setSelectionRange(selectionStart, selectionEnd);
  }

  const reader = loader(error, readKey, showKeepingCursor, () => {
    isKnown = false;
    render();
    reveal(error);
  });

  /** enter reads the key, and then moves the focus to its first input, unless the user has moved on. */
  async function enter() {
    const focused = document.activeElement;
    write(done, '');
    if (name !== undefined) await reader.load(name);
    if (isKnown && document.activeElement === focused) (name === undefined ? key : value).focus();
    reveal(error);
  }

  function discardEdits() {
    inputs.forEach((input, i) => { input.value = settled[i]; });
    key.value = '';
    fill(stored);
    render();
  }

  /**
   * @param {Call} call
   * @param {string} sentence
   * @param {() => unknown} showResult
   */
  async function change(call, sentence, showResult) {
    write(done, '');
    writes++;
    try {
      const note = await perform(call).finally(written);
      await showResult();
      typed.show(operationCommand(...call));
      write(done, [sentence, note, hasEdits() && 'Your other edits are not saved yet.'].filter(Boolean).join(' '));
      reveal(done);
    } catch (failure) {
      failed();
      throw failure;
    } finally {
      writes--;
    }
  }

  async function saveEdits() {
    const [call, sent, savedName] = [saveCall(), texts(), name ?? key.value];
    await change(call, 'Saved.', () => {
      // The user may have begun the next new key meanwhile, and the form then stays the form of that key.
      if (name === undefined && key.value !== savedName) return undefined;
      name = savedName;
      settled = sent;
      fill(stored);
      return reader.load(name);
    });
  }

  function becomeNew() {
    reader.cancel();
    write(error, '');
    name = undefined;
    discardEdits();
    show(undefined);
  }

  function askToDelete() {
    const call = deleteCall();
    confirmAction({
      label: 'Delete',
      question: ['Delete the key ', h('code', {}, spelled(oneLine(text(name), shownMax))), '?'],
      command: operationCommand(...call),
      dangerous: true,
      run: () => change(call, 'Deleted.', becomeNew),
    });
  }

  function oninput() {
    write(done, '');
    render();
  }

  /** @type {(call: () => Call, label: string, attributes: object) => HTMLButtonElement} */
  const button = (call, label, attributes) => h('button', { onmouseenter: () => showCommand(call), onfocus: () => showCommand(call), ...attributes }, label);
  /** @type {(label: string, onclick: () => unknown) => HTMLButtonElement} */
  const quiet = (label, onclick) => h('button', { type: 'button', class: 'quiet', onclick }, label);
  const save = button(saveCall, 'Save', { class: 'primary' });
  const inc = button(incCall, 'Add 1', { type: 'button', onclick: submitting(error, () => change(incCall(), 'Incremented.', () => reader.load(name))) });
  const remove = button(deleteCall, 'Delete', { type: 'button', class: 'danger', onclick: askToDelete });
  const [reload, discard, fresh] = [quiet('Reload', enter), quiet('Discard edits', discardEdits), quiet('New key', openNew)];
  const element = h('form', { onsubmit: submitting(error, saveEdits), oninput },
    h('label', {}, 'Key', key), h('label', {}, 'Value', value), stored, exact,
    h('div', { class: 'pair' }, h('label', {}, 'Expires in', expiry), typeLabel),
    h('small', {}, `An expiry is ${durationHint}, or "never". Leave it empty to keep the current expiry.`),
    h('div', { class: 'buttons' }, save, inc, remove, reload, discard, fresh), error, done, typed.element);

  render();
  return {
    element,
    enter,
    update: reader.update,
    /** @param {unknown} other */
    isOf: (other) => stringify(other) === stringify(name),
    label: () => oneLine(name === undefined ? key.value : text(name), storedChars) || 'new key',
    // isUnfinished reports whether the form has edits, or waits for the outcome of a write.
    isUnfinished: () => writes > 0 || hasEdits(),
  };
}
