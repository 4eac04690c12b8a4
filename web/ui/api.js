// The HTTP API of the node. The login is kept in memory only: no cookie, no storage, and never in a URL.

let authorization = '';

export function logIn(user, password) {
  const bytes = new TextEncoder().encode(`${user}:${password}`);
  authorization = `Basic ${btoa(String.fromCharCode(...bytes))}`;
}

export const loggedIn = () => authorization !== '';

// Integer is one that a JavaScript number cannot hold. Counters have 64 bits.
class Integer {
  constructor(digits) { this.digits = digits; }
}

// parse is JSON.parse that keeps the digits of large integers.
export function parse(text) {
  if (!/\d{16}/.test(text)) return JSON.parse(text); // 2^53 has 16 digits, and a reviver is slow on a large row
  return JSON.parse(text, (_, value, context) => {
    if (!Number.isInteger(value) || Number.isSafeInteger(value)) return value;
    if (!context) throw new Error('this browser would round an integer above 2^53: use a newer browser');
    return /^-?\d+$/.test(context.source) ? new Integer(context.source) : value;
  });
}

// stringify is JSON.stringify for what parse returns.
export function stringify(value) {
  if (value instanceof Integer) return value.digits;
  if (Array.isArray(value)) return `[${value.map(stringify).join(',')}]`;
  if (value === null || typeof value !== 'object') return JSON.stringify(value);
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${stringify(field)}`).join(',')}}`;
}

export const isInteger = (value) => value instanceof Integer || Number.isInteger(value);

// text returns a value as a person types it, and fromText does the reverse as the command line does: "7" is 7.
export const text = (value) => (typeof value === 'string' ? value : stringify(value));
export function fromText(typed) {
  const isInt64 = /^(0|-?[1-9]\d*)$/.test(typed) && BigInt.asIntN(64, BigInt(typed)) === BigInt(typed);
  return isInt64 ? parse(typed) : typed;
}

async function send(path, options = {}) {
  const headers = { ...options.headers, ...(authorization && { Authorization: authorization }) };
  let response;
  try {
    // Without credentials, the browser shows no login dialog of its own.
    response = await fetch(path, { ...options, headers, credentials: 'omit' });
  } catch {
    throw Object.assign(new Error('the node is not responding'), { outcome: options.method === 'POST' ? 'unknown' : undefined });
  }
  if (response.ok) return response;
  // An answer that is not JSON is from a proxy, which may have passed the request on.
  const outcome = options.method === 'POST' && response.status >= 500 ? 'unknown' : undefined;
  const failure = await response.text().then(parse).catch(() => ({ error: `the request failed with HTTP status ${response.status}`, outcome }));
  throw Object.assign(new Error(failure.error), failure);
}

export const get = async (path) => parse(await (await send(path)).text());

export async function post(path, body = {}) {
  const response = await send(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: stringify(body) });
  return parse(await response.text());
}

// call runs an operation and returns its result.
export const call = async (operation, args) => (await post(encodeURIComponent(operation.toLowerCase()), args)).value;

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
