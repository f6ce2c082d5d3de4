// Who changed what in all zones, and the undo of one change or edit.

/** @import {Change, Page, UserChange} from '../../types.js' */
import { alike, effects, grouped } from '../lib/alike.js';
import { diffs } from '../lib/diff.js';
import { isUndo, keysFilter, newEditId, pageOfChanges, undoId, zonesOfEdit } from '../lib/edits.js';
import { h, icon } from '../lib/dom.js';
import { author, count, pattern, shortened, time } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { paged, searchBox } from '../lib/live.js';
import { button, empty, input } from '../lib/ui.js';
import { isCoveredByRules } from '../zone/access.js';
import { likewise, reviewPlans } from './plans.js';

/**
 * Who did what, as in "ada added www A".
 * @param {Pick<Change, 'user_id' | 'recordsets' | 'zone_ttl'> & {event?: string}} change
 * @param {string} zone
 */
export function headline({ user_id: user, recordsets, event, zone_ttl: zoneTtl }, zone) {
  const [who, [first]] = [author(user ?? 'Ordain'), recordsets];
  // The TTL is also that of the SOA and NS records, which a zone's history may list with it.
  if (zoneTtl && recordsets.every(({ name, type }) => name === zone && ['SOA', 'NS'].includes(type))) return `${who} changed the zone’s TTL`;
  if (!first) return `${who} ${!event || event === 'settings' ? 'changed' : event} the zone`;
  const verb = recordsets.every((set) => !set.old) ? 'added' : recordsets.every((set) => !set.new) ? 'deleted' : 'changed';
  return `${who} ${verb} ${recordsets.length > 1 ? count(recordsets.length, 'recordset') : `${readable(shortened(first.name, zone))} ${first.type}`}`;
}

/**
 * The button that undoes a change, if the user may.
 * @param {{session: Page['session'], zone: {id: string, name: string}, allProjects: boolean, changed: () => unknown}} place
 * @param {Pick<Change, 'generation' | 'recordsets' | 'zone_ttl'>} change
 */
export function undoButton({ session, zone, allProjects, changed }, { generation, recordsets, zone_ttl: zoneTtl }) {
  const title = `Undo change ${generation} of ${readable(zone.name)}`;
  const undo = () =>
    reviewPlans({ title, zones: [zone], edit: { undo: { generation } }, editId: undoId(newEditId()), allProjects, applied: changed });
  const { permissions } = session;
  return permissions.create_changeset && (!zoneTtl || permissions.update_zone) && recordsets.every((set) => isCoveredByRules({ session, zone }, set)) &&
    button([icon('undo'), 'Undo'], undo, { class: 'small', 'data-key': `undo ${zone.id} ${generation}` });
}

/** @param {Pick<Change, 'recordsets' | 'shortened' | 'zone_ttl'>} change */
export const changeView = (change) => (change.shortened
  ? h('details', {}, h('summary', {}, 'Too large to show. It changes at least these recordsets.'),
    change.recordsets.map(({ name, type }) => `${readable(name)} ${type}`).join(', '), diffs([], change.zone_ttl))
  : diffs(change.recordsets, change.zone_ttl));

/**
 * The zones in which an edit can be undone, and a sentence for each of its other zones.
 * @param {Page['session']} session
 * @param {string} id
 * @param {boolean} allProjects
 */
async function zonesToUndo(session, id, allProjects) {
  const listed = await zonesOfEdit(id, allProjects);
  const all = session.is_admin && !allProjects ? await zonesOfEdit(id, true) : listed;
  const zones = listed.filter((zone) => !zone.isDeleted);
  const reached = new Set(zones.map((zone) => zone.id));
  const skipped = all.filter((zone) => !reached.has(zone.id)).map(({ name, isDeleted }) =>
    `${readable(name)} is skipped, because it ${isDeleted ? 'is deleted' : 'belongs to another project. Tick “All projects” to include it'}.`);
  return { zones, skipped };
}

/**
 * The changes of one edit as one entry.
 * @param {{session: Page['session'], allProjects: boolean, changed: () => unknown}} place
 * @param {string} id
 * @param {[UserChange, ...UserChange[]]} changes
 */
