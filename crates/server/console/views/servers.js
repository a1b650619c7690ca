// The servers, and the page of one.

import { graphs } from "../charts.js";
import { h } from "../dom.js";
import { badge, banner, card, commands, duration, link, table, toneOf } from "../widgets.js";
import { historyTable, outageTable } from "./outages.js";

/**
 * @typedef {{name: string, address: string, region: string, role: string, is_up: boolean,
 *   is_drained: boolean, round_trip_us: number | null, health: string, problems: string[]}} Server
 */

/** @type {Record<string, (server: Server) => import("../dom.js").Child>} */
const DETAILS = {
  Role: (it) => [badge(it.role), it.is_drained && " drained"],
  Address: (it) => h("code", {}, it.address),
  Region: (it) => it.region || "–",
  "Round trip": (it) => (it.is_up && it.round_trip_us ? duration(it.round_trip_us / 1000) : "–"),
};

/** @param {Server[]} all @param {number} term */
export const serverCard = (all, term) =>
  card(
    `Servers in term ${term}`,
    table(all, "", {
      Server: (it) => link(it.name, "server", { name: it.name }),
      Health: (it) => badge(it.health),
      Reason: (it) => it.problems.join("; "),
      ...DETAILS,
    }),
  );

/** @param {{servers: Server[], term: number}} answer */
export const servers = (answer) => [serverCard(answer.servers, answer.term)];

/**
 * @param {{server: Server, history: import("./outages.js").Happening[], commands: string[],
 *   outages: import("./outages.js").Outage[], last_hour: import("../charts.js").Minute[] | null,
 *   meta: import("../api.js").Meta}} answer
 */
export function server({ server, history, outages, last_hour, commands: offered, meta }) {
  const ownPage = `${location.protocol}//${server.address}${location.pathname}${location.search}`;
  return [
    banner(toneOf(server.health), server.health, ...server.problems),
    card(
      "",
      table([server], "", DETAILS),
      !last_hour &&
        server.is_up &&
        server.role !== "witness" &&
        h("a", { href: ownPage }, "Its own console has its warnings and graphs"),
    ),
    last_hour && graphs(last_hour, server.name),
    card(`History, as server ${meta.server} has seen it`, historyTable(history)),
    card("Outages of the servers", outageTable(outages)),
    commands(offered, server.name),
  ];
}
