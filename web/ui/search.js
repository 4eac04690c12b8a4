// @ts-check
// The form that searches a table: by its key, by an index, or in its totals.

import { fill, h, typedText, write } from './dom.js';

/**
 * @typedef {{ name: string, key_fields?: string[] }} Derived an index or totals
 * @typedef {{ key_fields?: string[], row_fields?: string[], indexes?: Derived[], totals?: Derived[] }} Details
 * @typedef {object} Search the parameters of GET /v1/tables/{name}
 * @property {string} [index]
 * @property {string} [totals]
 * @property {string[]} equal the leading fields
 * @property {string[]} key the lower bound of the fields after them
 * @property {string[]} to the upper bound
 * @property {boolean} backward
 */

/**
 * parametersOf returns the query of a search in a URL.
 * @param {Search} search
 * @param {string} [from] the cursor of a page
 */
export function parametersOf(search, from) {
  const given = Object.entries({ ...search, from }).filter(([, value]) => value !== undefined && value !== false);
  return given.flatMap(([name, values]) => [values].flat().map((value) => `${name}=${encodeURIComponent(String(value))}`)).join('&');
}

/**
 * searchOf is the reverse of parametersOf.
 * @param {URLSearchParams} parameters
 * @returns {Search}
 */
export function searchOf(parameters) {
  const [index, totals] = ['index', 'totals'].map((name) => parameters.get(name) ?? undefined);
  const [equal, key, to] = ['equal', 'key', 'to'].map((name) => parameters.getAll(name));
  return { index, totals, backward: parameters.get('backward') === 'true', equal, key, to };
}

/** @param {Search} search */
export const isNarrowed = ({ equal, key, to }) => equal.length + key.length + to.length > 0;

/**
 * searchForm calls submitted whenever the user asks for other rows.
 * @param {Details} details
 * @param {Search} first what the inputs have at first
 * @param {(event?: Event) => unknown} submitted gets an event if the user has pressed a button
 */
export function searchForm({ key_fields, indexes = [], totals = [] }, first, submitted) {
  /** @type {{ label: string, fields: string[], parameters: { index?: string, totals?: string }, isUnnamed?: boolean }[]} */
  const orders = [
    { label: 'key', fields: key_fields ?? ['key'], parameters: {} },
    ...indexes.map(({ name, key_fields: fields }) => ({ label: `index ${name}`, fields: fields ?? [name], parameters: { index: name } })),
    ...totals.map(({ name, key_fields: fields }) => ({ label: `totals ${name}`, fields: fields ?? ['group'], parameters: { totals: name }, isUnnamed: !fields })),
  ];
  const order = h('select', { 'aria-label': 'Search by', onchange: reorder }, orders.map(({ label }) => h('option', {}, label)));
  const [from, to] = ['From', 'To'].map((label) => h('input', { ...typedText, 'aria-label': label }));
  const [fromLabel, toLabel] = [h('span'), h('span')];
  const bounds = h('div', { class: 'range' }, h('label', {}, fromLabel, from), h('label', {}, toLabel, to));
  const backward = h('input', { type: 'checkbox', onchange: () => submitted() });
  const leading = h('div', { class: 'contents' });
  /** @type {ReturnType<typeof h>[]} */
  let inputs = [];
  let shownOrder = orders[0]; // the order that has those inputs
  // After Go to key, the inputs are where the list begins.
  let isStart = false;
  /** @type {Map<string, string>} the last text of each input by its label, for when another order has that input too */
  const remembered = new Map();

  const leadingTexts = () => inputs.slice(0, inputs.findLastIndex((input) => input.value !== '') + 1).map((input) => input.value);

  /** The range is of the first field that the user has left open. */
  function labelRange() {
    const field = orders[order.selectedIndex].fields[leadingTexts().length];
    from.disabled = to.disabled = field === undefined;
    write(fromLabel, field === undefined ? 'from' : `${field} from`);
    write(toLabel, field === undefined ? 'to' : `${field} to`);
  }

  /** @param {string[]} texts of the leading fields */
  function showFields(texts) {
    shownOrder = orders[order.selectedIndex];
    const { fields } = shownOrder;
    inputs = fields.map((_, i) => Object.assign(h('input', { ...typedText, type: 'search', oninput: labelRange }), { value: texts[i] ?? '' }));
    fill(leading, fields.map((field, i) => h('label', {}, field, inputs[i])));
    labelRange();
  }

  /** @param {Search} search */
  function show({ index, totals: totalsName, equal, key, to: upper, backward: isBackward }) {
    order.selectedIndex = Math.max(0, orders.findIndex(({ parameters }) => parameters.index === index && parameters.totals === totalsName));
    backward.checked = isBackward;
    isStart = key.length > 1 || upper.length > 1; // a bound of the range is a single field
    showFields(isStart ? [...key, ...upper] : equal);
    from.value = isStart ? '' : key[0] ?? '';
    to.value = isStart ? '' : upper[0] ?? '';
  }

  /** reorder keeps the leading fields that the new order shares with an earlier one. */
  function reorder() {
    for (const input of [...inputs, from, to]) remembered.set(input.labels[0].textContent, input.value);
    const { fields, isUnnamed } = orders[order.selectedIndex];
    // A group without a name of its own is usually the first of several fields of a key, such as the tenant.
    const sharesFirst = isUnnamed ? shownOrder.fields.length > 1 : shownOrder.isUnnamed && fields.length > 1;
    if (sharesFirst && inputs[0].value !== '') remembered.set(fields[0], inputs[0].value);
    const texts = fields.map((field) => remembered.get(field) ?? '');
    showFields(texts.includes('') ? texts.slice(0, texts.indexOf('')) : texts);
    for (const input of [from, to]) input.value = remembered.get(input.labels[0].textContent) ?? '';
    isStart = false;
    submitted();
  }

  function restart() {
    show({ ...read(), equal: [], key: [], to: [] });
    submitted();
  }

  /** @returns {Search} */
  function read() {
    /** @type {(input: HTMLInputElement) => string[]} */
    const bound = (input) => (input.disabled || input.value === '' ? [] : [input.value]);
    const common = { ...orders[order.selectedIndex].parameters, backward: backward.checked };
    if (!isStart) return { ...common, equal: leadingTexts(), key: bound(from), to: bound(to) };
    return { ...common, equal: [], key: backward.checked ? [] : leadingTexts(), to: backward.checked ? leadingTexts() : [] };
  }

  /** @param {SubmitEvent} event */
  function onsubmit(event) {
    event.preventDefault();
    isStart = event.submitter === goToKey;
    if (isStart) from.value = to.value = '';
    submitted(event);
  }

  const goToKey = h('button', { title: 'Show all rows from this key on' }, 'Go to key');
  const element = h('form', { role: 'search', onsubmit },
    h('div', { class: 'search' }, h('label', { hidden: orders.length === 1 }, 'Search by', order), leading, bounds),
    h('div', { class: 'buttons' }, h('button', { class: 'primary', title: 'Show only the rows with these fields' }, 'Search'), goToKey, h('label', { class: 'check' }, backward, 'Descending')));
  bounds.addEventListener('input', () => { isStart = false; });
  show(first);
  return { element, read, restart };
}
