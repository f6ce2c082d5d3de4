// A zone's history as diffs, with the undo of one change and the rollback to an earlier one.

/** @import {Change, Content, Recordset, Remarks, ZonePage} from '../../types.js' */
import { mayHaveSucceeded } from '../lib/api.js';
import { fill, h } from '../lib/dom.js';
import { keysFilter } from '../lib/edits.js';
import { time } from '../lib/format.js';
import { paged } from '../lib/live.js';
import { ask, badge, button, empty, toast } from '../lib/ui.js';
import { changeView, headline, undoButton } from '../pages/changes.js';
import { isSoaOrApexNs, mayEdit } from './access.js';
import { keyOf } from './draft.js';
import { remarksView } from './warnings.js';

const ALREADY_THERE = 'The records and the TTL are already as they were then';

/** @typedef {Pick<Change, 'recordsets' | 'shortened' | 'zone_ttl'> & Remarks} Preview */

/**
 * What a rollback would change now. The dry run has the outcome; the present state is in the later history.
 * @param {ZonePage} page
 * @param {number} generation
 * @returns {Promise<Preview>}
 */
async function preview({ call }, generation) {
  /** @type {Omit<Preview, 'recordsets'> & {changes: {result: string, recordset: Recordset}[]}} */
  const outcome = await call('POST', '/tasks/rollback', { body: { change: generation, dry_run: true } });
  /** @type {Map<string, Content | null>} */
  const present = new Map();
  /** @type {Map<string, string | null>} The present descriptions of the recordsets whose description has changed. */
  const descriptions = new Map();
  let shortened = !!outcome.shortened;
  /** @type {number | undefined} */
  let marker = generation;
  while (marker !== undefined) {
    /** @type {{changes: Change[], links: {next?: string}}} */
    const later = await call('GET', '/changes', { query: { limit: 'max', marker } });
    for (const set of later.changes.flatMap((change) => change.recordsets)) {
      present.set(keyOf(set), set.new);
      if (set.description) descriptions.set(keyOf(set), set.description.new);
    }
    if (later.changes.some((change) => change.shortened)) shortened = true;
    marker = later.links.next ? later.changes.at(-1)?.generation : undefined;
  }
  const recordsets = outcome.changes.filter(({ result }) => result !== 'unchanged').map(({ result, recordset }) => {
    const { name, type, ttl, records, description = null } = recordset;
    const content = { ttl, records, description };
    if (result === 'deleted') return { name, type, old: content, new: null };
    const key = keyOf(recordset);
    const old = present.get(key);
    return { name, type, old: old ? { ...old, description: descriptions.has(key) ? descriptions.get(key) : description } : null, new: content };
  });
  return { recordsets, shortened, zone_ttl: outcome.zone_ttl, warnings: outcome.warnings, notes: outcome.notes };
}

/** @param {Preview} shown */
const isEmpty = ({ recordsets, zone_ttl: zoneTtl }) => recordsets.length === 0 && !zoneTtl;

/**
 * @param {ZonePage} page
 * @param {number} generation The last change that stays.
 * @param {string} target How the messages name that state.
 */
async function rollBack(page, generation, target) {
  let shown = await preview(page, generation);
  if (page.signal.aborted) return;
  if (isEmpty(shown)) {
    toast(ALREADY_THERE);
    return;
  }
  const view = () => [remarksView(shown), changeView(shown)];
  const list = h('div', { class: 'stack tight' }, view());
  const hint = h('p', { class: 'hint' }, 'This makes the following changes under a new serial, so it can be undone too.');
  ask({ title: `Roll back to ${target}`, label: 'Roll back' }, [hint, list], async () => {
    const now = await preview(page, generation);
    if (isEmpty(now)) {
      page.changed();
      toast(ALREADY_THERE);
      return;
    }
    if (JSON.stringify(now) !== JSON.stringify(shown)) {
      shown = now;
      fill(list, view());
      throw new Error('Conflict: someone else has changed the zone meanwhile. Check the updated list.');
    }
    try {
      await page.call('POST', '/tasks/rollback', { body: { change: generation } });
    } catch (error) {
      if (!mayHaveSucceeded(error)) throw error;
      // The rollback has taken effect if nothing is left to roll back.
      const isDone = await preview(page, generation).then(isEmpty, () => false);
      const advice = 'It is not known whether the zone was rolled back. It is safe to try again.';
      if (!isDone) throw new Error(`${/** @type {Error} */ (error).message}\n${advice}`, { cause: error });
    }
    page.changed();
    toast(`Rolled back to ${target}`);
  });
}

/** @param {ZonePage} page */
export function historyTab(page) {
  const { session, zone, call, signal } = page;
  const rollBackButton = (/** @type {number} */ generation, target = `change ${generation}`) =>
    zone.type === 'PRIMARY' && session.permissions.rollback_zone &&
      button('Roll back to this', () => rollBack(page, generation, target),
        { class: 'quiet small', title: 'Keeps this change, and undoes all later ones', 'data-key': generation });
  const origin = (/** @type {Change | undefined} */ oldest) => oldest?.previous_serial !== undefined && h('li', {}, h('div', { class: 'row' },
    h('div', {}, h('strong', {}, `Serial ${oldest.previous_serial}`), h('span', { class: 'hint' }, 'before the oldest change in the history')),
    rollBackButton(oldest.generation - 1, `the state before change ${oldest.generation}`)));
  const entry = (/** @type {Change} */ change, isNewest = false) => {
    const { generation, serial, created_at: at, user_id: user, recordsets, dnssec, zone_ttl: zoneTtl } = change;
    const isUndoable = mayEdit(page) && user !== null && (!!zoneTtl || recordsets.some((set) => !isSoaOrApexNs(page, set)));
    return h('li', {},
      h('div', { class: 'row' },
        h('div', {},
          h('strong', {}, headline(change, zone.name)),
          h('span', { class: 'hint' }, time(at), ` · Change ${generation} · `, serial === null ? 'Not published yet' : `Serial ${serial}`)),
        isNewest ? badge('Current') : rollBackButton(generation),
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
        isLast && origin(changes.at(-1)))),
  });
  page.onChange(() => list.reload());
  return h('div', {}, h('div', { class: 'toolbar' }, h('label', { class: 'check' }, keys, 'Include update keys')), list.element);
}
