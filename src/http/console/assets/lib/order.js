// Sorts lists as people count: pc2 before pc10. The API sorts by characters, so short lists are sorted and paged here.

/**
 * @typedef {{limit: number | string, marker?: string}} Paging
 * @typedef {{links: {next?: string}, metadata?: {total_count?: number}}} ListBody
 */

/** A longer list keeps the API's pages, and only each page is sorted. */
const MAX_SORTED = 500;

export const naturally = new Intl.Collator('en', { numeric: true }).compare;

/**
 * One page of a complete list, in the form that `paged` takes. Its markers are positions.
 * @template T
 * @param {T[]} all
 * @param {Paging} paging
 * @returns {{items: T[], body: ListBody}}
 */
export function pageOf(all, { limit, marker }) {
  const start = Number(marker) || 0;
  const end = typeof limit === 'number' ? start + limit : Infinity;
  return { items: all.slice(start, end), body: { metadata: { total_count: all.length }, links: end < all.length ? { next: `?marker=${end}` } : {} } };
}

/**
 * @template T
 * @param {(paging: Paging) => Promise<any>} get Requests a page from the API.
 * @param {string} key The response's member with the items.
 * @param {Paging} paging
 * @param {(one: T, other: T) => number} compare
 * @returns {Promise<{items: T[], body: ListBody, isWhole: boolean}>}
 */
export async function sortedPage(get, key, paging, compare) {
  const isPosition = /^\d+$/.test(paging.marker ?? '');
  const body = await get(isPosition ? { limit: 'max' } : paging);
  const isComplete = (/** @type {any} */ list) => list[key].length >= list.metadata?.total_count;
  const whole = !paging.marker && !isComplete(body) && body.metadata?.total_count <= MAX_SORTED ? await get({ limit: 'max' }) : body;
  if (isPosition || isComplete(whole)) return { ...pageOf(whole[key].toSorted(compare), paging), isWhole: true };
  return { items: body[key].toSorted(compare), body, isWhole: false };
}
