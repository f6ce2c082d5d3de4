// The state of an ALIAS, and the addresses that it serves.

/** @import {Alias} from '../../types.js' */
import { h } from '../lib/dom.js';
import { time } from '../lib/format.js';
import { badge } from '../lib/ui.js';

export const ADDRESS_TYPES = ['A', 'AAAA'];

/** @type {Record<string, [text: string, tone: string]>} */
const STATES = {
  pending: ['Looking up', 'busy'],
  resolved: ['Resolved', 'good'],
  delayed: ['Update delayed', 'warn'],
  failing: ['Failing', 'bad'],
};

/** @param {Alias} alias */
export function aliasView({ state, addresses, resolved_at: resolved, checked_at: checked, error }) {
  return h('div', { class: 'alias' },
    h('div', { class: 'row' }, badge(...(STATES[state] ?? [state, ''])), checked && h('small', {}, 'Last lookup ', time(checked))),
    error && h('small', { class: 'bad' }, error),
    state === 'delayed' && h('small', {}, 'The target changes often, so its new addresses wait.'),
    addresses.length === 0
      ? h('small', {}, 'No address is served.')
      : h('small', {}, 'Serves ', h('code', {}, addresses.join(', ')), state !== 'resolved' && resolved && [', last confirmed ', time(resolved)]));
}
