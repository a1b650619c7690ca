// One znode of ZooKeeper's tree, and its children.

import { h } from "../dom.js";
import {
  badge,
  banner,
  card,
  count,
  duration,
  field,
  filters,
  link,
  pager,
  table,
  time,
} from "../widgets.js";

/**
 * @typedef {{session: number, address: string, user: string, timeout_ms: number}} Owner
 * @typedef {{name: string, kind: string, owner?: Owner | null, children?: number,
 *   size_bytes?: number, version?: number, modified_ms?: number}} Znode
 * @typedef {{acl: string[], data: string, encoding: string}} Content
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
    `session 0x${BigInt(owner.session).toString(16)} at ${owner.address}, timeout ${duration(owner.timeout_ms)}` +
      (owner.user === "anonymous" ? "" : `, user ${owner.user}`),
  Children: ({ children }) => children !== undefined && count(children),
  Bytes: ({ size_bytes }) => size_bytes !== undefined && count(size_bytes),
  Version: ({ version }) => version !== undefined && count(version),
  "Changed (UTC)": ({ modified_ms }) => (modified_ms ? time(modified_ms) : ""),
};

/** All of a znode's data: its lines, or its bytes in hexadecimal. @param {Content} content */
function drawData({ data, encoding }) {
  if (encoding === "utf8") {
    const parts = data.split(/([\n\t])/);
    return h(
      "pre",
      {},
      parts.map((part, at) => (at % 2 ? new Text(part) : part)),
    );
  }
  const bytes = [...atob(data)].map((byte) => byte.charCodeAt(0).toString(16).padStart(2, "0"));
  return [h("small", {}, "Not text; its bytes in hexadecimal:"), h("pre", {}, bytes.join(" "))];
}

/**
 * @param {import("../api.js").Page<Znode> &
 *   {path: string, totals: Totals, znode?: Znode & Content}} page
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
  const children = table(page.items, "No child matches.", {
    Name: ({ name }) => znodeLink(name, `${path === "/" ? "" : path}/${name}`),
    ...COLUMNS,
  });
  return [
    summary,
    ancestors(path),
    card(
      "",
      table([znode], "", { ...COLUMNS, ACL: () => znode.acl.join(" ") }),
      znode.data !== "" && drawData(znode),
    ),
    filters(field("Child contains", "q")),
    card("Children", children),
    pager(page),
  ];
}
