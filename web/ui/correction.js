// @ts-check
// The dialog that corrects or deletes one row, on the condition of what the user has seen.

import { query, stringify } from './api.js';
import { rowsCommand } from './command.js';
import { confirmAction } from './confirm.js';
import { difference } from './difference.js';
import { commandBox, errorLine, h, openDialog, write } from './dom.js';
import { focusCard, reveal } from './focus.js';
import { spelled } from './invisible.js';
import { loader } from './loader.js';
import { rowInputs } from './row_inputs.js';
import { requestKeyOf } from './rows.js';
import { submit, submitting } from './submit.js';
import { oneLine, valueBox } from './value.js';

/** @typedef {import('./rows.js').Line} Line */

// titleChars bounds the characters of a key in a title.
const titleChars = 60;

/**
 * readRow refuses another row than the listed one, which it gets if the type of the key does not read its own JSON back.
 * @param {string} table
 * @param {Line} listed
 * @returns {Promise<Line>}
 */
async function readRow(table, listed) {
  const found = await query('v1/rows/get', { table, key: requestKeyOf(listed) });
  // A migration may change the key, and stored bytes name only one row.
  const isComparable = found.version === listed.version && listed.stored_key === undefined;
  if (isComparable && stringify(requestKeyOf(found)) !== stringify(listed.key)) {
    throw new Error('The text of this key names another row. Find its stored_key with rows list, and change it with rows patch.');
  }
  return found;
}

/**
 * rowDialog reads the row whenever it is opened, because a list is for display and may be old.
 * @param {{ table: string, listed: Line, fields?: string[], written: () => unknown, closed: () => unknown }} row
 */
