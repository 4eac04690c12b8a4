// @ts-check
// A proxy that compresses, as the development servers of front ends do: node compressing_proxy.mjs ADDRESS TARGET

import http from 'node:http';
import { pipeline } from 'node:stream';
import compression from 'compression';

const [address, target] = process.argv.slice(2).map((text) => new URL(`http://${text}`));
// The middleware needs only the types of Node.js, although it declares those of Express.
const compress = /** @type {(request: http.IncomingMessage, response: http.ServerResponse, next: () => void) => void} */ (
  /** @type {unknown} */ (compression({ threshold: 0 }))
);

http.createServer((request, response) => compress(request, response, () => {
  const { method, url: path, headers } = request;
  const forwarded = http.request(target, { method, path, headers, agent: false }, (answer) => {
    response.writeHead(answer.statusCode ?? 502, answer.headers);
    pipeline(answer, response, () => forwarded.destroy());
  });
  forwarded.on('error', () => (response.headersSent ? response.destroy() : response.writeHead(502).end()));
  request.pipe(forwarded);
})).listen(Number(address.port), address.hostname);
