// The edits of one zone that are not applied yet. They survive a reload of the tab and a new sign-in.

/** @import {Content, Edit, Recordset, ZonePage} from '../../types.js' */
import { isSame } from '../lib/diff.js';
import { literal } from '../lib/format.js';
import { toast } from '../lib/ui.js';

/** The members of a recordset that a draft does not need. Browsers give a tab about 5 MB of storage. */
const UNSTORED = new Set(['links', 'zone_id', 'zone_name', 'project_id', 'created_at', 'updated_at', 'action']);

/** @type {Map<string, Edit[]>} The drafts that are too large for the tab's storage, by their storage keys. */
const oversized = new Map();
/** Stands in the storage for such a draft, so that a sign-out or another user ends it like any other. */
const OVERSIZED = 'null';

/** @param {{name: string, type: string}} set */
export const keyOf = ({ name, type }) => `${name.toLowerCase()} ${type}`;

/**
 * The change set item for an edit. It names the version that the user saw, so it never overwrites a newer one.
 * @param {Edit} edit
 */
export function itemOf({ name, type, old, new: now }) {
  const content = now && { records: now.records, ttl: now.ttl, description: now.description };
  if (!old) return { op: 'create', name, type, ...content };
  return { op: now ? 'replace' : 'delete', id: old.id, if_match: old.version, ...content };
}

/**
 * One page of the zone's recordsets, with what the user may do with each.
 * @param {ZonePage} page
 * @param {object} query
 * @param {AbortSignal} [signal]
 */
export function listRecordsets({ call }, query, signal) {
  return call('GET', '/recordsets', { query: { ...query, include: 'access' }, signal });
}

/**
 * The recordset of this name and type that the zone has now.
 * @param {ZonePage} page
 * @param {{name: string, type: string}} wanted
 * @returns {Promise<Recordset | null>}
 */
export async function stored(page, wanted) {
  const { recordsets } = await listRecordsets(page, { name: literal(wanted.name), type: wanted.type });
  return recordsets.find((/** @type {Recordset} */ set) => keyOf(set) === keyOf(wanted)) ?? null;
}

export class Draft {
  /**
   * @param {ZonePage} page
   * @param {() => void} changed
   */
  constructor({ zone }, changed) {
    this.storageKey = `draft ${zone.id}`;
    this.changed = changed;
    /** @type {Edit[]} */
    this.edits = JSON.parse(sessionStorage.getItem(this.storageKey) ?? '[]');
    if (sessionStorage.getItem(this.storageKey) === OVERSIZED) this.edits = oversized.get(this.storageKey) ?? [];
  }

  /** @param {{name: string, type: string}} set */
  find(set) {
    return this.edits.find((edit) => keyOf(edit) === keyOf(set));
  }

  /**
   * Drops an edit. The deletions that made way for it go too, so that no record is lost.
   * @param {Edit} edit
   */
  drop(edit) {
    this.replace(this.edits.filter((one) => keyOf(one) !== keyOf(edit) && (one.new || !edit.from?.includes(keyOf(one)))));
  }

  /**
   * Drops an edit, and those that it makes way for, such as the new name of a rename.
   * @param {Edit} edit
   */
  dropWithReplacements(edit) {
    const replacements = edit.new ? [] : this.edits.filter((one) => one.from?.includes(keyOf(edit)));
    for (const one of [edit, ...replacements]) this.drop(one);
  }

  /**
   * Records what a recordset is to become. An edit that changes nothing is dropped.
   * @param {{name: string, type: string}} set
   * @param {Recordset | null} old
   * @param {Content | null} now
   */
  put({ name, type }, old, now) {
    this.putAll([{ name, type, old, new: now }]);
  }

  /** @param {Edit[]} edits Like `put` for each, in one step. */
  putAll(edits) {
    const all = new Map(this.edits.map((edit) => [keyOf(edit), edit]));
    for (const edit of edits) {
      const from = edit.from ?? all.get(keyOf(edit))?.from;
      all.delete(keyOf(edit));
      if (!isSame(edit.old, edit.new)) all.set(keyOf(edit), { ...edit, from });
    }
    this.replace([...all.values()]);
  }

  /** @param {Edit[]} edits */
  replace(edits) {
    try {
      sessionStorage.setItem(this.storageKey, JSON.stringify(edits, (key, value) => (UNSTORED.has(key) ? undefined : value)));
      oversized.delete(this.storageKey);
    } catch (error) {
      if (!(error instanceof DOMException && error.name === 'QuotaExceededError')) throw error;
      if (!oversized.has(this.storageKey)) toast('This draft is too large to outlast a reload of the tab. Apply it first.', 'bad');
      oversized.set(this.storageKey, edits);
      sessionStorage.setItem(this.storageKey, OVERSIZED);
    }
    this.edits = edits;
    this.changed();
  }
}
