// A producer or a worker of Bull or BullMQ: bull_app.mjs bull|bullmq produce|work ADDRESS
import { setTimeout } from "node:timers/promises";
import Bull from "bull";
import { Queue, Worker } from "bullmq";

const [library, mode, address] = process.argv.slice(2);
const [host, port] = address.split(":");
const connection = { host, port: Number(port) };
// A job whose reply was lost is found as stalled after seconds, instead of a minute.
const settings = { lockDuration: 4000, stalledInterval: 2000, maxStalledCount: 10 };

/** @param {{data: {job: string}}} job */
function run(job) {
  console.log(`\ndone ${job.data.job}`);
  return Promise.resolve();
}

/** @param {Error} error */
function report(error) {
  console.error(error.message);
}

/** @param {(data: {job: string}) => Promise<unknown>} enqueue */
async function produce(enqueue) {
  for (let number = 0, acknowledged = 0; acknowledged < 1000; number++) {
    try {
      await enqueue({ job: `job-${number}` });
    } catch {
      await setTimeout(100);
      continue;
    }
    console.log(`\nacknowledged job-${number}`);
    acknowledged++;
    await setTimeout(5);
  }
}

if (library === "bull") {
  const queue = new Bull("jobs", { redis: connection, settings }).on("error", report);
  if (mode === "work") {
    await queue.process(2, run);
  } else {
    await produce((data) => queue.add(data));
    await queue.close();
  }
} else if (mode === "work") {
  new Worker("jobs", run, { connection, concurrency: 2, ...settings }).on("error", report);
} else {
  const queue = new Queue("jobs", { connection }).on("error", report);
  await produce((data) => queue.add("report", data));
  await queue.close();
}
