// The DNSSEC switch, the DS records for the registrar, and the keys.

/** @import {Dnssec, ZonePage} from '../../types.js' */
import { ApiError, HOW_TO_FORCE } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { time } from '../lib/format.js';
import { live } from '../lib/live.js';
import { ask, badge, button, field, notice, section, select, snippet, table } from '../lib/ui.js';

/** @type {Record<string, [text: string, tone: string]>} */
const STATES = {
  unsigned: ['Unsigned', ''],
  signing: ['Signing', 'busy'],
  signed: ['Signed', ''],
  unsigning: ['Switching off', 'busy'],
};

/** @type {Record<string, string>} */
const ALGORITHMS = { ecdsap256sha256: 'ECDSA P-256', ed25519: 'Ed25519' };

/**
 * A settled state is plain text, so that problems stand out.
 * @param {string} state
 */
export function dnssecBadge(state) {
  const [text, tone] = STATES[state] ?? [state, ''];
  return tone ? badge(text, tone) : h('span', { class: 'hint' }, text);
}

/** @typedef {(method: string, path: string, body?: object, query?: Record<string, string | undefined>) => Promise<void>} Send */

/**
 * @param {Dnssec} dnssec
 * @param {Send} send
 */
function toggle({ enabled, state }, send) {
  if (enabled) {
    const warning = 'If your registrar has a DS record, remove it next. The zone stays signed until that is confirmed.';
    ask({ title: 'Switch DNSSEC off?', label: 'Switch off', danger: true }, h('p', {}, warning), () => send('PUT', '', { enabled: false }));
    return undefined;
  }
  // A zone that is still signed keeps its keys.
  if (state !== 'unsigned') return send('PUT', '', { enabled: true });
  const algorithm = select(Object.entries(ALGORITHMS), null);
  const denial = select([['nsec', 'NSEC'], ['nsec3', 'NSEC3']], null);
  const scheme = select([['single', 'One combined key'], ['split', 'Separate KSK and ZSK']], null);
  ask({ title: 'Switch DNSSEC on', label: 'Sign the zone' }, [
    field('Algorithm', algorithm, 'ECDSA P-256 is the most widely supported.'),
    field('Denial of existence', denial, 'NSEC lets anyone list the zone’s names; NSEC3 makes that harder.'),
    field('Keys', scheme),
  ], () => send('PUT', '', { enabled: true, algorithm: algorithm.value, denial: denial.value, key_scheme: scheme.value }));
  return undefined;
}

/**
 * @param {NonNullable<Dnssec['next_step']>} step
 * @param {Dnssec['ds']} ds
 * @param {Send | false} send False if the user may only look.
 */
function nextStep({ action, at, waits_for: waitsFor }, ds, send) {
  const label = { ds_added: 'The DS record is in place', ds_removed: 'The DS record is removed' }[waitsFor ?? ''];
  const claim = waitsFor === 'ds_added' ? 'has exactly the DS records shown here' : 'no longer has the old DS record';
  // The zone may reach another step while the dialog is open, so the request names the one that was shown.
  const query = { step: waitsFor ?? '', key_tag: ds[0]?.split(' ').at(-4) };
  const confirm = (/** @type {string} */ objection) => {
    ask({ title: 'Confirm the parent zone', label: objection ? 'Confirm anyway' : 'Confirm', danger: !!objection }, [
      objection && notice('bad', objection),
      h('p', {}, `Confirm only if the parent zone ${claim}. Otherwise validating resolvers may reject this zone.`),
    ], async (close) => {
      try {
        if (send) await send('POST', '/confirm', undefined, { ...query, force: objection ? 'true' : '' });
      } catch (error) {
        if (!(error instanceof ApiError && error.type === 'parent_ds_conflict')) throw error;
        close();
        confirm(error.message.split(HOW_TO_FORCE)[0] ?? error.message);
      }
    });
  };
  return notice(label ? 'warn' : '',
    h('div', {}, h('strong', {}, 'Next: '), action, at && h('small', {}, 'Due ', time(at)),
      waitsFor === 'nameservers' && h('small', {}, 'Waits for all name servers.')),
    label && send && button(label, () => confirm(''), { 'data-key': 'confirm' }));
}

/**
 * @param {Dnssec} dnssec
 * @param {Send | false} send
 */
