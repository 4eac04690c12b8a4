// @ts-check
// Reads a duration that a user has typed.

import { parse, stringify } from './api.js';

/** @type {Record<string, bigint>} */
const nanoseconds = { ns: 1n, us: 1000n, µs: 1000n, ms: 10n ** 6n, s: 10n ** 9n, m: 60n * 10n ** 9n, h: 3600n * 10n ** 9n, d: 86400n * 10n ** 9n };

const part = /(\d+)(?:\.(\d+))? *(ns|us|µs|ms|s|min|m|h|d) */g;

// durationHint describes the one notation that all inputs take.
export const durationHint = 'a duration such as 90s, 1h30m or 7d';

/** @param {string} [unit] */
export const isTimeUnit = (unit = '') => /^[nuµm]?s$/.test(unit);

/**
 * parseDuration returns a text such as 1h30m as an integer of a unit, or undefined if the text is no such duration.
 * @param {string} typed
 * @param {string} unit
 * @returns {unknown}
 */
export function parseDuration(typed, unit) {
  if (typed.trim() === '' || typed.trim().replace(part, '') !== '') return undefined;
  let sum = 0n;
  for (const [, whole, fraction = '', name] of typed.matchAll(part)) {
    sum += BigInt(whole + fraction) * nanoseconds[name === 'min' ? 'm' : name] / 10n ** BigInt(fraction.length);
  }
  return sum % nanoseconds[unit] === 0n ? parse(String(sum / nanoseconds[unit])) : undefined;
}

/**
 * goDuration returns a typed duration as the JSON of a time.Duration, which has no days. It leaves other texts to the node.
 * @param {string} typed
 */
export function goDuration(typed) {
  if (!/d|min| /.test(typed)) return typed;
  for (const unit of ['h', 'm', 's', 'ms', 'ns']) {
    const whole = parseDuration(typed, unit);
    if (whole !== undefined) return stringify(whole) + unit;
  }
  return typed;
}
