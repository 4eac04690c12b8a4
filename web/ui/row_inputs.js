// @ts-check
// The inputs for the fields and the expiry of a row. Showing the row again never replaces what the user has typed.

import { parse, stringify } from './api.js';
import { ownMember, rebase } from './difference.js';
import { fill, h, typedText, write } from './dom.js';
import { parseDuration } from './duration.js';
import { escapeInvisible, hasInvisible, spelled } from './invisible.js';
import { isObject, oneLine } from './value.js';

/** @typedef {import('./rows.js').Line} Line */

// fieldCharsMax bounds the text of an input. A browser takes seconds to lay out a few megabytes.
const fieldCharsMax = 100_000;
// lineChars bounds the characters in a field of one column. inputChars fit one line on a phone.
const [lineChars, inputChars] = [60, 25];
// storedChars bounds the characters of a stored value beside a typed value.
const storedChars = 200;

/** @param {unknown} value is undefined if the row's JSON omits the field */
const jsonOf = (value) => (value === undefined ? '' : escapeInvisible(stringify(value)));

/**
 * rebaseJSON is rebase for texts. It leaves the edited text as it is typed unless the newer value changes it.
 * @param {string} before
 * @param {string} edited
 * @param {unknown} newer
 */
function rebaseJSON(before, edited, newer) {
  try {
    const rebased = jsonOf(rebase(parse(before), parse(edited), newer));
    return rebased === jsonOf(parse(edited)) ? edited : rebased;
  } catch {
    return edited; // it is not JSON yet
  }
}

/**
 * fieldInput edits a string as text, and any other value as JSON. JSON also shows the characters that a text area would hide or change.
 * @param {string} name
 * @param {string} [textHint]
 */
function fieldInput(name, textHint = 'text') {
  const [hint, note] = [h('span', { class: 'muted' }), h('small', { class: 'stored-now optional' })];
  let input = h('input', { ...typedText, 'aria-label': name });
  const element = h('label', {}, h('span', {}, name, ' ', hint), input, note);
  /** @type {unknown} */
  let stored;
  let isText = false;
  /** @type {string | undefined} the text that needs no saving. It is undefined if the input cannot show the stored value */
  let settled = '';
  const isEdited = () => input.value !== settled;

  function discard() {
    isText = typeof stored === 'string' && (stored.length > fieldCharsMax || !hasInvisible(stored));
    const whole = isText ? String(stored) : jsonOf(stored);
    const [isTooLong, isLong] = [whole.length > fieldCharsMax, whole.length > lineChars];
    if (whole.length > inputChars && input.localName === 'input') {
      const [old, hadFocus] = [input, document.activeElement === input];
      input = h('textarea', { ...typedText, 'aria-label': name });
      old.replaceWith(input);
      if (hadFocus) input.focus();
    }
    Object.assign(input, { rows: isLong ? 4 : 2, readOnly: isTooLong, placeholder: stored === undefined ? 'empty' : '' });
    input.value = isTooLong ? oneLine(stored, lineChars) : whole;
    settled = input.value;
    element.classList.toggle('wide', isLong);
    write(hint, isTooLong ? 'too long to edit here' : isText ? textHint : 'JSON');
    fill(note);
  }

  /** @param {unknown} value */
  function show(value) {
    const before = settled;
    stored = value;
    if (!isEdited()) return discard();
    if (isText) {
      settled = typeof value === 'string' ? value : undefined;
    } else {
      input.value = rebaseJSON(before ?? '', input.value, value);
      settled = jsonOf(value);
    }
    if (!isEdited()) return discard();
    // Save would now replace a value that the input does not show.
    if (settled !== before) fill(note, 'Now stored: ', h('span', { class: 'value' }, spelled(oneLine(value ?? '', storedChars))));
  }

  function read() {
    if (!isEdited()) return stored;
    if (isText) return input.value;
    try {
      return parse(input.value);
    } catch {
      throw new Error(`${name} must be JSON, such as 12, true, null, "text" or ["a"].`);
    }
  }

  /** sending returns a function to call once the present text has been saved. */
  function sending() {
    const sent = input.value;
    return () => {
      settled = sent;
      fill(note);
    };
  }

  return { element, show, read, discard, isEdited, sending };
}

/**
 * rowInputs has an input for each field of a struct, or one input for any other row.
 * @param {string[]} [fields]
 */
export function rowInputs(fields) {
  const element = h('div', { class: 'fields optional' });
  const [whole, expiry] = [fieldInput('row'), fieldInput('Row expires', 'time, never, or 90s, 1h30m, 7d')];
  /** @type {Map<string, ReturnType<typeof fieldInput>>} */
  const named = new Map();
  let isStruct = false;
  // A duration counts from when it was first read, so that the command is the request, and a retry repeats it.
  let converted = { typed: '', time: '' };
  const all = () => [...(isStruct ? named.values() : [whole]), expiry];

  /** @param {Line} line */
  function show({ row, expires = 'never' }) {
    isStruct = fields !== undefined && isObject(row);
    if (fields && isObject(row)) {
      for (const name of [...fields, ...Object.keys(row)]) if (!named.has(name)) named.set(name, fieldInput(name));
      named.forEach((input, name) => input.show(ownMember(row, name)));
    } else {
      whole.show(row);
    }
    expiry.show(expires);
    const elements = all().map((input) => input.element);
    if (elements.some((child, i) => element.children[i] !== child)) fill(element, elements); // which takes the focus away
  }

  function readRow() {
    if (!isStruct) return whole.read();
    return Object.fromEntries([...named].map(([name, input]) => [name, input.read()]).filter(([, value]) => value !== undefined));
  }

  function readExpiry() {
    const typed = String(expiry.read()).trim() || 'never';
    if (typed !== converted.typed) {
      const time = new Date(Date.now() + Number(parseDuration(typed, 'ms')));
      converted = { typed, time: Number.isNaN(time.getTime()) ? typed : time.toISOString() };
    }
    return converted.time;
  }

  function sending() {
    const settlers = all().map((input) => input.sending());
    return () => settlers.forEach((settle) => settle());
  }

  return {
    element, show, readRow, readExpiry, sending,
    hasEdits: () => all().some((input) => input.isEdited()),
    discard: () => all().forEach((input) => input.discard()),
  };
}
