// The admins' overview: findings, name servers, zones in ERROR, the last backup, queries, activity, services and the coordinator.

/** @import {Cluster, Overview, Page, ServerLag, Service, SetupReport} from '../../types.js' */
/** @import {Child} from '../lib/dom.js' */
import { request } from '../lib/api.js';
import { h, svg } from '../lib/dom.js';
import { address, count, duration, number, time } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { live } from '../lib/live.js';
import { badge, empty, notice, section, statusBadge, table } from '../lib/ui.js';
import { charts } from './charts.js';
import { queriesChart } from './queries.js';

const POLL_MILLISECONDS = 3000;
/** A change normally arrives within this time, so a smaller lag is not flagged. */
const NORMAL_LAG_SECONDS = 5;
const COLOURS = 6;

/** @param {ServerLag} server */
const hasTrouble = (server) => server.error !== null || server.lag_seconds > NORMAL_LAG_SECONDS;

/** @param {ServerLag} server */
function serverState(server) {
  if (hasTrouble(server)) return [badge(server.zones_behind > 0 ? 'Lagging' : 'Failing', 'bad'), h('small', {}, server.error)];
  return server.zones_behind > 0 ? badge('Updating', 'busy') : badge('Current', 'good');
}

/**
 * The findings. If they cannot be loaded, that is one itself, so that the page is never green without them.
 * @param {AbortSignal} signal
 * @returns {Promise<SetupReport>}
 */
const loadFindings = (signal) => request('GET', 'v2/status/findings', { signal }).catch(
  (error) => ({ findings: [{ check: 'health', problem: `The findings cannot be loaded: ${error.message}`, fix: 'run `ordain doctor`' }] }));

/** @param {SetupReport['last_backup']} backup Undefined if the API has not said. */
const backupView = (backup) => backup !== undefined && h('p', { class: 'hint backup' },
  backup ? ['Last backup: ', time(backup.at), ', to ', h('code', {}, backup.place)] : 'No backup is recorded.');

/**
 * One row for each reason, since a failing server is the reason for all its zones.
 * @param {Overview['error_zones']} zones
 */
function errorTable(zones) {
  const general = (/** @type {(typeof zones)[number]} */ zone) => zone.reason.replaceAll(zone.name, 'the zone').replace(/serial \d+/g, 'serial …');
  return table('errors', ['Reason', 'Zones'], [...new Set(zones.map(general))].map((reason) => {
    const own = zones.filter((zone) => general(zone) === reason);
    const links = own.map(({ id, name, project_id: project }) =>
      h('a', { href: `#/zones/${id}`, title: `Project ${project}`, 'data-key': id }, readable(name)));
    return { cells: [own.length === 1 ? own[0]?.reason : reason, h('div', { class: 'row' }, links)] };
  }));
}

/** @param {[Overview, SetupReport]} status */
function overview([{ pools, error_count: errorCount, error_zones: errorZones }, { findings, last_backup: backup }]) {
  const troubled = pools.flatMap((pool) => pool.nameservers).filter(hasTrouble).length;
  const problems = [findings.length > 0 && count(findings.length, 'finding'),
    troubled > 0 && `${count(troubled, 'name server')} failing or lagging`, errorCount > 0 && `${count(errorCount, 'zone')} in ERROR`];
  const servers = pools.flatMap(({ name, nameservers }) => {
    if (nameservers.length === 0) return [{ cells: ['None', name, badge('No name servers', 'warn'), '–', '–'] }];
    return nameservers.map((server) => /** @type {{cells: Child[]}} */ ({
      cells: [h('code', {}, address(server)), name, serverState(server), number(server.zones_behind),
        server.zones_behind > 0 ? duration(server.lag_seconds) : '–'],
    }));
  });
  return [
    problems.some(Boolean)
      ? notice(troubled + errorCount > 0 ? 'bad' : 'warn', `${problems.filter(Boolean).join(', ')}.`)
      : notice('good', 'No name server lags, no zone is in ERROR, and the processes agree.'),
    backupView(backup),
    findings.length > 0 && section('Findings', table('findings', ['Check', 'Problem', 'Fix'],
      findings.map(({ check, problem, fix }) => ({ cells: [check, problem, fix] })))),
    section('Name servers', table('servers', ['Name server', 'Pool', 'State', 'Zones behind', 'Lag'], servers)),
    errorCount > 0 && section('Zones in ERROR',
      errorTable(errorZones),
      errorCount > errorZones.length && h('p', { class: 'pager' }, `And ${number(errorCount - errorZones.length)} more.`)),
  ];
}

