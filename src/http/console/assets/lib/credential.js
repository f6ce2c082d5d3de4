// Where the token is kept: in sessionStorage, which ends with the tab, or with "Stay signed in" in localStorage, which all
// tabs share. The browser sends neither by itself. A shared token is never copied to a tab's storage, where it would
// outlast a sign-out if the tab is closed and restored.

/**
 * @typedef {object} Credential
 * @property {string | null} [token]
 * @property {string | null} [issued] The user's label, if a sign-in has issued the token. A pasted token has none.
 */

// With the path, because one proxy can serve several deployments below different prefixes.
const SHARED_KEY = `credential ${new URL('.', location.href).pathname}`;
const signOuts = new BroadcastChannel(SHARED_KEY);
/** The shared entry for which this tab has drawn its page. The tab must not act as a user whom it does not show. */
let shown = localStorage.getItem(SHARED_KEY);

const hasOwnToken = () => sessionStorage.getItem('token') !== null;
const isUpToDate = () => localStorage.getItem(SHARED_KEY) === shown;

/** @returns {Credential} */
export function credential() {
  if (hasOwnToken()) return { token: sessionStorage.getItem('token'), issued: sessionStorage.getItem('issued') };
  return shown && isUpToDate() ? JSON.parse(shown) : {};
}

/** Takes up the token that another tab has shared since this one last looked. */
export function followOtherTabs() {
  shown = localStorage.getItem(SHARED_KEY);
}

/**
 * @param {string} token
 * @param {string | undefined} issued
 * @param {boolean} isShared
 */
export function keep(token, issued, isShared) {
  if (isShared) {
    localStorage.setItem(SHARED_KEY, (shown = JSON.stringify({ token, issued })));
    return;
  }
  sessionStorage.setItem('token', token);
  if (issued) sessionStorage.setItem('issued', issued);
}

/** Forgets the token that this tab uses. */
export function forget() {
  if (!hasOwnToken() && isUpToDate()) localStorage.removeItem(SHARED_KEY);
  sessionStorage.removeItem('token');
  sessionStorage.removeItem('issued');
}

/**
 * Forgets the tokens of all tabs, and returns this tab's and the shared one.
 * @returns {Credential[]}
 */
export function forgetEverywhere() {
  const held = [hasOwnToken() ? credential() : {}, JSON.parse(localStorage.getItem(SHARED_KEY) ?? '{}')];
  forget();
  localStorage.removeItem(SHARED_KEY);
  signOuts.postMessage(null);
  return held;
}

/**
 * Calls `changed` when another tab signs out, or changes the shared token that this tab would use. Its argument is the
 * tab's own credential, if that has ended.
 * @param {(ended: Credential) => unknown} changed
 */
export function watchOtherTabs(changed) {
  const compare = () => hasOwnToken() || isUpToDate() || changed({});
  addEventListener('storage', compare);
  // A page that comes back from the browser's history has missed the events.
  addEventListener('pageshow', compare);
  signOuts.addEventListener('message', () => hasOwnToken() && changed(credential()));
}
