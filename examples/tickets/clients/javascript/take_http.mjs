// Takes a ticket over HTTP for each queue name on standard input.
import { randomUUID } from "node:crypto";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const TIMEOUT = 2_000; // milliseconds to wait for a node
const DEADLINE = 60_000; // milliseconds to keep retrying

/** The call was not applied. */
class RefusedError extends Error {}

/** The call may have been applied. The message has its id. */
class OutcomeUnknownError extends Error {}

const nodes = process.argv.slice(2);
let current = 0; // the node that answered last

/**
 * Sends the call once.
 * @param {string} node
 * @param {string} id
 * @param {string} queue
 * @returns {Promise<number>}
 */
async function attempt(node, id, queue) {
  const response = await fetch(`http://${node}/take`, {
    method: "POST",
    headers: { "Content-Type": "application/json", "Idempotency-Key": id },
    body: JSON.stringify({ queue }),
    signal: AbortSignal.timeout(TIMEOUT),
  });
  const body = /** @type {{value: number, outcome?: string}} */ (await response.json());
  if (response.status === 200) return body.value;
  const outcome = body.outcome ?? (response.status >= 500 ? "unknown" : "not_applied");
  if (outcome === "not_applied" && response.status !== 503) {
    throw new RefusedError(JSON.stringify(body));
  }
  throw new Error(JSON.stringify(body));
}

/**
 * Takes exactly one ticket.
 * @param {string} queue
 * @returns {Promise<number>}
 */
async function take(queue) {
  const id = randomUUID();
  const deadline = performance.now() + DEADLINE;
  for (let retries = 0; ; retries++) {
    const node = current;
    try {
      return await attempt(nodes[node], id, queue);
    } catch (error) {
      const refused = error instanceof RefusedError;
      if (refused && retries === 0) throw error;
      current = (node + 1) % nodes.length;
      if (refused || performance.now() > deadline) {
        throw new OutcomeUnknownError(id, { cause: error });
      }
    }
    await sleep(Math.min(100 * (retries + 1), 1_000));
  }
}

for await (const queue of createInterface({ input: process.stdin })) {
  console.log(await take(queue));
}
