// @ts-check
// The pages of a search, with the buttons Previous, Next and Refresh.

import { parse, stringify } from './api.js';
import { errorLine, h } from './dom.js';
import { reveal } from './focus.js';
import { loader } from './loader.js';

/**
 * revealBeginning scrolls until the beginning of a list fills half of the screen, or all of the list is visible.
 * @param {HTMLElement} list
 */
function revealBeginning(list) {
  const { top, height } = list.getBoundingClientRect();
  const buttonsHeight = 60; // they cover the bottom of the screen
  const missing = top + Math.min(height + buttonsHeight, innerHeight / 2) - innerHeight;
  if (top < 0) list.scrollIntoView();
  else if (missing > 0) scrollBy(0, missing);
}

/**
 * pager keeps each cursor with the query that it belongs to. The function refresh loads the first page.
 * @template Query, Cursor, Page
 * @param {object} list
 * @param {() => Query} list.query returns what the search form has now
 * @param {Query} [list.first] the query of the address, in case the form cannot express it
 * @param {(query: Query) => string} [list.address] returns the fragment of a URL that opens the page with a search
 * @param {HTMLElement} [list.content] what show fills. It is off while another page loads, and hidden after a failure
 * @param {(query: Query, cursor?: Cursor) => Promise<Page>} list.read the first page has no cursor
 * @param {(page: Page, query: Query, cursor?: Cursor) => Cursor | undefined} list.show returns the cursor of the next page, if there is one
 */
export function pager({ query, first = query(), address, content = h('div'), read, show }) {
  /** @typedef {{ query: Query, cursors: Cursor[] }} Place cursors has the beginning of each page after the first, up to this page */
  const error = errorLine();
  /** @type {Place} An address has only the search. Its entry in the history also has the page, to which Back returns. */
  let wanted = { query: first, cursors: address && history.state ? parse(history.state) : [] };
  /** @type {Cursor | undefined} undefined unless the wanted page is shown */
  let next;
  // searched is what the form had when the search began.
  let searched = stringify(query());

  /** @param {'shown' | 'superseded' | 'failed'} state */
  function mark(state) {
    content.hidden = state === 'failed';
    content.inert = state === 'superseded';
    content.classList.toggle('superseded', content.inert);
    more.ariaDisabled = content.inert ? 'true' : null;
    if (content.inert) return; // a disabled button would lose the focus
    back.disabled = wanted.cursors.length === 0;
    more.disabled = next === undefined;
  }

  /** @type {(page: Page, place: Place) => void} */
  function showPage(page, place) {
    content.hidden = false; // show may move the focus into it
    next = show(page, place.query, place.cursors.at(-1));
    mark('shown');
  }

  const pages = loader(error, (/** @type {Place} */ place) => read(place.query, place.cursors.at(-1)), showPage, () => {
    next = undefined;
    mark('failed');
  });

  /** @param {Place} place */
  function remember(place) {
    if (!address) return;
    const isSameSearch = address(place.query) === address(wanted.query);
    history[isSameSearch ? 'replaceState' : 'pushState'](stringify(place.cursors), '', address(place.query));
  }

  /** @type {(place: Place, reveals: boolean) => Promise<void>} */
  async function go(place, reveals) {
    remember(place);
    wanted = place;
    next = undefined;
    if (!content.hidden) mark('superseded');
    await pages.load(place);
    if (!reveals || wanted !== place) return;
    if (content.hidden) reveal(error);
    else if (content.isConnected) revealBeginning(content);
  }

  /** @param {Event} [event] is missing while the user is still filling in the form, which then stays in view */
  function search(event) {
    event?.preventDefault();
    searched = stringify(query());
    return go({ query: query(), cursors: [] }, event !== undefined);
  }

  /**
   * turn goes to another page, unless the user has typed another search.
   * @param {Cursor[]} cursors
   * @param {Event} event
   */
  const turn = (cursors, event) => (stringify(query()) === searched ? go({ query: wanted.query, cursors }, true) : search(event));
  const refresh = () => pages.load(wanted);

  /** @type {(label: string, disabled: boolean, onclick: (event: Event) => unknown) => HTMLButtonElement} */
  const button = (label, disabled, onclick) => h('button', { 'data-repeats': true, disabled, onclick }, label);
  const back = button('Previous', true, (event) => turn(wanted.cursors.slice(0, -1), event));
  const more = button('Next', true, (event) => next !== undefined && turn([...wanted.cursors, next], event));
  return { buttons: h('div', { class: 'buttons pages' }, back, more, button('Refresh', false, refresh)), error, search, refresh, update: pages.update };
}
