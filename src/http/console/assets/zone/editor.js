// The dialog that adds, edits or renames one recordset in the draft.

/** @import {Edit, ZonePage} from '../../types.js' */
/** @import {Draft} from './draft.js' */
import { ApiError } from '../lib/api.js';
import { fill, h } from '../lib/dom.js';
import { qualified, shortened } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { keepOnExpiry, restore, valuesOf } from '../lib/resume.js';
import { isReverse, reverseName } from '../lib/reverse.js';
import { ask, field, input, notice, select } from '../lib/ui.js';
import { allows, isCoveredByRules, isOfAlias, rulesOf } from './access.js';
import { ADDRESS_TYPES } from './alias.js';
import { itemOf, keyOf, stored } from './draft.js';
import { TYPES, completed } from './record-types.js';
import { valuesEditor } from './values.js';

const SINGLE_VALUED = ['ALIAS', 'CNAME', 'DNAME'];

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
    if (own.length > 0) throw new Error(own.map(({ message }) => message).join('\n'));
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
 * The recordsets that a new ALIAS replaces.
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {{name: string, type: string}} set
 */
async function displaced(page, draft, { name, type }) {
  const sets = await Promise.all((type === 'ALIAS' ? [...ADDRESS_TYPES, 'CNAME'] : []).map((one) => present(page, draft, { name, type: one })));
  return sets.filter((edit) => edit.new);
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
 * The edits that move a recordset to another name. The API has no rename, so they are a deletion and a creation.
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Edit} edit With the content that it is to have.
 * @param {{name: string, type: string}} set
 * @returns {Promise<Edit[]>}
 */
async function renamed(page, draft, edit, set) {
  const target = await present(page, draft, set);
  if (target.new) throw new Error(`${readable(set.name)} already has ${set.type} records. Edit those, or delete them first.`);
  return [{ ...edit, new: null }, { ...target, new: edit.new, from: edit.from ?? (edit.old ? keyOf(edit) : undefined) }];
}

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
  const mayRename = permissions.create_recordset && (!start || allows(page, start, 'delete'));
  const name = input({ value: start && readable(shortened(start.name, zone.name)), placeholder, autofocus: !start, disabled: !!start && !mayRename });
  const offered = Object.keys(TYPES).filter((one) => rulesOf(page)?.some(({ types }) => types?.includes(one) ?? true) ?? true);
  const type = select((start ? [start.type] : offered).map((one) => [one, one]), isReverse(zone.name) ? 'PTR' : null, { disabled: !!start });
  const ttl = input({ type: 'number', min: 0, max: 2 ** 31 - 1, value: content?.ttl, placeholder: `${zone.ttl} (the zone’s)` });
  const description = input({ maxlength: 160, value: content?.description });
  restore({ name, type, ttl, description }, saved?.fields);
  const values = valuesEditor(type.value, saved?.lines ?? content?.records ?? []);
  if (start) values.element.querySelector('input, textarea')?.setAttribute('autofocus', '');

  /** Throws for an address outside the zone. */
  const wanted = () => {
    if (start && name.value === name.defaultValue) return { name: start.name, type: start.type };
    const reversed = (isReverse(zone.name) || type.value === 'PTR') && reverseName(name.value.trim(), zone.name);
    return { name: reversed || qualified(name.value, zone.name), type: type.value };
  };
  const [fullName, remark] = [h('div'), h('div')];
  let [timer, lookups] = [0, 0];
  const lookUp = async (/** @type {{name: string, type: string}} */ set, /** @type {number} */ own) => {
    const [earlier, replaced] = await Promise.all([present(page, draft, set), displaced(page, draft, set)]);
    const lines = (/** @type {Edit} */ edit) => edit.new?.records.map((record) => h('code', { class: 'line' }, record));
    if (own !== lookups || !allows(page, earlier, 'update')) return;
    if (earlier.new) {
      const effect = SINGLE_VALUED.includes(set.type) ? 'This name already has its one value:' : 'Your values are added to these:';
      fill(remark, notice('', h('div', {}, effect, lines(earlier))));
    } else if (replaced.length > 0) {
      const what = replaced[0]?.type === 'CNAME' ? 'this CNAME' : 'these addresses, which are served until its target has some';
      fill(remark, notice('warn', h('div', {}, `It replaces ${what}:`, replaced.map(lines))));
    }
    if (earlier.new?.ttl) ttl.placeholder = `${earlier.new.ttl} (as now)`;
  };
  const explain = () => {
    const own = (lookups += 1);
    clearTimeout(timer);
    fill(remark);
    ttl.placeholder = `${zone.ttl} (the zone’s)`;
    try {
      const set = wanted();
      fill(fullName, h('code', {}, set.name));
      if (start && keyOf(set) !== keyOf(start)) fill(remark, notice('', `This renames the recordset: ${readable(start.name)} loses its ${start.type} records.`));
      // Only a remark. Submitting repeats the lookup, and shows its error.
      if (!start) timer = setTimeout(() => lookUp(set, own).catch(() => null), 300);
    } catch (error) {
      fill(fullName, error instanceof Error && error.message);
    }
  };
  name.addEventListener('input', explain);
  type.addEventListener('change', () => {
    values.setType(type.value);
    explain();
  });
  explain();

  const opened = ask({ title: start ? 'Edit records' : 'Add records', label: 'Add to changes' }, [
    h('div', { class: 'pair uneven' }, field('Name', name, fullName), field('Type', type)),
    values.element,
    remark,
    h('div', { class: 'pair' }, field('TTL in seconds', ttl), field('Description', description)),
  ], async (close) => {
    const set = wanted();
    if (!isCoveredByRules(page, set)) throw new Error(`The rules of your token do not cover ${set.type} records at ${set.name}`);
    const typed = values.read().map((line) => (content?.records.includes(line) ? line : completed(set.type, line, zone.name)));
    if (typed.length === 0) throw new Error('Enter at least one value.');
    const earlier = start ?? await present(page, draft, set);
    const kept = start ? null : earlier.new;
    const now = {
      records: start ? typed : merged(earlier, typed),
      ttl: ttl.value === '' ? kept?.ttl ?? null : Number(ttl.value),
      description: description.value || kept?.description || null,
    };
    const deletions = (start ? [] : await displaced(page, draft, set)).map((one) => ({ ...one, new: null }));
    const edit = { ...earlier, new: now };
    const edits = start && keyOf(set) !== keyOf(start) ? await renamed(page, draft, edit, set) : [edit, ...deletions];
    await validate(page, draft, edits);
    // The user has cancelled meanwhile.
    if (!name.isConnected) return;
    // Closing first returns the focus to the table, which keeps it when it is drawn again.
    close();
    draft.putAll(edits);
  });
  keepOnExpiry(opened, () => ({ start, fields: valuesOf({ name, type, ttl, description }), lines: values.read() }));
}