function keyList({ keys, state }, send) {
  const rollOver = (/** @type {string} */ role) => ask({ title: `Roll the ${role.toUpperCase()} over?`, label: 'Start rollover' },
    h('p', {}, `A new key replaces it step by step.${role === 'zsk' ? '' : ' You will have to change the DS record at your registrar.'}`),
    () => send && send('POST', '/rollover', { role }));
  const isOnly = (/** @type {string} */ role) => keys.filter((key) => key.role === role).length === 1;
  return keys.length > 0 && section('Keys', table('keys', ['Key tag', 'Role', 'Algorithm', 'State', 'Created', ''], keys.map((key) => ({
    cells: [
      h('code', { title: key.dnskey }, key.key_tag),
      key.role.toUpperCase(),
      ALGORITHMS[key.algorithm] ?? key.algorithm,
      key.state.replaceAll('_', ' '),
      time(key.created_at),
      send && state === 'signed' && isOnly(key.role) && button('Roll over', () => rollOver(key.role), { class: 'small', 'data-key': key.id }),
    ],
  }))));
}

/**
 * A DS record and its key, as the fields of a registrar's form.
 * @param {string} record
 * @param {Dnssec['keys']} keys
 */
function registrarFields(record, keys) {
  const [tag = '', algorithm = '', digestType = '', digest = ''] = record.split(' ').slice(-4);
  const key = keys.find((one) => String(one.key_tag) === tag);
  const [flags = '', protocol = '', , publicKey = ''] = key?.dnskey.split(' ') ?? [];
  return section(`Fields of key ${tag}`, h('div', { class: 'stack' },
    h('div', { class: 'snippets' }, snippet('Key tag', tag), snippet('Algorithm', algorithm), snippet('Digest type', digestType)),
    snippet('Digest', digest),
    key && [
      h('p', { class: 'hint' }, `Algorithm ${algorithm} is ${key.algorithm.toUpperCase()}, and digest type 2 is SHA-256. Some registries ask for the key instead:`),
      snippet('DNSKEY', key.dnskey),
      h('div', { class: 'snippets' }, snippet('Flags', flags), snippet('Protocol', protocol)),
      snippet('Public key', publicKey),
    ]));
}

/** @param {ZonePage} page */
export function dnssecTab({ session, call, changed, signal }) {
  /** @type {Send} */
  const send = async (method, path, body, query) => {
    await call(method, `/dnssec${path}`, { body, query });
    changed();
    region.reload();
  };
  const mayChange = !!session.permissions.update_zone_dnssec;
  const view = (/** @type {Dnssec} */ dnssec) => {
    const { enabled, state, ds, denial, next_step: step, signatures_expire_at: expiry, error, extra_dnskeys: extra } = dnssec;
    const children = dnssec.undelegated_children;
    const control = { class: 'switch', role: 'switch', 'aria-checked': String(enabled), 'aria-label': 'DNSSEC', 'data-key': 'switch' };
    return [
      h('div', { class: 'stack' },
        h('div', { class: 'card setting' },
          h('div', {},
            h('div', { class: 'row' }, h('h2', {}, 'DNSSEC'), dnssecBadge(state)),
            h('p', { class: 'hint' }, expiry
              ? [`Uses ${denial?.toUpperCase()}. The first signature expires `, time(expiry), ', and is renewed well before.']
              : 'Signs the zone, so that resolvers can verify its answers.')),
          mayChange && button(null, () => toggle(dnssec, send), control)),
        error && notice('bad', error),
        children.length > 0 && notice('warn', `These child zones need NS records here, or they fail validation: ${children.join(', ')}`),
        ...(dnssec.warnings ?? []).map((warning) => notice('warn', warning)),
        step && nextStep(step, ds, mayChange && send),
        extra.length > 0 && snippet('Keys of another signer', extra.join('\n')),
        ds.length > 0 && snippet(`DS record${ds.length > 1 ? 's' : ''} for your registrar`, ds.join('\n'))),
      ds.map((record) => registrarFields(record, dnssec.keys)),
      keyList(dnssec, mayChange && send),
    ];
  };
  const interval = (/** @type {Dnssec} */ { state, next_step: step }) => ((step && step.waits_for !== 'owner') || state.endsWith('ing') ? 1000 : 10_000);
  const region = live(signal, (own) => call('GET', '/dnssec', { signal: own }), view, interval);
  return region.element;
}
