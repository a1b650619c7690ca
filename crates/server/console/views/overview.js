// Is anything wrong?

import { graphs } from "../charts.js";
import { h } from "../dom.js";
import { banner, card, command, count, link, problemTable, url } from "../widgets.js";
import { outageTable } from "./outages.js";
import { serverCard } from "./servers.js";

/**
 * @typedef {{servers: import("./servers.js").Server[], mode: string, mode_reasons: string[],
 *   version: string, nodes_troubled: number, outages: import("./outages.js").Outage[],
 *   last_hour: import("../charts.js").Minute[],
 *   quorum: {can_commit: boolean, term: number},
 *   warnings: import("../api.js").Problem[], groups: number, groups_leaderless: number,
 *   shards_under_replicated: number, shards_stuck: number, operations_running: number | null,
 *   operations_paused: number, approvals_waiting: number, divergences_open: number,
 *   meta: import("../api.js").Meta}} Overview
 * @typedef {{title: string, value: string, note: string, tone: import("../widgets.js").Tone,
 *   href?: string}} Tile
 */

/** @param {Overview} it @returns {Tile[]} */
function serverTiles(it) {
  const up = it.servers.filter((server) => server.is_up).length;
  return [
    {
      title: "Servers up",
      value: `${up} of ${it.servers.length}`,
      note: `this one runs ${it.version}`,
      tone: up < it.servers.length ? "bad" : "good",
      href: url("servers"),
    },
    it.quorum.can_commit
      ? { title: "Quorum", value: "Yes", note: "the servers have a leader", tone: "good" }
      : { title: "Quorum", value: "No", note: "as far as this server sees", tone: "bad" },
    it.mode === "normal"
      ? { title: "Mode", value: "Normal", note: "background work runs", tone: "good" }
      : { title: "Mode", value: "Degraded", note: "background work waits", tone: "warn" },
  ];
}

/** @param {Overview} it @returns {Tile[]} */
function workTiles(it) {
  /** @type {[string, number, string, import("../widgets.js").Tone, string][]} */
  const counts = [
    [
      "Leaderless groups",
      it.groups_leaderless,
      `of ${count(it.groups)} groups`,
      "bad",
      url("groups", { troubled: "true" }),
    ],
    [
      "Unhealthy nodes",
      it.nodes_troubled,
      "down, or failing their checks",
      "warn",
      url("nodes", { troubled: "true" }),
    ],
    [
      "Under-replicated shards",
      it.shards_under_replicated,
      `${it.shards_stuck} moves are stuck`,
      "bad",
      url("sets"),
    ],
    [
      "Paused operations",
      it.operations_paused,
      it.operations_running === null ? "of your team" : `${it.operations_running} running`,
      "warn",
      url("operations"),
    ],
    [
      "Waiting approvals",
      it.approvals_waiting,
      "changes that others must approve",
      "info",
      url("approvals"),
    ],
    [
      "Open divergences",
      it.divergences_open,
      "writes to merge or discard",
      "warn",
      url("divergences", { troubled: "true" }),
    ],
  ];
  return counts.map(([title, number, note, tone, href]) => ({
    title,
    value: count(number),
    note,
    tone: number ? tone : "good",
    href,
  }));
}

/** The server's list of problems alone decides. @param {Overview} it @param {Tile[]} tiles */
function verdict({ warnings, meta }, tiles) {
  if (meta.is_stale) {
    const why = "No quorum confirms this page. Its last known problems follow, if there were any.";
    return h("section.banner", {}, h("h2", {}, "Unknown"), h("p", {}, why), problemTable(warnings));
  }
  if (warnings.length === 0)
    return banner("good", "All is well", "All servers answer, and nothing needs a person.");
  const tone = tiles.some((tile) => tile.tone === "bad") ? "bad" : "warn";
  return h(`section.banner.${tone}`, {}, h("h2", {}, "Needs attention"), problemTable(warnings));
}

/** @param {Tile} tile @returns {Tile} */
const unconfirmed = (tile) => ({
  ...tile,
  value: "Unknown",
  note: `last known: ${tile.value}`,
  tone: "",
});

/** @param {Tile} tile */
function draw({ title, value, note, tone, href }) {
  return h(
    `${href ? "a" : "div"}.tile.${tone}`,
    { href: href ?? false },
    h("span", {}, title),
    h("strong", {}, value),
    h("small", {}, note),
  );
}

/** @param {Overview} answer */
export function overview(answer) {
  const tiles = [...serverTiles(answer), ...workTiles(answer)];
  return [
    verdict(answer, tiles),
    h("div.tiles.three", {}, (answer.meta.is_stale ? tiles.map(unconfirmed) : tiles).map(draw)),
    h("h2", {}, "The last hour"),
    graphs(answer.last_hour, answer.meta.server),
    card(
      "The last outages",
      outageTable(answer.outages.slice(0, 3)),
      answer.outages.length > 3 && link("All outages", "outages"),
    ),
    serverCard(answer.servers, answer.quorum.term),
    card(
      "Commands",
      command("Ask each server for its own warnings", "status"),
      !answer.meta.is_team && command("See what to tune", "advise"),
    ),
  ];
}
