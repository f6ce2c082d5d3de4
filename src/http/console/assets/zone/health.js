// What the last checks of a zone's delegation and aliases have found, for the list and the zone's header.

/** @import {Zone, ZonePage} from '../../types.js' */
import { request } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { literal, time } from '../lib/format.js';
import { live } from '../lib/live.js';
import { badge, notice, statusBadge } from '../lib/ui.js';

/** @type {Record<string, string>} */
const DELEGATIONS = { partly_here: 'Partly delegated', elsewhere: 'Delegated elsewhere', not_delegated: 'Not delegated' };

/** @type {Record<string, [text: string, harm?: string]>} A failing ALIAS is explained among the zone's warnings. */
const PROBLEMS = {
  delegation_lost: ['Delegation lost', 'Resolvers no longer come here for this zone. The domain may have expired, or have other name servers.'],
  wrong_ds: ['Wrong DS record', 'Validating resolvers reject this zone, or soon will: the DS record at the registrar names none of the keys that it keeps.'],
  wrong_glue: ['Wrong glue', 'The registrar has a wrong address, or none, for a name server of this zone.'],
  failing_alias: ['ALIAS fails'],
};

/**
 * One page of zones with their DNSSEC state and health.
 * @param {object} query
 * @param {import('../lib/api.js').Options} options
 */
export function listZones(query, options) {
  return request('GET', 'v2/zones', { ...options, query: { ...query, include: 'dnssec,health' } });
}

/**
 * A zone's problems, and then its status. Only what needs attention gets a badge, and no such zone is called active.
 * @param {string} status
 * @param {Zone['health']} health
 */
export function healthBadges(status, health) {
  const problems = health?.problems ?? [];
  const state = health?.delegation;
  const badges = problems.map((problem) => badge(PROBLEMS[problem]?.[0] ?? problem, 'bad'));
  if (state && state !== 'here' && !problems.includes('delegation_lost')) badges.push(badge(DELEGATIONS[state] ?? state, 'warn'));
  if (status !== 'ACTIVE') return [...badges, statusBadge(status)];
  return badges.length > 0 ? badges : h('span', { class: 'hint' }, state ? 'Active, delegated here' : 'Active');
}

/**
 * The region below a zone's heading that explains a wrong delegation.
 * @param {ZonePage} page
 * @param {(health: Zone['health']) => void} found Is called whenever the health differs.
 */
export function zoneHealth({ zone, session, allProjects, onChange, signal }, found) {
  if (!session.permissions.find_zones) return null;
  const load = async (/** @type {AbortSignal} */ own) => {
    /** @type {{zones: Zone[]}} */
    const { zones } = await listZones({ name: literal(zone.name) }, { allProjects, signal: own });
    return { health: zones.find(({ id }) => id === zone.id)?.health };
  };
  const view = (/** @type {{health: Zone['health']}} */ { health }) => {
    found(health);
    const harm = health?.problems.map((problem) => PROBLEMS[problem]?.[1]).find(Boolean);
    const checked = health?.delegation_checked_at;
    return harm && notice('bad', h('div', {}, harm, checked && h('small', {}, 'Checked ', time(checked))),
      !session.rules && h('a', { class: 'button', href: `#/zones/${zone.id}/settings` }, 'See what to correct'));
  };
  const region = live(signal, load, view, () => 30_000);
  // Most zones are healthy, so nothing stands in for the notice while it loads.
  region.element.lastElementChild?.replaceChildren();
  onChange(() => region.reload());
  return region.element;
}
