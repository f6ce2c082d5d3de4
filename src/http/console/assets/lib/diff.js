// Shows how a recordset or a zone's TTL differs between two states.

/** @import {Content, Difference, TtlChange} from '../../types.js' */
import { h } from './dom.js';
import { count, ttlText } from './format.js';
import { readable } from './idn.js';
import { badge, button } from './ui.js';

const SHOWN_AT_FIRST = 20;

/**
 * The lines to compare, in groups: the records, and each setting that is not the default.
 * @param {Content | null} content
 */
function groups(content) {
  if (!content) return [[], [], []];
  const { records, ttl, description } = content;
  return [records.length > 0 ? records : ['No records'], ttl === null ? [] : [`TTL: ${ttlText(ttl)}`], description ? [`Description: ${description}`] : []];
}

/**
 * @param {Content | null} one
 * @param {Content | null} other
 */
export const isSame = (one, other) =>
  !one === !other && JSON.stringify(groups(one).flat().sort()) === JSON.stringify(groups(other).flat().sort());

/** @param {Difference} difference */
export function diff({ name, type, description, ...states }) {
  const described = (/** @type {'old' | 'new'} */ side) => {
    const content = states[side];
    return content && description ? { ...content, description: description[side] } : content;
  };
  const old = described('old');
  const now = described('new');
  const line = (/** @type {'ins' | 'del' | 'span'} */ tag, /** @type {string} */ text) => h(tag, {}, text);
  const [word, tone] = !old ? ['Added', 'good'] : !now ? ['Deleted', 'bad'] : ['Changed', 'warn'];
  return h('div', { class: 'diff' },
    h('div', { class: 'subject' }, h('code', { title: name }, readable(name)), h('span', { class: 'type' }, type), badge(word, tone)),
    h('div', { class: 'lines' }, groups(old).map((before, at) => {
      const after = groups(now)[at] ?? [];
      return [before.map((text) => line(after.includes(text) ? 'span' : 'del', text)),
        after.filter((text) => !before.includes(text)).map((text) => line('ins', text))];
    })));
}

/** @param {TtlChange} change */
const ttlDiff = (change) => h('div', { class: 'diff' },
  h('div', { class: 'subject' }, 'The zone’s default TTL', badge('Changed', 'warn')),
  h('div', { class: 'lines' }, h('del', {}, ttlText(change.old)), h('ins', {}, ttlText(change.new))));

/**
 * @param {Difference[]} differences
 * @param {TtlChange} [zoneTtl]
 */
export function diffs(differences, zoneTtl) {
  const rest = differences.slice(SHOWN_AT_FIRST);
  const more = button(`Show ${count(rest.length, 'more recordset')}`, () => {
    for (const one of rest) more.before(diff(one));
    more.remove();
  });
  return h('div', { class: 'stack tight' }, zoneTtl && ttlDiff(zoneTtl), differences.slice(0, SHOWN_AT_FIRST).map(diff), rest.length > 0 && more);
}
