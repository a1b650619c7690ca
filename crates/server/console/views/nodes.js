// Nodes, and the page of one.

import { h } from "../dom.js";
import {
  badge,
  banner,
  card,
  choice,
  commands,
  count,
  duration,
  field,
  filters,
  groupLink,
  link,
  nodeLink,
  pager,
  table,
  time,
  toneOf,
} from "../widgets.js";
import { historyTable, outageTable } from "./outages.js";

/**
 * @typedef {{name: string, labels: Record<string, string>, admission: string, is_live: boolean,
 *   ttl_ms: number, tenures: number, has_agent: boolean, health: string, reason: string | null,
 *   down_since_ms: number | null}} Member
 */

/** @type {Record<string, (node: Member) => import("../dom.js").Child>} */
const DETAILS = {
  Admission: (it) => badge(it.admission),
  Leads: (it) => link(count(it.tenures), "groups", { node: it.name }),
  TTL: (it) => (it.is_live ? duration(it.ttl_ms) : "–"),
  Agent: (it) => (it.has_agent ? "yes" : "–"),
  Labels: (it) =>
    h(
      "div.row",
      {},
      Object.entries(it.labels).map(([key, value]) => badge(`${key}=${value}`)),
    ),
};

/** @param {Member} node */
const reasonOf = ({ reason, down_since_ms: since }) =>
  since ? [reason, " at ", time(since)] : [reason];

/** @param {import("../api.js").Page<Member> & {meta: import("../api.js").Meta}} page */
export function nodes(page) {
  const rows = table(page.items, "No node matches.", {
    Node: (it) => nodeLink(it.name),
    Health: (it) => badge(page.meta.is_stale ? "unknown" : it.health),
    Reason: reasonOf,
    ...DETAILS,
  });
  return [
    filters(field("Text contains", "q"), choice("Show", "troubled", { true: "Unhealthy or down" })),
    card("", rows),
    pager(page),
  ];
}

/**
 * @param {{node: Member, groups: import("./groups.js").Group[], commands: string[],
 *   history: import("./outages.js").Happening[], outages: import("./outages.js").Outage[],
 *   meta: import("../api.js").Meta}} answer
 */
export function node({ node, groups, history, outages, commands: offered, meta }) {
  const led = table(groups, "It leads no group.", {
    Group: (it) => groupLink(it.name),
    Phase: (it) => badge(it.phase),
    "Fencing token": (it) => it.token,
  });
  return [
    meta.is_stale
      ? banner("", "unknown", `Last known: ${node.health}`)
      : banner(toneOf(node.health), node.health, node.reason && reasonOf(node)),
    card("", table([node], "", DETAILS)),
    card(
      "Groups",
      led,
      groups.length < node.tenures && link("All its groups", "groups", { node: node.name }),
    ),
    card("Outages", outageTable(outages)),
    card("History", historyTable(history), link("Its audit log", "audit", { node: node.name })),
    commands(offered, node.name),
  ];
}
