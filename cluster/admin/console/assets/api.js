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
