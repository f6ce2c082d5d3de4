// Sign-in with a token, a Keystone password or OpenID Connect.

/** @import {Child} from '../lib/dom.js' */
import { request } from '../lib/api.js';
import { keep } from '../lib/credential.js';
import { fill, h } from '../lib/dom.js';
import { button, failure, field, form, input, notice, select, submit } from '../lib/ui.js';

/**
 * Why the return from the identity provider gave no token. The next sign-in page shows it.
 * @type {{error?: unknown, projects?: string[]}}
 */
let unfinished = {};

/**
 * Keeps a token if the API accepts it.
 * @param {string} token
 * @param {string} [issued] The user's label, unless the token was pasted.
 */
async function adopt(token, issued) {
  if (!/^[!-~]+$/.test(token)) throw new Error('A token has only ASCII characters and no spaces.');
  await request('GET', 'v2/session', { token });
  keep(token, issued, !!sessionStorage.getItem('stay'));
}

/** The choice is in sessionStorage, because single sign-on leaves the page. */
function staySignedIn() {
  const box = h('input', { type: 'checkbox', checked: !!sessionStorage.getItem('stay') });
  box.addEventListener('change', () => sessionStorage.setItem('stay', box.checked ? 'true' : ''));
  return h('div', {},
    h('label', { class: 'check' }, box, 'Stay signed in'),
    h('p', { class: 'hint' }, 'In all tabs, and after the browser restarts. Not for a shared computer.'));
}

/**
 * @param {string} command Prints a token.
 * @param {() => unknown} done
 */
function tokenForm(command, done) {
  const token = input({ type: 'password', required: true, autofocus: true });
  return form([field('Token', token, [h('code', {}, command), ' prints one.']), staySignedIn()], submit('Sign in'), async () => {
    await adopt(token.value.trim());
    await done();
  });
}

/** @param {() => unknown} done */
function passwordForm(done) {
  const fields = {
    username: input({ required: true, autofocus: true, autocomplete: 'username' }),
    password: input({ required: true, type: 'password', autocomplete: 'current-password' }),
    project: input({ required: true }),
    user_domain: input({ required: true, value: 'Default' }),
    project_domain: input({ required: true, value: 'Default' }),
  };
  return form([
    field('User name', fields.username),
    field('Password', fields.password),
    field('Project', fields.project),
    h('div', { class: 'pair' }, field('User domain', fields.user_domain), field('Project domain', fields.project_domain)),
    staySignedIn(),
  ], submit('Sign in'), async () => {
    const body = Object.fromEntries(Object.entries(fields).map(([name, control]) => [name, control.value]));
    await adopt((await request('POST', 'console/login', { body })).token, `${body.username} · ${body.project}`);
    await done();
  });
}

/** Leaves for the identity provider. Everything that must outlast the visit is in sessionStorage. */
async function startSingleSignOn() {
  const { url, redirect_uri, state, verifier } = await request('POST', 'console/login/oidc/start');
  // The storage belongs to this origin.
  if (new URL(redirect_uri).origin !== location.origin) {
    throw new Error(`Single sign-on works only at ${redirect_uri}, which follows from [api] api_base_uri.`);
  }
  sessionStorage.setItem('authorization', JSON.stringify({ state, verifier, page: location.hash }));
  location.assign(url);
}

/**
 * If the identity provider has sent the browser here, exchanges its code for a token. The address changes back to that
 * of the page which the user left before this function first waits.
 */
export async function finishSingleSignOn() {
  const response = new URLSearchParams(location.search);
  if (!response.has('code') && !response.has('error')) return;
  const { state, verifier, page = '' } = JSON.parse(sessionStorage.getItem('authorization') ?? '{}');
  sessionStorage.removeItem('authorization');
  history.replaceState(null, '', location.pathname + page);
  try {
    // First, so that a link from elsewhere can neither sign the user in nor put its own text on the page.
    if (!state || response.get('state') !== state) {
      throw new Error('The state in the identity provider’s response does not belong to a sign-in in this tab. Sign in again.');
    }
    if (response.has('error')) {
      throw new Error(`The identity provider refused the sign-in: ${response.get('error_description') ?? response.get('error')}`);
    }
    const body = { code: response.get('code'), verifier, project_id: sessionStorage.getItem('project') };
    const { projects, token, name, project_id } = await request('POST', 'console/login/oidc/finish', { body });
    unfinished = { projects };
    if (!token) return;
    await adopt(token, `${name} · ${project_id}`);
    // After the token has expired, the next sign-in leads to the same project.
    sessionStorage.setItem('project', project_id);
  } catch (error) {
    unfinished = { error };
  }
}

/**
 * A code can be used once, so choosing a project takes a second visit to the provider, which still knows the user.
 * @param {string[] | undefined} projects
 */
function singleSignOnForm(projects) {
  const project = projects && select(projects.map((id) => [id, id]), null);
  const go = submit(project ? 'Continue' : 'Sign in with single sign-on');
  (project ?? go).autofocus = true;
  return form([project && field('Project', project, 'To change it later, sign out.'), staySignedIn()], go, () => {
    if (project) sessionStorage.setItem('project', project.value);
    return startSingleSignOn();
  });
}

/**
 * @param {{strategy: string, oidc?: boolean}} method
 * @param {() => unknown} done
 */
export function signInPage({ strategy, oidc }, done) {
  const { error, projects } = unfinished;
  unfinished = {};
  /** @type {[name: string, draw: () => Child] | undefined} */
  let preferred;
  if (strategy === 'keystone') preferred = ['a password', () => passwordForm(done)];
  if (oidc) preferred = ['single sign-on', () => singleSignOnForm(projects)];
  const command = strategy === 'keystone' ? 'openstack token issue' : 'ordain token create';
  const body = h('div', { class: 'stack' });
  const draw = (/** @type {boolean} */ byToken) => {
    fill(body,
      preferred && !byToken ? preferred[1]() : tokenForm(command, done),
      preferred && button(`Use ${byToken ? preferred[0] : 'a token'} instead`, () => draw(!byToken), { class: 'quiet' }));
    const first = body.querySelector('[autofocus]');
    if (first instanceof HTMLElement) first.focus();
  };
  draw(false);
  return h('div', { class: 'card sign-in stack' },
    h('h1', {}, 'Sign in'),
    error ? failure(error) : sessionStorage.getItem('expired') && notice('warn', 'Your session has ended. Sign in again to continue.'),
    body);
}
