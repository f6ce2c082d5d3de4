// The deleted zones that have not been purged, and their undeletion.

/** @import {DeletedZone, Page} from '../../types.js' */
import { request } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { pattern, time } from '../lib/format.js';
import { asciiRemark, readable } from '../lib/idn.js';
import { paged, searchBox } from '../lib/live.js';
import { ask, button, empty, table, toast } from '../lib/ui.js';

/**
 * @param {{id: string, name: string}} zone
 * @param {boolean} allProjects
 */
export function undelete({ id, name }, allProjects) {
  ask({ title: `Undelete ${name}`, label: 'Undelete zone' }, [
    h('p', {}, 'The zone is served again, with its records and DNSSEC keys. Its update keys work again. Its shares do not come back.'),
  ], async () => {
    await request('POST', `v2/zones/${id}/tasks/undelete`, { allProjects });
    toast(`Undeleted ${name}`);
    location.hash = `#/zones/${id}`;
  });
}

/** @param {Page} page */
export function deletedPage({ session, query, signal }) {
  const allProjects = session.is_admin && !!sessionStorage.getItem('all-projects');
  const search = searchBox('Search deleted zones', query, () => zones.restart());
  const row = (/** @type {DeletedZone} */ zone) => ({
    cells: [
      [readable(zone.name), asciiRemark(zone.name), h('small', {}, zone.description)],
      allProjects ? zone.project_id : zone.type.charAt(0) + zone.type.slice(1).toLowerCase(),
      h('code', {}, zone.serial),
      time(zone.deleted_at),
      session.permissions.undelete_zone && button('Undelete', () => undelete(zone, allProjects),
        { class: 'small', 'aria-label': `Undelete ${zone.name}`, 'data-key': zone.id }),
    ],
  });
  const zones = paged(signal, {
    noun: 'deleted zone',
    load: async (page, own) => {
      const filter = { ...page, name: pattern(search.text()) };
      const body = await request('GET', 'v2/deleted_zones', { query: filter, allProjects, signal: own });
      return { items: /** @type {DeletedZone[]} */ (body.zones), body };
    },
    view: (items) => (items.length > 0
      ? table('zones', ['Zone', allProjects ? 'Project' : 'Type', 'Serial', 'Deleted', ''], items.map(row))
      : empty('No deleted zones found', 'A zone is listed here from when the name servers have dropped it until it is purged.')),
    interval: () => 5000,
  });
  return [
    h('a', { class: 'back', href: '#/zones' }, 'Zones'),
    h('div', { class: 'heading' }, h('h1', {}, 'Deleted zones')),
    h('div', { class: 'toolbar' }, search.element),
    zones.element,
  ];
}
