// The page of one zone: its heading, its live state on each name server, and the tabs.

/** @import {Page, Propagation, ServerState, Zone, ZonePage} from '../../types.js' */
/** @import {Child} from '../lib/dom.js' */
import { ApiError, finished, request } from '../lib/api.js';
import { fill, h, icon } from '../lib/dom.js';
import { address, plainly } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { live } from '../lib/live.js';
import { button, empty, notice } from '../lib/ui.js';
import { acceptDrops, importFiles } from '../pages/import.js';
import { pasteRecords } from '../pages/ticked.js';
import { cloneZone } from '../pages/zones.js';
import { isOfOtherProject, mayCreateZone, mayEdit } from './access.js';
import { dnssecTab } from './dnssec.js';
import { healthBadges, zoneHealth } from './health.js';
import { historyTab } from './history.js';
import { keysTab } from './keys.js';
import { recordsTab } from './records.js';
import { settingsTab } from './settings.js';
import { hiddenInParent, zoneWarnings } from './warnings.js';

/** @type {{name: string, title: string, view: (page: ZonePage) => Child, needs?: string, primaryOnly?: boolean}[]} */
const TABS = [
  { name: 'records', title: 'Records', view: recordsTab },
  { name: 'history', title: 'History', view: historyTab, needs: 'find_zone_changes' },
  { name: 'dnssec', title: 'DNSSEC', view: dnssecTab, needs: 'get_zone_dnssec', primaryOnly: true },
  { name: 'keys', title: 'Update keys', view: keysTab, needs: 'find_update_keys', primaryOnly: true },
  { name: 'settings', title: 'Settings', view: settingsTab },
];

/** @type {Record<string, [permission: string, action: string]>} What each tab's controls need, so that their absence has a reason. */
const TAB_ACTIONS = {
  records: ['create_changeset', 'change the records of this zone'],
  history: ['rollback_zone', 'roll this zone back'],
  dnssec: ['update_zone_dnssec', 'change how this zone is signed'],
  keys: ['create_update_key', 'create keys for this zone'],
  settings: ['update_zone', 'change the settings of this zone'],
};

/**
 * @param {ZonePage} page
 * @param {string} tab
 */
function missingPermission({ session, zone }, tab) {
  const [permission = '', action] = TAB_ACTIONS[tab] ?? [];
  if (zone.type !== 'PRIMARY' && tab !== 'settings') return h('p', { class: 'hint scope' }, 'The records of a secondary zone are changed at its masters.');
  return !session.permissions[permission] && h('p', { class: 'hint scope' }, `Your token may not ${action}.`);
}

