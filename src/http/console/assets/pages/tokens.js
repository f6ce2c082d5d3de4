// The project's API tokens: their list, a new one's secret, and revocation.

/** @import {Page, Token, UpdateKey, Zone} from '../../types.js' */
import { ApiError, request } from '../lib/api.js';
import { h, icon } from '../lib/dom.js';
import { creator, date, time } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { paged } from '../lib/live.js';
import { resume } from '../lib/resume.js';
import { ask, badge, button, dialog, empty, notice, snippet, table, toast } from '../lib/ui.js';
import { openTokenForm } from './token-form.js';

/**
 * Offers the file with which OpenStack's clients sign in. Beside Keystone, the server has no such sign-in.
 * @param {string} token
 */
function cloudsYaml(token) {
  const text = `clouds:
  ordain:
    auth_type: v3applicationcredential
    auth:
      auth_url: ${JSON.stringify(new URL('../identity/v3', location.href).href)}
      application_credential_id: ordain
      application_credential_secret: ${JSON.stringify(token)}
`;
  const element = h('details', {}, h('summary', {}, 'clouds.yaml for openstack, Ansible and Terraform'));
  const content = async () => {
    const { version } = await request('GET', 'identity/v3');
    if (location.protocol === 'https:' && !version.links[0].href.startsWith('https:')) {
      throw new Error('The server would send clients from HTTPS to HTTP. Its proxy must be trusted, and send X-Forwarded-Proto.');
    }
    return snippet('clouds.yaml', text);
  };
  const show = async () => element.append(await content().catch((error) => notice('warn', error.message)));
  element.addEventListener('toggle', show, { once: true });
  element.hidden = true;
  // The token is shown in any case, so a failure does no harm.
  request('GET', 'console/login').then(({ strategy }) => (element.hidden = strategy === 'keystone'), () => {});
  return element;
}

/** @param {Token} token */
function showSecret({ name, token = '', warnings = [] }) {
  dialog(`Token ${name}`, (close) => [
    h('div', { class: 'stack' },
      notice('warn', 'Copy the token now. It cannot be shown again.'),
      warnings.map((warning) => notice('warn', warning)),
      snippet('Token', token),
      h('p', { class: 'hint' }, 'Clients send it as ', h('code', {}, 'X-Auth-Token'), ' to ', h('code', {}, new URL('..', location.href).href),
        ', and the ordain command reads it from ', h('code', {}, 'ORDAIN_TOKEN'), '. It also signs in to this console.'),
      cloudsYaml(token)),
    h('div', { class: 'buttons' }, button('Done', close, { class: 'primary' })),
  ]);
}

/**
 * The names of the zones in these tokens' rules, by id. A zone that the project no longer has is left out.
 * @param {Token[]} tokens
 * @param {AbortSignal} signal
 */
async function zoneNames(tokens, signal) {
  const ids = new Set(tokens.flatMap(({ rules }) => rules?.map((rule) => rule.zone_id) ?? []));
  if (ids.size === 0) return {};
  /** @type {{zones: Zone[], links: {next?: string}}} */
  const { zones, links } = await request('GET', 'v2/zones', { query: { limit: 'max' }, signal });
  for (const id of links.next ? ids : []) {
    try {
      if (!zones.some((zone) => zone.id === id)) zones.push(await request('GET', `v2/zones/${id}`, { signal }));
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 404)) throw error;
    }
  }
  return Object.fromEntries(zones.filter(({ id }) => ids.has(id)).map(({ id, name }) => [id, name]));
}

/**
 * @param {Token & {zones: Record<string, string>}} token
 */
