// The dialog that adds or edits one recordset in the draft, also with a new name or type.

/** @import {Edit, Recordset, ZonePage} from '../../types.js' */
/** @import {Draft} from './draft.js' */
import { ApiError } from '../lib/api.js';
import { completeName, completeValues } from '../lib/complete.js';
import { fill, h } from '../lib/dom.js';
import { literal, shortened } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { keepOnExpiry, restore, valuesOf } from '../lib/resume.js';
import { isReverse } from '../lib/reverse.js';
import { ask, field, input, notice, select, toast } from '../lib/ui.js';
import { allows, isCoveredByRules, isOfAlias, rulesOf } from './access.js';
import { ADDRESS_TYPES } from './alias.js';
import { itemOf, keyOf, listRecordsets, stored } from './draft.js';
import { unwrapped, withOneDmarcPolicy, withOnePolicy } from './mail.js';
import { SINGLE_VALUED, TYPES } from './record-types.js';
import { valuesEditor } from './values.js';

/** The types that give a name its addresses, so that one of them stands in for another. */
const HOST_TYPES = [...ADDRESS_TYPES, 'ALIAS', 'CNAME'];
const REPLACE = 'Delete these records';

/**
 * Has the server check edits together with the rest of the draft. Conflicts and the other edits' errors are left to
 * the review.
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Edit[]} edits
 */
async function validate({ call }, draft, edits) {
  const others = draft.edits.filter((edit) => !edits.some((own) => keyOf(own) === keyOf(edit)));
  // Renaming a recordset that is only in the draft leaves nothing at its old name.
  const sent = edits.filter((edit) => edit.old || edit.new);
  try {
    await call('POST', '/changesets', { body: { dry_run: true, changes: [...sent, ...others].map(itemOf) } });
  } catch (error) {
    if (!(error instanceof ApiError && error.type === 'invalid_changeset')) throw error;
    const own = error.violations.filter(({ path, validator }) =>
      Number(path[1]) < sent.length && !['version_mismatch', 'recordset_not_found'].includes(validator));
    if (own.length > 0) throw new Error(own.map(({ message }) => message).join('\n'), { cause: error });
  }
}

/**
 * A recordset as the draft or else the zone has it. The addresses of an ALIAS are not the user's, and do not count.
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {{name: string, type: string}} set
 * @returns {Promise<Edit>}
 */
async function present(page, draft, set) {
  const drafted = draft.find(set);
  if (drafted) return drafted;
  const found = await stored(page, set);
  const old = isOfAlias(found) ? null : found;
  return { ...set, old, new: old };
}

/**
 * @param {string} one
 * @param {string} other
 */
function cannotShareName(one, other) {
  const types = [one, other];
  return one !== other && (types.includes('CNAME') || (types.includes('ALIAS') && types.some((type) => ADDRESS_TYPES.includes(type))));
}

/**
 * The recordsets that must go if a name gets this type, besides the one that is edited. If the user may not delete one
 * of them, none is returned, and the server's refusal explains why.
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {{name: string, type: string}} set
 * @param {Edit} [start]
 */
async function displaced(page, draft, set, start) {
  /** @type {{recordsets: Recordset[]}} */
  const { recordsets } = await listRecordsets(page, { name: literal(set.name), limit: 'max' });
  const untouched = recordsets.filter((old) => !isOfAlias(old) && !draft.find(old)).map((old) => ({ name: old.name, type: old.type, old, new: old }));
  const rivals = [...untouched, ...draft.edits].filter((edit) => edit.new && keyOf(edit) === keyOf({ ...set, type: edit.type }) &&
    cannotShareName(edit.type, set.type) && !(start && keyOf(edit) === keyOf(start)));
  return rivals.every((edit) => allows(page, edit, 'delete')) ? rivals : [];
}

/**
 * The values of a recordset with those that the user adds.
 * @param {Edit} earlier
 * @param {string[]} added
 */
function merged({ name, new: content }, added) {
  const had = content?.records ?? [];
  const fresh = added.filter((record) => !had.includes(record));
  if (fresh.length === 0) throw new Error(`${readable(name)} already has ${added.length > 1 ? 'these values' : 'this value'}.`);
  return [...had, ...fresh];
}

/**
 * The edits that give a recordset another name or type. The API can change neither, so they are a deletion and a creation.
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Edit} edit With the content that it is to have.
 * @param {{name: string, type: string}} set
 * @returns {Promise<[Edit, Edit]>}
 */