/** @param {{service_statuses: Service[]}} list */
function services({ service_statuses: instances }) {
  if (instances.length === 0) return empty('No services', 'No instance has sent a heartbeat yet.');
  const order = (/** @type {Service} */ one) => `${Number(one.status === 'STOPPED')} ${one.service_name} ${one.hostname}`;
  return table('services', ['Service', 'Host', 'Status', 'Heartbeat'],
    instances.toSorted((a, b) => order(a).localeCompare(order(b))).map((one) => ({
      cells: [one.service_name, one.hostname, statusBadge(one.status), time(one.heartbeated_at)],
    })));
}

/** @param {Cluster} cluster */
function shards({ producers, shard_count: total }) {
  if (producers.length === 0) return notice('bad', 'No producer owns any shard, so periodic tasks do not run.');
  const map = svg('svg', { class: 'shards', viewBox: `0 0 ${total} 1`, preserveAspectRatio: 'none', 'aria-hidden': 'true' },
    producers.map(({ hostname, shards }, at) => shards.map(({ first, last }) =>
      svg('rect', { class: `colour${at % COLOURS}`, x: first, width: last - first + 1, height: 1 },
        svg('title', {}, `${hostname}: ${first}–${last}`)))));
  return [map, table('owners', ['Producer', 'Shards', 'Ranges'], producers.map(({ id, hostname, shards }, at) => ({
    cells: [
      h('span', { class: `swatch colour${at % COLOURS}`, title: id }, hostname),
      number(shards.reduce((sum, { first, last }) => sum + last - first + 1, 0)),
      h('code', {}, shards.map(({ first, last }) => `${first}–${last}`).join(', ')),
    ],
  })))];
}

/** @param {Cluster} cluster */
function coordinator(cluster) {
  const members = cluster.members.toSorted((a, b) => a.name.localeCompare(b.name)).map((member) => ({
    cells: [
      [member.name, h('small', {}, member.address)],
      member.role,
      member.reachable ? badge('Reachable', 'good') : badge('Unreachable', 'bad'),
      member.entries_behind === null ? '–' : number(member.entries_behind),
    ],
  }));
  return h('div', { class: 'stack tight' },
    cluster.error && notice('bad', `Raft: ${cluster.error}`),
    members.length > 0 && table('members', ['Raft member', 'Role', 'State', 'Behind'], members),
    shards({ ...cluster, producers: cluster.producers.toSorted((a, b) => a.id.localeCompare(b.id)) }),
    h('p', { class: 'hint' }, cluster.coordinator === 'solo'
      ? 'This producer coordinates itself; there is no Raft cluster.'
      : `Raft term ${cluster.term ?? 'unknown'}. “Behind” counts log entries.`));
}

/** @param {Page} page */
export function statusPage({ session, signal }) {
  const heading = h('div', { class: 'heading' }, h('h1', {}, 'Status'));
  if (!session.is_admin) return [heading, empty('For admins only', 'Your roles do not allow this page.')];
  /**
   * @param {string} path
   * @param {(data: any) => Child} view
   */
  const polled = (path, view) =>
    live(signal, (own) => request('GET', path, { signal: own }), view, () => POLL_MILLISECONDS).element;
  return [
    heading,
    live(signal, (own) => Promise.all([request('GET', 'v2/status/propagation', { signal: own }), loadFindings(own)]),
      overview, () => POLL_MILLISECONDS).element,
    h('div', { class: 'block' }, queriesChart(signal)),
    h('div', { class: 'block' }, charts(signal)),
    h('div', { class: 'pair' },
      section('Services', polled('v2/service_statuses?limit=max', services)),
      section('Coordinator', polled('v2/status/cluster', coordinator))),
  ];
}
