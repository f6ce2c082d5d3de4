// The dialog that adds or edits one recordset in the draft.

/** @import {Edit, ZonePage} from '../../types.js' */
/** @import {Draft} from './draft.js' */
import { ApiError } from '../lib/api.js';
import { fill, h } from '../lib/dom.js';
import { qualified, shortened } from '../lib/format.js';
import { ask, field, input, select } from '../lib/ui.js';
import { itemOf } from './draft.js';
import { OTHER_TYPE, TYPES, completed } from './record-types.js';

/**
 * Has the server check an edit together with the rest of the draft. Conflicts and the other edits' errors are left to
 * the review.
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Edit} edit
 */
async function validate({ call }, draft, edit) {
  try {
    await call('POST', '/changesets', { body: { dry_run: true, changes: [edit, ...draft.without(edit)].map(itemOf) } });
  } catch (error) {
    if (!(error instanceof ApiError && error.type === 'invalid_changeset')) throw error;
    const own = error.violations.filter(({ path, validator }) =>
      path[1] === 0 && !['version_mismatch', 'recordset_not_found'].includes(validator));
    if (own.some(({ validator }) => validator === 'duplicate_recordset')) throw duplicate(edit);
    if (own.length > 0) throw new Error(own.map(({ message }) => message).join('\n'));
  }
}

/** @param {Edit} edit */
const duplicate = ({ name, type }) => new Error(`${name} already has ${type} records. Edit them to add a value.`);

/**
 * @param {ZonePage} page
 * @param {Draft} draft
 * @param {Edit} [start] Omitted for a new recordset.
 */
export function openEditor(page, draft, start) {
  const { zone } = page;
  const content = start?.new;
  const name = input({ value: start && shortened(start.name, zone.name), placeholder: '@', autofocus: !start, disabled: !!start });
  const types = start ? [start.type] : Object.keys(TYPES);
  const type = select(types.map((one) => [one, one]), null, { disabled: !!start });
  const values = h('textarea', { rows: 4, required: true, spellcheck: 'false', autocapitalize: 'off', autofocus: !!start },
    content?.records.join('\n'));
  const ttl = input({ type: 'number', min: 0, max: 2 ** 31 - 1, value: content?.ttl, placeholder: `${zone.ttl} (the zone’s)` });
  const description = input({ maxlength: 160, value: content?.description });
  const [fullName, help] = [h('code'), h('div')];
  const explain = () => {
    const [purpose, fields, example] = TYPES[type.value] ?? OTHER_TYPE;
    fill(fullName, qualified(name.value, zone.name));
    fill(help, purpose, h('br'), 'One per line: ', h('code', {}, fields));
    values.placeholder = example;
  };
  name.addEventListener('input', explain);
  type.addEventListener('change', explain);
  explain();

  ask({ title: start ? 'Edit records' : 'Add records', label: 'Add to changes' }, [
    h('div', { class: 'pair uneven' }, field('Name', name, fullName), field('Type', type)),
    field('Values', values, help),
    h('div', { class: 'pair' }, field('TTL in seconds', ttl), field('Description', description)),
  ], async (close) => {
    const set = start ?? { name: qualified(name.value, zone.name), type: type.value };
    const lines = values.value.split('\n').map((line) => line.trim()).filter(Boolean);
    if (lines.length === 0) throw new Error('Enter at least one value.');
    const records = lines.map((line) => (content?.records.includes(line) ? line : completed(set.type, line, zone.name)));
    const now = { records, ttl: ttl.value === '' ? null : Number(ttl.value), description: description.value || null };
    // Adding what the draft deletes replaces it.
    const earlier = start ?? draft.find(set);
    const edit = { name: set.name, type: set.type, old: earlier?.old ?? null, new: now };
    if (!start && earlier?.new) throw duplicate(edit);
    await validate(page, draft, edit);
    // The user has cancelled meanwhile.
    if (!values.isConnected) return;
    // Closing first returns the focus to the table, which keeps it when it is drawn again.
    close();
    draft.put(edit, edit.old, now);
  });
}
