// The dialog that creates a token, with a row of fields for each of its rules.

/** @import {Session, Token, TokenRule, Zone} from '../../types.js' */
import { request } from '../lib/api.js';
import { completePatterns, completeZone } from '../lib/complete.js';
import { fill, h, icon } from '../lib/dom.js';
import { isWithin, literal, words } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { keepOnExpiry, restore, valuesOf } from '../lib/resume.js';
import { ask, button, field, iconButton, input, select } from '../lib/ui.js';

/** @typedef {Record<string, string>} Typed The fields of a rule. */

const ROLES = new Map([['reader', 'reads'], ['member', 'reads and changes'], ['admin', 'controls all projects']]);
const DAY_MILLISECONDS = 86_400_000;

/**
 * The API's `expires_at` for a lifetime that was typed in days, or null for an empty field.
 * @param {string} days
 */
export const expiryAfter = (days) => (days ? new Date(Date.now() + Number(days) * DAY_MILLISECONDS).toISOString().slice(0, 19) : null);

/**
 * Turns a row into a rule. A zone is found by its name, and a name in it is completed as in the record editor.
 * @param {Typed} typed
 * @returns {Promise<TokenRule>}
 */
async function ruleOf({ zone: given = '', access, names = '', types = '' }) {
  /** @type {Zone[]} */
  const found = /^[\da-f-]{36}$/.test(given.trim())
    ? [await request('GET', `v2/zones/${given.trim()}`)]
    : (await request('GET', 'v2/zones', { query: { name: literal((await completeZone(given)).name) } })).zones;
  const [zone] = found;
  if (!zone) throw new Error(`This project has no zone ${given}`);
  if (found.length > 1) throw new Error(`Several zones are named ${given}. Enter the id of one: ${found.map(({ id }) => id).join(', ')}`);
  if (access === 'read') return { zone_id: zone.id, names: null, types: [] };
  if (access === 'acme') return { zone_id: zone.id, names: ['_acme-challenge.*'], types: ['TXT'] };
  if (access === 'all') return { zone_id: zone.id, names: null, types: null };
  const patterns = await completePatterns(zone.name, names);
  const outside = patterns.find((name) => !name.includes('*') && !isWithin(name, zone.name));
  if (outside) throw new Error(`${outside} is not in the zone ${zone.name}`);
  const kinds = words(types.toUpperCase());
  if (patterns.length + kinds.length === 0) throw new Error(`Enter the names or types that the token may change in ${zone.name}`);
  return { zone_id: zone.id, names: patterns.length > 0 ? patterns : null, types: kinds.length > 0 ? kinds : null };
}

/** @param {Typed[]} saved */
function rulesEditor(saved) {
  /** @type {Map<HTMLElement, () => Typed>} */
  const rows = new Map();
  const hint = h('div', { class: 'hint' });
  const explain = () => fill(hint, rows.size === 0 ? 'Without a zone, the token opens the whole project.' : 'The token sees only these zones, and reads them whole.');
  const add = (/** @type {Typed} */ typed = {}) => {
    const controls = {
      zone: input({ required: true, list: 'zones', placeholder: 'example.org' }),
      access: select([['all', 'All records'], ['acme', 'Certificate challenges'], ['some', 'Some names or types'], ['read', 'Nothing: read only']], null),
      names: input({ placeholder: 'All' }),
      types: input({ placeholder: 'All' }),
    };
    restore(controls, typed);
    const some = h('div', { class: 'pair' },
      field('Names', controls.names, 'Such as www, @ or *.dev; * matches anything.'), field('Types', controls.types, 'Such as A, AAAA.'));
    const acme = h('p', { class: 'hint' }, 'TXT records at _acme-challenge, for every name in the zone.');
    const update = () => {
      [some.hidden, acme.hidden] = [controls.access.value !== 'some', controls.access.value !== 'acme'];
    };
    controls.access.addEventListener('change', update);
    update();
    const remove = () => {
      rows.delete(row);
      row.remove();
      explain();
      more.focus();
    };
    const row = h('div', { class: 'rule stack tight', role: 'group', 'aria-label': 'Rule' },
      h('div', { class: 'pair' }, field('Zone', controls.zone), field('May change', controls.access)), some, acme,
      iconButton('trash', 'Remove this rule', remove));
    rows.set(row, () => valuesOf(controls));
    more.before(row);
    explain();
    return controls.zone;
  };
  const more = button([icon('plus'), 'Add a zone'], () => add().focus(), { class: 'small' });
  const zones = h('datalist', { id: 'zones' });
  // Only suggestions, so a failure does no harm.
  request('GET', 'v2/zones', { query: { limit: 'max', sort_key: 'name' } })
    .then((body) => fill(zones, body.zones.map((/** @type {Zone} */ zone) => h('option', { value: readable(zone.name) }))), () => null);
  const element = h('div', { class: 'field' }, h('span', { class: 'label' }, 'Limit to zones'), hint, h('div', { class: 'rows' }, more, zones));
  for (const typed of saved) add(typed);
  explain();
  return { element, read: () => [...rows.values()].map((typed) => typed()) };
}

