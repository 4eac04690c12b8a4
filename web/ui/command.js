// Returns what a person types in a shell to do the same as an action of the page.

import { loggedIn, stringify, text } from './api.js';
import { escapeInvisible, hasInvisible } from './invisible.js';
import { quoteFor } from './shell.js';

// line is web.CommandLine, or undefined if the node has no port for the command line.
let line;
export const setCommandLine = (described) => { line = described; };

const quote = (word) => quoteFor(line?.shell ?? 'posix', word);

const json = (value) => escapeInvisible(stringify(value));

export function curl(path, body) {
  const data = body ? ` -d ${quote(json(body))}` : '';
  return `${line?.shell === 'powershell' ? 'curl.exe' : 'curl'} ${loggedIn() ? '-u USER ' : ''}${quote(new URL(path, document.baseURI).href)}${data}`;
}

// command returns a command of the program, or curl with a path and a body if there is none.
export const command = (words, path, body) => (line ? `${line.program} ${words.map(quote).join(' ')}${line.flags}` : curl(path, body));

// ownCommand rewrites a command in the advice of a node, such as "quorate verify", for this program and this cluster.
export function ownCommand(advised) {
  const [program, name, ...words] = advised.split(' ');
  return line && program === 'quorate' ? [line.program, line.renamed?.[name] ?? name, ...words].join(' ') + line.flags : advised;
}

// The command line has no words for null, bytes, a dash, which is standard input, or a string that looks like an integer.
// A terminal would change or obey invisible characters, so those are pasted as escapes in JSON.
const hasWord = (value) => value !== null && value.base64 === undefined && !hasInvisible(text(value)) && !(typeof value === 'string' && /^-$|^-?\d+$/.test(value));

// unitOf returns the unit of a number, such as "ms", which its schema does not have.
export const unitOf = (operation, field) => line?.commands[operation]?.arguments?.find((a) => a.field === field)?.unit;

export function operationCommand(operation, args) {
  const path = encodeURIComponent(operation.toLowerCase());
  const described = line?.commands[operation];
  if (!described) return curl(path, args);
  if (!described.arguments) return command([described.name, json(args)]);
  const words = [described.name];
  for (const { field, flag, unit, list } of described.arguments) {
    for (const value of args[field] == null ? [] : list && Array.isArray(args[field]) ? args[field] : [args[field]]) {
      if (!hasWord(value)) return curl(path, args);
      if (typeof value === 'boolean' && !list) words.push(value ? `--${flag}` : `--${flag}=false`);
      else words.push(`--${flag}`, text(value) + (unit === 'ms' ? unit : ''));
    }
  }
  return command(words);
}
