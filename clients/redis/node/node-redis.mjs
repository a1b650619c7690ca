// Writes to the primary and reads from a replica for ever, through node-redis' Sentinel support.
import { log } from "node:console";
import { env } from "node:process";
import { setTimeout } from "node:timers/promises";
import { createSentinel } from "redis";

const client = createSentinel({
  name: "db",
  sentinelRootNodes: env.PORTS.split(" ").map((port) => ({ host: "127.0.0.1", port: Number(port) })),
  nodeClientOptions: { password: env.PASSWORD },
  sentinelClientOptions: { password: env.PASSWORD },
  replicaPoolSize: 1,
});
client.on("error", (error) => log(error.message));
await client.connect();
for (;;) {
  // A frozen primary answers nothing, and closes no connection.
  const round = Promise.allSettled([client.incr("node-redis"), client.get("node-redis")]);
  await Promise.race([round, setTimeout(500)]);
  await setTimeout(50);
}
