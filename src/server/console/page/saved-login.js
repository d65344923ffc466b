/**
 * Keeps the token of a login (saved-logins.ts) in the storage of this tab. Unlike a cookie, it reaches no other port of
 * the host. If the browser forbids storage, or the node gives no token, the login lasts until the next reload.
 */

/** A proxy may serve several consoles under different paths. */
const ITEM = `kahuna-login:${location.pathname}`;
const SAVE_MS_MAX = 5000;

/** The value of the Authorization header; null if no login is saved. */
export function savedLogin() {
  try {
    return sessionStorage.getItem(ITEM);
  } catch {
    return null;
  }
}

/** `isCurrent` is false if the user has logged out while the node was answering. */
export async function saveLogin(authorization, isCurrent) {
  try {
    const signal = AbortSignal.timeout(SAVE_MS_MAX);
    const response = await fetch('api/login', { method: 'POST', headers: { authorization }, signal });
    if (!response.ok) throw new Error(await response.text());
    const bearer = `Bearer ${(await response.json()).token}`;
    if (isCurrent()) sessionStorage.setItem(ITEM, bearer);
    else revoke(bearer);
  } catch (error) {
    console.warn('The login will not survive a reload.', error);
  }
}

/** The tab forgets the token even if the node does not answer. The request outlives the page. */
export function endSavedLogin() {
  const authorization = savedLogin();
  if (authorization === null) return;
  sessionStorage.removeItem(ITEM);
  revoke(authorization);
}

function revoke(authorization) {
  fetch('api/logout', { method: 'POST', headers: { authorization }, keepalive: true }).catch((error) =>
    console.warn('The node has not confirmed the end of the login.', error),
  );
}
