// The HTTP API of the node. The login is kept in memory only: no cookie, no storage, and never in a URL.

let authorization = '';

export function logIn(user, password) {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  authorization = `Basic ${btoa(String.fromCharCode(...bytes))}`;
}

export function logOut() {
  authorization = '';
}

export const loggedIn = () => authorization !== '';

// Digits is a number that a JavaScript number may not hold. Counters have 64 bits, and a row may have longer decimals.
class Digits {
  constructor(digits) { this.digits = digits; }
}

// parse is JSON.parse that keeps the digits of long numbers.
export function parse(text) {
  const long = /[\d.]{16}/; // 2^53 has 16 digits
  if (!long.test(text)) return JSON.parse(text); // a reviver is slow on a large row
  return JSON.parse(text, (_, value, context) => {
    if (typeof value !== 'number' || Number.isSafeInteger(value)) return value;
    if (!context && Number.isInteger(value)) throw new Error('this browser would round an integer above 2^53: use a newer browser');
    return context && long.test(context.source) ? new Digits(context.source) : value;
  });
}

// sources has the JSON of the lines and patches that the node has sent. They go back as conditions and to undo a change, and must then be
// the same: JavaScript reorders names such as "10" and "9", and shortens 1.0, which changes a json.RawMessage.
const sources = new WeakMap();
const replyToken = /(?:"(previous|current|undo|if_line|row|if)":)?\{|\}|"[^"\\]*(?:\\.[^"\\]*)*"/g;

// parseRowsReply is parse for a reply of /v1/rows.
function parseRowsReply(text) {
  const reply = parse(text);
  const open = [];
  for (const { 0: token, 1: name, index } of text.matchAll(replyToken)) {
    const end = index + token.length;
    if (token.endsWith('{')) {
      open.push({ object: open.length ? name && open.at(-1).object?.[name] : reply, start: end - 1 });
    } else if (token === '}') {
      const { object, start } = open.pop();
      if (object) sources.set(object, text.slice(start, end));
    }
  }
  return reply;
}

// stringify is JSON.stringify for what parse returns.
export function stringify(value) {
  if (sources.has(value)) return sources.get(value);
  if (Object.is(value, -0)) return '-0'; // JSON.stringify would write 0
  if (value instanceof Digits) return value.digits;
  if (value === Infinity || value === -Infinity) throw new Error('a number is too large'); // JSON.stringify would write null
  if (Array.isArray(value)) return `[${value.map(stringify).join(',')}]`;
  if (value === null || typeof value !== 'object') return JSON.stringify(value);
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${stringify(field)}`).join(',')}}`;
}

export const isInteger = (value) => (value instanceof Digits ? /^-?\d+$/.test(value.digits) : Number.isInteger(value));

// text returns a value as a person types it, and fromText does the reverse as the command line does: "7" is 7.
export const text = (value) => (typeof value === 'string' ? value : stringify(value));
export function fromText(typed) {
  const isInt64 = /^(0|-?[1-9]\d*)$/.test(typed) && BigInt.asIntN(64, BigInt(typed)) === BigInt(typed);
  return isInt64 ? parse(typed) : typed;
}

// requestMax is after how many milliseconds a request counts as lost. A node ends each call within about a minute.
const requestMax = 90e3;

// noAnswer returns the error for a request that got no answer from the node. A POST may still have reached it.
const noAnswer = (message, method) => Object.assign(new Error(message), { code: 'no_answer', outcome: method === 'POST' ? 'unknown' : undefined });

// isTemporary reports whether the same request may succeed later.
export const isTemporary = (error) => ['no_answer', 'unavailable', 'overloaded', 'too_stale'].includes(error.code);

// isRefusal reports whether an error is an answer of the node. The code of a DOMException is a number.
export const isRefusal = (error) => typeof error.code === 'string' && error.code !== 'no_answer';

async function send(path, options) {
  const headers = { ...options.headers, ...(authorization && { Authorization: authorization }) };
  let response;
  try {
    // Without credentials, the browser shows no login dialog of its own.
    response = await fetch(path, { ...options, headers, credentials: 'omit' });
  } catch {
    throw noAnswer('the node is not responding', options.method);
  }
  if (response.ok) return response;
  const failure = await response.text().then(parse).catch(() => undefined);
  const hasNoCluster = response.headers.get('Quorate-Cluster') === 'none';
  if (typeof failure?.code === 'string') throw Object.assign(new Error(failure.error), failure, { hasNoCluster });
  // Any other answer is from a proxy, which may have passed the request on.
  throw noAnswer(`the request failed with HTTP status ${response.status}`, response.status >= 500 ? options.method : undefined);
}

async function request(path, options) {
  const response = await send(path, { ...options, signal: AbortSignal.timeout(requestMax) });
  try {
    return (path.startsWith('v1/rows/') ? parseRowsReply : parse)(await response.text());
  } catch (error) {
    throw noAnswer(`the answer cannot be read: ${error.message}`, options.method);
  }
}

export const get = (path) => request(path, {});

// post sends a request. Writes that take an id go through submit.js.
export function post(path, body = {}, id = '') {
  return request(path, { method: 'POST', headers: { 'Content-Type': 'application/json', ...(id && { 'Idempotency-Key': id }) }, body: stringify(body) });
}

// query is post for a request that changes nothing, so its failure has no outcome.
export const query = (path, body) => post(path, body).catch((error) => Promise.reject(Object.assign(error, { outcome: undefined })));

export const pathOf = (operation) => encodeURIComponent(operation.toLowerCase());

// ask runs an operation that only reads, and returns its result.
export const ask = async (operation, args) => (await query(pathOf(operation), args)).value;

// events yields the messages of GET /v1/events until the stream ends. EventSource could not send the login.
export async function* events(after, signal) {
  const response = await send('v1/events', { headers: { 'Last-Event-ID': after }, signal });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = '', read; !(read = await reader.read()).done; ) {
    const lines = (rest + read.value).split('\n');
    rest = lines.pop();
    for (const line of lines) if (line.startsWith('data: ')) yield JSON.parse(line.slice('data: '.length));
  }
}
