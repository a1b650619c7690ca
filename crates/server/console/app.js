// Shows the view that the URL names, and keeps it up to date. `/ui/X?Y` shows `/api/v1/X?Y`.

import { logIn, logOut, Refusal, read } from "./api.js";
import { h, patch } from "./dom.js";
import { audit } from "./views/audit.js";
import { group, groups } from "./views/groups.js";
import { node, nodes } from "./views/nodes.js";
import { outages } from "./views/outages.js";
import { overview } from "./views/overview.js";
import { server, servers } from "./views/servers.js";
import { databases, sets, shards } from "./views/shards.js";
import { tree } from "./views/tree.js";
import { approvals, divergences, operation, operations } from "./views/work.js";
import { badge, banner, duration, parameter, url } from "./widgets.js";

/**
 * The first view with a title is its entry in the menu.
 * @type {Map<string, [string, (answer: never) => import("./dom.js").Leaf[]]>}
 */
const VIEWS = new Map(
  Object.entries({
    overview: ["Overview", overview],
    outages: ["Outages", outages],
    servers: ["Servers", servers],
    server: ["Servers", server],
    groups: ["Groups", groups],
    group: ["Groups", group],
    nodes: ["Nodes", nodes],
    node: ["Nodes", node],
    sets: ["Shards", sets],
    shards: ["Shards", shards],
    databases: ["Redis", databases],
    tree: ["ZooKeeper", tree],
    operations: ["Operations", operations],
    operation: ["Operations", operation],
    approvals: ["Approvals", approvals],
    divergences: ["Divergences", divergences],
    audit: ["Audit log", audit],
  }),
);
const POLL_MS = 2000;

/** @param {string} id */
const part = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
const route = () => location.pathname.split("/")[2] || "overview";

/** Counts refreshes, so that a late answer cannot replace a newer one. */
let turn = 0;
let timer = 0;
/** When the data on the page was current; 0 if it has none. */
let shownAt = 0;
/** The answer on the page. @type {{meta: import("./api.js").Meta} | undefined} */
let shown;

/** @param {import("./api.js").Meta} meta */
function showSource(meta) {
  const isOld = meta.age_ms > 2 * POLL_MS;
  const state = isOld ? badge(`${duration(meta.age_ms)} old`, "warn") : badge("live", "good");
  patch(
    part("source"),
    meta.is_stale ? badge("stale", "warn") : state,
    ` from server ${meta.server}`,
    meta.user !== "anonymous" && `, as ${meta.user}`,
  );
}

/** Warns that the page is out of date, and links to the same view on the other servers.
 * @param {import("./api.js").Meta} meta @param {string} why */
function showStale(meta, why) {
  const links = Object.entries(meta.others).flatMap(([name, address]) => [
    " ",
    h(
      "a",
      { href: `${location.protocol}//${address}${location.pathname}${location.search}` },
      name,
    ),
  ]);
  patch(part("stale"), why, links.length > 0 && " Ask another server:", links);
}

/** What no quorum has confirmed is drawn grey. @param {{meta: import("./api.js").Meta}} answer */
function draw(answer) {
  const [name, view] = VIEWS.get(route()) ?? [];
  const title = [name, parameter("name")].filter(Boolean).join(" › ");
  document.title = `${title} · Quorate`;
  part("main").classList.toggle("unknown", answer.meta.is_stale);
  part("main").classList.toggle("team", answer.meta.is_team);
  patch(part("main"), h("h1", {}, title), view?.(/** @type {never} */ (answer)));
  showSource(answer.meta);
}

/** @param {string} [problem] */
function showLogin(problem) {
  shownAt = 0;
  patch(part("source"));
  patch(part("stale"));
  const form = h(
    "form",
    { id: "login" },
    h("label", {}, "User", h("input", { name: "name", autocomplete: "username" })),
    h(
      "label",
      {},
      "Password",
      h("input", { name: "password", type: "password", autocomplete: "current-password" }),
    ),
    h("button", { type: "submit" }, "Log in"),
  );
  part("main").replaceChildren(h("h1", {}, "Log in"), form, problem ? banner("bad", problem) : "");
  form.querySelector("input")?.focus();
}

