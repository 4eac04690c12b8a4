// Uses Bull, BullMQ and Socket.IO through several nodes, and prints what it finds: nodes_app.mjs MODE CLIENT ADDRESS...
import { once } from "node:events";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createAdapter as createStreamsAdapter } from "@socket.io/redis-streams-adapter";
import Bull from "bull";
import { createNodeRedisClient, FlowProducer, Queue, Worker } from "bullmq";
import { Cluster, Redis } from "ioredis";
import { createClient, createCluster } from "redis";
import { Server } from "socket.io";
import { io } from "socket.io-client";

const [mode, kind, ...addresses] = process.argv.slice(2);
// Nodes are killed in some tests, and a library then reports each lost connection.
const ignore = () => undefined;

/** @param {string} address */
function hostAndPort(address) {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
}

/** @param {string} address */
async function connect(address, as = kind) {
  if (as === "node-redis") {
    return await createClient({ socket: hostAndPort(address) }).on("error", ignore).connect();
  }
  if (as === "node-redis-cluster") {
    return await createCluster({ rootNodes: [{ socket: hostAndPort(address) }] }).on("error", ignore).connect();
  }
  const client =
    as === "ioredis-cluster"
      ? new Cluster([hostAndPort(address)], { shardedSubscribers: true })
      : new Redis({ ...hostAndPort(address), maxRetriesPerRequest: null });
  await once(client, "ready");
  client.on("error", ignore);
  return client;
}

/** @param {string} address */
async function bullConnection(address) {
  const client = await connect(address);
  return client instanceof Redis || client instanceof Cluster ? client : createNodeRedisClient(client);
}

/**
 * Waits until the libraries have subscribed or named their connections, which they do in the background.
 * @param {number} least
 * @param {() => Promise<number>} count
 */
async function awaitCount(least, count) {
  for (let tries = 0; tries < 200 && (await count()) < least; tries++) {
    await setTimeout(50);
  }
}

/**
 * Starts a Socket.IO server with one socket.
 * @param {ReturnType<typeof createAdapter | typeof createShardedAdapter | typeof createStreamsAdapter>} adapter
 */
async function startServer(adapter) {
  const web = createServer().listen(0, "127.0.0.1");
  await once(web, "listening");
  const server = new Server(web, { adapter });
  const { port } = /** @type {import("node:net").AddressInfo} */ (web.address());
  const socket = io(`http://127.0.0.1:${port}`, { transports: ["websocket"] });
  await new Promise((resolve) => socket.on("connect", () => resolve(true)));
  return server;
}

/** @param {Server} server */
async function countSockets(server) {
  return (await server.fetchSockets()).length;
}

async function sockets() {
  /** @type {Record<string, (address: string) => Promise<Parameters<typeof startServer>[0]>>} */
  const adapters = {
    classic: async (address) => createAdapter(await connect(address), await connect(address), { key: `classic-${kind}` }),
    sharded: async (address) => createShardedAdapter(await connect(address), await connect(address), { channelPrefix: `sharded-${kind}` }),
    streams: async (address) => createStreamsAdapter(await connect(address), { streamName: kind, channelPrefix: `streams-${kind}` }),
  };
  for (const [name, adapterAt] of Object.entries(adapters)) {
    const servers = await Promise.all(addresses.map(async (address) => startServer(await adapterAt(address))));
    await awaitCount(servers.length, () => servers[0].sockets.adapter.serverCount());
    console.log(name, ...(await Promise.all(servers.map(countSockets))));
  }
}

// Counts the sockets of two servers for each line of input, through a Cluster of ioredis with the default options. Only that client
// depends on the first node. After the line "acknowledge", it prints the unhandled rejection of a broadcast instead.
async function recount() {
  const [first, second] = addresses;
  const client = new Cluster([hostAndPort(first)]).on("error", ignore);
  await once(client, "ready");
  const server = await startServer(createAdapter(client, await connect(second)));
  await startServer(createAdapter(await connect(second), await connect(second)));
  await awaitCount(2, () => server.sockets.adapter.serverCount());
  for await (const line of createInterface({ input: process.stdin })) {
    if (line === "acknowledge") {
      process.on("unhandledRejection", ignore);
      server.timeout(1000).emit("hello", ignore);
      console.log(line, String(await new Promise((resolve) => process.once("unhandledRejection", resolve))));
      continue;
    }
    // While ioredis reconnects, it has no nodes, and the adapter takes the sum of no replies.
    while (client.status !== "ready") {
      await setTimeout(10);
    }
    console.log(line, await countSockets(server).catch(String));
  }
}

async function workers() {
  const name = `{workers-${kind}}`;
  for (const address of addresses) {
    await new Worker(name, () => Promise.resolve(), { connection: await bullConnection(address) }).waitUntilReady();
  }
  const counts = [];
  for (const address of addresses) {
    const queue = new Queue(name, { connection: await bullConnection(address) });
    await awaitCount(addresses.length, () => queue.getWorkersCount());
    counts.push(await queue.getWorkersCount());
  }
  console.log("workers", ...counts);
}

// Adds jobs through the first address, and counts them through the last.
async function bulk() {
  const [first, last] = [addresses[0], addresses[addresses.length - 1]];
  const name = `{bulk-${kind}-${hostAndPort(first).port}}`;
  const jobs = Array.from({ length: 1000 }, (_, i) => ({ name: "job", data: { i } }));
  const connection = await bullConnection(first);
  const counter = new Queue(name, { connection: await bullConnection(last) });
  await new FlowProducer({ connection }).add({ name: "parent", queueName: name, children: jobs.map((job) => ({ ...job, queueName: name })) });
  console.log("flow", await counter.getWaitingCount(), await counter.getWaitingChildrenCount());
  await new Queue(name, { connection }).addBulk(jobs);
  console.log("addBulk", (await counter.getWaitingCount()) - jobs.length);
  await new Bull(`old-${name}`, { redis: hostAndPort(first) }).addBulk(jobs);
  console.log("Bull", await new Bull(`old-${name}`, { redis: hostAndPort(last) }).getWaitingCount());
}

// For each line of input "ROUNDS JOBS", adds so many jobs concurrently in each round.
async function add() {
  const queue = new Queue(`single-${hostAndPort(addresses[0]).port}`, { connection: await bullConnection(addresses[0]) });
  for await (const line of createInterface({ input: process.stdin })) {
    const [rounds, jobs] = line.split(" ").map(Number);
    for (let round = 0; round < rounds; round++) {
      await Promise.all(Array.from({ length: jobs }, (_, i) => queue.add("job", { i })));
    }
    console.log(line, "added");
  }
}

/** @type {Record<string, () => Promise<void>>} */
const modes = { sockets, recount, workers, bulk, add };
await modes[mode]();
process.exit();
