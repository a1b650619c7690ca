// Reads /api/v1, and logs in (docs/reference/http-api.md).

/**
 * @typedef {{server: string, user: string, is_team: boolean, is_stale: boolean, age_ms: number,
 *   others: Record<string, string>}} Meta
 * @typedef {{code: string, message: string, subject: string, owner: string, remedy: string}} Problem
 */
/** @template T @typedef {{items: T[], next: string | null}} Page */

const TIMEOUT_MS = 5000;

/**
 * Renews the token. The password is never stored, so a reload forgets it.
 * @type {Record<string, string> | undefined}
 */
let credentials;

export class Refusal extends Error {
  /** @param {number} status @param {string} body */
  constructor(status, body) {
    const fields = body.startsWith("{") ? JSON.parse(body) : {};
    super((fields.error ?? fields.message ?? body.trim()).replace(/^etcdserver: /, ""));
    this.status = status;
  }
}

/** @param {string} path @param {RequestInit} options */
async function request(path, options) {
  const response = await fetch(path, { ...options, signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Refusal(response.status, await response.text());
  // Tokens of a restored cluster can exceed 2^53.
  /** @type {(key: string, value: unknown, context?: {source: string}) => unknown} */
  const exact = (_, value, context) =>
    typeof value === "number" && value > Number.MAX_SAFE_INTEGER
      ? (context?.source ?? value)
      : value;
  return JSON.parse(await response.text(), exact);
}

/** @param {Record<string, string>} login */
export async function logIn(login) {
  const signed = await request("/v3/auth/authenticate", {
    method: "POST",
    body: JSON.stringify(login),
  });
  // The server can end this one, and it changes nothing.
  const { token } = await request("/api/v1/login", {
    method: "POST",
    headers: { token: signed.token },
  });
  sessionStorage.setItem("token", token);
  credentials = login;
}

export async function logOut() {
  const token = sessionStorage.getItem("token") ?? "";
  sessionStorage.removeItem("token");
  credentials = undefined;
  await fetch("/api/v1/logout", { method: "POST", headers: { token } });
}

/** @param {string} route @returns {Promise<{meta: Meta}>} */
export async function read(route) {
  const ask = () => {
    const token = sessionStorage.getItem("token");
    return request(`/api/v1/${route}`, { headers: token ? { token } : {} });
  };
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof Refusal && error.status === 401 && credentials)) throw error;
    await logIn(credentials).catch((failure) => {
      throw failure.status < 500 ? error : failure;
    });
    return ask();
  }
}
