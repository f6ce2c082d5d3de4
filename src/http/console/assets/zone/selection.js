// The recordsets that are ticked in the table, and what can be done to all of them. That only adds to the draft.

/** @import {Edit, ZonePage} from '../../types.js' */
/** @import {Draft} from './draft.js' */
import { h } from '../lib/dom.js';
import { count, number } from '../lib/format.js';
import { ask, button, field, iconButton, input, toast } from '../lib/ui.js';
import { allows, mayEdit } from './access.js';
import { keyOf } from './draft.js';

/**
 * @param {ZonePage} page
 * @param {Edit} shown
 */
function isSelectable(page, shown) {
  const { permissions } = page.session;
  // A recordset must take every action that the bar offers, so that no bulk edit takes over a managed one.
  const offered = /** @type {const} */ (['update', 'delete']).filter((operation) => permissions[`${operation}_recordset`]);
  return mayEdit(page) && !!shown.new && offered.length > 0 && offered.every((operation) => allows(page, shown, operation));
}

export class Selected {
  /**
   * @param {ZonePage} page
   * @param {Draft} draft
   * @param {(isInTable: boolean) => void} changed Told whether the table shows the change already.
   */
  constructor(page, draft, changed) {
    this.page = page;
    this.draft = draft;
    this.changed = changed;
    /** @type {Map<string, Edit>} Each recordset as the user last saw it. */
    this.rows = new Map();
  }

  /**
   * The checkbox of a row that is being drawn.
   * @param {Edit} shown
   * @param {string} label
   */
  checkbox(shown, label) {
    const key = keyOf(shown);
    if (!isSelectable(this.page, shown)) return null;
    if (this.rows.has(key)) this.rows.set(key, shown);
    const box = h('input', { type: 'checkbox', checked: this.rows.has(key), 'aria-label': `Select ${label}`, 'data-key': `select ${key}` });
    box.addEventListener('change', () => {
      if (box.checked) this.rows.set(key, shown);
      else this.rows.delete(key);
      this.changed(true);
    });
    return h('label', { class: 'select' }, box);
  }

  /** @param {Edit[]} rows */
  set(rows) {
    this.rows = new Map(rows.filter((shown) => isSelectable(this.page, shown)).map((shown) => [keyOf(shown), shown]));
    this.changed(false);
  }

  /** @param {(shown: Edit) => Edit['new']} change */
  apply(change) {
    this.draft.putAll([...this.rows.values()].map((shown) => ({ ...shown, new: change(shown) })));
    const next = document.querySelector('[data-key="review"]') ?? document.querySelector('input[type="search"]');
    if (next instanceof HTMLElement) next.focus({ preventScroll: true });
  }

  askForTtl() {
    const ttl = input({ type: 'number', min: 0, max: 2 ** 31 - 1, autofocus: true, placeholder: `${this.page.zone.ttl} (the zone’s)` });
    ask({ title: `Set the TTL of ${count(this.rows.size, 'recordset')}`, label: 'Add to changes' },
      field('TTL in seconds', ttl, 'Leave it empty to follow the zone’s TTL.'), (close) => {
        close();
        this.apply(({ new: now }) => now && { ...now, ttl: ttl.value === '' ? null : Number(ttl.value) });
      });
  }

  /**
   * The bar of actions, if anything is selected.
   * @param {() => Promise<{rows: Edit[], hasMore: boolean} | null>} loadAll Gives null if the search has changed meanwhile.
   */
  bar(loadAll) {
    const { permissions } = this.page.session;
    const selectAll = async () => {
      const all = await loadAll();
      // The user may also have cleared or used the selection meanwhile.
      if (!all || this.rows.size === 0) return;
      this.set(all.rows);
      if (all.hasMore) toast('Only the first recordsets are selected. Search to reach the others.');
    };
    const keyed = (/** @type {string} */ key) => ({ 'aria-keyshortcuts': key, 'data-key': `bulk ${key}` });
    return this.rows.size > 0 && h('div', { class: 'bulk' },
      h('span', {}, `${number(this.rows.size)} selected`),
      button('Select all', selectAll, { class: 'quiet', ...keyed('a') }),
      permissions.update_recordset && button('Set TTL', () => this.askForTtl(), keyed('t')),
      permissions.delete_recordset && button('Delete', () => this.apply(() => null), { class: 'danger', ...keyed('d') }),
      iconButton('close', 'Clear the selection', () => this.set([])));
  }
}
