// Writes to the primary and reads from a replica for ever, through ioredis' Sentinel support.
import { log } from "node:console";
import { env } from "node:process";
import { setTimeout } from "node:timers/promises";
import Redis from "ioredis";

const options = {
  name: "db",
  sentinels: env.PORTS.split(" ").map((port) => ({ host: "127.0.0.1", port: Number(port) })),
  password: env.PASSWORD,
  sentinelPassword: env.PASSWORD,
  commandTimeout: 500,
  failoverDetector: true,
};
const clients = [new Redis(options), new Redis({ ...options, role: "slave" })];
clients.forEach((client) => client.on("error", (error) => log(error.message)));
for (;;) {
  await Promise.allSettled([clients[0].incr("ioredis"), clients[1].get("ioredis")]);
  await setTimeout(50);
}
