// @ts-check
// Turns an edited row into the fields "row" and "if" of POST /v1/rows/patch.

import { stringify } from './api.js';
import { isObject } from './value.js';

/** @type {(object: Record<string, unknown>, name: string) => unknown} */
export const ownMember = (object, name) => (Object.hasOwn(object, name) ? object[name] : undefined);

/** @type {(object: Record<string, unknown>, name: string) => unknown} null stands for a missing member, in a patch and in a condition */
const memberOf = (object, name) => ownMember(object, name) ?? null;

/** @type {(a: Record<string, unknown>, b: Record<string, unknown>) => string[]} */
const namesOf = (a, b) => [...new Set([...Object.keys(a), ...Object.keys(b)])];

/**
 * difference returns the parts that differ, at every depth, with their new and their old values. It is undefined if none does.
 * @param {unknown} before
 * @param {unknown} after
 * @returns {{ row: unknown, if: unknown } | undefined}
 */
export function difference(before, after) {
  if (!isObject(before) || !isObject(after)) return stringify(before) === stringify(after) ? undefined : { row: after, if: before };
  const members = namesOf(before, after).flatMap((name) => {
    const part = difference(memberOf(before, name), memberOf(after, name));
    return part ? [{ name, ...part }] : [];
  });
  if (!members.length) return undefined;
  return { row: Object.fromEntries(members.map((member) => [member.name, member.row])), if: Object.fromEntries(members.map((member) => [member.name, member.if])) };
}

/**
 * rebase repeats an edit on a newer value. The parts that the edit has not changed, at every depth, are those of the newer value.
 * @param {unknown} before
 * @param {unknown} edited
 * @param {unknown} newer
 * @returns {unknown}
 */
export function rebase(before, edited, newer) {
  if (!isObject(before) || !isObject(edited) || !isObject(newer)) return stringify(before) === stringify(edited) ? newer : edited;
  const members = namesOf(edited, newer).map((name) => [name, rebase(ownMember(before, name), ownMember(edited, name), ownMember(newer, name))]);
  return Object.fromEntries(members.filter(([, value]) => value !== undefined));
}
