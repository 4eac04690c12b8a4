// @ts-check
// The page Data: the tables of a service, and its keys if it includes the built-in service.

import { h } from './dom.js';
import { hasKeys, keysPage } from './keys.js';
import { tablesPage } from './tables.js';

/**
 * dataPage begins with the service's own tables, if it has any that the user may read.
 * @param {{ catalog: Parameters<typeof hasKeys>[0], tables: import('./tables.js').Tables, name: string, detail?: string, parameters: URLSearchParams }} context
 */
export function dataPage({ catalog, tables, name, detail, parameters }) {
  if (!hasKeys(catalog)) return tablesPage(tables, detail, parameters);
  if (!tables.tables.length) return keysPage(parameters);
  const hasOwnTables = tables.tables.some((table) => !tables.built_in?.includes(table) && !tables.unreadable?.includes(table));
  // A user who may only read the rows of the keys may have no right to their operations.
  const prefersKeys = !hasOwnTables && !tables.read_only?.includes('kv');
  const showsKeys = name === 'keys' || (name === 'data' && !detail && prefersKeys);
  const page = showsKeys ? keysPage(parameters) : tablesPage(tables, detail, parameters);
  const tabs = h('nav', { 'aria-label': 'Kinds of data' },
    h('a', { href: '#keys', 'aria-current': showsKeys && 'page' }, 'Keys'), h('a', { href: '#tables', 'aria-current': !showsKeys && 'page' }, 'Tables'));
  return { ...page, element: h('div', { class: 'stack' }, tabs, page.element) };
}
