// The project's API tokens: their list, a new one's secret, renewal and revocation.

/** @import {Page, Token, TokenKey, Zone} from '../../types.js' */
import { ApiError, request } from '../lib/api.js';
import { h, icon } from '../lib/dom.js';
import { count, creator, date, time } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { paged } from '../lib/live.js';
import { resume } from '../lib/resume.js';
import { ask, badge, button, dialog, empty, field, input, notice, snippet, table, toast } from '../lib/ui.js';
import { expiryAfter, openTokenForm } from './token-form.js';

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
 * Names the keys that end with a token, and those that stay. It is empty if the token has made none.
 * @param {string} id
 */
async function keyNotices(id) {
  /** @type {{keys: TokenKey[], unlisted: number}} */
  const { keys, unlisted } = await request('GET', `v2/tokens/${id}/keys`);
  const line = (/** @type {TokenKey} */ { kind, name, zone_name: zone, zone_deleted: isDeleted }) =>
    `${kind === 'update' ? 'Update' : 'TSIG'} key ${name}${zone ? ` in ${isDeleted ? 'the deleted zone ' : ''}${readable(zone)}` : ''}`;
  const ending = keys.filter((key) => !key.in_use).map(line);
  const staying = keys.filter((key) => key.in_use).map(line);
  if (unlisted > 0) ending.push(`${count(unlisted, 'further key')}, which you cannot see here`);
  return [
    ending.length > 0 && notice('warn', ['These keys were made with it, and are deleted too:', ...ending].join('\n')),
    staying.length > 0 && notice('warn', ['These keys stay, because a pool or a secondary zone needs them. Give them new secrets:', ...staying].join('\n')),
  ].filter(Boolean);
}

/**
 * @param {Token} token
 * @param {() => unknown} revoked
 */
async function openRevocation({ id, name }, revoked) {
  const keys = await keyNotices(id).catch(() => [notice('warn', 'Any keys that were made with it are deleted too. They could not be listed.')]);
  const keep = h('input', { type: 'checkbox' });
  ask({ title: `Revoke the token ${name}?`, label: 'Revoke token', danger: true }, [
    h('p', {}, 'Clients that use it are refused within seconds. This cannot be undone.'),
    keys,
    keys.length > 0 && h('label', { class: 'check' }, keep, 'Keep the keys working'),
  ], async () => {
    await request('DELETE', `v2/tokens/${id}`, { query: { keep_keys: keep.checked ? 'true' : undefined } });
    toast(`Revoked ${name}`);
    revoked();
  });
}

/**
 * @param {Token & {zones: Record<string, string>}} old
 * @param {(token: Token) => unknown} created
 */
function openRenewal(old, created) {
  const days = input({ type: 'number', min: 1, max: 36_500, placeholder: 'As many as before' });
  ask({ title: `Renew the token ${old.name}?`, label: 'Renew token' }, [
    h('p', {}, 'The new token has the same limits. The old one works until it expires.'),
    h('div', {}, access(old)),
    field('Days until it expires', days, 'A token can be renewed in the last third of its lifetime.'),
  ], async (close) => {
    // The limits are left out, so that the server copies them, also those for a zone that is gone. The old token is read
    // first, because this request would make a token without limits if that one had been revoked meanwhile.
    await request('GET', `v2/tokens/${old.id}`);
    const token = await request('POST', 'v2/tokens', { body: { name: old.name, expires_at: expiryAfter(days.value) } });
    close();
    created(token);
  });
}

/** @param {Page} page */
export function tokensPage({ session, signal }) {
  const { find_tokens: mayList, create_token: mayCreate, delete_token: mayRevoke } = session.permissions;
  const title = h('h1', {}, 'Tokens');
  if (!mayList) return [title, empty('Not allowed', 'Your token does not allow this page.')];
  const created = (/** @type {Token} */ token) => {
    list.restart();
    showSecret(token);
  };
  const revoked = () => {
    list.reload();
  };
  const create = (/** @type {Parameters<typeof openTokenForm>[2]} */ saved) => openTokenForm(session, created, saved);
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
      ? empty('No tokens', mayCreate && 'Create one for a colleague, a CI job or a certificate client.')
      : table('tokens', ['Token', 'Access', 'Last used', 'Expires', ''], tokens.map((token) => ({
        cells: [
          [h('strong', {}, token.name), h('small', {}, 'Created ', time(token.created_at), creator(token))],
          access(token),
          token.last_used_at ? time(token.last_used_at) : 'Never',
          token.isExpired ? badge('Expired', 'warn') : [
            token.expires_at ? time(token.expires_at) : 'Never',
            !!token.renew_at && date(token.renew_at).getTime() <= Date.now() && [' ', badge('Expires soon', 'warn')],
          ],
          mayRevoke && h('div', { class: 'row' },
            mayCreate && token.expires_at !== null &&
              button('Renew', () => openRenewal(token, created), { class: 'small', 'aria-label': `Renew ${token.name}`, 'data-key': `renew ${token.id}` }),
            button('Revoke', () => openRevocation(token, revoked), { class: 'small', 'aria-label': `Revoke ${token.name}`, 'data-key': token.id })),
        ],
      })))),
    interval: () => 30_000,
  });
  if (mayCreate) resume(create);
  return [
    h('div', { class: 'heading' }, title,
      mayCreate && button([icon('plus'), 'New token'], () => create(undefined), { class: 'primary', 'aria-keyshortcuts': 'n' })),
    h('p', { class: 'lead' }, `Of the project ${session.project_id}. Static tokens, which are made on the server, are not listed.`),
    !mayCreate && h('p', { class: 'hint scope' }, 'Your token may not create or renew tokens.'),
    list.element,
  ];
}
