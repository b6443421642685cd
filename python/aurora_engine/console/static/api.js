// The page's only way to the server. The token lasts as long as the tab.

const READ_TIMEOUT_MS = 45_000;

/**
 * `session` is the role that has logged in, and `cluster` the latest answer of GET /api/cluster.
 * While `isRewinding`, the page does not poll, and keeps a session that the backtrack may have undone.
 */
export const state = { session: null, cluster: null, isRewinding: false };

/** It emits `logout` with the reason, and `changed` after an action. */
export const events = new EventTarget();

export const hasToken = () => sessionStorage.getItem("token") !== null;

export function setToken(token) {
  if (token === null) sessionStorage.removeItem("token");
  else sessionStorage.setItem("token", token);
}

async function request(path, options) {
  const token = sessionStorage.getItem("token");
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  let response, body;
  try {
    response = await fetch(`api/${path}`, { ...options, headers });
    body = await response.json();
  } catch {
    throw new Error("the server does not answer; check that it is running");
  }
  if (response.ok) return body;
  if (response.status === 401 && !state.isRewinding && token !== null && token === sessionStorage.getItem("token")) {
    events.dispatchEvent(new CustomEvent("logout", { detail: body.error.message }));
  }
  throw Object.assign(new Error(body.error.message), { status: response.status });
}

export const get = (path) => request(path, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) });

export const post = (path, body = {}, options = {}) =>
  request(path, { method: "POST", body: JSON.stringify(body), ...options });
