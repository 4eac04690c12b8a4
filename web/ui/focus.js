// @ts-check
// Keeps the keyboard's place on the page.

/**
 * focusCard moves the focus to a part of the page, so that Tab continues with its first control.
 * @param {HTMLElement} element
 * @param {FocusOptions} [options]
 */
export function focusCard(element, options) {
  element.tabIndex = -1;
  element.focus(options);
}

/**
 * reveal scrolls no further than it takes to see an element. On a phone, the result of an action is often below the screen.
 * @param {Element} element
 */
export const reveal = (element) => element.scrollIntoView({ block: 'nearest' });

/** @param {Element} element */
const canHaveFocus = (element) => element.isConnected && !element.closest('[hidden], [inert]') && !element.matches(':disabled');

/** rescueFocus moves the focus to the enclosing card or dialog whenever its control is removed, hidden or disabled. */
export function rescueFocus() {
  /** @type {HTMLElement[]} the focused control and its ancestors, which a removed control no longer knows */
  let path = [];
  addEventListener('pointerdown', (event) => {
    if (!(event.target instanceof Element && event.target.closest('dialog'))) path = [];
  });
  addEventListener('focusin', (event) => {
    const focused = event.composedPath().filter((target) => target instanceof HTMLElement);
    // A dialog returns the focus to the control that has opened it.
    if (!focused[0]?.closest('dialog')) path = focused;
  });
  new MutationObserver(() => {
    const dialog = [...document.querySelectorAll('dialog')].findLast(({ open }) => open);
    if (dialog) {
      const focused = document.activeElement;
      if (!focused || !dialog.contains(focused) || !canHaveFocus(focused)) focusCard(dialog, { preventScroll: true });
      return;
    }
    if (!path.length || canHaveFocus(path[0])) return;
    const card = path.find((element) => element.matches('.card, main') && canHaveFocus(element));
    if (card) focusCard(card, { preventScroll: true });
  }).observe(document.body, { subtree: true, childList: true, attributeFilter: ['hidden', 'inert', 'disabled'] });
}
