// The settings tab: a zone's own fields, and its deletion.

/** @import {Dnssec, ZonePage} from '../../types.js' */
import { writeOrLookUp } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { absolute, number, words } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { unsavedFields } from '../lib/resume.js';
import { ask, button, card, field, form, input, notice, submit, toast } from '../lib/ui.js';
import { nameServersCard, timersCard } from './apex.js';
import { delegationCard } from './delegation.js';

/** @typedef {{dependents: {name: string, type: string, record: string}[], total: number, incomplete?: boolean}} Dependents */

/** @type {Record<string, string>} */
const FIELD_NAMES = { email: 'contact email', ttl: 'default TTL', masters: 'masters', description: 'description' };

/** @param {Dependents | null} found Null if the check has failed. */
function dependentsView(found) {
  if (!found) return h('p', { class: 'hint' }, 'The search for records that depend on this zone has failed.');
  const { dependents, total, incomplete } = found;
  const doubt = incomplete && notice('warn', 'The search for records that depend on this zone is incomplete. There may be some that it has not found.');
  const listed = total > 0 && notice('warn', h('div', {},
    'These records of other zones depend on names in this zone, and will fail unless another provider serves those names:',
    h('div', { class: 'dependents', tabindex: 0, role: 'group', 'aria-label': 'Dependent records' },
      dependents.map(({ name, type, record }) => h('code', { class: 'line' }, `${readable(name)} ${type} ${record}`))),
    total > dependents.length && `And ${number(total - dependents.length)} more.`));
  return [doubt, listed];
}

/** @param {ZonePage} page */
async function remove({ zone, call }) {
  // Policy may allow the deletion and not these requests.
  /** @type {[Dnssec | null, Dependents | null]} */
  const [dnssec, dependents] = await Promise.all([call('GET', '/dnssec').catch(() => null), call('GET', '/dependents').catch(() => null)]);
  const typed = input({ required: true, autofocus: true });
  ask({ title: `Delete ${readable(zone.name)}`, label: 'Delete zone', danger: true }, [
    h('p', {}, 'The zone and all its records are removed from the name servers. You can undelete it until it is purged.'),
    dnssec?.ds_was_offered && notice('warn', 'This zone is signed, and its parent may have its DS record. Until that is removed, '
      + 'any other zone of this name fails validation. The keys are lost when the zone is purged.'),
    dependentsView(dependents),
    field('Type the zone’s name to confirm', typed),
  ], async () => {
    if (absolute(typed.value).toLowerCase() !== zone.name.toLowerCase()) throw new Error('That is not this zone’s name.');
    await call('DELETE', '');
    toast(`Deleting ${zone.name}`);
    location.hash = '#/zones';
  });
}

/** @param {ZonePage} page */
export function settingsTab(page) {
  const { session: { permissions }, zone, call } = page;
  const fields = unsavedFields(page.signal);
  const email = fields.input('email', { required: true, value: zone.email });
  const ttl = fields.input('ttl', { required: true, type: 'number', min: 0, max: 2 ** 31 - 1, value: zone.ttl });
  const masters = fields.input('masters', { required: true, value: zone.masters.join(', ') });
  const description = fields.input('description', { maxlength: 160, value: zone.description });
  for (const control of [email, ttl, masters, description]) control.disabled = !permissions.update_zone;
  const isPrimary = zone.type === 'PRIMARY';
  /** @type {Record<string, unknown>} */
  const base = { ...zone };
  const save = async () => {
    const own = isPrimary ? { email: email.value.trim(), ttl: Number(ttl.value) } : { masters: words(masters.value) };
    const differs = (/** @type {string} */ key, /** @type {unknown} */ value) => JSON.stringify(value) !== JSON.stringify(base[key]);
    const changes = Object.entries({ ...own, description: description.value || null }).filter(([key, value]) => differs(key, value));
    // The API has no precondition for a zone, so the edited fields are read again just before they are written.
    const stored = await call('GET', '');
    const unsaved = (/** @type {Record<string, unknown>} */ now) => changes.filter(([key, value]) => String(now[key] ?? '') !== String(value ?? ''));
    const conflicts = unsaved(stored).map(([key]) => key).filter((key) => differs(key, stored[key]));
    for (const key of conflicts) base[key] = stored[key];
    if (conflicts.length > 0) {
      const theirs = conflicts.map((key) => `the ${FIELD_NAMES[key]} to “${stored[key] ?? ''}”`).join(' and ');
      throw new Error(`Conflict: someone else changed ${theirs}. Save again to overwrite that.`);
    }
    if (unsaved(stored).length > 0) {
      await writeOrLookUp(() => call('PATCH', '', { body: Object.fromEntries(changes) }), async () => unsaved(await call('GET', '')).length === 0);
    }
    fields.forget(['email', 'ttl', 'masters', 'description']);
    toast('Saved');
    // Draws the whole page again, whose heading shows these fields too.
    dispatchEvent(new Event('hashchange'));
  };
  return h('div', { class: 'stack narrow' },
    delegationCard(page),
    card('Zone', form([
      isPrimary
        ? [field('Contact email', email, 'Published in the SOA record.'), field('Default TTL in seconds', ttl, 'For records without their own.')]
        : field('Masters', masters, 'The servers to transfer the zone from.'),
      field('Description', description),
    ], permissions.update_zone && submit('Save', ''), save)),
    nameServersCard(page, fields),
    isPrimary && timersCard(page, fields),
    permissions.delete_zone && h('div', { class: 'card setting' },
      h('div', {}, h('h2', {}, 'Delete this zone'), h('p', { class: 'hint' }, 'It can be undeleted until it is purged. Export it first to keep it longer.')),
      button('Delete…', () => remove(page), { class: 'danger' })));
}