export function rowDialog({ table, listed, fields, written, closed }) {
  const key = requestKeyOf(listed);
  const label = oneLine(key, titleChars);
  const inputs = rowInputs(fields);
  const [error, done, typed] = [errorLine(), h('p', { class: 'fine', role: 'status' }), commandBox()];
  const undecodable = h('p', { class: 'optional' });
  // changes has an entry for each change, the newest first. Each Undo has its own condition, so they are safe in any order.
  const changes = h('div', { class: 'stack optional' });
  /** @type {Line} the row as the user has last seen it */
  let line;
  // The row is unknown until it has been read, and after a read has failed.
  /** @type {'unknown' | 'known' | 'deleted'} */
  let state = 'unknown';
  /** @type {object | undefined} the last Save, while it may have been applied */
  let doubtful;
  /** @type {Element | null} what had the focus when the last request was sent */
  let sender = null;

  const reader = loader(error, () => readRow(table, listed), show, () => {
    if (state === 'known') state = 'unknown';
    render();
    reveal(error);
  });

  /** @param {Line} found */
  function show(found) {
    line = found;
    state = 'known';
    if (line.row !== undefined) inputs.show(line);
    render();
  }

  function render() {
    const exists = line !== undefined && state !== 'deleted';
    const isDecoded = exists && line.row !== undefined;
    write(undecodable, exists && !isDecoded ? `This row cannot be decoded, so it can only be deleted here. ${line.note ?? ''}` : '');
    inputs.element.hidden = save.hidden = !isDecoded;
    inputs.element.classList.toggle('stale', state === 'unknown');
    remove.hidden = !exists;
    save.disabled = remove.disabled = state !== 'known';
    discard.hidden = !isDecoded || !inputs.hasEdits();
    try {
      const request = isDecoded && state === 'known' && patchRequest();
      typed.show(request ? rowsCommand('patch', request) : '');
    } catch {
      typed.show(''); // Save explains what is wrong
    }
  }

  /** patchRequest is undefined if the user has changed nothing. */
  function patchRequest() {
    const [changed, expires] = [difference(line.row, inputs.readRow()), inputs.readExpiry()];
    const named = { table, key, version: line.version };
    if (expires !== (line.expires ?? 'never')) { // only a line has the expiry that the user has seen
      return { ...named, row: changed ? changed.row : {}, expires, if_line: line };
    }
    if (!changed) return undefined;
    return line.row === null ? { ...named, row: changed.row, if_line: line } : { ...named, ...changed }; // null is no condition
  }

  /**
   * @param {string} verb
   * @param {object} request
   */
  async function send(verb, request) {
    sender = document.activeElement;
    write(done, '');
    try {
      const result = await submit(`v1/rows/${verb}`, request);
      reader.cancel(); // an earlier Reload would show the row as it was before
      return result;
    } catch (/** @type {any} */ failure) {
      if (failure.code === 'conflict') {
        failure.message = `Nothing was changed: ${failure.message}. Reload shows the row as it is now, and keeps what you have typed.`;
      }
      throw failure;
    } finally {
      written();
    }
  }

  /** @type {(sentence: string, note: string) => void} */
  function announce(sentence, note) {
    const isTyping = state !== 'deleted' && inputs.hasEdits();
    write(done, [sentence, note, isTyping && 'Your other edits are not saved yet.'].filter(Boolean).join(' '));
    if (!dialog.open) openDialog(dialog); // the user has not waited, but must learn the outcome
    const hasMovedOn = document.activeElement !== sender && document.activeElement?.matches('input, textarea');
    // Tab then leads to Undo. On Undo itself, a second Enter would take the change back.
    if (!isTyping && !hasMovedOn) focusCard(done, { preventScroll: true });
    reveal(changes.querySelector('button') ?? done);
    reveal(done);
  }

  /** @type {(request: object, result: { reply: any, note: string }, sentence: string) => Promise<void>} */
  async function showPatched(request, { reply, note }, sentence) {
    // The reply to a retry has the row of the first attempt, and the reply for a large row has none.
    if (note || reply.current?.row === undefined) await reader.load(undefined);
    else show(reply.current);
    if (!inputs.hasEdits()) typed.show(rowsCommand('patch', request));
    announce(sentence, note);
  }

  /**
   * undoEntry returns the entry of a patch. Once it is undone, the same entry redoes it.
   * @param {object} request
   * @param {boolean} [isRedo]
   * @returns {HTMLElement}
   */
  function undoEntry(request, isRedo = false) {
    async function undo() {
      const result = await send('patch', request);
      entry.replaceWith(...(result.reply.undo ? [undoEntry(result.reply.undo, !isRedo)] : []));
      await showPatched(request, result, isRedo ? 'Redone.' : 'Undone.');
    }
    const entry = h('div', { class: 'undo' },
      h('button', { type: 'button', onclick: acting(undo) }, isRedo ? 'Redo' : 'Undo'), commandBox(rowsCommand('patch', request)).element);
    return entry;
  }

  async function saveEdits() {
    write(done, '');
    // After a Reload, a Save that was applied leaves no difference. Its retry still gets the Undo.
    const request = patchRequest() ?? doubtful;
    if (!request) throw new Error('No field was changed.');
    const [before, settle] = [line, inputs.sending()];
    doubtful = request;
    const result = await send('patch', request).catch((failure) => {
      if (!failure.mayBeApplied) doubtful = undefined;
      throw failure;
    });
    doubtful = undefined;
    settle();
    if (result.reply.undo) {
      changes.prepend(undoEntry(result.reply.undo));
    } else if (!result.reply.unchanged) {
      changes.prepend(h('div', { class: 'stack' }, h('p', {}, 'No patch can undo this change. Before it, the row was:'), valueBox(stringify(before))));
    }
    await showPatched(request, result, 'Saved.');
  }

  /** @param {Line} deleted */
  function restoreEntry(deleted) {
    async function restore() {
      const { reply, note } = await send('restore', deleted);
      if (reply.restored + reply.unchanged === 0) {
        throw new Error(`The row was not restored: ${reply.expired ? 'it has expired' : reply.conflicting?.[0] ?? 'its table is no longer written'}.`);
      }
      entry.remove();
      state = 'unknown';
      await reader.load(undefined);
      announce('Undone.', note);
    }
    const entry = h('div', { class: 'stack' },
      h('div', { class: 'undo' }, h('button', { type: 'button', onclick: acting(restore) }, 'Undo'),
        h('p', {}, 'Or pass this line to ', h('code', {}, 'rows restore'), '. ', deleted.note && `Note: ${deleted.note}.`)),
      valueBox(stringify(deleted)));
    return entry;
  }

  function askToDelete() {
    const request = { table, key, if_line: line };
    async function run() {
      const { note } = await send('delete', request);
      state = 'deleted';
      render();
      write(error, '');
      typed.show(rowsCommand('delete', request));
      changes.prepend(restoreEntry(request.if_line)); // the reply lacks the line of a large row
      announce('Deleted.', note);
    }
    const question = ['Delete the row ', h('code', {}, spelled(label)), ` of ${table}?`];
    confirmAction({ label: 'Delete', question, command: rowsCommand('delete', request), dangerous: true, run });
  }

  /** @param {() => Promise<unknown>} action */
  const acting = (action) => submitting(error, () => action().finally(() => dialog.open || openDialog(dialog))); // the user must learn the outcome

  function reload() {
    write(done, '');
    return reader.load(undefined);
  }

  function edited() {
    write(done, '');
    render();
  }

  function discardEdits() {
    inputs.discard();
    edited();
  }

  /** @type {(text: string, onclick: () => unknown) => HTMLButtonElement} */
  const quiet = (text, onclick) => h('button', { type: 'button', class: 'quiet', onclick }, text);
  const save = h('button', { class: 'primary' }, 'Save');
  const remove = h('button', { type: 'button', class: 'danger', onclick: askToDelete }, 'Delete');
  const discard = quiet('Discard edits', discardEdits);
  /** @type {HTMLDialogElement} */
  const dialog = h('dialog', { class: 'card wide', 'aria-label': 'Correct a row', onclose: () => dialog.open || closed() },
    h('div', { class: 'row' }, h('h2', {}, table, ' · ', h('code', {}, spelled(label))), quiet('Close', () => dialog.close())),
    h('form', { onsubmit: acting(saveEdits), oninput: edited },
      undecodable, inputs.element,
      h('small', {}, 'Save stores only what you change, and only if that still has the value shown here. It runs none of the operations of the service.'),
      h('div', { class: 'buttons' }, save, remove, quiet('Reload', reload), discard),
      error, typed.element, done, changes));
  render();

  return {
    label,
    open() {
      openDialog(dialog);
      reload();
    },
    isWorthKeeping: () => inputs.hasEdits() || changes.hasChildNodes() || doubtful !== undefined,
    update: (/** @type {{ health: string }} */ cluster) => dialog.open && reader.update(cluster),
  };
}
