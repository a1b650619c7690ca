// Real processes and a real browser for one test.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

async function freePorts(count) {
  const listeners = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(listeners.map((it) => once(it, "listening")));
  const ports = listeners.map((it) => it.address().port);
  await Promise.all(listeners.map((it) => once(it.close(), "close")));
  return ports;
}

export class Lab {
  directory = mkdtempSync(`${tmpdir()}/quorate-console-`);
  env = { PATH: process.env.PATH, TMPDIR: this.directory, XDG_STATE_HOME: this.directory };
  children = [];
  /** Errors of scripts, breaches of the security policy, and requests to other origins. */
  faults = [];

  static async open(test) {
    const lab = new Lab();
    const executablePath = execFileSync("which", ["chromium"]).toString().trim();
    const browser = await chromium.launch({ executablePath });
    test.after(async () => {
      await browser.close();
      for (const child of lab.children) child.kill("SIGKILL");
      rmSync(lab.directory, { recursive: true, force: true, maxRetries: 10 });
      assert.deepEqual(lab.faults, []);
    });
    lab.page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
    lab.page.setDefaultTimeout(60_000);
    lab.page.on("pageerror", (error) => lab.faults.push(error));
    lab.page.on("console", (it) => /Policy|Trusted/.test(it.text()) && lab.faults.push(it.text()));
    lab.page.on("request", (it) => it.url().startsWith(lab.origin) || lab.faults.push(it.url()));
    return lab;
  }

  spawn(words, ...more) {
    const all = ["--die-with", process.pid, ...words.split(" "), ...more];
    const child = spawn(process.env.QUORATE, all, {
      env: this.env,
      cwd: this.directory,
      stdio: ["ignore", "pipe", "ignore"],
    });
    this.children.push(child);
    return child;
  }

  run(words, ...more) {
    return execFileSync(process.env.QUORATE, [...words.split(" "), ...more], {
      env: this.env,
      input: "pw",
      stdio: "pipe",
    }).toString();
  }

  use(endpoints) {
    this.env.QUORATE_ENDPOINTS = endpoints.join(",");
    [this.endpoints, this.origin] = [endpoints, endpoints[0]];
  }

  async startServers() {
    const at = (await freePorts(9)).map((port) => `127.0.0.1:${port}`);
    const members = [0, 1, 2].map((n) => `s${n}=${at[n + 3]}/${at[n]}`).join(",");
    this.servers = [0, 1, 2].map((n) =>
      this.spawn(
        `server --name s${n} --data-dir s${n} --client-listen ${at[n]} --peer-listen ${at[n + 3]}`,
        "--bcrypt-cost=4",
        `--initial-cluster=${members}`,
        `--zookeeper-listen=${at[n + 6]}`,
      ),
    );
    this.use(at.slice(0, 3).map((it) => `http://${it}`));
    this.zookeeper = at[6];
    this.run("audit on --timeout 60s");
  }

  /** Creates an ephemeral znode that everybody may use, in a session that lasts for 40 s. */
  async holdZnode(path, data) {
    const int = (number) => Buffer.from(number.toString(16).padStart(8, "0"), "hex");
    const sized = (...parts) => {
      const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
      return Buffer.concat([int(bytes.length), bytes]);
    };
    const hello = sized(Buffer.alloc(12), int(40_000), Buffer.alloc(8), sized(Buffer.alloc(16)));
    const acl = [int(1), int(31), sized("world"), sized("anyone")];
    const create = sized(int(1), int(1), sized(path), sized(data), ...acl, int(1));
    const socket = connect(this.zookeeper.split(":")[1], "127.0.0.1");
    for (const frame of [hello, create]) {
      socket.write(frame);
      await once(socket, "data");
    }
    socket.destroy();
  }

  async startDemo(words) {
    for await (const line of createInterface(this.spawn(`demo ${words} --keep`).stdout)) {
      if (line.startsWith("export ")) return this.use(line.split("=")[1].split(","));
    }
    assert.fail("the demo has failed");
  }

  async api(route, token) {
    const response = await fetch(`${this.origin}/api/v1/${route}`, { headers: token && { token } });
    return { status: response.status, ...(await response.json().catch(() => ({}))) };
  }

  sees(text) {
    return this.page.getByText(text).first().waitFor();
  }

  async visit(view, text) {
    await this.page.goto(`${this.origin}/ui/${view}`);
    await this.sees(text);
    await this.look(view.split("?")[0]);
  }

  /** Checks that the view fits a wide light screen and a narrow dark one. */
  async look(name) {
    for (const [colorScheme, width] of [
      ["dark", 380],
      ["light", 1280],
    ]) {
      await this.page.emulateMedia({ colorScheme });
      await this.page.setViewportSize({ width, height: 800 });
      assert.equal(
        await this.page.evaluate(() => document.documentElement.scrollWidth),
        width,
        name,
      );
      const directory = process.env.SCREENSHOTS;
      if (directory)
        await this.page.screenshot({
          path: `${directory}/${name}-${colorScheme}.png`,
          fullPage: true,
        });
    }
  }
}
