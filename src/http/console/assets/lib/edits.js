// The ids of edits, the request that applies a change set, and the requests for lists of changes.

/** @import {Remarks, UserChange, Violation} from '../../types.js' */
import { ApiError, LOOKUP_DELAYS_MILLISECONDS, mayHaveSucceeded, request, sleep } from './api.js';

/** How many further pages of 100 changes are read to complete the edits of one page. */
const MAX_EXTRA_PAGES = 20;
const CONFLICTS = ['version_mismatch', 'recordset_not_found', 'duplicate_recordset'];

/** Twelve random digits, and three that count the undos since the original edit. */
export const newEditId = () =>
  `${Array.from(crypto.getRandomValues(new Uint8Array(6)), (byte) => byte.toString(16).padStart(2, '0')).join('')}000`;

/** @param {string} id */
export const undoId = (id) => id.slice(0, 12) + ((parseInt(id.slice(12), 16) + 1) % 0x1000).toString(16).padStart(3, '0');

/** @param {string} id */
export const isUndo = (id) => !id.endsWith('000');

/**
 * The query for a list of changes with or without those of update keys.
 * @param {boolean} withKeys
 */
export const keysFilter = (withKeys) => (withKeys ? {} : { update_keys: 'false' });

/**
 * A page of the changes of all zones, which goes on until its edits are complete.
 * @param {NonNullable<Parameters<typeof request>[2]>} options
 */
export async function pageOfChanges(options) {
  /** @type {(paging: object) => Promise<{changes: UserChange[], marker: string | null}>} */
  const read = (paging) => request('GET', 'v2/changes', { ...options, query: { ...options.query, ...paging } });
  const page = await read({});
  for (let extra = 0; page.marker && extra < MAX_EXTRA_PAGES; extra += 1) {
    const edits = new Set(page.changes.map((change) => change.edit_id).filter(Boolean));
    if (edits.size === 0) break;
    const next = await read({ marker: page.marker, limit: 'max' });
    const limit = next.changes.map((change) => edits.has(change.edit_id)).lastIndexOf(true) + 1;
    if (limit === 0) break;
    const rest = limit === next.changes.length ? next : await read({ marker: page.marker, limit });
    page.changes.push(...rest.changes);
    page.marker = rest.marker;
  }
  return page;
}

/**
 * The zones that an edit has changed.
 * @param {string} id
 * @param {boolean} allProjects
 */
export async function zonesOfEdit(id, allProjects) {
  /** @type {Map<string, {id: string, name: string, isDeleted: boolean}>} */
  const zones = new Map();
  for (let marker; marker !== null;) {
    /** @type {{changes: UserChange[], marker: string | null}} */
    const page = await request('GET', 'v2/changes', { query: { edit_id: id, limit: 'max', marker }, allProjects });
    for (const change of page.changes) {
      zones.set(change.zone_id, { id: change.zone_id, name: change.zone_name, isDeleted: change.zone_deleted });
    }
    marker = page.marker;
  }
  return [...zones.values()].reverse();
}

/**
 * Whether an item of a change set was refused because its recordset has changed since it was read.
 * @param {Violation} violation
 */
export const isConflict = ({ validator }) => CONFLICTS.includes(validator);

/** A change set that has neither a response nor an entry in the history. */
export class UnconfirmedError extends Error {}

/**
 * Applies a change set. If the response is lost, the history shows whether it was applied.
 * @param {string} zoneId
 * @param {object} body
 * @param {{editId: string, allProjects: boolean}} options A repetition must have the same id.
 * @returns {Promise<Remarks | null>} Null if the change set was applied, and its response is lost.
 */
export async function applyChangeset(zoneId, body, { editId, allProjects }) {
  // Null if the history cannot be read.
  const isInHistory = () => zonesOfEdit(editId, allProjects).then((zones) => zones.some(({ id }) => id === zoneId), () => null);
  try {
    return await request('POST', `v2/zones/${zoneId}/changesets`, { query: { edit_id: editId }, body, allProjects });
  } catch (error) {
    // The conflict may be with an earlier attempt. Browsers also repeat a request by themselves if its connection breaks.
    if (error instanceof ApiError && error.violations.some(isConflict) && await isInHistory()) return null;
    if (!mayHaveSucceeded(error)) throw error;
    let isApplied = null;
    for (const delay of LOOKUP_DELAYS_MILLISECONDS) {
      await sleep(delay);
      isApplied = await isInHistory();
      if (isApplied) return null;
    }
    const outcome = isApplied === null ? 'It is not known whether this was applied.' : 'So far, the history does not have this change.';
    throw new UnconfirmedError(`${/** @type {Error} */ (error).message}\n${outcome} It is safe to try again.`, { cause: error });
  }
}
