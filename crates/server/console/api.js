// Reads /api/v1, and logs in (docs/reference/http-api.md).

/** @typedef {{server: string, user: string, is_stale: boolean, age_ms: number}} Meta */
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
    super(fields.error ?? fields.message ?? body.trim());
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
  const { token } = await request("/v3/auth/authenticate", {
    method: "POST",
    body: JSON.stringify(login),
  });
  sessionStorage.setItem("token", token);
  credentials = login;
}

export function logOut() {
  sessionStorage.removeItem("token");
  credentials = undefined;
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
