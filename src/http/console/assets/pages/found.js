// The records of all zones that match the search on the Zones page, and the replacement of the value that was found.

/** @import {Recordset, RecordMatch, Session, Zone} from '../../types.js' */
import { ApiError, request } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { live } from '../lib/live.js';
import { naturally } from '../lib/order.js';
import { filtersFor, isAddress, mentionsAddress } from '../lib/search.js';
import { badge, button, section, table } from '../lib/ui.js';
import { isOfOtherProject } from '../zone/access.js';
import { replaceValue } from './ticked.js';

/**
 * @typedef {Pick<Recordset, 'zone_id' | 'zone_name' | 'name' | 'type' | 'records'> & {in_network?: boolean}} Found
 * @typedef {(path: string, query: Record<string, string | number | undefined>) => Promise<any>} Get
 * @typedef {{own: Set<string>, shared: string[]}} ProjectZones
 */

const SHOWN_AT_FIRST = 100;
/** The API reads up to this many recordsets without counting that as a search. */
const MAX_SCANNED_UNASKED = 1000;
/** The search for an address reads 1000 recordsets with each request, and is no search for the API. */
const MAX_SCANNED_FOR_ADDRESS = 20_000;

/**
 * @param {Found[]} found
 * @param {(zoneId: string) => boolean} isOwn
 */
function foundTable(found, isOwn) {
  const link = (/** @type {Found} */ set) => `#/zones/${set.zone_id}/records?q=${encodeURIComponent(set.name)}`;
  return table('found', ['Name', 'Type', 'Value'], found.map((set) => ({
    cells: [
      [h('a', { href: link(set), title: set.name }, readable(set.name)), !isOwn(set.zone_id) && [' ', badge('Other project')]],
      h('span', { class: 'type' }, set.type),
      [set.records.map((record) => h('code', { class: 'line' }, record)), set.in_network && h('small', {}, 'A network here contains the address.')],
    ],
  })));
}

/**
 * All records that have this address or host name. There are none if the API says that the text is neither.
 * @param {Get} get
 * @param {string} value
 * @param {string} [zoneId] Without it, the project's own recordsets are searched.
 */
async function exactMatches(get, value, zoneId) {
  /** @type {RecordMatch[]} */
  const all = [];
  /** @type {string | null | undefined} */
  let marker;
  while (marker !== null && /[.:]/.test(value)) {
    const page = await get('v2/record_matches', { value, marker, zone_id: zoneId }).catch((error) => {
      if (error instanceof ApiError && error.type === 'bad_request' && !marker) return { matches: [], marker: null };
      throw error;
    });
    all.push(...page.matches);
    marker = page.marker;
  }
  return all;
}

/**
 * The ids of the project's own zones, and of those in which other projects can own recordsets. A search of the
 * project's own recordsets misses those of others.
 * @param {Session} session
 * @param {AbortSignal} signal
 */
async function zonesOfProject(session, signal) {
  /** @type {ProjectZones} */
  const ids = { own: new Set(), shared: [] };
  /** @type {string | undefined} */
  let marker;
  do {
    /** @type {{zones: Zone[], links: {next?: string}}} */
    const { zones, links } = await request('GET', 'v2/zones', { query: { limit: 'max', marker }, signal });
    for (const zone of zones) {
      if (!isOfOtherProject(session, zone)) ids.own.add(zone.id);
      if (zone.shared) ids.shared.push(zone.id);
    }
    marker = links.next && zones.at(-1)?.id;
  } while (marker);
  return ids;
}

/**
 * @param {Get} get
 * @param {string} text
 * @param {boolean} isAsked Whether the user wants all values searched, however many there are.
 * @param {string[]} zoneIds The zones that are searched one by one.
 */
