// The admin API: /v1/openapi.json describes it.

const STORE = "hawser.admin.token";

/** The operator's token, for the life of the tab. */
export const token = {
  get: () => sessionStorage.getItem(STORE) ?? "",
  set: (value) => (value ? sessionStorage.setItem(STORE, value) : sessionStorage.removeItem(STORE)),
};

/** Why a request failed: reason is of the API's table, or "offline". */
export class Failure extends Error {
  constructor(reason, message, temporary) {
    super(message);
    this.reason = reason;
    this.temporary = temporary;
  }
}

export function headers(more = {}) {
  return token.get() ? { Authorization: `Bearer ${token.get()}`, ...more } : more;
}

/** Makes a Failure of an answer that is not 2xx. */
export async function failure(response) {
  try {
    const { error } = await response.json();
    return new Failure(error.reason, error.message, error.temporary);
  } catch {
    return new Failure("unavailable", `${response.status} ${response.statusText}`, true);
  }
}

async function send(method, path, options) {
  let response;
  try {
    response = await fetch(path, { method, cache: "no-store", ...options });
  } catch {
    throw new Failure("offline", "This node is not responding.", true);
  }
  if (!response.ok) throw await failure(response);
  return response.json();
}

/** Reads. */
export const get = (path) => send("GET", path, { headers: headers() });

const pause = (ms) => new Promise((done) => setTimeout(done, ms));

/**
 * Changes something. All tries have one idempotency key, so it happens once.
 * @param {string} method
 * @param {string} path
 * @param {object} [body]
 * @param {number} [match] modify_index that it is meant for
 */
export async function change(method, path, body = {}, match = 0) {
  const more = { "Content-Type": "application/json", "Idempotency-Key": crypto.randomUUID?.() ?? String(Math.random()) };
  if (match) more["If-Match"] = `"${match}"`;
  for (let tries = 1; ; tries++) {
    try {
      return await send(method, path, { headers: headers(more), body: JSON.stringify(body) });
    } catch (error) {
      if (!error.temporary || tries === 4) throw error;
      await pause(500 * tries);
    }
  }
}
