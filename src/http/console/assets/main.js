// The frame around all pages: sign-in, navigation, theme and keyboard shortcuts.

/** @import {Page, Session} from '../types.js' */
/** @import {Credential} from './lib/credential.js' */
/** @import {Child} from './lib/dom.js' */
import { ApiError, request } from './lib/api.js';
import { credential, followOtherTabs, forget, forgetEverywhere, watchOtherTabs } from './lib/credential.js';
import { fill, h } from './lib/dom.js';
import { author, refreshTimes } from './lib/format.js';
import { leftEditsPage, unappliedKeys } from './lib/resume.js';
import { ask, button, dialog, empty, failure, iconButton, loading } from './lib/ui.js';
import { changesPage } from './pages/changes.js';
import { deletedPage } from './pages/deleted.js';
import { importPage } from './pages/import.js';
import { quotasPage } from './pages/quotas.js';
import { referencePage } from './pages/reference.js';
import { finishSingleSignOn, signInPage } from './pages/sign-in.js';
import { statusPage } from './pages/status.js';
import { tokensPage } from './pages/tokens.js';
import { zonesPage } from './pages/zones.js';
import { zonePage } from './zone/page.js';

const SHORTCUTS = [
  ['/', 'Search'],
  ['n', 'New zone, record, key or token'],
  ['r', 'Review the edits'],
  ['a', 'With a record selected: select all'],
  ['t', 'Set the TTL of the selected records'],
  ['d', 'Delete the selected records'],
  ['Ctrl+Enter', 'Submit a form'],
  ['Esc', 'Close a dialog'],
  ['?', 'Show this list'],
];

const header = h('header');
const main = h('main', { tabindex: -1 });
/** @type {Session | null} */
let session = null;
let strategy = '';
let oidc = false;
const singleSignOn = finishSingleSignOn();
let visit = new AbortController();

function toggleTheme() {
  const root = document.documentElement;
  const system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
  const theme = (root.dataset.theme || system) === 'dark' ? 'light' : 'dark';
  // Choosing the system's theme means following the system again.
  root.dataset.theme = theme === system ? '' : theme;
  localStorage.setItem('theme', root.dataset.theme);
}

function showShortcuts() {
  dialog('Keyboard shortcuts', () =>
    h('dl', { class: 'facts' }, SHORTCUTS.map(([key, text]) => [h('dt', {}, h('kbd', {}, key)), h('dd', {}, text)])));
}

