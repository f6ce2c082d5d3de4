// Shows how a recordset differs between two states.

/** @import {Content, Difference} from '../../types.js' */
import { h } from './dom.js';
import { count } from './format.js';
import { badge, button } from './ui.js';

const SHOWN_AT_FIRST = 20;

/**
 * The lines to compare: the records, then the settings that are not the default.
 * @param {Content | null} content
 */
function lines(content) {
  if (!content) return [];
  const ttl = content.ttl === null ? [] : [`; TTL ${content.ttl}`];
  return [...content.records, ...ttl, ...(content.description ? [`; description: ${content.description}`] : [])];
}

/**
 * @param {Content | null} one
 * @param {Content | null} other
 */
export const isSame = (one, other) =>
  !one === !other && JSON.stringify(lines(one).sort()) === JSON.stringify(lines(other).sort());

/** @param {Difference} difference */
export function diff({ name, type, old, new: now }) {
  const [before, after] = [lines(old), lines(now)];
  const line = (/** @type {'ins' | 'del' | 'span'} */ tag, /** @type {string} */ text) => h(tag, {}, text);
  const [word, tone] = !old ? ['Added', 'good'] : !now ? ['Deleted', 'bad'] : ['Changed', 'warn'];
  return h('div', { class: 'diff' },
    h('div', { class: 'subject' }, h('code', {}, name), h('span', { class: 'type' }, type), badge(word, tone)),
    h('div', { class: 'lines' },
      before.map((text) => line(after.includes(text) ? 'span' : 'del', text)),
      after.filter((text) => !before.includes(text)).map((text) => line('ins', text))));
}

/** @param {Difference[]} differences */
export function diffs(differences) {
  const rest = differences.slice(SHOWN_AT_FIRST);
  const more = button(`Show ${count(rest.length, 'more recordset')}`, () => {
    for (const one of rest) more.before(diff(one));
    more.remove();
  });
  return h('div', { class: 'stack tight' }, differences.slice(0, SHOWN_AT_FIRST).map(diff), rest.length > 0 && more);
}
