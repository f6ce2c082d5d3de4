// The list of zones, the search for zones and records, and the forms for a new zone and a clone.

/** @import {Page, Session, Zone} from '../../types.js' */
/** @import {Child} from '../lib/dom.js' */
import { createZone } from '../lib/api.js';
import { completeZone } from '../lib/complete.js';
import { fill, h, icon } from '../lib/dom.js';
import { pattern, time, words } from '../lib/format.js';
import { asciiRemark, internationalFilter, readable } from '../lib/idn.js';
import { paged, searchBox } from '../lib/live.js';
import { naturally, pageOf, sortedPage } from '../lib/order.js';
import { keepOnExpiry, restore, resume, valuesOf } from '../lib/resume.js';
import { ask, badge, button, empty, field, input, select, table } from '../lib/ui.js';
import { isOfOtherProject, mayCreateZone } from '../zone/access.js';
import { dnssecBadge } from '../zone/dnssec.js';
import { healthBadges, listZones } from '../zone/health.js';
import { warningBadges } from '../zone/warnings.js';
import { undelete } from './deleted.js';
import { foundRecords } from './found.js';
import { acceptDrops, importFiles } from './import.js';
import { askAndReview } from './plans.js';
import { tickedZones } from './ticked.js';

const NETWORK_HINT = 'Or a network, such as 192.0.2.0/24, for its reverse zone.';

/** @param {Record<string, string>} [saved] What was typed before the session ended. */
function askForZone(saved) {
  const name = input({ required: true, autofocus: true, placeholder: 'example.org' });
  const type = select([['PRIMARY', 'Primary: edit its records here'], ['SECONDARY', 'Secondary: copy it from other servers']], '');
  const [email, masters] = [input({ type: 'email' }), input({ placeholder: '192.0.2.1, 192.0.2.2:5353' })];
  const description = input({ maxlength: 160 });
  const emailField = field('Contact email', email, 'Published in the SOA record.');
  const mastersField = field('Masters', masters, 'The servers to transfer the zone from.');
  const result = h('div', {}, NETWORK_HINT);
  restore({ name, type, email, masters, description }, saved);
  const update = async () => {
    emailField.hidden = email.disabled = masters.required = type.value === 'SECONDARY';
    mastersField.hidden = !emailField.hidden;
    const typed = name.value.trim();
    // The name may not be complete yet. Submitting it shows the error.
    const zone = await completeZone(typed || name.placeholder).catch(() => null);
    if (typed !== name.value.trim()) return;
    if (zone) email.placeholder = zone.email;
    fill(result, zone && !zone.name.startsWith(typed) ? h('code', {}, zone.name) : NETWORK_HINT);
  };
  name.addEventListener('input', update);
  type.addEventListener('change', update);
  update();
  const fields = [field('Name', name, result), field('Type', type), emailField, mastersField, field('Description', description)];
  const opened = ask({ title: 'New zone', label: 'Create zone' }, fields, async () => {
    const zone = await completeZone(name.value);
    const own = type.value === 'PRIMARY' ? { email: email.value || zone.email } : { masters: words(masters.value) };
    const body = { name: zone.name, type: type.value, description: description.value || null, ...own };
    location.hash = `#/zones/${(await createZone(body)).id}`;
  });
  keepOnExpiry(opened, () => valuesOf({ name, type, email, masters, description }));
}

/**
 * @param {Zone} source
 * @param {import('./ticked.js').Target} target
 */
export function cloneZone(source, target) {
  const typed = input({ required: true, autofocus: true, placeholder: 'example.org' });
  askAndReview(`Clone ${readable(source.name)}`, field('Name of the new zone', typed, 'It gets the same records, with their names and targets renamed.'), async () => {
    const { name, email } = await completeZone(typed.value);
    return { ...target, edit: { copy: { name } }, newZone: { name, email, ttl: source.ttl } };
  });
}

/**
 * @param {Zone[]} zones
 * @param {Session} session
 * @param {boolean} withProject
 * @param {{checkbox: (zone: Zone) => Child, warnings: ReturnType<typeof warningBadges>}} parts
 */
