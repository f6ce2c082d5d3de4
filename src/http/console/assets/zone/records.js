// The table of a zone's recordsets, with the draft's edits laid over it.

/** @import {Edit, Recordset, ZonePage} from '../../types.js' */
import { fill, h, icon } from '../lib/dom.js';
import { count, literal, pattern, shortened } from '../lib/format.js';
import { paged, searchBox } from '../lib/live.js';
import { ask, badge, button, empty, iconButton, select, statusBadge, table } from '../lib/ui.js';
import { Draft, keyOf } from './draft.js';
import { openEditor } from './editor.js';
import { TYPES } from './record-types.js';
import { openReview } from './review.js';

/**
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Edit} shown An edit of the draft, or a stored recordset as both `old` and `new`.
 */
function row(page, draft, shown) {
  const { zone } = page;
  const { name, type, old, new: now } = shown;
  const [content, isEdited, key] = [now ?? old, old !== now, keyOf(shown)];
  const label = `${shortened(name, zone.name)} ${type}`;
  const [state, tone] = !old ? ['New', 'good'] : !now ? ['To delete', 'bad'] : ['Edited', 'warn'];
  const isManaged = type === 'SOA' || (type === 'NS' && name.toLowerCase() === zone.name.toLowerCase());
  const actions = isManaged
    ? h('span', { class: 'managed', role: 'img', 'aria-label': 'Managed by Ordain', title: 'Managed by Ordain' }, icon('lock'))
    : [
      now && iconButton('edit', `Edit ${label}`, () => openEditor(page, draft, shown), `edit ${key}`),
      isEdited
        ? iconButton('undo', `Undo ${label}`, () => draft.replace(draft.without(shown)), key)
        : iconButton('trash', `Delete ${label}`, () => draft.put(shown, old, null), key),
    ];
  return {
    class: isEdited ? `edited ${tone}` : undefined,
    cells: [
      [h('code', { title: name }, shortened(name, zone.name)), ' ',
        isEdited ? badge(state, tone) : old && old.status !== 'ACTIVE' && statusBadge(old.status)],
      h('span', { class: 'type' }, type),
      content?.ttl ?? h('span', { class: 'hint', title: 'The zone’s TTL' }, zone.ttl),
      [content?.records.map((record) => h('code', { class: 'line' }, record)), h('small', {}, content?.description)],
      zone.type === 'PRIMARY' && actions,
    ],
  };
}

/**
 * @param {ZonePage} page
 * @param {Draft} draft
 */
function draftBar(page, draft) {
  const amount = count(draft.edits.length, 'change');
  const discard = () => ask({ title: `Discard ${amount}?`, label: 'Discard', danger: true },
    h('p', {}, 'The zone stays as it is.'), () => draft.replace([]));
  return draft.edits.length > 0 && h('div', {},
    h('span', {}, `${amount} not applied yet`),
    button('Discard', discard, { class: 'quiet' }),
    button('Review', () => openReview(page, draft), { class: 'primary', 'aria-keyshortcuts': 'r', 'data-key': 'review' }));
}

/** @param {ZonePage} page */
export function recordsTab(page) {
  const { zone, call, query, signal } = page;
  const bar = h('div', { class: 'draft', role: 'status' });
  const draft = new Draft(page, () => {
    list.redraw();
    fill(bar, draftBar(page, draft));
  });
  const restart = () => list.restart();
  const search = searchBox('Search records', query, restart);
  const within = select([['name', 'By name'], ['data', 'By value']], null, { 'aria-label': 'Search by', onchange: restart });
  const types = [...Object.keys(TYPES), 'SOA'].map((one) => /** @type {[string, string]} */ ([one, one]));
  const type = select([['', 'All types'], ...types], null, { 'aria-label': 'Filter by type', onchange: restart });

  const filter = () => {
    const text = search.text();
    if (within.value === 'data') return { data: text && `*${text}*` };
    return { name: text === '@' ? literal(zone.name) : pattern(text) };
  };
  const nothing = () => {
    const text = search.text();
    const canWiden = within.value === 'name' && text !== '' && !text.includes('*');
    return empty('No record matches', canWiden ? `No name starts with “${text}”.` : 'Try another search or type.',
      canWiden && button('Search anywhere in the name', () => search.set(`*${text}*`)));
  };
  const list = paged(signal, {
    noun: 'recordset',
    load: async (paging, own) => {
      const get = (/** @type {object} */ more) =>
        call('GET', '/recordsets', { query: { sort_key: 'name', type: type.value, ...more }, signal: own });
      // The API sorts by the full name, which would put the zone's own records somewhere in the middle.
      const apexFirst = search.text() === '';
      const [body, apex] = await Promise.all([
        get({ ...paging, ...filter() }),
        apexFirst && !paging.marker ? get({ name: literal(zone.name), limit: 'max' }) : { recordsets: [] },
      ]);
      const isApex = (/** @type {Recordset} */ set) => set.name.toLowerCase() === zone.name.toLowerCase();
      const rank = (/** @type {Recordset} */ set) => ({ SOA: '0', NS: '1' })[set.type] ?? set.type;
      /** @type {Recordset[]} */
      const items = [...apex.recordsets, ...body.recordsets.filter((/** @type {Recordset} */ set) => !(apexFirst && isApex(set)))];
      const names = items.map((set) => set.name.toLowerCase());
      const place = (/** @type {Recordset} */ set) => names.indexOf(set.name.toLowerCase());
      return { items: items.toSorted((a, b) => place(a) - place(b) || rank(a).localeCompare(rank(b))), body };
    },
    view: (items, isFirst) => {
      const stored = items.map((set) => draft.find(set) ?? { name: set.name, type: set.type, old: set, new: set });
      const added = isFirst ? draft.edits.filter((edit) => !edit.old && !stored.includes(edit)) : [];
      const rows = [...added, ...stored].map((shown) => row(page, draft, shown));
      return rows.length > 0 ? table('records', ['Name', 'Type', 'TTL', 'Value', ''], rows) : nothing();
    },
  });
  page.onChange(() => list.reload());
  fill(bar, draftBar(page, draft));
  const add = button([icon('plus'), 'Add record'], () => openEditor(page, draft), { class: 'primary', 'aria-keyshortcuts': 'n' });
  return [h('div', { class: 'toolbar' }, search.element, within, type, zone.type === 'PRIMARY' && add), list.element, bar];
}
