// The probable mistakes that the server finds in a zone, or in the draft, and its notes.

/** @import {Remarks, Warning, Zone, ZonePage} from '../../types.js' */
import { ApiError, request } from '../lib/api.js';
import { fill, h } from '../lib/dom.js';
import { count, inConsoleTerms } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { live } from '../lib/live.js';
import { badge, notice } from '../lib/ui.js';

/** The server checks 1000 recordsets for each page. */
const MAX_PAGES = 5;
/** More warnings than these start folded, so that the records stay in view. */
const MAX_UNFOLDED = 3;

/**
 * Sums warnings up. One that says that the check is incomplete is no mistake in the records.
 * @param {Warning[]} warnings
 */
function summaryOf(warnings) {
  const mistakes = warnings.filter(({ code }) => code !== 'check_incomplete').length;
  const counted = `${count(mistakes, 'probable mistake')} in the records`;
  if (mistakes === warnings.length) return counted;
  return mistakes > 0 ? `${counted}, and the check is incomplete` : 'The check of the records is incomplete';
}

/** @param {Warning} warning */
const warningView = ({ name, type, record, harm, correction }) => notice('warn', h('div', {},
  h('code', { class: 'line' }, [readable(name), type !== 'SOA' && type, record].filter(Boolean).join(' ')),
  `${harm.charAt(0).toUpperCase()}${harm.slice(1)}; ${inConsoleTerms(correction)}.`));

/** @param {Warning} warning */
export const warningText = ({ name, type, record, harm, correction }) =>
  `${[name, type, record].filter(Boolean).join(' ')}: ${harm}; ${inConsoleTerms(correction)}.`;

/**
 * Folds notes away, since they probably need no action.
 * @param {import('../lib/dom.js').Child[]} notes
 */
export const notesView = (notes) => notes.length > 0 &&
  h('details', { class: 'notes' }, h('summary', {}, count(notes.length, 'note')),
    h('div', { class: 'stack tight' }, notes.map((note) => h('div', { class: 'hint' }, note))));

/**
 * The warnings and the notes of a change set.
 * @param {Remarks} remarks
 */
export const remarksView = ({ warnings = [], notes = [] }) => [warnings.map(warningView), notesView(notes.map(warningText))];

/**
 * Runs the dry runs of a dialog's change set, and shows their remarks in `element`.
 * @param {() => Promise<Remarks>} dryRun
 */
export function changeCheck(dryRun) {
  const element = h('div', { class: 'stack tight' });
  /** @type {Promise<Remarks & {failure?: string}> | null} The check whose remarks are not shown yet. */
  let pending = null;
  let hasFailed = false;
  // Applying a change set shows why it is refused.
  const failed = (/** @type {Error} */ error) =>
    (error instanceof ApiError && error.status >= 400 && error.status < 500 && error.status !== 429 ? {} : { failure: error.message });
  const run = async () => {
    const own = (pending = dryRun().catch(failed));
    /** @type {Remarks & {failure?: string}} */
    const found = await own;
    if (pending !== own) return found;
    pending = null;
    hasFailed = !!found.failure;
    fill(element, hasFailed && notice('warn', `The check for mistakes has failed, and is repeated before this is applied. ${found.failure}`), remarksView(found));
    return found;
  };
  /** False if there is a warning that the user has not seen yet. */
  const mayApply = async () => {
    if (!pending) return !hasFailed || !(await run()).warnings?.length;
    const found = await pending;
    return !found.failure && !found.warnings?.length;
  };
  return { element, run, mayApply };
}

/**
 * Shows the parent zone's records that a zone hides. The other warnings of its status have their own places.
 * @param {string[]} warnings
 */
export function hiddenInParent(warnings = []) {
  const code = / \[below_(child_zone|delegation)\]$/;
  const hidden = warnings.filter((text) => code.test(text));
  return hidden.length > 0 && h('details', { class: 'warnings', open: hidden.length <= MAX_UNFOLDED },
    h('summary', { 'data-key': 'hidden' }, 'This zone hides records of its parent zone'),
    h('div', { class: 'stack tight' }, hidden.map((text) => notice('warn', text.replace(code, '.')))));
}

/**
 * The warnings of the whole zone, which are read again after each change.
 * @param {ZonePage} page
 */
export function zoneWarnings({ call, onChange, signal }) {
  const load = async (/** @type {AbortSignal} */ own) => {
    /** @type {{warnings: Warning[], marker?: string}} */
    const found = { warnings: [] };
    for (let pages = 0; pages === 0 || (found.marker && pages < MAX_PAGES); pages += 1) {
      const page = await call('GET', '/warnings', { query: { marker: found.marker }, signal: own }).catch((error) => {
        // The user may be allowed to see the zone without its records.
        if (error instanceof ApiError && error.status === 403) return { warnings: [] };
        throw error;
      });
      found.warnings.push(...page.warnings);
      found.marker = page.marker ?? undefined;
    }
    return found;
  };
  const view = (/** @type {{warnings: Warning[], marker?: string}} */ { warnings, marker }) => warnings.length > 0 &&
    h('details', { class: 'warnings', open: warnings.length <= MAX_UNFOLDED },
      h('summary', { 'data-key': 'warnings' }, summaryOf(warnings)),
      h('div', { class: 'stack tight' }, warnings.map(warningView),
        marker && h('p', { class: 'hint' }, 'Only a part of this zone was checked. For all of it, run ', h('code', {}, 'ordain zone check --hosted'))));
  const region = live(signal, load, view);
  // Most zones have no warning, so nothing stands in for them while they load.
  region.element.lastElementChild?.replaceChildren();
  onChange(() => region.reload());
  return region.element;
}

/**
 * Makes the badges that count each zone's warnings in a list. The zones are checked one after the other, since a
 * project may run only one search at a time, and once for each serial.
 * @param {AbortSignal} signal
 */
export function warningBadges(signal) {
  /** @type {Map<string, number>} */
  const known = new Map();
  let queue = Promise.resolve();
  return (/** @type {Zone} */ { id, serial, health }, /** @type {boolean} */ allProjects) => {
    // A problem of the zone's health, such as a failing ALIAS, has its own badge.
    const problems = health?.problems ?? [];
    const isCounted = (/** @type {Warning} */ { code }) => !problems.includes(code);
    const place = h('span');
    const key = [id, serial, ...problems].join(' ');
    const draw = (amount = known.get(key) ?? 0) => fill(place, amount > 0 && badge(count(amount, 'warning'), 'warn'));
    const check = async () => {
      if (place.isConnected && !known.has(key)) {
        const { warnings } = await request('GET', `v2/zones/${id}/warnings`, { allProjects, signal });
        known.set(key, warnings.filter(isCounted).length);
      }
      draw();
    };
    draw();
    // The zone's own page reports a check that fails.
    queue = queue.then(check).catch(() => undefined);
    return place;
  };
}