/** @param {KeyboardEvent} event */
function runShortcut(event) {
  const isTyping = event.target instanceof Element && event.target.closest('input:not([type="checkbox"]), textarea, select');
  if (isTyping || event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog[open]')) return;
  const control = document.querySelector(`[aria-keyshortcuts="${CSS.escape(event.key)}"]`);
  if (!(control instanceof HTMLElement)) return;
  event.preventDefault();
  control.focus();
  control.click();
}

/**
 * Revokes a token that a sign-in has issued. A pasted token is the user's to revoke: it may be in use elsewhere.
 * @param {Credential} ended
 */
async function revoke({ token, issued }) {
  if (issued) await request('DELETE', 'console/login', { token });
}

async function signOut() {
  // First, so that a poll without a token does not count as an expired session.
  session = null;
  try {
    await Promise.all(forgetEverywhere().map(revoke));
  } finally {
    sessionStorage.clear();
    history.replaceState(null, '', '#/zones');
    await show();
  }
}

function confirmSignOut() {
  if (unappliedKeys().length === 0) return signOut();
  return ask({ title: 'Sign out?', label: 'Discard and sign out', danger: true },
    h('p', {}, 'This tab has edits that are not applied yet. Signing out discards them.'), signOut);
}

/** @param {string} current */
function drawHeader(current) {
  const link = (/** @type {string} */ name, /** @type {string} */ text) =>
    h('a', { href: `#/${name}`, 'aria-current': name === current && 'page', 'data-key': name }, text);
  const shortcuts = iconButton('keyboard', 'Keyboard shortcuts', showShortcuts);
  shortcuts.setAttribute('aria-keyshortcuts', '?');
  shortcuts.classList.add('desktop');
  const user = session && `User ${session.user_id}, project ${session.project_id}, roles ${session.roles.join(', ')}`;
  fill(header, h('div', {},
    button('Skip to content', () => main.focus(), { class: 'skip' }),
    h('a', { class: 'brand', href: '#/zones', 'aria-label': 'Ordain' },
      h('img', { src: 'icon.svg', alt: '' }), h('span', {}, 'Ordain')),
    h('nav', { 'aria-label': 'Main' },
      link('zones', 'Zones'), session?.permissions.find_zone_changes && link('changes', 'Changes'),
      strategy !== 'none' && session?.permissions.find_tokens && link('tokens', 'Tokens'),
      session?.is_admin && link('status', 'Status'), link('api', 'API')),
    session && h('span', { class: 'user desktop', title: user },
      strategy === 'none' ? 'No authentication' : (credential().issued ?? author(session.user_id ?? ''))),
    shortcuts,
    iconButton('theme', 'Switch between light and dark', toggleTheme),
    session && strategy !== 'none' && button('Sign out', confirmSignOut, { class: 'quiet' })));
}

/**
 * @param {string[]} path
 * @param {Omit<Page, 'session'>} context
 * @returns {Child | Promise<Child>}
 */
function route([name, id, tab], context) {
  if (name === 'api') return referencePage(context);
  if (!session) return signInPage({ strategy, oidc }, () => show());
  const question = leftEditsPage(session.user_id ?? '', show);
  if (question) return question;
  const page = { ...context, session };
  if (name === 'zones' && !id) return zonesPage(page);
  if (name === 'zones' && id && /^[0-9a-f-]{36}$/.test(id)) return zonePage(page, id, tab ?? 'records');
  if (name === 'changes') return changesPage(page);
  if (name === 'deleted') return deletedPage(page);
  if (name === 'import') return importPage(page);
  if (name === 'quotas') return quotasPage(page);
  if (name === 'tokens') return tokensPage(page);
  if (name === 'status') return statusPage(page);
  return [h('h1', {}, 'Not found'), empty('There is no such page', h('a', { href: '#/zones' }, 'Go to the zones'))];
}

/** Finds out who the user is, unless that is known or nobody has signed in. */
async function identify() {
  if (!strategy) ({ strategy, oidc } = await request('GET', 'console/login'));
  await singleSignOn;
  if (session) return;
  followOtherTabs();
  if (strategy !== 'none' && !credential().token) return;
  try {
    session = await request('GET', 'v2/session');
    sessionStorage.removeItem('expired');
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 401)) throw error;
    expire();
  }
}

/** Forgets a token that the API no longer accepts. Unapplied edits stay for the next sign-in. */
function expire() {
  forget();
  sessionStorage.setItem('expired', 'true');
  session = null;
}

/** Shows the page that the address names. */
async function show() {
  visit.abort();
  const { signal } = (visit = new AbortController());
  const [target = '', search] = location.hash.replace(/^#\/?/, '').split('?');
  const path = (target || 'zones').split('/');
  for (const open of document.querySelectorAll('dialog')) open.close();
  // The old page stays for a moment, so that a quick answer causes no flicker.
  const slow = setTimeout(() => signal.aborted || fill(main, loading()), 300);
  /** @type {Child} */
  let content;
  try {
    await identify();
    content = await route(path, { signal, query: new URLSearchParams(search) });
  } catch (error) {
    content = [h('h1', {}, 'This page cannot be shown'), failure(error, button('Try again', show, { class: 'small' }))];
  }
  clearTimeout(slow);
  if (signal.aborted) return;
  const isFirst = !header.hasChildNodes();
  drawHeader(['deleted', 'import', 'quotas'].includes(path[0] ?? '') ? 'zones' : (path[0] ?? ''));
  fill(main, content);
  document.title = `${main.querySelector('h1')?.textContent} · Ordain`;
  scrollTo(0, 0);
  const wanted = main.querySelector('[autofocus]');
  if (wanted instanceof HTMLElement) wanted.focus();
  else if (!isFirst && !main.contains(document.activeElement)) main.focus({ preventScroll: true });
}

document.documentElement.dataset.theme = localStorage.getItem('theme') ?? '';
fill(document.body, header, main, h('div', { id: 'toasts', role: 'status' }));
addEventListener('hashchange', show);
addEventListener('keydown', runShortcut);
addEventListener('unauthorized', () => {
  if (!session) return;
  expire();
  show();
});
watchOtherTabs((ended) => {
  // As when a token expires, so that this tab keeps its drafts and the text of an open dialog.
  if (session) {
    dispatchEvent(new Event('unauthorized'));
  } else {
    forget();
    show();
  }
  // If this fails, the token is forgotten all the same, and expires by itself.
  revoke(ended).catch(() => {});
});
setInterval(refreshTimes, 5000);
show();
