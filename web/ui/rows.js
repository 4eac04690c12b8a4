// @ts-check
// A page of rows as a table. The key, the row and the metadata are separate groups of columns, so their names cannot collide.

import { h } from './dom.js';
import { isObject, oneLine, valueCell } from './value.js';

/**
 * @typedef {{ key?: unknown, row?: unknown, stored_key?: string, stored_row?: string, version?: number, expires?: string, note?: string, count?: unknown, sum?: unknown }} Line
 * @typedef {{ rows: Line[], next?: string, key_fields?: string[], row_fields?: string[] }} Page the response of GET /v1/tables/{name}
 * @typedef {object} Group
 * @property {string} title
 * @property {string} kind the class of its cells
 * @property {string[]} [fields] its columns, if it has a struct
 * @property {(line: Line) => unknown} of
 */

// The columns share lineChars characters, but each has room for a time or a UUID.
const [lineChars, cellCharsMin] = [120, 40];

/** @type {(value: unknown, stored?: string) => unknown} */
const orStored = (value, stored) => (value !== undefined || stored === undefined ? value : `stored bytes in base64: ${stored}`);

/** @param {Line} line */
const keyOf = (line) => orStored(line.key, line.stored_key);

/**
 * requestKeyOf returns the key by which a request names a row.
 * @param {Line} line
 */
export const requestKeyOf = (line) => (line.stored_key === undefined ? line.key : { stored_key: line.stored_key });

/**
 * @param {Page} page
 * @returns {Group[]}
 */
function groupsOf({ rows, key_fields, row_fields }) {
  const groups = [
    { title: 'Key', kind: 'of-key', fields: key_fields, of: keyOf },
    { title: 'Row', kind: 'of-row', fields: row_fields, of: (/** @type {Line} */ line) => orStored(line.row, line.stored_row) },
  ];
  /** @type {Group[]} */
  const metadata = [
    { title: 'Row expires', kind: 'metadata', of: (line) => line.expires },
    { title: 'Stored bytes', kind: 'metadata', of: (line) => (line.row === undefined ? undefined : line.stored_row) },
    { title: 'Note', kind: 'metadata', of: (line) => line.note },
  ];
  return [...groups, ...metadata.filter(({ of }) => rows.some((line) => of(line) !== undefined))];
}

/**
 * @param {Group[]} groups
 * @param {boolean} hasButtons
 */
function head(groups, hasButtons) {
  const fields = groups.flatMap(({ kind, fields = [] }) => fields.map((name) => h('th', { scope: 'col', class: `field ${kind}` }, name)));
  const titles = groups.map(({ title, kind, fields: own }) =>
    h('th', own ? { scope: 'colgroup', class: kind, colspan: own.length } : { scope: 'col', class: kind, rowspan: fields.length ? 2 : 1 }, title));
  const corner = hasButtons && h('td', { rowspan: fields.length ? 2 : 1 });
  return h('thead', {}, h('tr', {}, corner, titles), fields.length > 0 && h('tr', {}, fields));
}

/**
 * @param {Group} group
 * @param {Line} line
 * @param {number} chars
 */
function cells({ title, kind, fields, of }, line, chars) {
  const whole = of(line);
  /** @type {(name: string, value: unknown, colspan?: number) => HTMLElement} */
  const cell = (name, value, colspan) => h('td', { class: `value ${kind}`, 'data-label': name, colspan },
    value !== undefined && h('span', {}, valueCell(value, chars, `${name} · ${oneLine(keyOf(line), lineChars)}`)));
  // A struct can be null, or its stored bytes.
  if (!fields || !isObject(whole)) return cell(title, whole, fields?.length);
  return fields.map((name) => cell(name, Object.hasOwn(whole, name) ? whole[name] : undefined));
}

/**
 * @param {Group[]} groups
 * @param {Line[]} lines
 * @param {(line: Line) => void} [edit]
 */
function linesTable(groups, lines, edit) {
  const columns = groups.reduce((sum, { fields }) => sum + (fields?.length ?? 1), 0);
  const chars = Math.max(cellCharsMin, Math.floor(lineChars / columns));
  // The button comes first, where a wide table does not scroll it out of sight.
  const button = (/** @type {Line} */ line) => edit &&
    h('td', { class: 'edit' }, h('button', { class: 'link', 'aria-label': `Edit: ${oneLine(keyOf(line), lineChars)}`, onclick: () => edit(line) }, 'Edit'));
  return h('div', { class: 'scroll', tabindex: 0 }, h('table', { class: 'rows folding' }, head(groups, edit !== undefined),
    h('tbody', {}, lines.map((line) => h('tr', {}, button(line), groups.map((group) => cells(group, line, chars)))))));
}

/**
 * @param {Page} page
 * @param {(line: Line) => void} [edit] is called by the button of a row
 */
export const rowsTable = (page, edit) => linesTable(groupsOf(page), page.rows, edit);

/** @param {Page} page */
export const totalsTable = (page) => linesTable([
  { title: 'Group', kind: 'of-key', fields: page.key_fields, of: keyOf },
  { title: 'Count', kind: 'of-row', of: (line) => line.count },
  { title: 'Sum', kind: 'of-row', of: (line) => line.sum },
], page.rows);
