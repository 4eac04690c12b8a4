// For each line of input, increments a key until that succeeds, and prints a line.
const [library, ...addrs] = process.argv.slice(2);

async function main() {
  const client =
    library === "ioredis"
      ? new (require("ioredis").Cluster)(addrs)
      : require("redis").createCluster({ rootNodes: addrs.map((addr) => ({ url: `redis://${addr}` })) });
  client.on("error", () => {});
  if (library !== "ioredis") await client.connect();
  for await (const _ of require("readline").createInterface({ input: process.stdin })) {
    while (!(await client.incr("n").catch(() => false))) await new Promise((done) => setTimeout(done, 100));
    console.log("ok");
  }
  process.exit();
}

main();
