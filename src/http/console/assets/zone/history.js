// A zone's history as diffs, with the undo of one change and the rollback to an earlier serial.

/** @import {Change, Content, Difference, Recordset, Warning, ZonePage} from '../../types.js' */
import { fill, h } from '../lib/dom.js';
import { keysFilter } from '../lib/edits.js';
import { time } from '../lib/format.js';
import { paged } from '../lib/live.js';
import { ask, badge, button, empty, toast } from '../lib/ui.js';
import { changeView, headline, undoButton } from '../pages/changes.js';
import { isSoaOrApexNs, mayEdit } from './access.js';
import { keyOf } from './draft.js';
import { remarksView } from './warnings.js';

/**
 * What a rollback would change now. The dry run has the outcome; the present state is in the later history.
 * @param {ZonePage} page
 * @param {number} serial
 * @returns {Promise<{differences: Difference[], warnings: Warning[], notes: Warning[], isShortened?: boolean}>}
 */
async function preview({ call }, serial) {
  /** @type {{changes: {result: string, recordset: Recordset}[], warnings?: Warning[], notes?: Warning[], shortened?: boolean}} */
  const { changes, warnings = [], notes = [], shortened } = await call('POST', '/tasks/rollback', { body: { serial, dry_run: true } });
  /** @type {Map<string, Content | null>} */
  const present = new Map();
  let isShortened = !!shortened;
  for (let marker, more = true; more;) {
    /** @type {{changes: Change[], links: {next?: string}}} */
    const later = await call('GET', '/changes', { query: { since: serial, limit: 'max', marker } });
    for (const set of later.changes.flatMap((change) => change.recordsets)) present.set(keyOf(set), set.new);
    if (later.changes.some((change) => change.shortened)) isShortened = true;
    [marker, more] = [later.changes.at(-1)?.generation, !!later.links.next];
  }
  const differences = changes.filter(({ result }) => result !== 'unchanged').map(({ result, recordset }) => {
    const { name, type, ttl, records } = recordset;
    if (result === 'deleted') return { name, type, old: { ttl, records }, new: null };
    return { name, type, old: present.get(keyOf(recordset)) ?? null, new: { ttl, records } };
  });
  return { differences, warnings, notes, isShortened };
}

/**
 * @param {ZonePage} page
 * @param {number} serial
 */
async function rollBack(page, serial) {
  let shown = await preview(page, serial);
  if (page.signal.aborted) return;
  if (shown.differences.length === 0) {
    toast('The records are already as they were then');
    return;
  }
  const view = () => [remarksView(shown), changeView({ recordsets: shown.differences, shortened: shown.isShortened })];
  const list = h('div', { class: 'stack tight' }, view());
  const hint = h('p', { class: 'hint' }, 'This makes the following changes under a new serial, so it can be undone too.');
  ask({ title: `Roll back to serial ${serial}`, label: 'Roll back' }, [hint, list], async () => {
    const now = await preview(page, serial);
    if (JSON.stringify(now) !== JSON.stringify(shown)) {
      shown = now;
      fill(list, view());
      throw new Error('Conflict: someone else has changed the zone meanwhile. Check the updated list.');
    }
    await page.call('POST', '/tasks/rollback', { body: { serial } });
    page.changed();
    toast(`Rolled back to serial ${serial}`);
  });
}

/** @param {ZonePage} page */
export function historyTab(page) {
  const { session, zone, call, signal } = page;
  const rollBackButton = (/** @type {number} */ serial, /** @type {string | number} */ key) =>
    zone.type === 'PRIMARY' && session.permissions.rollback_zone &&
      button('Roll back to this', () => rollBack(page, serial),
        { class: 'quiet small', title: 'Keeps this change, and undoes all later ones', 'data-key': key });
  const origin = (/** @type {number | undefined} */ serial) => serial !== undefined && h('li', {}, h('div', { class: 'row' },
    h('div', {}, h('strong', {}, `Serial ${serial}`), h('span', { class: 'hint' }, 'before the oldest change in the history')),
    rollBackButton(serial, 'origin')));
  const entry = (/** @type {Change} */ change, isNewest = false) => {
    const { generation, serial, created_at: at, user_id: user, recordsets, dnssec } = change;
    const isUndoable = mayEdit(page) && user !== null && recordsets.some((set) => !isSoaOrApexNs(page, set));
    return h('li', {},
      h('div', { class: 'row' },
        h('div', {},
          h('strong', {}, headline(change, zone.name)),
          h('span', { class: 'hint' }, time(at), ' · ', serial === null ? 'Not published yet' : `Serial ${serial}`)),
        isNewest ? badge('Current') : serial !== null && rollBackButton(serial, generation),
        isUndoable && undoButton(page, change)),
      dnssec && h('p', {}, `DNSSEC: ${dnssec}`),
      changeView(change));
  };
  /** @type {HTMLInputElement} */
  const keys = h('input', { type: 'checkbox', onchange: () => list.restart() });
  const list = paged(signal, {
    noun: 'change',
    limit: 20,
    load: async (paging, own) => {
      const read = (/** @type {object} */ query) => call('GET', '/changes', { query: { ...query, sort_dir: 'desc' }, signal: own });
      const body = await read({ ...paging, ...keysFilter(keys.checked) });
      // The zone's newest change may be one that the list leaves out.
      const [newest] = (await read({ limit: 1 })).changes;
      const changes = /** @type {Change[]} */ (body.changes);
      return { items: changes.map((change) => ({ ...change, isNewest: change.generation === newest?.generation })), body };
    },
    view: (changes, isFirst, isLast) => (changes.length === 0
      ? empty('No changes yet', 'Each change of this zone appears here, with its author.')
      : h('ol', { class: 'history' }, changes.map((change) => entry(change, isFirst && change.isNewest)),
        isLast && origin(changes.at(-1)?.previous_serial))),
  });
  page.onChange(() => list.reload());
  return h('div', {}, h('div', { class: 'toolbar' }, h('label', { class: 'check' }, keys, 'Include update keys')), list.element);
}
