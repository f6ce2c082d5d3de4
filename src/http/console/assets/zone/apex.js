// The settings of a zone's apex: the name servers for the registrar, further NS records, and the SOA timers.

/** @import {NsRecords, Soa, Timer, ZonePage} from '../../types.js' */
/** @import {UnsavedFields} from '../lib/resume.js' */
import { writeOrLookUp } from '../lib/api.js';
import { completeValues } from '../lib/complete.js';
import { h } from '../lib/dom.js';
import { number, ttlText, words } from '../lib/format.js';
import { live } from '../lib/live.js';
import { card, field, form, notice, snippet, submit, toast } from '../lib/ui.js';

/** @type {[Timer, label: string, meaning: string][]} */
const TIMERS = [
  ['minimum', 'Negative TTL', 'How long resolvers remember that a record does not exist'],
  ['refresh', 'Refresh', 'How often a secondary checks the serial'],
  ['retry', 'Retry', 'How soon it repeats a failed check'],
  ['expire', 'Expire', 'How long it serves the zone without a check'],
];

/**
 * @param {ZonePage} page
 * @param {UnsavedFields} fields
 */
export function nameServersCard({ session, zone, call, changed, signal }, fields) {
  const extraForm = (/** @type {NsRecords} */ { extra, may_add: mayAdd }) => {
    const names = fields.input('extra', { value: extra.join(', '), placeholder: 'ns.example.com.' });
    const hint = mayAdd
      ? 'For an outside secondary. Add it once it serves the zone: this gives it no transfers, and Ordain does not check it.'
      : 'You can remove them. Adding one needs an administrator.';
    return form(field('Further name servers', names, hint), submit('Save name servers', ''), async () => {
      // The whole list is replaced, so a name that was added meanwhile would be lost.
      const wanted = await completeValues(zone.name, 'NS', words(names.value));
      const isWanted = (/** @type {string[]} */ stored) => stored.toSorted().join() === wanted.toSorted().join();
      const now = (await call('GET', '/ns')).extra;
      if (now.join() !== extra.join() && !isWanted(now)) {
        extra = now;
        throw new Error(`Conflict: someone else changed them to “${now.join(', ')}”. Save again to overwrite that.`);
      }
      await writeOrLookUp(() => call('PUT', '/ns', { body: { extra: wanted } }), async () => isWanted((await call('GET', '/ns')).extra));
      fields.forget(['extra']);
      toast('Saved');
      changed();
      await region.reload();
    });
  };
  const view = (/** @type {NsRecords} */ ns) => h('div', { class: 'stack' },
    snippet('NS records for your registrar', ns.records.join('\n')),
    ns.glue.some(({ addresses }) => addresses.length > 0) &&
      snippet('Glue for your registrar', ns.glue.flatMap(({ name, addresses }) => addresses.map((one) => `${name} ${one}`)).join('\n')),
    ns.warnings.map((warning) => notice('warn', warning)),
    session.permissions.update_zone_ns && (ns.may_add || ns.extra.length > 0) && extraForm(ns));
  const region = live(signal, (own) => call('GET', '/ns', { signal: own }), view);
  return card('Name servers', region.element);
}

/**
 * @param {ZonePage} page
 * @param {UnsavedFields} fields
 */
export function timersCard({ session, call, changed, signal }, fields) {
  const mayChange = session.permissions.update_zone_soa;
  const view = (/** @type {Soa} */ soa) => {
    const timers = TIMERS.map(([key, label, meaning]) => {
      // The limits are no attributes, because an imported value may be outside them and stay.
      const control = fields.input(key, { required: true, type: 'number', min: 0, value: soa[key], disabled: !mayChange });
      const { min, max } = soa.limits[key];
      return { key, control, element: field(label, control, `${meaning}${mayChange ? `: ${number(min)} to ${number(max)}` : ''}.`) };
    });
    return form([
      h('div', { class: 'pair' }, timers.map(({ element }) => element)),
      soa.negative_ttl < soa.minimum && notice('', `Negative answers get the zone’s lower TTL, ${ttlText(soa.negative_ttl)}.`),
    ], mayChange && submit('Save timers', ''), async () => {
      const edited = timers.filter(({ key, control }) => Number(control.value) !== soa[key]);
      if (edited.length > 0) await call('PATCH', '/soa', { body: Object.fromEntries(edited.map(({ key, control }) => [key, Number(control.value)])) });
      fields.forget(timers.map(({ key }) => key));
      toast('Saved');
      changed();
      await region.reload();
    });
  };
  const region = live(signal, (own) => call('GET', '/soa', { signal: own }), view);
  return card('SOA timers, in seconds', region.element);
}
