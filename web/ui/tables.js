// The tables of a service, a page of rows at a time. Only its operations change them.

import { get, text } from './api.js';
import { curl } from './command.js';
import { card, commandBox, errorLine, fill, h, reporting, table, write } from './dom.js';

const isStruct = (value) => value?.constructor === Object && value.base64 === undefined;

// cellsOf returns the cells of a row by their header: its key, the fields of a struct, and the rest.
function cellsOf({ table: _, key, row, ...rest }) {
  const cells = [['key', key], ...(isStruct(row) ? Object.entries(row).map(([field, value]) => [field === 'key' ? 'row.key' : field, value]) : [['row', row]])];
  return new Map([...cells, ...Object.entries(rest)].filter(([, value]) => value !== undefined));
}

export function tablesPage({ detail }) {
  const [names, title, rows, error, typed] = [h('nav', { class: 'list', 'aria-label': 'Tables' }), h('span', {}, 'Rows'), h('div'), errorLine(), commandBox()];
  let name, froms = [''], next;

  const load = reporting(error, async () => {
    if (!name) {
      const { tables } = await get('v1/tables');
      name = tables.find((t) => encodeURIComponent(t) === detail) ?? tables[0];
      fill(names, tables.map((t) => h('a', { href: `#data/${encodeURIComponent(t)}`, 'aria-current': t === name && 'page' }, t)));
      if (detail) names.querySelector('[aria-current]')?.focus(); // the link that had it is gone
      if (!name) throw new Error('This service has no tables.');
      write(title, name);
    }
    const path = `v1/tables/${encodeURIComponent(name)}${froms.at(-1) && `?from=${froms.at(-1)}`}`;
    typed.show(curl(path));
    const page = await get(path);
    const cells = page.rows.map(cellsOf);
    const headers = [...new Set(cells.flatMap((row) => [...row.keys()]))];
    const line = (row) => h('tr', {}, headers.map((header) => h('td', { class: 'value' }, row.has(header) ? text(row.get(header)) : '')));
    fill(rows, cells.length ? table(headers, h('tbody', {}, cells.map(line))) : h('p', { class: 'muted' }, 'No rows. ', h('a', { href: '#operations' }, 'Operations'), ' write them.'));
    next = page.next;
    [back.disabled, more.disabled] = [froms.length === 1, !next];
  });
  const go = (to) => (event) => {
    froms = to();
    return load(event);
  };
  const back = h('button', { disabled: true, onclick: go(() => froms.slice(0, -1)) }, 'Previous');
  const more = h('button', { disabled: true, onclick: go(() => [...froms, next]) }, 'Next');

  load();
  return {
    element: h('div', { class: 'menu' }, card('Tables', names),
      card(title, rows, error, h('div', { class: 'buttons' }, back, more, h('button', { onclick: load }, 'Refresh')), typed.element)),
  };
}
