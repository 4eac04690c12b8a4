// SNIPPET

const client = new OnceCluster(process.argv.slice(2));
client.on("error", () => {});
const results = { counted: 0, twice: 0, failed: 0 };
let stopped = false;

async function run() {
  while (!stopped) {
    const result = await client.incr(randomUUID()).then((n) => (n === 1 ? "counted" : "twice"), () => "failed");
    results[result]++;
  }
}

const running = Array.from({ length: 8 }, run);
console.log("started");
process.stdin.resume().on("end", async () => {
  stopped = true;
  await Promise.all(running);
  console.log(...Object.values(results));
  process.exit();
});
