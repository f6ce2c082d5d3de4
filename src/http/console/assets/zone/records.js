// The table of a zone's recordsets, with the draft's edits laid over it.

/** @import {Edit, Recordset, ZonePage} from '../../types.js' */
/** @import {Paging} from '../lib/order.js' */
import { fill, h, icon } from '../lib/dom.js';
import { count, literal, patternWithin, shortened, ttlText } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { paged, searchBox } from '../lib/live.js';
import { naturally, pageOf, sortedPage } from '../lib/order.js';
import { resume } from '../lib/resume.js';
import { addressOf } from '../lib/reverse.js';
import { canonicalIpv6, everySpelling, hasAddress } from '../lib/search.js';
import { ask, badge, button, empty, iconButton, select, statusBadge, table } from '../lib/ui.js';
import { allows, isOfAlias, isSoaOrApexNs, mayEdit, rulesOf } from './access.js';
import { aliasView } from './alias.js';
import { Draft, keyOf, listRecordsets } from './draft.js';
import { openEditor } from './editor.js';
import { TYPES } from './record-types.js';
import { openReview } from './review.js';
import { Selected } from './selection.js';

/**
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Selected} selected
 * @param {Edit} shown An edit of the draft, or a stored recordset as both `old` and `new`.
 */
function row(page, draft, selected, shown) {
  const { zone } = page;
  const { name, type, old, new: now } = shown;
  const [content, isEdited, key] = [now ?? old, old !== now, keyOf(shown)];
  const short = readable(shortened(name, zone.name));
  const label = `${short} ${type}`;
  const [state, tone] = !old ? ['New', 'good'] : !now ? ['To delete', 'bad'] : ['Edited', 'warn'];
  const isManaged = isOfAlias(old) || old?.access?.holder === 'service';
  const actions = [
    now && allows(page, shown, 'update') && iconButton('edit', `Edit ${label}`, () => openEditor(page, draft, shown), `edit ${key}`),
    isEdited
      ? iconButton('undo', `Undo ${label}`, () => draft.drop(shown), key)
      : allows(page, shown, 'delete') && iconButton('trash', `Delete ${label}`, () => draft.put(shown, old, null), key),
    isManaged && !isEdited && h('span', { class: 'managed', role: 'img', 'aria-label': 'Managed by Ordain', title: 'Managed by Ordain' }, icon('lock')),
  ];
  return {
    class: isEdited ? `edited ${tone}` : undefined,
    cells: [
      // In a zone in ERROR every recordset has that status, though none of them is the cause.
      [selected.checkbox(shown, label), h('code', { title: name }, short), ' ', isEdited ? badge(state, tone) : old?.status === 'PENDING' && statusBadge(old.status),
        h('small', {}, addressOf(name) ?? (short !== shortened(name, zone.name) && shortened(name, zone.name)))],
      h('span', { class: 'type' }, type),
      typeof content?.ttl === 'number'
        ? h('span', { title: count(content.ttl, 'second') }, ttlText(content.ttl))
        : h('span', { class: 'hint', title: 'The zone’s TTL' }, ttlText(zone.ttl)),
      [content?.records.map((record) => h('code', { class: 'line' }, record)), h('small', {}, content?.description),
        !isEdited && old?.alias && aliasView(old.alias)],
      mayEdit(page) && actions,
    ],
  };
}

/**
 * Says what the rules of the user's token leave open in this zone.
 * @param {ZonePage} page
 */
function scope(page) {
  const rules = mayEdit(page) ? rulesOf(page)?.filter(({ types }) => types?.length !== 0) : undefined;
  if (!rules || rules.some(({ names, types }) => !names && !types)) return null;
  const parts = rules.map(({ names, types }) => `${types?.join(', ') ?? 'all'} records${names ? ` at ${names.join(', ')}` : ''}`);
  return h('p', { class: 'hint scope' }, `Your token may change ${parts.join('; ')}`);
}

/**
 * @param {ZonePage} page
 * @param {Draft} draft
 */
