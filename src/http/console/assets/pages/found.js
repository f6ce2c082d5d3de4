// The records of all zones that match the search on the Zones page, and the replacement of the value that was found.

/** @import {Recordset, RecordMatch, Session, Zone} from '../../types.js' */
import { ApiError, request } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { count } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { live } from '../lib/live.js';
import { naturally } from '../lib/order.js';
import { filtersFor, isAddress, mentionsAddress } from '../lib/search.js';
import { button, section, table } from '../lib/ui.js';
import { replaceValue } from './ticked.js';

/**
 * @typedef {Pick<Recordset, 'zone_id' | 'zone_name' | 'name' | 'type' | 'records'> & {in_network?: boolean}} Found
 * @typedef {(path: string, query: Record<string, string | number | undefined>) => Promise<any>} Get
 */

const SHOWN_AT_FIRST = 100;
/** The API reads up to this many recordsets without counting that as a search. */
const MAX_SCANNED_UNASKED = 1000;
/** The search for an address reads 1000 recordsets with each request, and is no search for the API. */
const MAX_SCANNED_FOR_ADDRESS = 20_000;

/** @param {Found[]} found */
function foundTable(found) {
  const link = (/** @type {Found} */ set) => `#/zones/${set.zone_id}/records?q=${encodeURIComponent(set.name)}`;
  return table('found', ['Name', 'Type', 'Value'], found.map((set) => ({
    cells: [
      h('a', { href: link(set), title: set.name }, readable(set.name)),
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
 * The ids of the zones in which other projects can own recordsets, which a search of the project's own misses.
 * @param {Get} get
 */
async function sharedZones(get) {
  /** @type {string[]} */
  const ids = [];
  /** @type {string | undefined} */
  let marker;
  do {
    /** @type {{zones: Zone[], links: {next?: string}}} */
    const { zones, links } = await get('v2/zones', { limit: 'max', marker });
    ids.push(...zones.filter((zone) => zone.shared).map((zone) => zone.id));
    marker = links.next && zones.at(-1)?.id;
  } while (marker);
  return ids;
}

/**
 * @param {Get} get
 * @param {string} text
 * @param {boolean} isAsked Whether the user wants all values searched, however many there are.
 * @param {() => Promise<string[]>} shared
 */
async function find(get, text, isAsked, shared) {
  const { quick, thorough } = filtersFor(text);
  const total = thorough === null || isAsked ? 0 : (await get('v2/recordsets', { limit: 1 })).metadata?.total_count;
  const isThorough = thorough !== null && total <= MAX_SCANNED_UNASKED;
  const isExact = isThorough || (isAddress(text) && total <= MAX_SCANNED_FOR_ADDRESS);
  const zoneIds = await shared();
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
   * @type {string[] | undefined}
   */
  let sharedIds;
  const load = async (/** @type {AbortSignal} */ own) => {
    const { text, allProjects } = search();
    /** @type {Get} */
    const get = (path, query) => request('GET', path, { query, allProjects, signal: own });
    const shared = async () => (allProjects ? [] : (sharedIds ??= await sharedZones(get)));
    return text.length < 2 ? null : find(get, text, isAsked, shared);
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
    const replace = () => replaceValue({ zones, allProjects: search().allProjects, applied: () => region.reload() }, text);
    return (sets.length > 0 || hasMore || mayFindMore || isAsked) && section('Matching records',
      sets.length === 0 ? h('p', { class: 'hint' }, 'None found.') : [
        h('div', { class: 'toolbar' },
          h('p', { class: 'hint' }, `${count(sets.length, 'recordset')} in ${count(new Set(sets.map((set) => set.zone_id)).size, 'zone')}`),
          zones.length > 0 && session.permissions.create_changeset && button('Replace everywhere', replace)),
        foundTable(sets.slice(0, shown))],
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
