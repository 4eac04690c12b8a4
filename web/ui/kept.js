// @ts-check
// The parts of pages that outlive a visit to another page: they have what the user has typed, has sent or could undo.

/** @type {Map<string, any>} */
const parts = new Map();

/**
 * kept returns the part with a name, which it makes at the first call.
 * @template Part
 * @param {string} name
 * @param {() => Part} make
 * @returns {Part}
 */
export function kept(name, make) {
  if (!parts.has(name)) parts.set(name, make());
  return parts.get(name);
}

// forgetKept keeps the data of one user from the next.
export const forgetKept = () => parts.clear();
