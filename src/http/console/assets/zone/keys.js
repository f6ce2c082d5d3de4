// Keys for dynamic updates, with examples for certbot and nsupdate.

/** @import {UpdateKey, Zone, ZonePage} from '../../types.js' */
import { request } from '../lib/api.js';
import { completePatterns } from '../lib/complete.js';
import { fill, h, icon } from '../lib/dom.js';
import { creator, isWithin, time, words } from '../lib/format.js';
import { live } from '../lib/live.js';
import { keepOnExpiry, restore, resume, valuesOf } from '../lib/resume.js';
import { isReverse } from '../lib/reverse.js';
import { ask, button, dialog, empty, field, iconButton, input, notice, snippet, table } from '../lib/ui.js';
import { matches } from './access.js';
import { TYPES } from './record-types.js';

const CHALLENGE = '_acme-challenge.';

/** @param {string} text */
const shellQuoted = (text) => `'${text.replaceAll("'", "'\\''")}'`;

/**
 * Names in the zone that a key may change: one for each of its patterns that has an obvious example.
 * @param {UpdateKey} key
 * @param {string} zone
 */
function exampleNames({ names }, zone) {
  const label = isReverse(zone) ? '1' : 'test';
  if (!names) return [`${label}.${zone}`];
  return names.flatMap((pattern) => {
    // A final star also stands for the zone's name.
    const endings = pattern.endsWith('*') ? [pattern.endsWith('.*') ? zone : `${label}.${zone}`, ''].map((ending) => pattern.slice(0, -1) + ending) : [pattern];
    const candidates = endings.map((text) => text.replace(/(?<!\\)\*/g, label).replaceAll('\\*', '*'));
    return candidates.find((name) => isWithin(name, zone) && matches(pattern, name)) ?? [];
  });
}

/**
 * The name at which a key can answer a certificate challenge, if there is one.
 * @param {UpdateKey} key
 * @param {string} zone
 */
function challengeName(key, zone) {
  if (isReverse(zone) || !(key.types?.includes('TXT') ?? true)) return undefined;
  const isAllowed = (/** @type {string} */ name) => key.names?.some((pattern) => matches(pattern, name)) ?? true;
  return [CHALLENGE + zone, ...exampleNames(key, zone)].find((name) => name.startsWith(CHALLENGE) && isAllowed(name));
}

/**
 * A record that a key may add, as nsupdate takes it. Capitals stand for what has no example.
 * @param {UpdateKey} key
 * @param {string} zone
 */
function exampleRecord(key, zone) {
  const challenge = challengeName(key, zone);
  if (challenge) return `${challenge} 60 TXT "test"`;
  const type = key.types?.[0] ?? (isReverse(zone) ? 'PTR' : 'TXT');
  const value = type === 'TXT' ? '"test"' : TYPES[type]?.[2] ?? 'VALUE';
  return `${exampleNames(key, zone)[0] ?? 'NAME'} 60 ${type} ${value}`;
}

/**
 * @param {ZonePage} page
 * @param {UpdateKey} key
 */
function showSecret({ session, zone }, key) {
  const domain = challengeName(key, zone.name)?.slice(CHALLENGE.length, -1);
  const host = input({ value: session.update_host ?? location.hostname.replace(/^\[|\]$/g, '') });
  const port = input({ type: 'number', min: 1, max: 65535, value: session.update_port ?? 53 });
  const [configuration, nsupdate] = [h('div'), h('div')];
  const draw = () => {
    fill(configuration, snippet('rfc2136.ini', [
      `dns_rfc2136_server = ${host.value}`,
      `dns_rfc2136_port = ${port.value}`,
      `dns_rfc2136_name = ${key.name}`,
      `dns_rfc2136_secret = ${key.secret}`,
      'dns_rfc2136_algorithm = HMAC-SHA256',
    ].join('\n')));
    fill(nsupdate, snippet(domain ? 'Or use nsupdate' : 'Example for nsupdate', [
      `nsupdate -y ${shellQuoted(`hmac-sha256:${key.name}:${key.secret}`)} <<'END'`,
      `server ${host.value} ${port.value}`,
      `zone ${zone.name}`,
      `update add ${exampleRecord(key, zone.name)}`,
      'send',
      'END',
    ].join('\n')));
  };
  draw();
  const certbot = (/** @type {string} */ name) => `certbot certonly --dns-rfc2136 --dns-rfc2136-credentials rfc2136.ini \\
  -d ${shellQuoted(name)} -d ${shellQuoted(`*.${name}`)}`;
  dialog(`Key ${key.name}`, (close) => [
    h('div', { class: 'stack' },
      notice('warn', 'Copy the secret now. It cannot be shown again.'),
      h('div', { class: 'pair uneven', oninput: draw },
        field('Server', host, 'The IP address at which the client reaches Ordain’s name server.'), field('Port', port)),
      domain && [configuration, snippet('Get a certificate', certbot(domain))],
      nsupdate),
    h('div', { class: 'buttons' }, button('Done', close, { class: 'primary' })),
  ], 'wide');
}

