// Groups, and the leaders of one group.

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
  toneOf,
} from "../widgets.js";
import { outageTable } from "./outages.js";

/** @import {Page} from "../api.js" */
/**
 * @typedef {{name: string, phase: string, leader: string | null, tenure: number, token: number,
 *   contenders: number}} Group
 * @typedef {{node: string, token: number, began_ms: number, ended_ms: number | null,
 *   cause: string | null, outage?: import("./outages.js").Outage | null}} Leader
 * @typedef {{reason: string, pending: string[],
 *   contenders: {node: string, priority: number, verdict: string}[]}} Why
 * @typedef {{from: number, to: number, leader?: Leader, cause?: string}} Period
 */

/** @type {Record<string, string>} */
const CAUSES = {
  expired: "its session expired",
  released: "it handed the group over, or left it",
  closed: "it closed its session",
  ordered: "an order revoked its tenure",
  overdue: "it missed a deadline",
  deposed: "other contenders reported it as faulty",
  session_revoked: "its session was revoked",
};

/** @param {Page<Group> & {total: number, meta: import("../api.js").Meta}} page */
export function groups(page) {
  const rows = table(page.items, "No group matches.", {
    Group: (it) => groupLink(it.name),
    Phase: (it) => badge(page.meta.is_stale ? "unknown" : it.phase),
    Leader: (it) => nodeLink(it.leader),
    Tenure: (it) => it.tenure,
    "Fencing token": (it) => it.token,
    Contenders: (it) => it.contenders,
  });
  return [
    filters(
      field("Name, phase or leader contains", "q"),
      field("Held by node", "node"),
      choice("Show", "troubled", { true: "Leaderless" }),
    ),
    card(page.total === 1 ? "1 group" : `${count(page.total)} groups`, rows),
    pager(page),
  ];
}

/** The tenures, and the gap after each. @param {Leader[]} leaders @param {number} now */
function periodsOf(leaders, now) {
  return leaders.flatMap((leader, at) => {
    /** @type {Period[]} */
    const periods = [{ from: leader.began_ms, to: leader.ended_ms ?? now, leader }];
    if (leader.ended_ms !== null) {
      const cause =
        leader.outage?.what ?? `${leader.node}: ${CAUSES[leader.cause ?? ""] ?? leader.cause}`;
      periods.push({ from: leader.ended_ms, to: leaders[at + 1]?.began_ms ?? now, cause });
    }
    return periods;
  });
}

/** @param {Period[]} periods @param {number} now */
function timeline(periods, now) {
  const bars = periods.map(({ from, to, leader, cause }) => {
    const tone = leader?.ended_ms === null ? (leader.cause ? "warn" : "good") : "info";
    const bar = h(
      `div.${leader ? tone : "bad"}`,
      { title: `${cause ?? leader?.node} (${duration(to - from)})` },
      leader?.node ?? "no leader",
    );
    bar.style.flexGrow = String(to - from + 1);
    return bar;
  });
  return [
    h("div.timeline", { "aria-hidden": "true" }, bars),
    h(
      "div.axis",
      {},
      h("small", {}, `${duration(now - periods[0].from)} ago`),
      h("small", {}, "now"),
    ),
  ];
}

/**
 * @param {{group: Group, why: Why, leaders: Leader[], now_ms: number, commands: string[],
 *   outages: import("./outages.js").Outage[], meta: import("../api.js").Meta}} answer
 */
export function group({ group, why, leaders, now_ms: now, outages, commands: offered, meta }) {
  const { name, phase, contenders: total } = group;
  const periods = periodsOf(leaders, now);
  const history = table(periods.toReversed(), "None of its last tenures had a leader.", {
    Leader: (it) => (it.leader ? nodeLink(it.leader.node) : badge("none", "bad")),
    Began: (it) => `${duration(now - it.from)} ago`,
    Lasted: (it) => duration(it.to - it.from),
    "Token or cause": (it) => it.cause ?? it.leader?.token,
  });
  const contenders = table(why.contenders, "No node contends.", {
    Node: (it) => nodeLink(it.node),
    Priority: (it) => it.priority,
    Why: (it) => it.verdict,
  });
  return [
    meta.is_stale
      ? banner("", "unknown", `Last known: ${phase}: ${why.reason}`)
      : banner(toneOf(phase), `${phase}: ${why.reason}`, ...why.pending),
    card(
      "Leaders",
      periods.length > 0 && timeline(periods, now),
      history,
      link("The audit log has earlier ones", "audit", { group: name }),
    ),
    card(
      total > why.contenders.length
        ? `${why.contenders.length} of ${total} contenders`
        : "Contenders",
      contenders,
    ),
    outages.length > 0 && card("Outages", outageTable(outages)),
    commands(offered, name),
  ];
}