/** @param {ZonePage} page */
async function download({ zone, call, allProjects }) {
  const path = `v2/zones/tasks/exports/${(await call('POST', '/tasks/export')).id}`;
  try {
    const task = await finished(path, { allProjects });
    if (task.status !== 'COMPLETE') throw new Error(`The export failed: ${task.message}`);
    const href = URL.createObjectURL(await request('GET', `${path}/export`, { allProjects }));
    h('a', { href, download: `${zone.name}zone` }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  } finally {
    // The task is of no further use. If it cannot be deleted, it does no harm either.
    await request('DELETE', path, { allProjects }).catch(() => null);
  }
}

/**
 * @param {ServerState} server
 * @param {ServerState[]} all
 * @param {string} status The zone's.
 */
function serverChip(server, all, status) {
  const waiting = status === 'PENDING' && !server.error;
  const behind = { BEHIND: `has ${server.serial}`, AHEAD: `has ${server.serial}`, NO_ZONE: 'lacks the zone' }[server.state];
  const [tone, text] = server.state === 'CURRENT' && !server.error
    ? ['good', 'up to date']
    : [waiting ? 'busy' : server.error ? 'bad' : 'warn', behind ?? (server.error ? 'no answer' : 'not confirmed')];
  // Servers with one name, such as its IPv4 and its IPv6 address, also need their addresses.
  const isAmbiguous = all.filter(({ name }) => name === server.name).length > 1;
  const name = server.name && readable(server.name).slice(0, -1);
  return h('li', { class: `badge ${tone}`, title: [address(server), server.error].filter(Boolean).join(': ') },
    h('code', {}, !name ? address(server) : isAmbiguous ? `${name} ${address(server)}` : name), text);
}

/**
 * Says first which servers fail and which have the change, if there are both. The reason has the details.
 * @param {string} reason
 * @param {ServerState[]} servers
 */
function explanation(reason, servers) {
  const details = reason.charAt(0).toUpperCase() + reason.slice(1);
  const names = (/** @type {ServerState[]} */ some) =>
    [...new Set(some.map((one) => (one.name ? readable(one.name).slice(0, -1) : address(one))))].join(', ');
  const failing = names(servers.filter(({ error }) => error));
  const current = names(servers.filter(({ state, error }) => state === 'CURRENT' && !error));
  if (!failing || !current || failing === current) return details;
  return h('span', {}, `Your change has not reached ${failing}. It is served by ${current}.`, h('br', {}), h('small', {}, details));
}

/** @param {Propagation} propagation */
function propagationView({ status, serial, reason, nameservers, warnings }) {
  return [
    h('div', { class: 'propagation', role: 'status', 'aria-label': 'Propagation' },
      h('span', { class: 'desktop' }, 'Serial ', h('code', {}, serial)),
      h('ul', {}, nameservers.map((server) => serverChip(server, nameservers, status)))),
    reason && notice(status === 'ERROR' ? 'bad' : 'warn', explanation(plainly(reason), nameservers)),
    hiddenInParent(warnings),
  ];
}

const notFound = () => [
  h('h1', {}, 'Zone not found'),
  empty('This zone does not exist', 'It was deleted, or belongs to another project.',
    h('a', { class: 'button', href: '#/zones' }, 'Go to the zones')),
];

/**
 * @param {Page} page
 * @param {string} id
 * @param {string} tabName
 */
export async function zonePage(page, id, tabName) {
  const { signal } = page;
  /** @type {Zone | null} */
  const zone = await request('GET', `v2/zones/${id}`, { allProjects: page.session.is_admin, signal }).catch((error) => {
    if (error instanceof ApiError && error.status === 404) return null;
    throw error;
  });
  if (!zone) return notFound();
  const allProjects = page.session.is_admin && isOfOtherProject(page.session, zone);
  /** @type {Page['session']} With the permissions for this zone. */
  const session = await request('GET', 'v2/session', { query: { zone_id: id }, allProjects, signal });
  /** @type {ZonePage['call']} */
  const call = (method, path, options) => request(method, `v2/zones/${id}${path}`, { allProjects, ...options });
  /** @type {(() => void)[]} */
  const listeners = [];
  const status = h('span', { class: 'row' });
  const drawStatus = () => fill(status, healthBadges(zone.status, zone.health));
  drawStatus();
  let [seen, delay] = [`${zone.status} ${zone.serial}`, 100];

  const load = async (/** @type {AbortSignal} */ own) => {
    /** @type {Propagation} */
    const now = await call('GET', '/nameservers/status', { signal: own });
    if (seen !== `${now.status} ${now.serial}`) {
      [seen, zone.serial] = [`${now.status} ${now.serial}`, now.serial];
      zone.status = now.status;
      drawStatus();
      for (const listener of listeners) listener();
    }
    return now;
  };
  // Most changes arrive within milliseconds, so the first polls come quickly.
  const interval = (/** @type {Propagation} */ now) => (now.status === 'PENDING' ? (delay = Math.min(delay * 1.5, 1000)) : 4000);
  const propagation = live(signal, load, propagationView, interval);
  const changed = () => {
    [seen, delay] = ['', 100];
    propagation.reload();
  };
  /** @type {ZonePage} */
  const context = { ...page, session, zone, call, allProjects, changed, onChange: (listener) => void listeners.push(listener) };
  const tabs = TABS.filter(({ name, needs, primaryOnly }) =>
    (zone.type === 'PRIMARY' || !primaryOnly) && (!needs || session.permissions[needs]) && !(name === 'settings' && session.rules));
  if (mayEdit(context)) acceptDrops(signal, (files) => importFiles(files, id));
  const label = (/** @type {string} */ text) => h('span', { class: 'label-desktop' }, text);
  const current = tabs.find((tab) => tab.name === tabName);
  const about = [readable(zone.name) !== zone.name && zone.name, zone.description, zone.type === 'SECONDARY' && `Secondary of ${zone.masters.join(', ')}`,
    isOfOtherProject(session, zone) && `Project ${zone.project_id}`].filter(Boolean).join(' · ');
  const health = zoneHealth(context, (found) => {
    zone.health = found;
    drawStatus();
  });
  const target = { zones: [zone], allProjects, applied: changed };
  return [
    h('a', { class: 'back desktop', href: '#/zones' }, 'Zones'),
    h('div', { class: 'heading zone' },
      h('div', { class: 'row' }, h('h1', {}, readable(zone.name)), status),
      mayEdit(context) && button([icon('paste'), label('Paste records')], () => pasteRecords(target)),
      zone.type === 'PRIMARY' && mayCreateZone(page.session) && button([icon('copy'), label('Clone')], () => cloneZone(zone, target)),
      mayEdit(context) && h('a', { class: 'button', href: `#/import?zone=${id}` }, icon('upload'), label('Apply a file')),
      session.permissions.create_zone_export && button([icon('download'), label('Export')], () => download(context))),
    about ? h('p', { class: 'lead' }, about) : null,
    h('div', { class: 'state' }, propagation.element, health),
    zone.type === 'PRIMARY' ? zoneWarnings(context) : null,
    h('nav', { class: 'tabs', 'aria-label': 'Zone' }, tabs.map((tab) =>
      h('a', { href: `#/zones/${id}/${tab.name}`, 'aria-current': tab === current && 'page', 'data-key': tab.name }, tab.title))),
    current ? [missingPermission(context, current.name), current.view(context)] : empty('There is no such tab', 'Choose one above.'),
  ];
}