/** @param {string} name */
const canonical = (name) => name.toLowerCase().replace(/\.?$/, '.');

/**
 * Finds the id of a key in another zone of the same owner.
 * @param {ZonePage} page
 * @param {string} zoneName
 * @param {string} keyName
 */
async function findKey({ zone, allProjects }, zoneName, keyName) {
  /** @type {{zones: Zone[]}} */
  const { zones } = await request('GET', 'v2/zones', { query: { name: canonical(zoneName), limit: 'max' }, allProjects });
  const found = [];
  for (const other of zones.filter((one) => one.project_id === zone.project_id && canonical(one.name) === canonical(zoneName))) {
    /** @type {{update_keys: UpdateKey[]}} */
    const { update_keys: keys } = await request('GET', `v2/zones/${other.id}/update_keys`, { query: { limit: 'max' }, allProjects });
    found.push(...keys.filter((key) => canonical(key.name) === canonical(keyName)));
  }
  if (found.length > 1) throw new Error(`Several zones named ${zoneName} have a key ${keyName}. Choose one with “ordain zone update-key”.`);
  if (!found[0]) throw new Error(`This project has no zone ${zoneName} with a key ${keyName}.`);
  return found[0].id;
}

/** @param {ZonePage} page */
export function keysTab(page) {
  const { session: { permissions }, call, signal } = page;
  const create = (/** @type {Record<string, string>} */ saved = {}) => {
    const name = input({ required: true, autofocus: true, value: 'certbot' });
    const [names, types] = [input({ value: '_acme-challenge.*' }), input({ value: 'TXT' })];
    const other = input({});
    restore({ name, names, types, other }, saved);
    const opened = ask({ title: 'New update key', label: 'Create key' }, [
      field('Key name', name),
      field('Names it may change', names, 'Such as www, @ or *.dev; * matches anything. Empty allows all.'),
      field('Types it may change', types, 'Empty allows all. The defaults are just enough for certbot.'),
      field('Same secret as in zone', other, 'For a client with one key: another of your zones that has a key of this name. Empty makes a new secret.'),
    ], async (close) => {
      const limit = (/** @type {string} */ text, /** @type {string[]} */ items) => (text.trim() === '' ? null : items);
      const patterns = await completePatterns(page.zone.name, names.value);
      const body = { name: name.value.trim(), names: limit(names.value, patterns), types: limit(types.value, words(types.value.toUpperCase())) };
      const sameAs = other.value.trim() === '' ? undefined : await findKey(page, other.value.trim(), body.name);
      const key = await call('POST', '/update_keys', { body: { ...body, same_as: sameAs } });
      close();
      list.reload();
      if (key.secret) showSecret(page, key);
    });
    keepOnExpiry(opened, () => valuesOf({ name, names, types, other }));
  };
  const remove = (/** @type {UpdateKey} */ key) => ask({ title: `Delete the key ${key.name}?`, label: 'Delete key', danger: true },
    h('p', {}, 'Clients that use it can no longer update the zone.'), async () => {
      await call('DELETE', `/update_keys/${key.id}`);
      list.reload();
    });
  const view = (/** @type {{update_keys: UpdateKey[]}} */ { update_keys: keys }) => (keys.length === 0
    ? empty('No update keys', permissions.create_update_key && 'Create one to get certificates with certbot.')
    : table('keys', ['Key', 'Names', 'Types', 'Created', ''], keys.map((key) => ({
      cells: [
        key.name,
        key.names?.map((one) => h('code', { class: 'line' }, one)) ?? 'All',
        key.types?.join(', ') ?? 'All',
        [time(key.created_at), creator(key)],
        permissions.delete_update_key && iconButton('trash', `Delete ${key.name}`, () => remove(key)),
      ],
    }))));
  const list = live(signal, (own) => call('GET', '/update_keys', { query: { limit: 'max' }, signal: own }), view);
  if (permissions.create_update_key) resume(create);
  return [
    h('div', { class: 'toolbar' },
      h('p', { class: 'hint' }, 'A key lets certbot, a DHCP server or nsupdate change records over DNS (RFC 2136).'),
      permissions.create_update_key && button([icon('plus'), 'New key'], create, { class: 'primary', 'aria-keyshortcuts': 'n' })),
    list.element,
  ];
}