/** Returns whether to ask again. Repeated denials would fill the audit log. @param {Error} error */
function showFailure(error) {
  const status = error instanceof Refusal ? error.status : 503;
  const why = error instanceof Refusal ? error.message : "the server does not answer";
  if (status === 401) {
    showLogin();
  } else if (status >= 500 && shownAt && shown) {
    draw({ ...shown, meta: { ...shown.meta, is_stale: true } });
    const since = new Date(shownAt).toISOString().slice(11, 19);
    showStale(shown.meta, `Stale since ${since} UTC: ${why}.`);
  } else {
    shownAt = 0;
    patch(part("source"));
    patch(part("stale"));
    patch(part("main"), banner("bad", "This view cannot be shown", why));
  }
  return status > 403;
}

async function refresh() {
  clearTimeout(timer);
  const own = ++turn;
  part("logout").hidden = !sessionStorage.getItem("token");
  try {
    if (!VIEWS.has(route())) throw new Refusal(400, "there is no such view");
    const answer = await read(route() + location.search);
    if (own !== turn) return;
    [shown, shownAt] = [answer, Date.now() - answer.meta.age_ms];
    draw(answer);
    if (answer.meta.is_stale)
      showStale(answer.meta, "Stale: this server cannot confirm its state with a quorum.");
    else patch(part("stale"));
  } catch (error) {
    if (own !== turn || !showFailure(/** @type {Error} */ (error))) return;
  }
  if (!document.hidden) timer = setTimeout(refresh, POLL_MS);
}

function open() {
  const all = [...VIEWS];
  const tabs = all.filter(([, [title]], at) => all[at - 1]?.[1][0] !== title);
  const current = VIEWS.get(route())?.[0];
  patch(
    part("nav"),
    tabs.map(([name, [title]]) =>
      h("a.tab", { href: url(name), "aria-current": title === current && "page" }, title),
    ),
  );
  part("main").replaceChildren(h("p.muted", {}, "Loading…"));
  shownAt = 0;
  refresh();
}

/** @param {string} address */
function go(address) {
  history.pushState(null, "", address);
  open();
  part("main").focus({ preventScroll: true });
}

/** The clipboard API needs HTTPS, and this does not. @param {Element} command */
function copy(command) {
  const code = command.querySelector("code") ?? command;
  getSelection()?.selectAllChildren(code);
  // Browsers copy a selected no-break space as a space, which would change a name.
  document.oncopy = (event) => {
    event.clipboardData?.setData("text/plain", code.textContent ?? "");
    event.preventDefault();
  };
  patch(part("toast"), document.execCommand("copy") ? "Copied" : "Press Ctrl-C to copy");
  document.oncopy = null;
  setTimeout(() => patch(part("toast")), 1500);
}

document.addEventListener("click", (event) => {
  const target = /** @type {Element} */ (event.target);
  const address = target.closest('a[href^="/ui"]')?.getAttribute("href");
  const command = target.closest(".command button")?.parentElement;
  if (command) copy(command);
  if (address && !(event.ctrlKey || event.metaKey || event.shiftKey)) {
    event.preventDefault();
    go(address);
  }
});

document.addEventListener("submit", (event) => {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  const fields = Object.fromEntries(
    [...new FormData(form)].map(([name, it]) => [name, String(it)]),
  );
  if (form.id === "login") logIn(fields).then(open, (error) => showLogin(error.message));
  else
    go(
      url(route(), {
        ...Object.fromEntries(new URLSearchParams(location.search)),
        after: "",
        ...fields,
      }),
    );
});

document.addEventListener("keydown", (event) => {
  if (event.key === "/" && !(event.target instanceof HTMLInputElement)) {
    event.preventDefault();
    document.querySelector("input")?.focus();
  }
});

const rootStyle = document.documentElement.style;
rootStyle.colorScheme = localStorage.getItem("theme") ?? "";
part("theme").addEventListener("click", () => {
  const preferred = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  rootStyle.colorScheme = (rootStyle.colorScheme || preferred) === "dark" ? "light" : "dark";
  localStorage.setItem("theme", rootStyle.colorScheme);
});
part("logout").addEventListener("click", () => logOut().then(open, open));
document.addEventListener("visibilitychange", () => {
  if (!document.hidden && !part("login")) refresh();
});
addEventListener("popstate", open);
open();
