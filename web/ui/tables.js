// @ts-check
// The tables of a service: a search, and its rows or totals, a page at a time.

import { get, stringify } from './api.js';
import { listCommand } from './command.js';
import { corrections } from './corrections.js';
import { card, commandBox, fill, h, write } from './dom.js';
import { spelled } from './invisible.js';
import { kept } from './kept.js';
import { menuPage } from './menu.js';
import { pager } from './pager.js';
import { requestKeyOf, rowsTable, totalsTable } from './rows.js';
import { isNarrowed, parametersOf, searchForm, searchOf } from './search.js';

/**
 * @typedef {import('./search.js').Search} Search
 * @typedef {import('./search.js').Details} Details
 * @typedef {{ tables: string[], built_in?: string[], unreadable?: string[], read_only?: string[], details?: Record<string, Details> }} Tables the response of GET /v1/tables
 */

/**
 * describeSearch says which rows are shown, since the user may have typed more since.
 * @param {Search} search
 * @param {boolean} isEmpty
 */
function describeSearch({ totals, equal, key, to }, isEmpty) {
  /** @type {(word: string, texts: string[]) => unknown} */
  const part = (word, texts) => texts.length > 0 && [` ${word} `, h('code', {}, spelled(texts.map((field) => field || '""').join(', ')))];
  const subject = totals ? (isEmpty ? 'No totals' : 'Totals') : (isEmpty ? 'No rows' : 'Rows');
  const advice = equal.includes('') && 'A field that is left empty before another matches only the empty text, so fill in the fields from the first. ';
  return [subject, part('of', equal), part('from', key), key.length > 0 && !to.length && ' on', part('up to', to), '. ', advice];
}

/**
 * @param {string} name
 * @param {Details} details
 * @param {boolean} isWritable
 * @param {Search} first the search of the address
 */
function tableCard(name, details, isWritable, first) {
  const [version, status] = [h('span', { class: 'badge', hidden: true }), h('p', { class: 'muted optional', role: 'status' })];
  const [rows, typed] = [h('div', { class: 'optional' }), commandBox()];
  const content = h('div', { class: 'stack' }, status, rows);
  const form = searchForm(details, first, (event) => pages.search(event));
  const dialogs = kept(`data/${name}`, () => corrections(name, details.row_fields));
  /** @type {string[]} the keys of the shown rows, in JSON */
  let keys = [];
  /** @type {{ key: string, position: number } | undefined} the row whose dialog was opened last */
  let edited;

  /** @param {import('./rows.js').Line} line */
  function edit(line) {
    const key = stringify(requestKeyOf(line));
    edited = { key, position: keys.indexOf(key) };
    dialogs.open(line);
  }

  /** @param {boolean} takesFocus if the edited row is gone, the row that has taken its position gets the focus */
  function markEdited(takesFocus) {
    if (!edited) return;
    const [lines, position] = [rows.querySelectorAll('tbody tr'), keys.indexOf(edited.key)];
    lines.forEach((/** @type {HTMLElement} */ line, /** @type {number} */ i) => line.classList.toggle('edited', i === position));
    if (takesFocus) lines[position >= 0 ? position : Math.min(edited.position, lines.length - 1)]?.querySelector('button').focus();
  }

  /** @type {(begin: string, search: Search, from?: string) => string} */
  const locate = (begin, search, from) => `${begin}/${encodeURIComponent(name)}?${parametersOf(search, from)}`.replace(/\?$/, '');

  const pages = pager({
    content,
    first,
    query: form.read,
    address: (search) => locate('#data', search),
    /** @type {(search: Search, from?: string) => Promise<import('./rows.js').Page>} */
    read: (search, from) => {
      const path = locate('v1/tables', search, from);
      typed.show(listCommand(name, search, path));
      return get(path);
    },
    show(page, search, from) {
      const [isEmpty, hadFocus] = [page.rows.length === 0, rows.contains(document.activeElement)];
      version.hidden = !page.rows[0]?.version;
      write(version, `version ${page.rows[0]?.version}`);
      if (isEmpty && from) fill(status, 'No more rows.');
      else if (isNarrowed(search)) fill(status, describeSearch(search, isEmpty), h('button', { class: 'link', onclick: form.restart }, 'Go to the first row'));
      else if (isEmpty && (search.index || search.totals)) fill(status, describeSearch(search, isEmpty));
      else fill(status, isEmpty && ['No rows. ', isWritable && [h('a', { href: '#operations' }, 'Operations'), ' write them.']]);
      fill(rows, !isEmpty && (search.totals ? totalsTable(page) : rowsTable(page, isWritable ? edit : undefined)));
      keys = search.totals ? [] : page.rows.map((line) => stringify(requestKeyOf(line)));
      markEdited(hadFocus);
      return page.next;
    },
  });
  dialogs.listen({ written: pages.refresh, closed: (key) => markEdited(key === edited?.key) });

  pages.refresh();
  return {
    element: h('section', { class: 'card' },
      h('div', { class: 'row' }, h('h2', {}, name, ' ', version), !isWritable && h('span', { class: 'muted' }, 'read-only')),
      form.element, typed.element, dialogs.element, pages.buttons, pages.error, content),
    update: (/** @type {{ health: string }} */ state) => [pages, dialogs].forEach((part) => part.update(state)),
  };
}

/**
 * @param {Tables} tables
 * @param {string | undefined} detail
 * @param {URLSearchParams} parameters those of the address
 */
export function tablesPage({ tables, built_in: builtIn = [], unreadable = [], read_only: readOnly = [], details = {} }, detail, parameters) {
  if (!tables.length) return { element: card('Tables', h('p', { class: 'muted' }, 'This service has no tables.')) };
  const isAddressed = (/** @type {string} */ name) => encodeURIComponent(name) === detail;
  // If a shared address names a table that the user may not read, the node says so.
  const names = tables.filter((name) => !unreadable.includes(name) || isAddressed(name));
  names.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })); // kv.2 before kv.10
  if (!names.length) {
    const advice = 'You may read no table. That needs +@rows or +@admin, and a rule for the table, such as ~table(NAME).';
    return { element: card('Tables', h('p', { role: 'alert' }, advice)) };
  }
  // Of the built-in tables, the node lets an operator change only those of keys.
  const isWritable = (/** @type {string} */ name) => !readOnly.includes(name) && (!builtIn.includes(name) || /^kv(\.\d+)?$/.test(name));
  return menuPage({ title: 'Tables', page: 'data', detail, names, builtIn }, (name) => {
    const first = searchOf(isAddressed(name) ? parameters : new URLSearchParams());
    return tableCard(name, Object.hasOwn(details, name) ? details[name] : {}, isWritable(name), first);
  });
}
