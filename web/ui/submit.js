// @ts-check
// Makes one submission one call: a double click counts once, and a retry has the id of the first attempt.

import { isTemporary, post, stringify } from './api.js';
import { describe, write } from './dom.js';
import { reveal } from './focus.js';

// retryMax is for how many milliseconds a retry is safe. The cluster keeps a reply for an hour.
const retryMax = 55 * 60e3;
// doublePressMax is the longest pause, in milliseconds, between two presses of a key that count as one.
const doublePressMax = 500;

/**
 * unsettled has the calls without a final reply, by their path and body. It outlives the forms, so that a user can
 * look at the data before a retry. mayBeApplied is true while an attempt is in flight, and after an unknown outcome.
 * @type {Map<string, { id: string, sent: number, mayBeApplied: boolean }>}
 */
const unsettled = new Map();

const randomID = () => [...crypto.getRandomValues(new Uint8Array(16))].map((byte) => byte.toString(16).padStart(2, '0')).join('');

/**
 * isFinal reports whether an error is the reply to a call. Other errors say nothing about its earlier attempts.
 * @param {{ code?: string, outcome?: string }} error
 */
const isFinal = (error) => error.outcome !== 'unknown' && !isTemporary(error) && error.code !== 'unauthenticated' && error.code !== 'id_reused';

/**
 * submit sends a write with an id. The note is for the user, and is empty unless the write was a retry.
 * @param {string} path
 * @param {object} body
 * @returns {Promise<{ reply: any, note: string }>}
 */
export async function submit(path, body) {
  const request = `${path} ${stringify(body)}`;
  let call = unsettled.get(request);
  if (call && Date.now() - call.sent > retryMax) {
    unsettled.delete(request);
    if (call.mayBeApplied) throw new Error('It is too late to retry this call safely. Check whether it was applied: the next submission is a new call.');
    call = undefined;
  }
  call ??= { id: randomID(), sent: Date.now(), mayBeApplied: false };
  const isRetry = call.mayBeApplied;
  call.mayBeApplied = true;
  unsettled.set(request, call);
  // A retry may have settled this call while this attempt hung, and the entry then belongs to a later submission.
  const settle = () => unsettled.get(request) === call && unsettled.delete(request);
  try {
    const reply = await post(path, body, call.id);
    settle();
    return { reply, note: isRetry ? 'This was a retry of an earlier submission. The call took effect once.' : '' };
  } catch (/** @type {any} */ error) {
    if (isFinal(error)) {
      settle();
      throw error;
    }
    // The id is kept even after not_applied, because a browser or a proxy may have repeated the request by itself.
    call.mayBeApplied = isRetry || error.outcome === 'unknown';
    if (!call.mayBeApplied) throw error;
    const advice = 'The call may have been applied. Submit it again here, unchanged, to find out: it takes effect only once.';
    throw Object.assign(new Error(`${error.message}. ${advice}`, { cause: error }), { mayBeApplied: true });
  }
}

/**
 * submitting returns the listener of a form or a button. It ignores events while its action runs, and shows in an element
 * that it waits, and then the error.
 * @param {HTMLElement} report
 * @param {() => unknown} action
 */
export function submitting(report, action) {
  let running = false;
  report.onanimationend = () => reveal(report); // it then says that it waits
  return async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (running) return;
    running = true;
    const button = /** @type {HTMLElement | null} */ (event instanceof SubmitEvent ? event.submitter : event.currentTarget);
    button?.setAttribute('aria-disabled', 'true'); // a disabled button would lose the focus
    write(report, '');
    report.classList.add('waiting');
    try {
      await action();
    } catch (error) {
      write(report, describe(error));
      reveal(report);
    } finally {
      running = false;
      button?.removeAttribute('aria-disabled');
      report.classList.remove('waiting');
    }
  };
}

/**
 * ignoreDoublePresses drops the second click of a double click, and a key that is held or pressed twice. A call often ends
 * between the two, and the second may hit the button of a dialog that the first has opened. Buttons with data-repeats only read.
 */
export function ignoreDoublePresses() {
  /** @type {(event: Event, selector: string) => boolean} */
  const hits = ({ target }, selector) => target instanceof Element && target.closest(selector) !== null;
  const button = 'button:not([data-repeats])';
  addEventListener('click', (event) => {
    if (event.detail < 2 || !hits(event, button)) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });

  /** @type {KeyboardEvent | undefined} */
  let previous;
  addEventListener('input', () => { previous = undefined; });
  addEventListener('keydown', (event) => {
    const activates = event.key === 'Enter' ? hits(event, `${button}, input, select`) : event.key === ' ' && hits(event, button);
    const isSecond = previous?.key === event.key && previous.target === event.target && event.timeStamp - previous.timeStamp < doublePressMax;
    if (activates && (event.repeat || isSecond)) event.preventDefault();
    previous = event;
  }, { capture: true });
}
