// The list of zones, the search for zones and records, and the form for a new zone.

/** @import {Page, Recordset, Zone} from '../../types.js' */
import { request } from '../lib/api.js';
import { h, icon } from '../lib/dom.js';
import { absolute, pattern, time, words } from '../lib/format.js';
import { live, paged, searchBox } from '../lib/live.js';
import { ask, badge, button, empty, field, input, section, select, statusBadge, table } from '../lib/ui.js';
import { undelete } from './deleted.js';
import { acceptDrops, importFile } from './import.js';

const MAX_FOUND_RECORDS = 20;

function createZone() {
  const name = input({ required: true, autofocus: true, placeholder: 'example.org' });
  const type = select([['PRIMARY', 'Primary: edit its records here'], ['SECONDARY', 'Secondary: copy it from other servers']], '');
  const [email, masters] = [input({ type: 'email' }), input({ placeholder: '192.0.2.1, 192.0.2.2:5353' })];
  const description = input({ maxlength: 160 });
  const emailField = field('Contact email', email, 'Published in the SOA record.');
  const mastersField = field('Masters', masters, 'The servers to transfer the zone from.');
  const update = () => {
    emailField.hidden = email.disabled = masters.required = type.value === 'SECONDARY';
    mastersField.hidden = !emailField.hidden;
    email.placeholder = `hostmaster@${absolute(name.value.trim() || name.placeholder).slice(0, -1)}`;
  };
  name.addEventListener('input', update);
  type.addEventListener('change', update);
  update();
  const fields = [field('Name', name), field('Type', type), emailField, mastersField, field('Description', description)];
  ask({ title: 'New zone', label: 'Create zone' }, fields, async () => {
    const own = type.value === 'PRIMARY' ? { email: email.value || email.placeholder } : { masters: words(masters.value) };
    const body = { name: absolute(name.value), type: type.value, description: description.value || null, ...own };
    location.hash = `#/zones/${(await request('POST', 'v2/zones', { body })).id}`;
  });
}

/**
 * @param {Zone[]} zones
 * @param {boolean} withProject
 */
function zoneTable(zones, withProject) {
  return table('zones', ['Zone', 'Status', withProject ? 'Project' : 'Type', 'Serial', 'Changed'], zones.map((zone) => ({
    cells: [
      [h('a', { href: `#/zones/${zone.id}`, 'data-key': zone.id }, zone.name), h('small', {}, zone.description)],
      h('div', { class: 'row' },
        zone.action === 'DELETE' && zone.status === 'PENDING' ? badge('Deleting', 'busy') : statusBadge(zone.status),
        zone.action === 'DELETE' && button('Undelete', () => undelete(zone, withProject),
          { class: 'quiet small', 'aria-label': `Undelete ${zone.name}`, 'data-key': `undelete ${zone.id}` })),
      withProject ? zone.project_id : zone.type.charAt(0) + zone.type.slice(1).toLowerCase(),
      h('code', {}, zone.serial),
      time(zone.updated_at ?? zone.created_at),
    ],
  })));
}

/** @param {Recordset[]} found */
function foundRecords(found) {
  const link = (/** @type {Recordset} */ set) => `#/zones/${set.zone_id}/records?q=${encodeURIComponent(set.name)}`;
  const rows = found.slice(0, MAX_FOUND_RECORDS).map((set) => ({
    cells: [
      h('a', { href: link(set) }, set.name),
      h('span', { class: 'type' }, set.type),
      set.records.map((record) => h('code', { class: 'line' }, record)),
    ],
  }));
  return section('Matching records',
    table('found', ['Name', 'Type', 'Value'], rows),
    found.length > MAX_FOUND_RECORDS && h('p', { class: 'pager' }, 'There are more. Type on to narrow the search.'));
}

/** @param {Page} page */
export function zonesPage({ session, query, signal }) {
  const restart = () => Promise.all([zones.restart(), records.reload(false)]);
  const search = searchBox('Search zones and records', query, restart);
  const all = h('input', { type: 'checkbox', checked: session.is_admin && !!sessionStorage.getItem('all-projects') });
  all.addEventListener('change', () => {
    sessionStorage.setItem('all-projects', all.checked ? 'true' : '');
    restart();
  });
  const nothing = (/** @type {string} */ text) => {
    if (!text) {
      return empty('No zones yet', 'Create a zone, or drop a zone file on this page to import it.',
        button('Create your first zone', createZone, { class: 'primary' }));
    }
    if (text.includes('*')) return empty('No zone matches', `No zone’s name matches “${text}”.`);
    return empty('No zone matches', `No zone’s name starts with “${text}”.`,
      button('Search anywhere in the name', () => search.set(`*${text}*`)));
  };
  const zones = paged(signal, {
    noun: 'zone',
    load: async (page, own) => {
      const filter = { ...page, sort_key: 'name', name: pattern(search.text()) };
      const body = await request('GET', 'v2/zones', { query: filter, allProjects: all.checked, signal: own });
      return { items: /** @type {Zone[]} */ (body.zones), body };
    },
    view: (items) => (items.length > 0 ? zoneTable(items, all.checked) : nothing(search.text())),
    interval: (items) => (items.some((zone) => zone.status === 'PENDING') ? 2000 : 30_000),
  });
  const records = live(signal, async (own) => {
    const text = search.text();
    if (text.length < 2) return [];
    const filter = /^(\d+\.){3}\d+$|:/.test(text) ? { data: text } : { name: pattern(text) };
    const options = { query: { ...filter, sort_key: 'name', limit: MAX_FOUND_RECORDS + 1 }, allProjects: all.checked };
    return /** @type {Recordset[]} */ ((await request('GET', 'v2/recordsets', { ...options, signal: own })).recordsets);
  }, (found) => found.length > 0 && foundRecords(found));
  acceptDrops(signal, importFile);
  return [
    h('div', { class: 'heading' },
      h('h1', {}, 'Zones'),
      h('a', { class: 'button', href: '#/import' }, icon('upload'), 'Import'),
      button([icon('plus'), 'New zone'], createZone, { class: 'primary', 'aria-keyshortcuts': 'n' })),
    h('div', { class: 'toolbar' }, search.element, session.is_admin && h('label', { class: 'check' }, all, 'All projects'),
      h('a', { href: '#/deleted' }, 'Deleted zones')),
    zones.element,
    records.element,
  ];
}
