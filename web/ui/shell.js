// Keeps text harmless in every shell, as internal/text/shellword does, which has the reasons.

export const isPlain = (word) => /^[\w+./][\w+./:=#-]*$/.test(word);

const hex = (prefix) => (char) => [...new TextEncoder().encode(char)].map((byte) => prefix + byte.toString(16).toUpperCase().padStart(2, '0')).join('');

export const escapeWord = (word) => word.replace(/^[:-]|[^\w./:-]/gu, hex('+'));

export const inertURL = (url) => (isPlain(url) ? url : `"${url.replace(/[^\w./:=&?%+[\]-]/gu, hex('%'))}"`);

export const inertJSON = (json) => json.replace(/\\[^]|[^\w ".:,{}[\]/+=-]/g, (part) => {
  if (/^\\\w$/.test(part)) return part;
  return `\\u${part.charCodeAt(part.length - 1).toString(16).padStart(4, '0')}`;
});
