// Folds what many zones have in common, so that a review or an entry of the history stays short.

/** @import {Content, Difference} from '../../types.js' */

/**
 * Groups the items that have the same key, in the order of each group's first item.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => unknown} keyOf
 */
export function grouped(items, keyOf) {
  /** @type {Map<unknown, [T, ...T[]]>} */
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group) group.push(item);
    else groups.set(key, [item]);
  }
  return [...groups.values()];
}

/**
 * Groups the items that differ only in the name of their zone.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => [string, unknown]} read Returns an item's zone, and what to compare.
 */
export const alike = (items, read) => grouped(items, (item) => {
  const [zone, content] = read(item);
  const name = zone.replace(/\.$/, '');
  // JSON has neither of these characters unescaped.
  return JSON.stringify(content).replaceAll(name, '\n').replaceAll(name.replaceAll('.', '-'), '\t');
});

/**
 * What goes and what comes, without the records that stay.
 * @param {Difference[]} differences
 */
export function effects(differences) {
  const only = (/** @type {Content | null} */ one, /** @type {Content | null} */ other) =>
    one && [one.ttl, one.records.filter((text) => !other?.records.includes(text))];
  return differences.map(({ name, type, old, new: now, description }) => [name, type, only(old, now), only(now, old), description]);
}