function zoneTable(zones, session, withProject, { checkbox, warnings }) {
  const kind = session.permissions.create_changeset ? 'zones selectable' : 'zones';
  return table(kind, ['Zone', 'Status', 'DNSSEC', ...(withProject ? ['Project'] : []), 'Changed'], zones.map((zone) => ({
    cells: [
      [checkbox(zone), h('a', { href: `#/zones/${zone.id}`, 'data-key': zone.id }, readable(zone.name)),
        zone.type === 'SECONDARY' && [' ', h('span', { class: 'type' }, 'Secondary')],
        isOfOtherProject(session, zone) && [' ', badge('Other project')], asciiRemark(zone.name), h('small', {}, zone.description)],
      h('div', { class: 'row' },
        zone.action === 'DELETE' && zone.status === 'PENDING' ? badge('Deleting', 'busy') : healthBadges(zone.status, zone.health),
        zone.type === 'PRIMARY' && zone.action !== 'DELETE' && warnings(zone, withProject),
        zone.action === 'DELETE' && session.permissions.undelete_zone && button('Undelete', () => undelete(zone, withProject),
          { class: 'quiet small', 'aria-label': `Undelete ${zone.name}`, 'data-key': `undelete ${zone.id}` })),
      // A secondary zone is served as its masters sign it.
      zone.dnssec && zone.type === 'PRIMARY' && (zone.dnssec.has_error ? badge('Signing fails', 'bad') : dnssecBadge(zone.dnssec.state)),
      ...(withProject ? [zone.project_id] : []),
      time(zone.updated_at ?? zone.created_at),
    ],
  })));
}

/** @param {Page} page */
export function zonesPage({ session, query, signal }) {
  const { permissions } = session;
  /** @type {() => unknown} */
  const restart = () => Promise.all([zones.restart(), records.restart()]);
  const search = searchBox('Search zones and records', query, restart);
  const all = h('input', { type: 'checkbox', checked: session.is_admin && !!sessionStorage.getItem('all-projects') });
  all.addEventListener('change', () => {
    sessionStorage.setItem('all-projects', all.checked ? 'true' : '');
    ticked.clear();
    restart();
  });
  const nothing = (/** @type {string} */ text) => {
    if (!text) {
      if (!mayCreateZone(session)) return empty('No zones', `Your token sees none in the project ${session.project_id}.`);
      return empty('No zones yet', 'Create a zone, or drop zone files on this page to import them.',
        button('Create your first zone', askForZone, { class: 'primary' }));
    }
    return empty('No zone matches', `No zone’s name ${text.includes('*') ? 'matches' : 'contains'} “${text}”.`);
  };
  const get = (/** @type {object} */ paging, own = signal, name = pattern(search.text())) =>
    listZones({ ...paging, sort_key: 'name', name }, { allProjects: all.checked, signal: own });
  // The API knows only the xn-- forms, which do not contain a part of a label. So those zones are filtered here, if they fit one page.
  const international = async (own = signal) => {
    const matches = internationalFilter(search.text());
    if (!matches) return null;
    /** @type {{zones: Zone[], links: {next?: string}}} */
    const body = await get({ limit: 'max' }, own, '*xn--*');
    return body.links.next ? null : body.zones.filter(({ name }) => matches(name));
  };
  const loadAll = async () => {
    const matching = await international();
    if (matching) return matching;
    /** @type {Zone[]} */
    const found = [];
    for (;;) {
      const body = await get({ limit: 'max', marker: found.at(-1)?.id });
      found.push(...body.zones);
      if (!body.links.next) return found;
    }
  };
  /** @type {ReturnType<typeof tickedZones>} */
  const ticked = tickedZones(session, { loadAll, allProjects: () => all.checked, redraw: () => zones.redraw(), reload: restart, clone: cloneZone });
  const parts = { checkbox: ticked.checkbox, warnings: warningBadges(signal) };
  /** @type {(one: Zone, other: Zone) => number} */
  const byName = (one, other) => naturally(readable(one.name), readable(other.name));
  const zones = paged(signal, {
    noun: 'zone',
    load: async (page, own) => {
      const matching = await international(own);
      return matching ? pageOf(matching.toSorted(byName), page) : sortedPage((paging) => get(paging, own), 'zones', page, byName);
    },
    view: (items) => (items.length > 0 ? zoneTable(items, session, all.checked, parts) : nothing(search.text())),
    interval: (items) => (items.some((zone) => zone.status === 'PENDING') ? 2000 : 30_000),
  });
  const records = foundRecords(session, signal, () => ({ text: search.text(), allProjects: all.checked }));
  if (permissions.create_zone_import) acceptDrops(signal, importFiles);
  if (mayCreateZone(session)) resume(askForZone);
  return [
    h('div', { class: 'heading' },
      h('h1', {}, 'Zones'),
      permissions.create_zone_import && h('a', { class: 'button', href: '#/import' }, icon('upload'), 'Import'),
      mayCreateZone(session) && button([icon('plus'), 'New zone'], askForZone, { class: 'primary', 'aria-keyshortcuts': 'n' })),
    h('div', { class: 'toolbar' }, search.element, session.is_admin && h('label', { class: 'check' }, all, 'All projects'),
      permissions.undelete_zone && h('a', { href: '#/deleted' }, 'Deleted zones'),
      permissions.get_quotas && h('a', { href: '#/quotas' }, 'Quotas')),
    !mayCreateZone(session) && h('p', { class: 'hint scope' }, 'Your token may not create zones.'),
    zones.element,
    records.element,
    ticked.bar,
  ];
}
