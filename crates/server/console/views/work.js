// What waits for people: operations, approvals and divergences.

import { h } from "../dom.js";
import {
  badge,
  banner,
  card,
  choice,
  commands,
  duration,
  filters,
  groupLink,
  link,
  nodeLink,
  offers,
  pager,
  table,
  time,
  toneOf,
} from "../widgets.js";

/** @import {Page} from "../api.js" */
/**
 * @typedef {{number: number, title: string, by: string, at_ms: number, status: string,
 *   paused?: string, steps: number, steps_done: number, steps_succeeded: number,
 *   steps_skipped: number, is_over: boolean, is_cancelled: boolean}} Operation
 * @typedef {{stage: string, status: string, node: string | null, said: string,
 *   step: {run: string, arguments: string[], on: {node?: string, leader?: string}}}} Step
 * @typedef {{number: number, what: string, by: string, left_ms: number, approvals: number,
 *   from: string, approved_by: string[], commands: string[]}} Change
 * @typedef {{id: number, found_at: number, commands: string[], tail: {shard: {name: string},
 *   node: string, state: string, problem: string | null, counts: Record<string, number>}}} Divergence
 */

/** @param {Operation} it */
const stateOf = (it) => (it.is_cancelled ? "cancelled" : it.status);

/** @param {Operation} it */
const progress = (it) => [
  h("progress", {
    max: String(it.steps),
    value: String(it.steps_done),
    "aria-label": "Steps done",
  }),
  `${it.steps_succeeded} of ${it.steps} steps`,
  it.steps_skipped > 0 ? `, ${it.steps_skipped} skipped` : "",
];

/** @param {Page<Operation>} page */
export function operations(page) {
  const rows = table(page.items, "No operation has been started.", {
    Operation: (it) => link(`${it.number}. ${it.title}`, "operation", { name: it.number }),
    State: (it) => badge(stateOf(it)),
    Progress: progress,
    By: (it) => it.by,
    "Started (UTC)": (it) => time(it.at_ms),
  });
  return [card("", rows), pager(page)];
}

/** @param {Step} it */
function placeOf({ node, step: { on } }) {
  if (!node && on.leader) return ["the leader of ", groupLink(on.leader)];
  return nodeLink(node ?? on.node ?? null);
}

/** @param {Page<Step> & {operation: Operation, commands: string[]}} page */
export function operation(page) {
  const { number, title, paused } = page.operation;
  const state = stateOf(page.operation);
  const steps = table(page.items, "It has no more steps.", {
    Stage: (it) => it.stage,
    Node: placeOf,
    Command: (it) => h("code", {}, [it.step.run, ...it.step.arguments].join(" ")),
    State: (it) => badge(it.status),
    Details: (it) => it.said,
  });
  return [
    banner(toneOf(state), `${state}: ${title}`, progress(page.operation), paused),
    card("Steps", steps),
    pager(page),
    commands(page.commands, number),
  ];
}

/** @param {Page<Change>} page */
export function approvals(page) {
  if (page.items.length === 0) return [card("", h("p.muted", {}, "No change waits for approval."))];
  const cards = page.items.map((it) =>
    card(
      `Change ${it.number}, asked by ${it.by}`,
      h("code", {}, it.what),
      h(
        "p.muted",
        {},
        `It needs ${it.approvals} from the role ${it.from} within ${duration(it.left_ms)}. `,
        `Approved by: ${it.approved_by.join(", ") || "nobody"}.`,
      ),
      offers(it.commands, it.number),
    ),
  );
  return [...cards, pager(page)];
}

/** @param {Divergence} divergence */
function drawDivergence({ id, found_at, tail, commands: offered }) {
  const counts = Object.entries(tail.counts).map(([outcome, number]) => `${number} ${outcome}`);
  return card(
    [`Divergence ${id} `, badge(tail.state)],
    h(
      "p",
      {},
      nodeLink(tail.node),
      " in ",
      groupLink(tail.shard.name),
      ", found ",
      time(found_at),
      ` UTC: ${counts.join(", ")}`,
    ),
    tail.problem && h("p", {}, tail.problem),
    offers(offered, id),
  );
}

/** @param {Page<Divergence>} page */
export function divergences(page) {
  return [
    filters(choice("Show", "troubled", { true: "Open" })),
    page.items.length === 0 && card("", h("p.muted", {}, "No divergence matches.")),
    ...page.items.map(drawDivergence),
    pager(page),
  ];
}
