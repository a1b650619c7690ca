// The parts from which views are made.

import { h, printable } from "./dom.js";

/** @import {Child} from "./dom.js" */
/** @typedef {"good" | "warn" | "bad" | "info" | ""} Tone */
/** @typedef {Record<string, string | number>} Query */

/** @type {[Tone, string][]} */
const TONES = [
  ["good", "active leads primary done resolved up open healthy"],
  ["info", "leader ready replica running clearing returning"],
  [
    "warn",
    "polling preparing draining cordoned loading planned leaving syncing parked paused undoing saved snapshot unhealthy warning",
  ],
  ["bad", "vacant revoking away down failed unsaved"],
];

/** @param {string} state @returns {Tone} */
export const toneOf = (state) => TONES.find((it) => it[1].split(" ").includes(state))?.[0] ?? "";

/** @param {string} name */
export const parameter = (name) => new URLSearchParams(location.search).get(name) ?? "";

/** @param {number} number */
export const count = (number) => number.toLocaleString("en");

/** @param {number} ms */
export function duration(ms) {
  if (ms < 1e3) return `${Math.round(ms * 10) / 10} ms`;
  if (ms < 120e3) return `${Math.round(ms / 100) / 10} s`;
  if (ms < 7200e3) return `${Math.round(ms / 60e3)} min`;
  return ms < 172800e3 ? `${Math.round(ms / 3600e3)} h` : `${Math.round(ms / 86400e3)} days`;
}

/** @param {number} unixMs */
export const time = (unixMs) =>
  h(
    "time.muted",
    {},
    unixMs ? new Date(unixMs).toISOString().slice(0, 19).replace("T", " ") : "unknown",
  );

/** @param {string} view @param {Query} query */
export function url(view, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== "");
  const search = String(new URLSearchParams(given.map(([name, value]) => [name, String(value)])));
  return `/ui/${view}${search && `?${search}`}`;
}

/** @param {Child} text @param {string} view @param {Query} [query] */
export const link = (text, view, query) => h("a", { href: url(view, query) }, text);

/** @param {string} name */
export const groupLink = (name) => link(name, "group", { name });

/** @param {string | null} name */
export const nodeLink = (name) => (name ? link(name, "node", { name }) : "–");

/** @param {string} text @param {Tone} tone */
export const badge = (text, tone = toneOf(text)) => h(`span.badge.${tone}`, {}, text);

/** @param {import("./api.js").Problem[]} all */
export const problemTable = (all) =>
  table(all, "", {
    Problem: ({ message, remedy }) => (remedy ? message.slice(0, -remedy.length - 2) : message),
    "What to do": (it) => it.remedy,
    Who: (it) => it.owner,
  });

/** @param {Child} title @param {Child[]} children */
export const card = (title, ...children) =>
  h("section", {}, title && h("h2", {}, title), ...children);

/** @param {Tone} tone @param {string} title @param {Child[]} lines */
export const banner = (tone, title, ...lines) =>
  h(
    `section.banner.${tone}`,
    {},
    h("h2", {}, title),
    lines.map((it) => h("p", {}, it)),
  );

/**
 * @template T
 * @param {T[]} rows
 * @param {string} empty What to say if there is no row.
 * @param {Record<string, (row: T) => Child>} columns
 */
export function table(rows, empty, columns) {
  if (rows.length === 0) return h("p.muted", {}, empty);
  const head = h(
    "tr",
    {},
    Object.keys(columns).map((it) => h("th", { scope: "col" }, it)),
  );
  const body = rows.map((row) =>
    h(
      "tr",
      {},
      Object.entries(columns).map(([name, cell]) => h("td", { "data-label": name }, cell(row))),
    ),
  );
  return h("div.scroll", {}, h("table", {}, h("thead", {}, head), h("tbody", {}, body)));
}

/** The cursor before each one that a link has led to. @type {Map<string, string>} */
const earlier = new Map();

/** @param {{next: string | null}} page */
export function pager({ next }) {
  const view = location.pathname.split("/")[2];
  const query = Object.fromEntries(new URLSearchParams(location.search));
  /** @param {string} after */
  const page = (after) => url(view, { ...query, after });
  if (next) earlier.set(page(next), query.after ?? "");
  const previous = earlier.get(page(query.after ?? ""));
  return h(
    "div.pager",
    {},
    query.after && link("⇤ First page", view, { ...query, after: "" }),
    previous !== undefined && link("← Previous page", view, { ...query, after: previous }),
    next && link("Next page →", view, { ...query, after: next }),
  );
}

/** @param {string} label @param {string} name */
export const field = (label, name) =>
  h("label", {}, label, h("input", { name, type: "search", value: parameter(name) }));

/** @param {string} label @param {string} name @param {Record<string, string>} options */
export function choice(label, name, options) {
  const all = Object.entries({ "": "All", ...options });
  return h(
    "label",
    {},
    label,
    h(
      "select",
      { name },
      all.map(([value, text]) =>
        h("option", { value, selected: value === parameter(name) && "" }, text),
      ),
    ),
  );
}

/** @param {Node[]} fields */
export const filters = (...fields) =>
  h("form", { role: "search" }, fields, h("button", { type: "submit" }, "Filter"));

/** A name as one word for a shell. @param {string} name */
function quoted(name) {
  if (/^[\w./:@-]+$/.test(name)) return name;
  if (printable(name) === name) return `'${name.replaceAll("'", "'\\''")}'`;
  return `$'${printable(name.replace(/['\\]/g, "\\$&"))}'`;
}

/**
 * A command to copy.
 * @param {string} purpose
 * @param {string} words Those after `quorate`.
 * @param {(string | number)[]} names Its arguments, which users have chosen.
 */
export function command(purpose, words, ...names) {
  const texts = names.map(String);
  const separator = texts.some((it) => it.startsWith("-")) ? ["--"] : [];
  const line = ["quorate", words, ...separator, ...texts.map(quoted)].join(" ");
  return h(
    "div.command",
    // A focused button must not come to stand for another command.
    { "data-key": line },
    h("div", {}, h("small", {}, purpose), h("code", {}, line)),
    h("button", { type: "button", "aria-label": `Copy: ${purpose}` }, "Copy"),
  );
}

/** @type {Record<string, string>} */
const PURPOSES = {
  "accept-loss": "See what electing without the missing data would lose",
  "approvals approve": "Approve it",
  "approvals reject": "Reject it",
  "audit on": "Turn it on",
  "audit verify": "Verify the log",
  "divergence discard": "Give up the held writes",
  "divergence merge": "Merge by the rules",
  "divergence merge --dry-run": "Preview a merge",
  "group transfer": "Hand the leadership over",
  "member drain --dry-run": "Check whether it is safe to stop",
  "member undrain": "Let it lead again",
  "node cordon": "Stop electing it",
  "node drain": "Hand over all that it leads",
  "node uncordon": "Elect it again",
  "node undrain": "Elect it again",
  "op cancel": "End it without undoing",
  "op pause": "Begin no more steps",
  "op resume": "Go on",
  "op retry": "Try failed steps again",
  "redis status": "Ask the agents",
  "redis switch": "Switch the primary",
  "shards rebalance": "Even out the nodes",
};

/**
 * The commands that the server offers, because it would accept them.
 * @param {string[]} offered
 * @param {(string | number)[]} names Their arguments.
 */
export const offers = (offered, ...names) =>
  offered.map((words) => command(PURPOSES[words] ?? words, words, ...names));

/** The same in a card of their own. @param {string[]} offered @param {(string | number)[]} names */
export const commands = (offered, ...names) =>
  offered.length > 0 && card("Commands", offers(offered, ...names));
