// Sets of shards, their replicas by zone and node, and Redis sets.

import { h } from "../dom.js";
import {
  badge,
  card,
  choice,
  commands,
  count,
  filters,
  groupLink,
  link,
  nodeLink,
  offers,
  pager,
  parameter,
  problemTable,
  table,
  toneOf,
  url,
} from "../widgets.js";

/** @import {Page} from "../api.js" */
/**
 * @typedef {{name: string, shards: number, replicas: number, moving: number, stuck: number,
 *   leaderless: number, under_replicated: number}} ShardSet
 * @typedef {{shard: string, replicas: {node: string, status: string}[], waits_for?: string}} Shard
 * @typedef {{node: string, zone: string | null, is_away: boolean, is_drained: boolean}} Host
 * @typedef {Shard & {set: string, commands: string[],
 *   warnings: import("../api.js").Problem[],
 *   reported: {node: string, role: string, lag: number | null, address: string}[] | null}} Database
 */

const STATES = ["leads", "ready", "loading", "leaving", "away"];
/** @type {Record<string, string>} */
const ARROWS = { planned: "↓ ", loading: "↓ ", leaving: "↑ " };

/** @param {number} number */
const trouble = (number) => (number ? badge(count(number), "bad") : 0);

/** @param {Page<ShardSet>} page */
export function sets(page) {
  const rows = table(page.items, "There is no set of shards.", {
    Set: (it) => link(it.name, "shards", { name: it.name }),
    Shards: (it) => count(it.shards),
    Replicas: (it) => it.replicas,
    Leaderless: (it) => trouble(it.leaderless),
    "Under-replicated": (it) => trouble(it.under_replicated),
    Moving: (it) => it.moving,
    Stuck: (it) => trouble(it.stuck),
  });
  return [card("", rows), pager(page)];
}

/** @param {Host} host @param {Shard[]} all */
function drawHost(host, all) {
  const replicas = all.flatMap(({ shard, replicas }) =>
    replicas
      .filter((it) => it.node === host.node)
      .map(({ status }) =>
        h(
          `a.replica.${toneOf(status)}`,
          { href: url("group", { name: shard }), title: `${shard}: ${status}` },
          ARROWS[status],
          shard.split("/").at(-1),
        ),
      ),
  );
  return h(
    "div.host",
    {},
    h(
      "div.row",
      {},
      nodeLink(host.node),
      host.is_away && badge("away"),
      host.is_drained && badge("drained", "warn"),
    ),
    h("div.row", {}, replicas),
  );
}

/** @param {Shard} shard @param {string[]} states */
const nodesIn = (shard, ...states) =>
  shard.replicas
    .filter((it) => states.includes(it.status))
    .map((it) => it.node)
    .join(", ") || "–";

/** @param {Page<Shard> & {hosts: Host[], commands: string[]}} page */
export function shards(page) {
  const zones = [
    ...Map.groupBy(page.hosts, (it) => (it.zone === null ? "No zone" : `Zone ${it.zone}`)),
  ].sort();
  const moving = page.items.filter(
    (it) => it.waits_for || it.replicas.some(({ status }) => status in ARROWS),
  );
  const moves = table(moving, "No shard of this page moves.", {
    Shard: (it) => groupLink(it.shard),
    From: (it) => nodesIn(it, "leaving", "away"),
    To: (it) => nodesIn(it, "loading", "planned"),
    "Waits for": (it) => it.waits_for,
  });
  return [
    filters(choice("Show", "troubled", { true: "Moving or unhealthy" })),
    h(
      "div.row",
      {},
      STATES.map((it) => h(`span.replica.${toneOf(it)}`, {}, ARROWS[it], it)),
    ),
    h(
      "div.zones",
      {},
      zones.map(([zone, hosts]) =>
        card(
          zone,
          hosts.map((it) => drawHost(it, page.items)),
        ),
      ),
    ),
    pager(page),
    card("Moves", moves),
    commands(page.commands, parameter("name")),
  ];
}

/** @param {Database} database */
function drawDatabase({ set, shard, replicas, reported, warnings, commands: offered }) {
  const rows = replicas.map((it) => ({ ...it, ...reported?.find(({ node }) => node === it.node) }));
  return card(
    link(set, "group", { name: shard }),
    table(rows, "No agent has come yet.", {
      Node: (it) => nodeLink(it.node),
      Address: (it) => (it.address ? h("code", {}, it.address) : "–"),
      Role: (it) => badge(it.role ?? "unknown"),
      Lag: (it) => (typeof it.lag === "number" ? `${count(it.lag)} bytes` : "–"),
      "At the servers": (it) => badge(it.status),
    }),
    !reported && h("p.muted", {}, "No agent has reported to this server in the last 7 s."),
    warnings.length > 0 && h("div.banner.warn", {}, problemTable(warnings)),
    offers(offered, set),
  );
}

/** @param {Page<Database>} page */
export function databases(page) {
  if (page.items.length === 0)
    return [card("", h("p.muted", {}, "There is no Redis or Valkey set."))];
  return [...page.items.map(drawDatabase), pager(page)];
}
