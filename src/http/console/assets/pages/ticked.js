// The zones that are ticked in the list, and what can be done to all of them.

/** @import {Session, Zone} from '../../types.js' */
/** @import {Review} from './plans.js' */
import { fill, h } from '../lib/dom.js';
import { count, number } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { naturally } from '../lib/order.js';
import { isReverse } from '../lib/reverse.js';
import { button, field, iconButton, input, toast } from '../lib/ui.js';
import { isOfOtherProject, mayCreateZone } from '../zone/access.js';
import { pasteFields } from './paste.js';
import { askAndReview } from './plans.js';

/** @typedef {Pick<Review, 'zones' | 'allProjects' | 'applied'>} Target */

/** @param {Target} target */
export function pasteRecords(target) {
  const { fields, edit } = pasteFields(target.zones[0]?.id, target.allProjects);
  askAndReview(`Paste records into ${count(target.zones.length, 'zone')}`, fields, () => ({ ...target, edit: edit() }));
}

/**
 * @param {Target} target
 * @param {string} [found] The value of the search that has chosen the zones.
 */
export function replaceValue(target, found) {
  const old = input({ required: true, value: found, readonly: !!found, autofocus: !found });
  const now = input({ required: true, autofocus: !!found });
  askAndReview(`Replace a value in ${count(target.zones.length, 'zone')}`,
    [field('Address or host name', old, 'Also inside SPF policies and SVCB hints.'), field('Replace it with', now)],
    () => ({ ...target, edit: { replace: { old: old.value.trim(), new: now.value.trim() } } }));
}

/**
 * @param {Session} session
 * @param {object} list
 * @param {() => Promise<Zone[]>} list.loadAll The zones of all pages.
 * @param {() => boolean} list.allProjects
 * @param {() => unknown} list.redraw
 * @param {() => unknown} list.reload
 * @param {(zone: Zone, target: Target) => unknown} list.clone
 */
export function tickedZones(session, { loadAll, allProjects, redraw, reload, clone }) {
  /** @type {Map<string, Zone>} */
  const ticked = new Map();
  const bar = h('div', { class: 'draft', role: 'status' });
  const isSelectable = (/** @type {Zone} */ zone) => session.permissions.create_changeset && zone.type === 'PRIMARY' && zone.action !== 'DELETE';
  const set = (/** @type {Zone[]} */ zones) => {
    ticked.clear();
    for (const zone of zones.filter(isSelectable)) ticked.set(zone.id, zone);
    redraw();
    drawBar();
  };
  // As with the client's patterns, another project's zone or a reverse zone is changed only if the user picks it.
  // A ticked reverse zone shows that reverse zones are meant.
  const selectAll = async () => {
    const unticked = (await loadAll()).filter((zone) => isSelectable(zone) && !ticked.has(zone.id));
    const own = unticked.filter((zone) => !isOfOtherProject(session, zone));
    const takesReverse = [...ticked.values()].some((zone) => isReverse(zone.name));
    const meant = own.filter((zone) => takesReverse || !isReverse(zone.name));
    set([...ticked.values(), ...meant]);
    const skipped = [];
    if (own.length < unticked.length) skipped.push(`${count(unticked.length - own.length, 'zone')} of other projects`);
    if (meant.length < own.length) skipped.push(count(own.length - meant.length, 'reverse zone'));
    if (skipped.length > 0) toast(`Left out ${skipped.join(' and ')}. Tick each one that you mean.`);
  };
  const drawBar = () => {
    const zones = [...ticked.values()].sort((one, other) => naturally(one.name, other.name));
    const [[first], target] = [zones, { zones, allProjects: allProjects(), applied: reload }];
    fill(bar, first && h('div', { class: 'bulk' },
      h('span', {}, `${number(zones.length)} selected`),
      button('Select all', selectAll, { class: 'quiet', 'data-key': 'all' }),
      button('Paste records', () => pasteRecords(target)),
      button('Replace a value', () => replaceValue(target)),
      zones.length === 1 && mayCreateZone(session) && button('Clone', () => clone(first, target)),
      iconButton('close', 'Clear the selection', () => set([]))));
  };
  const checkbox = (/** @type {Zone} */ zone) => {
    const toggle = () => {
      if (!ticked.delete(zone.id)) ticked.set(zone.id, zone);
      drawBar();
    };
    return isSelectable(zone) && h('label', { class: 'select' }, h('input',
      { type: 'checkbox', checked: ticked.has(zone.id), 'aria-label': `Select ${readable(zone.name)}`, 'data-key': `select ${zone.id}`, onchange: toggle }));
  };
  return { bar, checkbox, clear: () => set([]) };
}
