// The audit log, the newest line first.

import { h } from "../dom.js";
import {
  banner,
  card,
  choice,
  commands,
  field,
  filters,
  link,
  pager,
  table,
  time,
} from "../widgets.js";

/** @typedef {{at_ms: number, by: string, what: string, trace?: string}} Line */

const KINDS = {
  outage: "Outages",
  tenure: "Tenures",
  session: "Sessions",
  ordered: "Orders",
  step: "Steps",
  elected: "Server elections",
  key: "Keys",
};

/**
 * @param {import("../api.js").Page<Line> & {is_on: boolean, first_kept: number,
 *   commands: string[]}} page
 */
export function audit(page) {
  const empty = page.next
    ? "Nothing so far; the next page searches further back."
    : "No line matches.";
  const rows = table(page.items, empty, {
    "Time (UTC)": (it) => time(it.at_ms),
    What: (it) => it.what,
    By: (it) => link(it.by, "audit", { user: it.by }),
    Trace: (it) => it.trace && link(it.trace.slice(0, 8), "audit", { q: it.trace }),
  });
  return [
    filters(
      field("Text or trace id", "q"),
      field("Group", "group"),
      field("Node", "node"),
      field("User", "user"),
      choice("Kind", "kind", KINDS),
    ),
    !page.is_on && banner("warn", "The audit log is off"),
    card(
      "",
      rows,
      !page.next && page.first_kept > 0 && h("p.muted", {}, "Older items have expired."),
    ),
    pager(page),
    commands(page.commands),
  ];
}
