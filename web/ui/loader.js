// @ts-check
// Reads what a page shows, and reads it again after an outage.

import { isTemporary } from './api.js';
import { write } from './dom.js';

/**
 * loader shows only the result of the latest load. If that fails, report gets the error.
 * update must be called with each state of the cluster, and repeats a load that an outage has failed.
 * @template Wanted, Result
 * @param {HTMLElement} report
 * @param {(wanted: Wanted) => Promise<Result>} read
 * @param {(result: Result, wanted: Wanted) => void} show
 * @param {() => void} [failed] removes what an earlier load has shown, or marks it as old
 */
export function loader(report, read, show, failed) {
  let loads = 0;
  /** @type {(() => void) | undefined} */
  let retry;

  function cancel() {
    loads++;
    retry = undefined;
    report.classList.remove('waiting');
  }

  /** @param {Wanted} wanted */
  async function load(wanted) {
    cancel();
    const mine = loads;
    report.classList.add('waiting');
    try {
      const result = await read(wanted);
      if (mine !== loads) return;
      write(report, '');
      show(result, wanted);
    } catch (/** @type {any} */ error) {
      if (mine !== loads) return;
      write(report, error.message);
      failed?.();
      if (isTemporary(error)) retry = () => load(wanted);
    }
    report.classList.remove('waiting');
  }

  /** @param {{ health: string }} state */
  function update({ health }) {
    // Without a majority, each read would hold one of the browser's six connections for seconds.
    if (health !== 'down') retry?.();
  }

  return { load, cancel, update };
}