function draftBar(page, draft) {
  const amount = count(draft.edits.length, 'change');
  const discard = () => ask({ title: `Discard ${amount}?`, label: 'Discard', danger: true },
    h('p', {}, 'The zone stays as it is.'), (close) => {
      // Closing first returns the focus to the bar, which keeps it when it is emptied.
      close();
      draft.replace([]);
    });
  return mayEdit(page) && draft.edits.length > 0 && h('div', {},
    h('span', {}, `${amount} not applied yet`),
    button('Discard', discard, { class: 'quiet' }),
    button('Review', () => openReview(page, draft), { class: 'primary', 'aria-keyshortcuts': 'r', 'data-key': 'review' }));
}

/**
 * The recordsets that have a text in their name or their data, or an IPv6 address in any spelling.
 * @param {(filter: object) => Promise<any>} get
 * @param {{text: string, type: string, zone: string}} search
 */
async function matching(get, { text, type, zone }) {
  const address = ['', 'AAAA'].includes(type) && canonicalIpv6(text);
  /** @type {import('../lib/search.js').Filter[]} */
  const filters = address ? everySpelling(address) : [{ name: patternWithin(text, zone) }];
  if (text !== '@') filters.push({ data: text.includes('*') ? text : `*${text}*` });
  /** @type {Map<string, Recordset>} */
  const found = new Map();
  let isCut = false;
  for (const filter of filters) {
    const body = await get({ ...filter, limit: 'max' });
    isCut ||= !!body.links.next;
    for (const set of /** @type {Recordset[]} */ (body.recordsets)) {
      if (address && filter.type ? hasAddress(set, address) : filter.name || set.type !== 'SOA') found.set(set.id, set);
    }
  }
  return { sets: [...found.values()], isCut };
}