async function find(get, text, isAsked, zoneIds) {
  const { quick, thorough } = filtersFor(text);
  const total = thorough === null || isAsked ? 0 : (await get('v2/recordsets', { limit: 1 })).metadata?.total_count;
  const isThorough = thorough !== null && total <= MAX_SCANNED_UNASKED;
  const isExact = isThorough || (isAddress(text) && total <= MAX_SCANNED_FOR_ADDRESS);
  const matches = isExact ? (await exactMatches(get, text)).filter((match) => !zoneIds.includes(match.zone_id)) : [];
  for (const id of isExact ? zoneIds : []) matches.push(...await exactMatches(get, text, id));
  /** @type {Map<string, Found>} */
  const found = new Map();
  for (const match of matches) found.set(match.recordset_id, { ...match, records: [...(found.get(match.recordset_id)?.records ?? []), match.record] });
  let hasMore = false;
  // One after the other, since a project may run only one search at a time.
  for (const filter of isThorough ? thorough : quick) {
    for (const path of ['v2/recordsets', ...zoneIds.map((id) => `v2/zones/${id}/recordsets`)]) {
      const body = await get(path, { ...filter, sort_key: 'name', limit: isThorough ? 'max' : SHOWN_AT_FIRST });
      hasMore ||= !!body.links.next;
      for (const set of /** @type {Recordset[]} */ (body.recordsets)) {
        // Every SOA record names a server and a contact, which is not what people look for.
        const isMeant = isAddress(text) ? !found.has(set.id) && (!filter.type || mentionsAddress(set, text)) : filter.name || set.type !== 'SOA';
        if (isMeant) found.set(set.id, set);
      }
    }
  }
  const sets = [...found.values()].sort((one, other) => naturally(one.zone_name, other.zone_name) || naturally(one.name, other.name));
  const zones = [...new Map(matches.map(({ zone_id: id, zone_name: name }) => [id, { id, name }])).values()];
  zones.sort((one, other) => naturally(one.name, other.name));
  return { text, sets, zones, hasMore, isExact, mayFindMore: thorough !== null && !isThorough };
}

/**
 * @param {Session} session
 * @param {AbortSignal} signal
 * @param {() => {text: string, allProjects: boolean}} search
 */
export function foundRecords(session, signal, search) {
  let [isAsked, shown] = [false, SHOWN_AT_FIRST];
  /**
   * Read once for all searches of the page.
   * @type {ProjectZones | undefined}
   */
  let projectZones;
  /** @type {Set<string>} */
  const seenIds = new Set();
  const isOwn = (/** @type {string} */ id) => !!projectZones?.own.has(id);
  const load = async (/** @type {AbortSignal} */ own) => {
    const { text, allProjects } = search();
    /** @type {Get} */
    const get = (path, query) => request('GET', path, { query, allProjects, signal: own });
    if (text.length < 2) return null;
    projectZones ??= await zonesOfProject(session, own);
    const result = await find(get, text, isAsked, allProjects ? [] : projectZones.shared);
    // A zone that was created after the list was read must not pass for another project's.
    const unknown = result.sets.map((set) => set.zone_id).filter((id) => !isOwn(id) && !seenIds.has(id));
    if (unknown.length > 0) projectZones = await zonesOfProject(session, own);
    for (const id of unknown) seenIds.add(id);
    return result;
  };
  const searchAll = async () => {
    isAsked = true;
    await region.reload(false);
    region.element.querySelector('a')?.focus();
  };
  const showAll = () => {
    shown = Infinity;
    region.redraw();
  };
  /** @param {Awaited<ReturnType<typeof load>>} result */
  const view = (result) => {
    if (!result) return null;
    const { text, sets, zones, hasMore, isExact, mayFindMore } = result;
    // As with “Select all”, another project's zone is changed only if the user ticks it.
    const ownZones = zones.filter(({ id }) => isOwn(id));
    const leftOut = zones.length - ownZones.length;
    const mayReplace = session.permissions.create_changeset;
    const replace = () => replaceValue({ zones: ownZones, allProjects: search().allProjects, applied: () => region.reload() }, text);
    return (sets.length > 0 || hasMore || mayFindMore || isAsked) && section('Matching records',
      sets.length === 0 ? h('p', { class: 'hint' }, 'None found.') : [
        h('div', { class: 'toolbar' },
          h('p', { class: 'hint' }, `${count(sets.length, 'recordset')} in ${count(new Set(sets.map((set) => set.zone_id)).size, 'zone')}`),
          ownZones.length > 0 && mayReplace && button('Replace everywhere', replace)),
        leftOut > 0 && mayReplace &&
          h('p', { class: 'hint' }, `A replacement leaves out ${count(leftOut, 'zone')} of other projects. Tick each one that you mean in the list of zones.`),
        foundTable(sets.slice(0, shown), isOwn)],
      sets.length > shown && h('div', { class: 'pager' }, button(`Show ${count(sets.length - shown, 'more recordset')}`, showAll)),
      hasMore && h('p', { class: 'pager' }, 'There are more.', !mayFindMore && ' Type on to narrow the search.'),
      mayFindMore && h('div', { class: 'pager' },
        isExact ? 'Text other than SPF policies was not searched.' : 'Values were matched by their start and their usual spellings.',
        button('Search all values', searchAll)));
  };
  /** @type {{element: HTMLElement, reload: (keep?: boolean) => Promise<void>, redraw: () => unknown}} */
  const region = live(signal, load, view);
  const restart = () => {
    [isAsked, shown] = [false, SHOWN_AT_FIRST];
    return region.reload(false);
  };
  return { element: region.element, restart };
}