/**
 * @param {Session} session
 * @param {(token: Token) => unknown} created
 * @param {{fields: Typed, roles: string[], rules: Typed[]}} [saved] What was typed before the session ended.
 */
export function openTokenForm(session, created, saved) {
  const name = input({ required: true, autofocus: true, maxlength: 160, placeholder: 'certbot' });
  const days = input({ type: 'number', min: 1, max: 36_500, placeholder: 'Never' });
  const networks = input({ placeholder: 'Anywhere' });
  restore({ name, days, networks }, saved?.fields);
  // Each standard role includes those before it, so they are one choice. A policy's own roles can come on top.
  const standard = [...ROLES].slice(0, [...ROLES.keys()].findLastIndex((one) => session.roles.some((held) => held.toLowerCase() === one)) + 1);
  const boxes = session.roles.filter((held) => !ROLES.has(held.toLowerCase())).map((held) =>
    h('input', { type: 'checkbox', value: held, checked: saved?.roles.includes(held) ?? true }));
  const role = select(standard.map(([one, may]) => [one, `${one}: ${may}`]), 'member');
  if (boxes.length > 0) role.append(h('option', { value: '' }, 'Only those below'));
  if (saved) role.value = saved.roles.find((one) => ROLES.has(one)) ?? '';
  const chosen = () => [role, ...boxes.filter((box) => box.checked)].map(({ value }) => value).filter(Boolean);
  const rules = rulesEditor(saved?.rules ?? []);
  const opened = ask({ title: 'New token', label: 'Create token' }, [
    field('Name', name, 'The history shows it beside each change. The name of an expiring token renews that one, with its limits.'),
    field('Role', role),
    boxes.length > 0 && h('div', { class: 'field', role: 'group', 'aria-label': 'Further roles' }, h('span', { class: 'label' }, 'Further roles'),
      boxes.map((box) => h('label', { class: 'check' }, box, box.value))),
    h('div', { class: 'pair' },
      field('Days until it expires', days, 'The operator may set a limit.'), field('Networks', networks, 'Such as 192.0.2.0/24.')),
    rules.element,
  ], async (close) => {
    if (chosen().length === 0) throw new Error('Choose at least one role.');
    const all = await Promise.all(rules.read().map(ruleOf));
    const token = await request('POST', 'v2/tokens', {
      body: {
        name: name.value.trim(),
        roles: chosen(),
        expires_at: expiryAfter(days.value),
        networks: networks.value.trim() ? words(networks.value) : null,
        rules: all.length > 0 ? all : null,
      },
    });
    close();
    created(token);
  });
  keepOnExpiry(opened, () => ({ fields: valuesOf({ name, days, networks }), roles: chosen(), rules: rules.read() }));
}
