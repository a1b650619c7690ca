// Groups, the leaders of one group, and nodes.

import { h } from "../dom.js";
import {
  badge,
  banner,
  card,
  choice,
  command,
  count,
  duration,
  field,
  filters,
  groupLink,
  link,
  nodeLink,
  pager,
  parameter,
  table,
  toneOf,
} from "../widgets.js";

/** @import {Page} from "../api.js" */
/**
 * @typedef {{name: string, phase: string, leader: string | null, tenure: number, token: number,
 *   contenders: number}} Group
 * @typedef {{node: string, token: number, began_ms: number, ended_ms: number | null,
 *   cause: string | null, was_waited_out?: boolean}} Leader
 * @typedef {{reason: string, pending: string[],
 *   contenders: {node: string, priority: number, verdict: string}[]}} Why
 * @typedef {{name: string, labels: Record<string, string>, admission: string, is_live: boolean,
 *   ttl_ms: number, tenures: number}} Member
 * @typedef {{from: number, to: number, leader?: Leader, cause?: string}} Period
 */

/** @type {Record<string, string>} */
const CAUSES = {
  expired: "its session expired, one TTL after it fell silent",
  released: "it released the group",
  closed: "it closed its session",
  ordered: "an order revoked its tenure",
  overdue: "it missed a deadline",
  deposed: "other contenders reported it as faulty",
  session_revoked: "its session was revoked",
};

/** @param {Page<Group>} page */
export function groups(page) {
  const rows = table(page.items, "No group matches.", {
    Group: (it) => groupLink(it.name),
    Phase: (it) => badge(it.phase),
    Leader: (it) => nodeLink(it.leader),
    Tenure: (it) => it.tenure,
    "Fencing token": (it) => it.token,
    Contenders: (it) => it.contenders,
  });
  return [
    filters(
      field("Name contains", "q"),
      field("Held by node", "node"),
      choice("Show", "troubled", { true: "Leaderless" }),
    ),
    card("", rows),
    pager(page),
  ];
}

/** The tenures, and the gap after each. @param {Leader[]} leaders @param {number} now */
function periodsOf(leaders, now) {
  return leaders.flatMap((leader, at) => {
    /** @type {Period[]} */
    const periods = [{ from: leader.began_ms, to: leader.ended_ms ?? now, leader }];
    if (leader.ended_ms !== null) {
      // The state does not keep the moment of a revocation.
      const wait = leader.was_waited_out
        ? "; nobody led during the wait for it to stop either, which the gap may lack"
        : "";
      const cause = `${leader.node}: ${CAUSES[leader.cause ?? ""] ?? leader.cause}${wait}`;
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

/** @param {{group: Group, why: Why, leaders: Leader[], now_ms: number}} answer */
export function group({ group: { name, phase, contenders: total }, why, leaders, now_ms: now }) {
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
    banner(toneOf(phase), `${phase}: ${why.reason}`, ...why.pending),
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
    card(
      "Commands",
      command("Hand the leadership over", "group transfer", name),
      phase === "polling" &&
        command("See what electing without the missing data would lose", "accept-loss", name),
    ),
  ];
}

/** @param {Page<Member>} page */
export function nodes(page) {
  const chosen = page.items.find((it) => it.name === parameter("q"))?.name;
  const rows = table(page.items, "No node matches. Dead nodes may be missing.", {
    Node: (it) => nodeLink(it.name),
    Session: (it) => badge(it.is_live ? "up" : "down"),
    Admission: (it) => badge(it.admission),
    Groups: (it) => link(count(it.tenures), "groups", { node: it.name }),
    TTL: (it) => (it.is_live ? duration(it.ttl_ms) : "–"),
    Labels: (it) =>
      h(
        "div.row",
        {},
        Object.entries(it.labels).map(([key, value]) => badge(`${key}=${value}`)),
      ),
    History: (it) => link("audit log", "audit", { node: it.name }),
  });
  return [
    filters(field("Name or label contains", "q")),
    card("", rows),
    pager(page),
    chosen &&
      card(
        "Commands",
        command("Hand over all that it leads", "node drain", chosen),
        command("Stop electing it", "node cordon", chosen),
        command("Elect it again", "node uncordon", chosen),
      ),
  ];
}
