// The records of all zones that match the search on the Zones page.

/** @import {Recordset} from '../../types.js' */
import { request } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { readable } from '../lib/idn.js';
import { live } from '../lib/live.js';
import { canonicalIpv6, filtersFor, hasAddress } from '../lib/search.js';
import { button, section, table } from '../lib/ui.js';

const MAX_SHOWN = 20;
/** The API reads up to this many recordsets without counting that as a search. */
const MAX_SCANNED_UNASKED = 1000;

/** @param {Recordset[]} found */
function foundTable(found) {
  const link = (/** @type {Recordset} */ set) => `#/zones/${set.zone_id}/records?q=${encodeURIComponent(set.name)}`;
  return table('found', ['Name', 'Type', 'Value'], found.map((set) => ({
    cells: [
      h('a', { href: link(set), title: set.name }, readable(set.name)),
      h('span', { class: 'type' }, set.type),
      set.records.map((record) => h('code', { class: 'line' }, record)),
    ],
  })));
}

/**
 * @param {AbortSignal} signal
 * @param {() => {text: string, allProjects: boolean}} search
 */
export function foundRecords(signal, search) {
  let isAsked = false;
  const load = async (/** @type {AbortSignal} */ own) => {
    const { text, allProjects } = search();
    if (text.length < 2) return null;
    const get = (/** @type {Record<string, string | number | undefined>} */ query) =>
      request('GET', 'v2/recordsets', { query, allProjects, signal: own });
    const [{ quick, thorough }, address] = [filtersFor(text), canonicalIpv6(text)];
    const isThorough = thorough !== null && (isAsked || (await get({ limit: 1 })).metadata?.total_count <= MAX_SCANNED_UNASKED);
    /** @type {Map<string, Recordset>} */
    const found = new Map();
    let hasMore = false;
    // One after the other, since a project may run only one search at a time.
    for (const filter of isThorough ? thorough : quick) {
      const body = await get({ ...filter, sort_key: 'name', limit: address ? 'max' : MAX_SHOWN + 1 });
      hasMore ||= !!body.links.next;
      for (const set of /** @type {Recordset[]} */ (body.recordsets)) {
        // Every SOA record names a server and a contact, which is not what people look for.
        if (address ? hasAddress(set, address) : filter.name || set.type !== 'SOA') found.set(set.id, set);
      }
    }
    const sets = [...found.values()].slice(0, MAX_SHOWN);
    return { sets, hasMore: hasMore || found.size > MAX_SHOWN, mayFindMore: thorough !== null && !isThorough };
  };
  const searchAll = async () => {
    isAsked = true;
    await region.reload(false);
    region.element.querySelector('a')?.focus();
  };
  /** @param {Awaited<ReturnType<typeof load>>} result */
  const view = (result) => {
    if (!result) return null;
    const { sets, hasMore, mayFindMore } = result;
    return (sets.length > 0 || hasMore || mayFindMore || isAsked) && section('Matching records',
      sets.length > 0 ? foundTable(sets) : h('p', { class: 'hint' }, 'None found.'),
      hasMore && h('p', { class: 'pager' }, 'There are more. Type on to narrow the search.'),
      mayFindMore && h('div', { class: 'pager' },
        'Values were matched by their start and their usual spellings.', button('Search all values', searchAll)));
  };
  /** @type {{element: HTMLElement, reload: (keep?: boolean) => Promise<void>}} */
  const region = live(signal, load, view);
  const restart = () => {
    isAsked = false;
    return region.reload(false);
  };
  return { element: region.element, restart };
}
