// @ts-check
// The card beside the list of keys. It shows the form of one key, and keeps the forms of other keys while they are unfinished.

import { card, fill, h } from './dom.js';
import { focusCard } from './focus.js';
import { spelled } from './invisible.js';
import { keyEditor } from './key.js';

/** @typedef {ReturnType<typeof keyEditor>} Editor */

export function keyCard() {
  const [slot, list] = [h('div'), h('p', { class: 'unfinished muted optional' })];
  const element = card('Key', slot, list);
  /** @type {(() => unknown) | undefined} */
  let listener;
  /** @type {(name: unknown) => Editor} */
  function newEditor(name) {
    // The user may have opened another key meanwhile, but must learn of a failure.
    /** @type {Editor} */
    const editor = keyEditor(name, { written: () => listener?.(), failed: () => editor === current || show(editor), openNew: () => open() });
    return editor;
  }
  let current = newEditor(undefined);
  /** @type {Editor[]} */
  let others = [];

  /** @param {Editor} editor */
  function show(editor) {
    others = [...others, current].filter((other) => other !== editor && other.isUnfinished());
    current = editor;
    fill(slot, editor.element);
    fill(list, others.length > 0 && ['Edited:', others.map((other) =>
      h('button', { class: 'link', 'aria-label': `Edited: ${other.label()}`, onclick: () => switchTo(other) }, spelled(other.label())))]);
    focusCard(element);
  }

  /** @param {Editor} editor */
  function switchTo(editor) {
    show(editor);
    return editor.enter();
  }

  /** @param {unknown} [name] is undefined for a new key */
  const open = (name) => switchTo([current, ...others].find((editor) => editor.isOf(name)) ?? newEditor(name));

  fill(slot, current.element);
  return {
    element,
    open,
    /** @param {() => unknown} written is called after each attempt to write, in place of the function of an earlier page */
    onWrite(written) { listener = written; },
    update: (/** @type {{ health: string }} */ state) => current.update(state),
  };
}