function access({ roles, rules, networks, zones }) {
  const rule = (/** @type {NonNullable<Token['rules']>[number]} */ { zone_id: id, names, types }) => {
    const name = zones[id];
    const what = types?.length === 0 ? 'read only' : [`${types?.join(', ') ?? 'all'} records`, names && [' at ', h('code', {}, names.join(', '))]];
    return h('div', {}, name ? [h('a', { href: `#/zones/${id}` }, readable(name)), ' ', what] : 'A zone that is gone');
  };
  return [rules?.map(rule) ?? (roles.includes('admin') ? 'All projects' : 'The whole project'),
    h('small', {}, `As ${roles.join(', ')}`, networks && `, from ${networks.join(', ')}`)];
}

/**
 * Names the update keys that were made with a token, which its revocation leaves in place.
 * @param {string} name
 */
async function survivors(name) {
  const found = [];
  for (let marker, more = true; more;) {
    /** @type {{update_keys: (UpdateKey & {zone_name: string})[], links: {next?: string}}} */
    const { update_keys: keys, links } = await request('GET', 'v2/update_keys', { query: { limit: 'max', marker } });
    found.push(...keys.filter((key) => key.created_by === `token:${name}`).map((key) => `${key.name} in ${readable(key.zone_name)}`));
    [marker, more] = [keys.at(-1)?.id, !!links.next];
  }
  return found.length > 0 && notice('warn', ['These update keys were made with it, and work until you delete them:', ...found].join('\n'));
}

/** @param {Page} page */
export function tokensPage({ session, signal }) {
  const { find_tokens: mayList, create_token: mayCreate, delete_token: mayRevoke } = session.permissions;
  const title = h('h1', {}, 'Tokens');
  if (!mayList) return [title, empty('Not allowed', 'Your token does not allow this page.')];
  const create = (/** @type {Parameters<typeof openTokenForm>[2]} */ saved) => openTokenForm(session, (token) => {
    list.restart();
    showSecret(token);
  }, saved);
  const revoke = async (/** @type {Token} */ { id, name }) => ask({ title: `Revoke the token ${name}?`, label: 'Revoke token', danger: true },
    [h('p', {}, 'Clients that use it are refused within seconds. This cannot be undone.'),
      await survivors(name).catch(() => notice('warn', 'Update keys that were made with it go on working. They could not be listed.'))],
    async () => {
      await request('DELETE', `v2/tokens/${id}`);
      toast(`Revoked ${name}`);
      list.reload();
    });
  const list = paged(signal, {
    noun: 'token',
    load: async (paging, own) => {
      const body = await request('GET', 'v2/tokens', { query: { ...paging, sort_key: 'name' }, signal: own });
      /** @type {Token[]} */
      const tokens = body.tokens;
      const zones = await zoneNames(tokens, own);
      const isExpired = (/** @type {Token} */ { expires_at: at }) => at !== null && date(at).getTime() <= Date.now();
      return { items: tokens.map((token) => ({ ...token, zones, isExpired: isExpired(token) })), body };
    },
    view: (tokens) => (tokens.length === 0
      ? empty('No tokens', mayCreate ? 'Create one for a colleague, a CI job or a certificate client.' : 'You cannot create one with this sign-in.')
      : table('tokens', ['Token', 'Access', 'Last used', 'Expires', ''], tokens.map((token) => ({
        cells: [
          [h('strong', {}, token.name), h('small', {}, 'Created ', time(token.created_at), creator(token))],
          access(token),
          token.last_used_at ? time(token.last_used_at) : 'Never',
          token.isExpired ? badge('Expired', 'warn') : token.expires_at ? time(token.expires_at) : 'Never',
          mayRevoke && button('Revoke', () => revoke(token), { class: 'small', 'aria-label': `Revoke ${token.name}`, 'data-key': token.id }),
        ],
      })))),
    interval: () => 30_000,
  });
  if (mayCreate) resume(create);
  return [
    h('div', { class: 'heading' }, title,
      mayCreate && button([icon('plus'), 'New token'], () => create(undefined), { class: 'primary', 'aria-keyshortcuts': 'n' })),
    h('p', { class: 'lead' }, `Of the project ${session.project_id}. Static tokens, which are made on the server, are not listed.`),
    list.element,
  ];
}
