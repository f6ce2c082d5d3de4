// Sign-in with a token or a Keystone password.

import { request } from '../lib/api.js';
import { fill, h } from '../lib/dom.js';
import { button, field, form, input, notice, submit } from '../lib/ui.js';

/**
 * Keeps a token if the API accepts it.
 * @param {string} token
 */
async function adopt(token) {
  if (!/^[!-~]+$/.test(token)) throw new Error('A token has only ASCII characters and no spaces.');
  sessionStorage.setItem('token', token);
  try {
    await request('GET', 'v2/session');
  } catch (error) {
    sessionStorage.removeItem('token');
    throw error;
  }
  sessionStorage.removeItem('expired');
}

/**
 * @param {string} command Prints a token.
 * @param {() => unknown} done
 */
function tokenForm(command, done) {
  const token = input({ type: 'password', required: true, autofocus: true });
  return form(field('Token', token, [h('code', {}, command), ' prints one.']), submit('Sign in'), async () => {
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
  ], submit('Sign in'), async () => {
    const body = Object.fromEntries(Object.entries(fields).map(([name, control]) => [name, control.value]));
    await adopt((await request('POST', 'console/login', { body })).token);
    sessionStorage.setItem('issued', `${body.username} · ${body.project}`);
    await done();
  });
}

/**
 * @param {string} strategy
 * @param {() => unknown} done
 */
export function signInPage(strategy, done) {
  const body = h('div', { class: 'stack' });
  const draw = (/** @type {boolean} */ byPassword) => {
    const command = strategy === 'keystone' ? 'openstack token issue' : 'ordain token create';
    const other = byPassword ? 'Use a token instead' : 'Use a password instead';
    fill(body,
      byPassword ? passwordForm(done) : tokenForm(command, done),
      strategy === 'keystone' && button(other, () => draw(!byPassword), { class: 'quiet' }));
    body.querySelector('input')?.focus();
  };
  draw(strategy === 'keystone');
  return h('div', { class: 'card sign-in stack' },
    h('h1', {}, 'Sign in'),
    sessionStorage.getItem('expired') && notice('warn', 'Your session has ended. Sign in again to continue.'),
    body);
}
