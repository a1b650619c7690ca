// Graphs of the last hour, a bar for each minute.

import { h } from "./dom.js";
import { count, duration } from "./widgets.js";

/**
 * @typedef {{at_ms: number, requests_per_second: number | null, latency_p50_ms: number | null,
 *   latency_p99_ms: number | null, failovers: number, leaderless_ms: number}} Minute
 * @typedef {object} Graph
 * @property {string} title
 * @property {string} headline
 * @property {import("./widgets.js").Tone} tone
 * @property {(minute: Minute) => number | null} value `null` if it is not known.
 * @property {(minute: Minute) => number | null} [part] Drawn darker, inside the bar.
 * @property {(value: number) => string} format
 */

/** @param {number} unixMs */
const clock = (unixMs) => new Date(unixMs).toISOString().slice(11, 16);

/** @param {number} rate */
const perSecond = (rate) => `${count(Number(rate.toPrecision(rate < 100 ? 2 : 3)))}/s`;

/** @param {Minute[]} minutes @param {Graph} graph */
function draw(minutes, { title, headline, tone, value, part, format }) {
  const max = Math.max(...minutes.map((minute) => value(minute) ?? 0));
  const bars = minutes.map((minute) => {
    const known = value(minute);
    const slot = h("div", {
      title: `${clock(minute.at_ms)} UTC: ${known === null ? "no data" : format(known)}`,
    });
    for (const height of [known, part?.(minute)]) {
      if (!height) continue;
      const bar = h(part && !slot.firstChild ? "i.pale" : "i", {});
      bar.style.height = `${(100 * height) / max}%`;
      slot.append(bar);
    }
    return slot;
  });
  const peak = max ? `peak ${format(max)}` : "";
  return h(
    `figure.tile.${tone}`,
    {},
    h("span", {}, title),
    h("strong", {}, headline),
    h("small", {}, peak || "none"),
    h("div.bars", { role: "img", "aria-label": `${title} in the last hour: ${peak}` }, bars),
    h("div.axis", {}, h("small", {}, "1 h ago"), h("small", {}, "now")),
  );
}

/** @param {Minute[]} minutes @param {string} server The one that has answered. */
export function graphs(minutes, server) {
  /** @param {"failovers" | "leaderless_ms"} field */
  const sum = (field) => minutes.reduce((all, minute) => all + minute[field], 0);
  const latest = minutes.findLast((minute) => minute.latency_p99_ms !== null);
  /** @type {Graph[]} */
  const all = [
    {
      title: `Requests to ${server}`,
      headline: perSecond(minutes.at(-1)?.requests_per_second ?? 0),
      tone: "info",
      value: (minute) => minute.requests_per_second,
      format: perSecond,
    },
    {
      title: "Latency: p99, median (dark)",
      headline: latest?.latency_p99_ms ? duration(latest.latency_p99_ms) : "–",
      tone: "info",
      value: (minute) => minute.latency_p99_ms,
      part: (minute) => minute.latency_p50_ms,
      format: duration,
    },
    {
      title: "Failovers",
      headline: count(sum("failovers")),
      tone: sum("failovers") ? "warn" : "good",
      value: (minute) => minute.failovers,
      format: count,
    },
    {
      title: "Time without a leader",
      headline: duration(sum("leaderless_ms")),
      tone: sum("leaderless_ms") ? "warn" : "good",
      value: (minute) => minute.leaderless_ms,
      format: duration,
    },
  ];
  return h(
    "div.tiles",
    {},
    all.map((graph) => draw(minutes, graph)),
  );
}