async function moved(page, draft, edit, set) {
  const target = await present(page, draft, set);
  if (target.new) throw new Error(`${readable(set.name)} already has ${set.type} records. Edit those, or delete them first.`);
  return [{ ...target, new: edit.new, from: edit.from ?? (edit.old ? [keyOf(edit)] : []) }, { ...edit, new: null }];
}

/**
 * Completes the lines that the user has typed. The stored values keep their spelling.
 * @param {string} zone
 * @param {string} type
 * @param {string[]} lines
 * @param {string[]} held
 */
async function completeLines(zone, type, lines, held) {
  const fresh = lines.filter((line) => !held.includes(line));
  const completed = await completeValues(zone, type, fresh);
  return lines.map((line) => completed[fresh.indexOf(line)] ?? line);
}

/** @param {Edit} edit */
const linesOf = (edit, prefix = '') => edit.new?.records.map((record) => h('code', { class: 'line' }, prefix + record));

/**
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Edit} [start] Omitted to add values, to a new recordset or to one that exists.
 * @param {{fields: Record<string, string>, lines: string[]}} [saved] What was typed before the session ended.
 */
export function openEditor(page, draft, start, saved) {
  const { zone } = page;
  const content = start?.new;
  const placeholder = isReverse(zone.name) ? 'An address, or a name' : '@';
  const { permissions } = page.session;
  const mayMove = permissions.create_recordset && (!start || allows(page, start, 'delete'));
  const name = input({ value: start && readable(shortened(start.name, zone.name)), placeholder, autofocus: !start, disabled: !!start && !mayMove });
  const offered = Object.keys(TYPES).filter((one) => rulesOf(page)?.some(({ types }) => types?.includes(one) ?? true) ?? true);
  const types = [...new Set(start ? [...offered, start.type] : offered)];
  const type = select(types.map((one) => [one, one]), start?.type ?? (isReverse(zone.name) ? 'PTR' : null), { disabled: name.disabled });
  const ttl = input({ type: 'number', min: 0, max: 2 ** 31 - 1, value: content?.ttl, placeholder: `${zone.ttl} (the zone’s)` });
  const description = input({ maxlength: 160, value: content?.description });
  restore({ name, type, ttl, description }, saved?.fields);
  const values = valuesEditor(type.value, saved?.lines ?? content?.records ?? []);
  if (start) values.element.querySelector('input, textarea')?.setAttribute('autofocus', '');

  /** Rejects for an address outside the zone. */
  const wanted = async () => {
    const chosen = type.value;
    if (start && name.value === name.defaultValue) return { name: start.name, type: chosen };
    return { name: await completeName(zone.name, name.value, chosen), type: chosen };
  };
  const isMoved = (/** @type {{name: string, type: string}} */ set) => !!start && keyOf(set) !== keyOf(start);
  const [fullName, remark, displacement] = [h('div'), h('div'), h('div', { class: 'displacement' })];
  const replace = h('input', { type: 'checkbox' });
  /** The recordsets that the checkbox stands for. */
  let shownRivals = '';
  /**
   * Shows the recordsets that must go. The checkbox starts ticked if the user has asked for a replacement, and only
   * addresses go.
   * @param {{name: string, type: string}} set
   */
  const showRivals = async (set, isCurrent = () => true) => {
    const rivals = start && !isMoved(set) ? [] : await displaced(page, draft, set, start);
    const keys = rivals.map(keyOf).join();
    if (keys === shownRivals || !isCurrent()) return rivals;
    shownRivals = keys;
    const isRetyped = !!start && keyOf({ ...set, type: start.type }) === keyOf(start);
    replace.checked = (isRetyped || set.type === 'ALIAS') && [set, ...rivals].every((one) => HOST_TYPES.includes(one.type));
    const reason = set.type === 'ALIAS' && rivals.some((one) => ADDRESS_TYPES.includes(one.type))
      ? 'It replaces these addresses, which are served until its target has some:'
      : `${set.type} records cannot share their name with:`;
    fill(displacement, rivals.length > 0 && notice('warn', h('div', { class: 'stack tight' },
      h('div', {}, reason, rivals.map((one) => linesOf(one, `${one.type} `))), h('label', { class: 'check' }, replace, REPLACE))));
    return rivals;
  };
  let [timer, lookups] = [0, 0];
  const lookUp = async (/** @type {{name: string, type: string}} */ set, /** @type {number} */ own) => {
    const [earlier] = await Promise.all([start ? null : present(page, draft, set), showRivals(set, () => own === lookups)]);
    if (own !== lookups || !earlier?.new || !allows(page, earlier, 'update')) return;
    const effect = SINGLE_VALUED.includes(set.type) ? 'This name already has its one value:' : 'Your values are added to these:';
    fill(remark, notice('', h('div', {}, effect, linesOf(earlier))));
    if (earlier.new.ttl) ttl.placeholder = `${earlier.new.ttl} (as now)`;
  };
  const explain = async () => {
    const own = (lookups += 1);
    clearTimeout(timer);
    fill(remark);
    fill(displacement);
    shownRivals = '';
    ttl.placeholder = `${zone.ttl} (the zone’s)`;
    try {
      const set = await wanted();
      if (own !== lookups) return;
      fill(fullName, h('code', {}, set.name));
      if (start && isMoved(set)) {
        const effect = set.type === start.type ? 'renames' : 'replaces';
        fill(remark, notice('', `This ${effect} the recordset: ${readable(start.name)} loses its ${start.type} records.`));
      }
      // Only a remark. Submitting repeats the lookup, and shows its error.
      timer = setTimeout(() => lookUp(set, own).catch(() => null), 300);
    } catch (error) {
      if (own === lookups) fill(fullName, error instanceof Error && error.message);
    }
  };
  name.addEventListener('input', explain);
  type.addEventListener('change', () => {
    // The stored values fit only a type with the same fields. What the user has typed stays.
    const isUntouched = !!start && ['', content?.records.join()].includes(values.read().join());
    const fits = !!start && TYPES[type.value]?.[1] === TYPES[start.type]?.[1] && !(type.value !== start.type && ADDRESS_TYPES.includes(type.value));
    const held = fits ? content?.records : [];
    values.setType(type.value, isUntouched ? held : undefined);
    explain();
  });
  explain();

  const opened = ask({ title: start ? 'Edit records' : 'Add records', label: 'Add to changes' }, [
    h('div', { class: 'pair uneven' }, field('Name', name, fullName), field('Type', type)),
    values.element,
    remark,
    displacement,
    h('div', { class: 'pair' }, field('TTL in seconds', ttl), field('Description', description)),
  ], async (close) => {
    const set = await wanted();
    if (!isCoveredByRules(page, set)) throw new Error(`The rules of your token do not cover ${set.type} records at ${set.name}`);
    const held = (set.type === start?.type && content?.records) || [];
    const typed = await completeLines(zone.name, set.type, unwrapped(set, values.read(), held), held);
    if (typed.length === 0) throw new Error('Enter at least one value.');
    const earlier = start ?? await present(page, draft, set);
    const kept = start ? null : earlier.new;
    const all = start ? typed : merged(earlier, typed);
    const records = withOneDmarcPolicy(set.type, all, typed);
    const joined = start ? null : await withOnePolicy(page, earlier, records);
    const now = {
      records: joined ?? records,
      ttl: ttl.value === '' ? kept?.ttl ?? null : Number(ttl.value),
      description: description.value || kept?.description || null,
    };
    const rivals = await showRivals(set);
    if (rivals.length > 0 && !replace.checked) {
      const names = new Intl.ListFormat('en').format(rivals.map((one) => one.type));
      throw new Error(`${readable(set.name)} has ${names} records. To replace them in one step, tick “${REPLACE}”.`);
    }
    const edited = { ...earlier, new: now };
    const [written, ...vacated] = isMoved(set) ? await moved(page, draft, edited, set) : [edited];
    const from = [written.from ?? [], rivals.filter((one) => one.old).map(keyOf)].flat();
    const edits = [...vacated, { ...written, from }, ...rivals.map((one) => ({ ...one, new: null }))];
    await validate(page, draft, edits);
    // The user has cancelled meanwhile.
    if (!name.isConnected) return;
    // Closing first returns the focus to the table, which keeps it when it is drawn again.
    close();
    draft.putAll(edits);
    if (joined) toast('Joined the SPF policies, because a name can have only one');
    if (records.length < all.length) toast('Replaced the DMARC policy, because a name can have only one');
  });
  keepOnExpiry(opened, () => ({ start, fields: valuesOf({ name, type, ttl, description }), lines: values.read() }));
}