/** @param {ZonePage} page */
export function recordsTab(page) {
  const { zone, query, signal } = page;
  const bar = h('div', { class: 'draft', role: 'status' });
  const drawBar = () => fill(bar, selected.bar(loadAll) || draftBar(page, draft));
  /** @type {Draft} */
  const draft = new Draft(page, () => selected.set([]));
  /** @type {Selected} */
  const selected = new Selected(page, draft, (isInTable) => {
    if (!isInTable) list.redraw();
    drawBar();
  });
  let searches = 0;
  const clearSelection = () => void (selected.rows.size > 0 && selected.set([]));
  const restart = async () => {
    searches += 1;
    clearSelection();
    await list.restart();
    // A row that was ticked while the results loaded may no longer be shown.
    clearSelection();
  };
  const search = searchBox('Search records', query, restart);
  const types = [...Object.keys(TYPES), 'SOA'].map((one) => /** @type {[string, string]} */ ([one, one]));
  const type = select([['', 'All types'], ...types], null, { 'aria-label': 'Filter by type', onchange: restart });

  let isCut = false;
  const isFiltered = () => search.text() !== '' || type.value !== '';
  const nothing = () => (isFiltered()
    ? empty('No record matches', 'Try another search or type.')
    : empty('No records yet', mayEdit(page) && 'Add one, or drop the zone’s file on this page.'));
  const tableOf = (/** @type {Edit[]} */ rows) =>
    table(mayEdit(page) ? 'records selectable' : 'records', ['Name', 'Type', 'TTL', 'Value', ''], rows.map((shown) => row(page, draft, selected, shown)));
  /** @type {boolean | undefined} Undefined until the user opens or closes it. */
  let isApexOpen;
  const apexView = (/** @type {Edit[]} */ rows, /** @type {boolean} */ isAlone) => {
    const servers = rows.find((shown) => shown.type === 'NS')?.new?.records ?? [];
    const element = h('details', { class: 'apex', open: isApexOpen ?? isAlone },
      h('summary', { 'data-key': 'apex', onclick: () => void (isApexOpen = !element.open) },
        'SOA and NS. Give your registrar: ', h('code', {}, servers.join(', '))),
      tableOf(rows));
    return element;
  };
  const isApex = (/** @type {Recordset} */ set) => set.name.toLowerCase() === zone.name.toLowerCase();
  const ownLabels = (/** @type {Recordset} */ set) => (isApex(set) ? '' : shortened(set.name, zone.name).toLowerCase());
  const rank = (/** @type {Recordset} */ set) => ({ SOA: '0', NS: '1' })[set.type] ?? set.type;
  /** @type {(one: Recordset, other: Recordset) => number} */
  const compare = (one, other) => naturally(ownLabels(one), ownLabels(other)) || naturally(rank(one), rank(other));
  const loadMatches = async (/** @type {(more: object) => Promise<any>} */ get, /** @type {Paging} */ paging) => {
    const found = await matching(get, { text: search.text(), type: type.value, zone: zone.name });
    isCut = found.isCut;
    return pageOf(found.sets.sort(compare), paging);
  };
  const loadPage = async (/** @type {(more: object) => Promise<any>} */ get, /** @type {Paging} */ paging) => {
    // In a long list, the API's order would put the zone's own records on some page in the middle.
    const [{ items, body, isWhole }, apex] = await Promise.all([
      sortedPage(get, 'recordsets', paging, compare),
      paging.marker ? { recordsets: [] } : get({ name: literal(zone.name), limit: 'max' }),
    ]);
    isCut = false;
    return { items: isWhole ? items : [.../** @type {Recordset[]} */ (apex.recordsets).sort(compare), ...items.filter((set) => !isApex(set))], body };
  };
  /**
   * @param {Paging} paging
   * @param {AbortSignal} own
   */
  const load = (paging, own) => {
    const get = (/** @type {object} */ more) => listRecordsets(page, { sort_key: 'name', type: type.value, ...more }, own);
    return search.text() ? loadMatches(get, paging) : loadPage(get, paging);
  };
  /** @type {(set: Recordset) => Edit} */
  const drafted = (set) => (mayEdit(page) && draft.find(set)) || { name: set.name, type: set.type, old: set, new: set };
  const loadAll = async () => {
    const own = searches;
    const { items, body } = await load({ limit: 'max' }, signal);
    // Additions are shown whatever the search is, so they count only without one.
    const added = isFiltered() ? [] : draft.edits.filter((edit) => !edit.old);
    return own === searches ? { rows: [...added, ...items.map(drafted)], hasMore: isCut || !!body.links.next } : null;
  };
  const list = paged(signal, {
    noun: 'recordset',
    limit: 100,
    load,
    view: (items, isFirst) => {
      // An ALIAS shows its addresses itself.
      const hasAlias = (/** @type {Recordset} */ { name }) => items.some((set) => keyOf(set) === keyOf({ name, type: 'ALIAS' }));
      const stored = items.filter((set) => !(isOfAlias(set) && hasAlias(set))).map(drafted);
      const added = isFirst && mayEdit(page) ? draft.edits.filter((edit) => !edit.old && !stored.includes(edit)) : [];
      const apex = isFiltered() ? [] : stored.filter((shown) => isSoaOrApexNs(page, shown));
      const rows = [...added, ...stored].filter((shown) => !apex.includes(shown));
      return [rows.length > 0 ? tableOf(rows) : nothing(), apex.length > 0 && apexView(apex, rows.length === 0),
        isCut && h('p', { class: 'pager' }, 'There are more. Type on to narrow the search.')];
    },
    // A lookup that changes no address changes no serial either.
    interval: (items) => Math.min(60_000, ...items.map(({ alias }) => (!alias ? Infinity : alias.state === 'pending' ? 1000 : 5000))),
  });
  page.onChange(() => list.reload());
  drawBar();
  const add = mayEdit(page) && page.session.permissions.create_recordset &&
    button([icon('plus'), h('span', { class: 'label-desktop' }, 'Add record')], () => openEditor(page, draft), { class: 'primary', 'aria-keyshortcuts': 'n' });
  if (mayEdit(page)) resume(({ start, ...saved }) => openEditor(page, draft, start, saved));
  const filters = button(icon('filter'), () => (filters.ariaExpanded = String(filters.ariaExpanded !== 'true')),
    { class: 'phone', 'aria-label': 'Filters', 'aria-expanded': 'false' });
  return [h('div', { class: 'toolbar filtered' }, search.element, filters, type, add), scope(page), list.element, bar];
}
