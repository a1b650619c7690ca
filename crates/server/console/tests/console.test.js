import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { Lab } from "./lab.js";

test("a failover and an outage show without a reload", async (context) => {
  const lab = await Lab.open(context);
  await lab.startServers();
  const first = lab.spawn("contend orders/1 --create --name n1 --ttl 2s -- sleep 600");
  await lab.visit("groups", "active");
  await lab.page.keyboard.press("/");
  await lab.page.keyboard.type("rders");
  first.kill("SIGKILL");
  await lab.sees("vacant");
  await lab.page.keyboard.press("Enter");
  await lab.page.waitForURL("**/ui/groups?q=rders");
  await lab.page.getByRole("link", { name: "orders/1" }).press("Enter");
  await lab.sees("node n1 crashed; orders/1 had no leader");
  lab.spawn("contend orders/1 --name n2 --label zone=b -- sleep 600");
  await lab.sees("active: n2 leads");
  await lab.look("group");
  assert.equal(await lab.page.getByText("group transfer").count(), 0, "n2 has no successor");
  await lab.visit("nodes?q=GONE", "it has no session");
  await lab.visit("outages", "node_crashed");
  await lab.visit("node?name=n1", "its session expired");
  await lab.visit("node?name=n2", "quorate node drain n2");
  lab.run("node cordon n2");
  await lab.sees("quorate node uncordon n2");
  assert.equal(await lab.page.getByText("quorate node cordon").count(), 0);
  await lab.visit("audit?group=orders/1&kind=tenure", "n1 no longer leads");

  const { servers } = await lab.api("overview");
  const [shown, frozen] = [0, 1, 2].filter((n) => servers[n].role === "follower");
  lab.origin = lab.endpoints[shown];
  await lab.visit("overview", "All is well");
  lab.servers[frozen].kill("SIGSTOP");
  await lab.sees("Servers up: 2 of 3");
  await lab.visit(`server?name=s${frozen}`, `it does not answer server s${shown}`);
  await lab.visit(`server?name=s${shown}`, "it started with release");
  await lab.visit("servers", "down");
  await lab.visit("overview", "Time without a leader");
  lab.servers[3 - shown - frozen].kill("SIGKILL");
  await lab.sees("Stale: this server cannot confirm");
  await lab.sees("Quorum: Unknown");
  await lab.look("outage");
  lab.servers[shown].kill("SIGKILL");
  await lab.sees("the server does not answer");
});

test("pages are complete, text stays text, and a team sees only its own", async (context) => {
  const lab = await Lab.open(context);
  await lab.startServers();
  const odd = "orders/<img/src=x>'$(false)&#";
  const names = [..."12345"].map((n) => `jobs/${n}`);
  lab.run("group create", ...names, odd);
  lab.spawn("contend --name n1", ...names, "--", "sleep", "600");
  writeFileSync(`${lab.directory}/a.toml`, "node = 'n1'\n[commands.fail]\nrun = ['false']");
  const health = "[health]\nrun = ['sh', '-c', 'echo disk is gone; false']";
  writeFileSync(
    `${lab.directory}/b.toml`,
    `node = 'sick'\n[commands.r]\nrun = ['true']\n${health}`,
  );
  lab.spawn("agent --config b.toml");
  lab.spawn("agent --config a.toml");
  await lab.visit("groups", "active");
  for (const route of ["groups?prefix=jobs/", "audit?kind=tenure"]) {
    const items = [];
    for (let page = { next: "" }; page.next !== null; items.push(...page.items)) {
      page = await lab.api(`${route}&limit=2&after=${page.next}`);
    }
    assert.deepEqual(items.map((it) => it.name ?? it.group).sort(), names);
  }
  for (const route of ["groups?limit=0", "groups?lmit=1", "audit?after=x", "group"]) {
    assert.equal((await lab.api(route)).status, 400, route);
  }
  while (!lab.run("op agents").includes("n1"));
  lab.run("node cordon n1");
  lab.run("op run migrate jobs/ --expand fail --backfill fail --contract fail");
  await lab.visit("operations", "0 of");
  await lab.visit("nodes", "disk is gone");
  await lab.visit("operation?name=1", "quorate op cancel 1");

  for (const name of ["o1", "o2"]) lab.spawn(`contend --name ${name}`, odd, "--", "sleep", "600");
  await lab.visit(`group?name=${encodeURIComponent(odd)}`, "group transfer");
  const copied = await lab.page.locator(".command code").textContent();
  assert.equal(
    execFileSync("sh", ["-c", `printf '%s ' ${copied}`]).toString(),
    `quorate group transfer ${odd} `,
  );

  for (const role of ["ada admin", "olga viewer orders/"]) {
    lab.run(`access grant ${role}`);
    lab.run("access set-password", role.split(" ")[0]);
  }
  Object.assign(lab.env, { QUORATE_USER: "ada", QUORATE_PASSWORD: "pw" });
  lab.run("access enable");
  lab.run("access require delete-group --approvals 1");
  for (const name of [odd, "jobs/1"]) assert.throws(() => lab.run("group delete", name), /approv/);
  await lab.page.goto(`${lab.origin}/ui/groups`);
  await lab.page.getByLabel("User").fill("olga");
  await lab.page.getByLabel("Password").fill("pw");
  await lab.page.keyboard.press("Enter");
  await lab.page.getByRole("link", { name: odd }).click();
  await lab.visit("approvals", "<img/src=x>");
  assert.equal(await lab.page.locator(".command").count(), 0, "a viewer may decide nothing");
  const token = await lab.page.evaluate(() => sessionStorage.getItem("token"));
  const filtered = [
    "overview",
    "groups",
    "groups?prefix=jobs/",
    "approvals",
    "nodes",
    "node?name=n1",
    "outages",
    "operations",
  ];
  for (const route of filtered) {
    assert.doesNotMatch(JSON.stringify(await lab.api(route, token)), /jobs|disk is gone/, route);
    assert.equal((await lab.api(route)).status, 401);
  }
  for (const route of ["group?name=jobs/1", "shards?name=jobs", "audit", "history"]) {
    assert.equal((await lab.api(route, token)).status, 403, route);
  }
  const { groups, approvals_waiting } = await lab.api("overview", token);
  assert.deepEqual([groups, approvals_waiting], [1, 1]);
});

test("a Redis set shows its roles, lag, replicas and divergence", async (context) => {
  const lab = await Lab.open(context);
  await lab.startDemo("redis --shop");
  await lab.visit("databases", /\d bytes/);
  assert.equal(await lab.page.getByText("primary", { exact: true }).count(), 1);
  await lab.visit("divergences", /[1-9]\d* merged/);
  await lab.visit("sets", "Under-replicated");
  await lab.page.locator("td a").click();
  await lab.page.locator("a.replica.good").waitFor();
  assert.equal(await lab.page.locator("a.replica").count(), 3);
  await lab.look("shards");
});

test("an ephemeral znode shows who holds it, and its data as text", async (context) => {
  const lab = await Lab.open(context);
  await lab.startServers();
  await lab.holdZnode("/master #1?&", "<b>host-7</b>");
  await lab.visit("tree", /session 0x[\da-f]+ at 127\.0\.0\.1:/);
  await lab.page.getByText("master #1?&").click();
  await lab.sees("<b>host-7</b>");
  await lab.sees("world:anyone:cdrwa");
  await lab.look("znode");
});
