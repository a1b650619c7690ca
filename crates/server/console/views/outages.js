// Outages, each with its cause and its length; and the history of a node or a server.

import { h } from "../dom.js";
import {
  badge,
  card,
  duration,
  field,
  filters,
  groupLink,
  link,
  nodeLink,
  pager,
  table,
  time,
} from "../widgets.js";

/**
 * @typedef {{cause: string, what: string, node: string | null, began_ms: number,
 *   length_ms: number, is_ongoing: boolean, groups: number, tenures: [string, number][],
 *   trace: string}} Outage
 * @typedef {{at_ms: number, what: string, is_bad: boolean}} Happening
 */

const GROUPS_SHOWN = 3;

/** @param {Outage} outage */
function affected({ node, tenures, groups }) {
  const named = tenures.slice(0, GROUPS_SHOWN).map(([name]) => groupLink(name));
  const rest = groups - named.length;
  return h("div.row", {}, node && nodeLink(node), named, rest > 0 && `and ${rest} more`);
}

/** @param {Outage[]} all @param {string} [empty] */
export const outageTable = (all, empty = "None is recorded.") =>
  table(all, empty, {
    "Began (UTC)": (it) => time(it.began_ms),
    Cause: (it) => badge(it.cause, it.is_ongoing ? "bad" : "warn"),
    Lasted: (it) => h("time", {}, duration(it.length_ms), it.is_ongoing && " so far"),
    "What happened": (it) => it.what,
    Affected: affected,
    Trace: (it) => /[^0]/.test(it.trace) && link(it.trace.slice(0, 8), "audit", { q: it.trace }),
  });

/** @param {Happening[]} all */
export const historyTable = (all) =>
  table(all, "This server has seen nothing happen to it.", {
    "Time (UTC)": (it) => time(it.at_ms),
    What: (it) => h(it.is_bad ? "span.bad.toned" : "span", {}, it.what),
  });

/** @param {import("../api.js").Page<Outage>} page */
export function outages(page) {
  return [
    filters(field("Text contains", "q")),
    card("", outageTable(page.items, "No outage matches. Planned handovers are none.")),
    pager(page),
  ];
}