function editEntry({ session, allProjects, changed }, id, changes) {
  const [first] = changes;
  const undo = async () => reviewPlans({
    title: `Undo edit ${id}`, ...await zonesToUndo(session, id, allProjects), edit: { undo: { edit_id: id } }, editId: undoId(id), allProjects, applied: changed,
  });
  const mayUndo = (/** @type {UserChange} */ change) => !change.zone_deleted &&
    change.recordsets.every((set) => isCoveredByRules({ session, zone: { id: change.zone_id } }, set));
  const zoneView = (/** @type {UserChange} */ change) => h('div', { class: 'stack tight' }, h('div', {}, zoneLink(change)), changeView(change));
  const what = headline({ ...first, recordsets: changes.flatMap((change) => change.recordsets) }, first.zone_name);
  return h('li', {},
    h('div', { class: 'row' },
      h('div', {},
        h('strong', {}, changes.length > 1 ? `${what} in ${count(changes.length, 'zone')}` : what),
        h('span', { class: 'hint' }, time(first.created_at), ` · Edit ${id}`, isUndo(id) && ', an undo')),
      session.permissions.create_changeset && changes.some(mayUndo) &&
        button([icon('undo'), 'Undo'], undo, { class: 'small', 'data-key': `undo ${id}` })),
    h('div', { class: 'stack tight' },
      alike([...changes].reverse(), (change) => [change.zone_name, [effects(change.recordsets), change.zone_ttl]]).map(([one, ...others]) =>
        [zoneView(one), likewise(others.map((change) => change.zone_name), () => others.map(zoneView))])));
}

/** @param {UserChange} change */
function zoneLink({ zone_id: id, zone_name: name, zone_deleted: isDeleted }) {
  return isDeleted ? readable(name) : h('a', { href: `#/zones/${id}/history` }, readable(name));
}

/** @param {Page} page */
export function changesPage({ session, query, signal }) {
  /** @type {() => unknown} */
  const restart = () => list.restart();
  const search = searchBox('Search by a record’s name', query, restart);
  const user = input({ placeholder: 'User or token', 'aria-label': 'User or token', onchange: restart });
  const all = h('input', { type: 'checkbox', checked: session.is_admin && !!sessionStorage.getItem('all-projects'), onchange: restart });
  const keys = h('input', { type: 'checkbox', onchange: restart });
  const entry = (/** @type {[UserChange, ...UserChange[]]} */ group) => {
    const [change] = group;
    if (change.edit_id) return editEntry({ session, allProjects: all.checked, changed: restart }, change.edit_id, group);
    const zone = { id: change.zone_id, name: change.zone_name };
    return h('li', {},
      h('div', { class: 'row' },
        h('div', {},
          h('strong', {}, headline(change, zone.name)),
          zoneLink(change),
          h('span', { class: 'hint' }, time(change.created_at))),
        (change.event === 'records' || change.zone_ttl) && !change.zone_deleted &&
          undoButton({ session, zone, allProjects: all.checked, changed: restart }, change)),
      changeView(change));
  };
  // Clients choose an edit's id, so an entry joins only the changes of one author.
  const entries = (/** @type {UserChange[]} */ changes) =>
    grouped(changes, (one) => (one.edit_id ? `${one.edit_id} ${one.user_id}` : one)).map(entry);
  const nothing = () => (search.text() || user.value
    ? empty('No change matches', 'Try another name or user.')
    : empty('No changes', 'What users change in your zones appears here.'));
  const list = paged(signal, {
    noun: 'change',
    limit: 20,
    load: async (paging, own) => {
      const filter = { ...paging, name: pattern(search.text()), user: user.value.trim() };
      const query = { ...filter, ...keysFilter(keys.checked || !!filter.user) };
      const { changes, marker } = await pageOfChanges({ query, allProjects: all.checked, signal: own });
      return { items: changes, body: { links: { next: marker && `?marker=${marker}` } } };
    },
    view: (changes) => (changes.length === 0 ? nothing() : h('ol', { class: 'history' }, entries(changes))),
  });
  return [
    h('div', { class: 'heading' }, h('h1', {}, 'Changes')),
    h('div', { class: 'toolbar' }, search.element, user, h('label', { class: 'check' }, keys, 'Include update keys'),
      session.is_admin && h('label', { class: 'check' }, all, 'All projects')),
    list.element,
  ];
}
