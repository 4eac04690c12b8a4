// Takes a ticket with ioredis for each queue name on standard input.
import { randomUUID } from "node:crypto";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "ioredis";

const TIMEOUT = 2_000; // milliseconds to wait for a node
const DEADLINE = 60_000; // milliseconds to keep retrying

/** The call was not applied. */
class RefusedError extends Error {}

/** The call may have been applied. The message has its id. */
class OutcomeUnknownError extends Error {}

const cluster = new Cluster(process.argv.slice(2), {
  lazyConnect: true,
  enableOfflineQueue: false, // a queued call would wait beyond its deadline
  retryDelayOnFailover: 0, // take must see each lost reply
  slotsRefreshTimeout: TIMEOUT,
  redisOptions: { connectTimeout: TIMEOUT, socketTimeout: TIMEOUT },
});
cluster.on("error", (error) => console.error(String(error)));

/**
 * Reports whether error is a reply that a retry would not change.
 * @param {unknown} error
 * @returns {boolean}
 */
function isRefusal(error) {
  return (
    error instanceof Error &&
    error.name === "ReplyError" &&
    !/^(TRYAGAIN|CLUSTERDOWN|UNKNOWN) /.test(error.message)
  );
}

/** Looks for a node that serves. */
function findNode() {
  if (cluster.status !== "ready") return;
  cluster.refreshSlotsCache((error) => {
    // ioredis asks only the nodes that it was last told of. A new connection begins with all addresses.
    if (error && cluster.status === "ready") cluster.disconnect(true);
  });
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
    try {
      return Number(await cluster.call("ONCE", id, "TAKE", queue));
    } catch (error) {
      if (isRefusal(error) && retries === 0) throw new RefusedError(String(error));
      if (isRefusal(error) || performance.now() > deadline) {
        throw new OutcomeUnknownError(id, { cause: error });
      }
    }
    findNode();
    await sleep(Math.min(100 * (retries + 1), 1_000));
  }
}

await cluster.connect();
for await (const queue of createInterface({ input: process.stdin })) {
  console.log(await take(queue));
}
cluster.disconnect();
