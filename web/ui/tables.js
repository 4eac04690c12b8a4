// @ts-check
// The tables of a service, a page of rows at a time. Only its operations change them.

import { get } from './api.js';
import { curl } from './command.js';
import { card, commandBox, errorLine, fill, h, reporting, write } from './dom.js';
import { menu } from './menu.js';
import { rowsTable } from './rows.js';

/**
 * keyForm asks for a key, or for its leading fields. go gets the query of the page that begins there.
 * @param {string[]} fields
 * @param {(query: string, event: Event) => unknown} go
 */
function keyForm(fields, go) {
  /** @type {HTMLInputElement[]} */
  const inputs = fields.map((field) =>
    h('input', { type: 'search', placeholder: field, 'aria-label': field, autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false' }));
  /** @param {Event} event */
  function submit(event) {
    const given = inputs.slice(0, inputs.findLastIndex((input) => input.value !== '') + 1);
    go(given.map((input) => `key=${encodeURIComponent(input.value)}`).join('&'), event);
  }
  return h('form', { class: 'row', role: 'search', onsubmit: submit }, inputs, h('button', {}, 'Go to key'));
}

/** @param {string} name */
function tableCard(name) {
  const [version, start] = [h('span', { class: 'badge', hidden: true }), h('p', { class: 'muted', role: 'status', hidden: true })];
  const [search, rows] = [h('div', { class: 'optional' }), h('div', { class: 'optional' })];
  const [error, typed] = [errorLine(), commandBox()];
  // queries has the query of each page up to the shown one. The first is '' or a key.
  let queries = [''], next = '', loads = 0;

  /**
   * load shows the last of some pages. If that fails, the shown page stays.
   * @type {(wanted: string[], event?: Event) => Promise<void>}
   */
  const load = (wanted, event) => reporting(error, async () => {
    const [mine, path] = [++loads, `v1/tables/${encodeURIComponent(name)}${wanted.at(-1) && `?${wanted.at(-1)}`}`];
    typed.show(curl(path));
    /** @type {import('./rows.js').Page} */
    const page = await get(path);
    if (mine !== loads) return;
    [queries, next] = [wanted, page.next ?? ''];
    if (!search.firstChild) fill(search, keyForm(page.key_fields ?? ['key'], (query, submitted) => load([query], submitted)));
    version.hidden = !page.rows[0]?.version;
    write(version, `version ${page.rows[0]?.version}`);
    showRows(page);
    [back.disabled, more.disabled] = [queries.length === 1, !next];
  })(event);

  /** @param {import('./rows.js').Page} page */
  function showRows(page) {
    const key = new URLSearchParams(queries[0]).getAll('key').join(', ');
    start.hidden = !queries[0];
    fill(start, page.rows.length ? 'Rows from ' : 'No rows from ', h('code', {}, key), ' on. ', h('button', { class: 'link', onclick: restart }, 'Go to the first row'));
    if (page.rows.length) fill(rows, rowsTable(page));
    else fill(rows, !queries[0] && h('p', { class: 'muted' }, 'No rows. ', h('a', { href: '#operations' }, 'Operations'), ' write them.'));
  }
  function restart() {
    search.firstChild.reset();
    load(['']);
  }
  /** @type {(label: string, wanted: () => string[], disabled: boolean) => HTMLButtonElement} */
  const button = (label, wanted, disabled) => h('button', { disabled, onclick: () => load(wanted()) }, label);
  const back = button('Previous', () => queries.slice(0, -1), true);
  const more = button('Next', () => [...queries, `from=${next}`], true);

  load(queries);
  return h('section', { class: 'card' },
    h('div', { class: 'row' }, h('h2', {}, name, ' ', version), h('div', { class: 'buttons' }, back, more, button('Refresh', () => queries, false))),
    search, error, start, rows, typed.element);
}

/** @param {{ detail?: string }} context */
export function tablesPage({ detail }) {
  const error = errorLine();
  const element = h('div', { class: 'menu' }, card('Tables', error));
  reporting(error, async () => {
    /** @type {{ tables: string[], built_in?: string[] }} */
    const { tables, built_in: builtIn = [] } = await get('v1/tables');
    const names = tables.toSorted((a, b) => a.localeCompare(b, 'en', { numeric: true })); // kv.2 before kv.10
    const { element: list, chosen } = menu({ title: 'Tables', page: 'data', detail, names, builtIn });
    if (!chosen) throw new Error('This service has no tables.');
    fill(element, list, tableCard(chosen));
    if (detail) element.querySelector('[aria-current]')?.focus(); // the link that had it is gone
  })();
  return { element };
}
