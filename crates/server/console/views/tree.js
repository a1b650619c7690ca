// One znode of ZooKeeper's tree, and its children.

import { h } from "../dom.js";
import { badge, banner, card, count, duration, link, pager, table, time } from "../widgets.js";

/**
 * @typedef {{session: number, address: string, user: string, timeout_ms: number}} Owner
 * @typedef {{name: string, kind: string, owner?: Owner | null, children?: number,
 *   size_bytes?: number, version?: number, modified_ms?: number}} Znode
 * @typedef {{znodes: number, sessions: number, size_bytes: number}} Totals
 */

/** @param {string} text @param {string} path */
const znodeLink = (text, path) => link(text, "tree", { name: path });

/** @param {string} path */
function ancestors(path) {
  const names = path.split("/").filter(Boolean);
  const links = names.map((name, at) => [
    at > 0 && " / ",
    znodeLink(name, `/${names.slice(0, at + 1).join("/")}`),
  ]);
  return h("p", {}, znodeLink("root", "/"), names.length > 0 && " / ", ...links.flat());
}

/** @type {Record<string, (znode: Znode) => import("../dom.js").Child>} */
const COLUMNS = {
  Kind: ({ kind }) => badge(kind, kind === "ephemeral" ? "good" : ""),
  "Held by": ({ owner }) =>
    owner &&
    `session ${owner.session} at ${owner.address}, timeout ${duration(owner.timeout_ms)}` +
      (owner.user === "anonymous" ? "" : `, user ${owner.user}`),
  Children: ({ children }) => children !== undefined && count(children),
  Bytes: ({ size_bytes }) => size_bytes !== undefined && count(size_bytes),
  Version: ({ version }) => version !== undefined && count(version),
  "Changed (UTC)": ({ modified_ms }) => (modified_ms ? time(modified_ms) : ""),
};

/**
 * @param {import("../api.js").Page<Znode> &
 *   {path: string, totals: Totals, znode?: Znode & {acl: string[], data: string}}} page
 */
export function tree(page) {
  const { path, totals, znode } = page;
  const summary = h(
    "p.muted",
    {},
    `${count(totals.znodes)} znodes, ${count(totals.size_bytes)} bytes, ` +
      `${count(totals.sessions)} sessions`,
  );
  if (!znode) {
    const why = "Its ACL does not let everybody read it. Log in as an administrator.";
    return [summary, ancestors(path), banner("warn", "This znode is protected", why)];
  }
  const children = table(page.items, "It has no children.", {
    Name: ({ name }) => znodeLink(name, `${path === "/" ? "" : path}/${name}`),
    ...COLUMNS,
  });
  return [
    summary,
    ancestors(path),
    card(
      "",
      table([znode], "", { ...COLUMNS, ACL: () => znode.acl.join(" ") }),
      znode.data !== "" && h("pre", {}, znode.data),
    ),
    card("Children", children),
    pager(page),
  ];
}
