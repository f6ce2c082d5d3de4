// The dialog that plans one edit for many zones, shows all plans, and applies each as one change set.

/** @import {Plan, Warning} from '../../types.js' */
import { alike, effects } from '../lib/alike.js';
import { ApiError, createZone, request, sleep } from '../lib/api.js';
import { diffs } from '../lib/diff.js';
import { fill, h } from '../lib/dom.js';
import { UnconfirmedError, applyChangeset, isConflict, newEditId } from '../lib/edits.js';
import { count, inConsoleTerms } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { badge, button, dialog, form, notice, submit, toast } from '../lib/ui.js';
import { notesView, warningText } from '../zone/warnings.js';

/**
 * @typedef {object} Review
 * @property {string} title
 * @property {{id: string, name: string}[]} zones
 * @property {string[]} [skipped] A sentence for each zone that the edit leaves out.
 * @property {object} edit The body of each request for a plan.
 * @property {string} [editId] Joins the change sets in the history. By default it is a new one.
 * @property {boolean} allProjects
 * @property {{name: string} & Record<string, unknown>} [newZone] The body that creates the zone of a plan that has none.
 * @property {() => unknown} applied Called once the change sets have been sent.
 *
 * @typedef {object} Outcome
 * @property {string} id
 * @property {string} name
 * @property {keyof typeof TONES} state
 * @property {Warning[]} warnings
 * @property {Warning[]} [notes]
 * @property {Plan} [plan]
 * @property {string} [error]
 */

const TONES = { Failed: 'bad', Unconfirmed: 'warn', Planned: 'busy', Applied: 'good', Unchanged: '' };
const MAX_NAMED_ZONES = 10;
const CONCURRENT_ZONES = 4;
/** How often a plan is asked for again while the server is busy. */
const MAX_RETRIES = 3;

/** @param {Plan['errors'][number]} finding */
const sentence = ({ line, message }) =>
  inConsoleTerms(line ? `Line ${line}: ${message}` : message.replace(/^[a-z](?=[a-z]* )/, (first) => first.toUpperCase()));

/**
 * @param {unknown} error
 * @param {Plan} [plan]
 */
function explained(error, plan) {
  if (!(error instanceof ApiError && error.type === 'invalid_changeset')) return error instanceof Error ? error.message : String(error);
  if (error.violations.some(isConflict)) return 'Someone else has changed these records meanwhile.';
  return error.violations.map(({ path, message }) => {
    const about = plan?.differences[Number(path[1])];
    return about ? `${about.name} ${about.type}: ${message}` : message;
  }).join('\n');
}

/**
 * @param {Review & {editId: string}} review
 * @param {Outcome} outcome
 * @param {boolean} isDryRun
 */
async function send({ allProjects, editId }, outcome, isDryRun) {
  const { plan } = outcome;
  if (!plan?.changeset || !plan.zone_id) return;
  const body = { ...plan.changeset, dry_run: isDryRun };
  const done = isDryRun
    ? await request('POST', `v2/zones/${plan.zone_id}/changesets`, { query: { edit_id: editId }, body, allProjects })
    : await applyChangeset(plan.zone_id, body, { editId, allProjects });
  // Without a response, the remarks of the dry run stay.
  if (!done) return;
  outcome.warnings = done.warnings ?? [];
  outcome.notes = done.notes;
}

/**
 * @param {Review & {editId: string}} review
 * @param {Outcome} outcome
 * @returns {Promise<void>}
 */
async function planZone(review, outcome, retries = 0) {
  /** @type {Plan} */
  let plan;
  try {
    plan = await request('POST', `v2/zones/${outcome.id}/plans`, { body: review.edit, allProjects: review.allProjects });
  } catch (error) {
    if (!(error instanceof ApiError && [429, 503].includes(error.status)) || retries === MAX_RETRIES) throw error;
    await sleep(1000);
    return planZone(review, outcome, retries + 1);
  }
  Object.assign(outcome, { plan, name: plan.zone_name, state: plan.changeset || !plan.zone_id ? 'Planned' : 'Unchanged' });
  if (plan.errors.length > 0) throw new Error(plan.errors.map(sentence).join('\n'));
  for (const message of review.zones.length > 1 ? plan.pasted?.warnings_if_shared ?? [] : []) {
    plan.warnings.push({ line: null, message });
    plan.total_warnings += 1;
  }
  // Only a change set knows the user's rights, the quotas and the zone checker's warnings.
  return send(review, outcome, true);
}

/**
 * @param {Review & {editId: string}} review
 * @param {Outcome} outcome
 */
async function applyZone(review, outcome) {
  const { plan } = outcome;
  const isNew = plan?.zone_id === null;
  if (isNew && review.newZone) plan.zone_id = (await createZone(review.newZone)).id;
  await send(review, outcome, false).catch((error) => {
    throw isNew && !(error instanceof UnconfirmedError) ? new Error(`The zone was created, but its records were not copied.\n${explained(error, plan)}`) : error;
  });
  outcome.state = 'Applied';
}

/**
 * The remarks of a plan and of its change set, each once. The plan has those of the zone checker with their codes.
 * @param {Plan['errors']} planned
 * @param {Warning[]} checked
 */
const distinct = (planned, checked) =>
  [...new Set([...planned.map((one) => sentence(one).replace(/ \[[a-z_]+\]$/, '.')), ...checked.map(warningText)])];

/** @param {Outcome} outcome */
function warningTexts({ plan, warnings }) {
  const unlisted = plan ? plan.total_warnings - plan.warnings.length : 0;
  return [
    ...distinct(plan?.warnings ?? [], warnings),
    ...(unlisted > 0 ? [`And ${count(unlisted, 'more warning')}.`] : []),
  ];
}

/** @param {Outcome} outcome */
function noteTexts({ plan, notes = [] }) {
  const listed = plan?.notes ?? [];
  const unlisted = (plan?.total_notes ?? 0) - listed.length;
  return [...distinct(listed, notes), ...(unlisted > 0 ? [`And ${count(unlisted, 'more note')}.`] : [])];
}

/**
 * The remarks of all zones. One that several zones have is shown once.
 * @param {Outcome[]} outcomes
 * @param {(outcome: Outcome) => string[]} texts
 */
function byZones(outcomes, texts) {
  const all = outcomes.flatMap((one) => texts(one).map((text) => ({ name: one.name, text })));
  const zones = (/** @type {typeof all} */ group) =>
    (group.length === outcomes.length ? `all ${count(group.length, 'zone')}` : group.map(({ name }) => readable(name)).join(', '));
  return alike(all, ({ name, text }) => [name, text]).map((group) =>
    h('div', {}, group[0].text, outcomes.length > 1 && h('div', {}, `In ${zones(group)}`)));
}

/** @param {Outcome[]} outcomes */
function warningsView(outcomes) {
  const amount = outcomes.flatMap(warningTexts).length;
  return amount > 0 && h('section', { class: 'stack tight', 'aria-label': 'Warnings', tabindex: 0 },
    h('strong', {}, count(amount, 'warning')), byZones(outcomes, warningTexts).map((text) => notice('warn', text)));
}

/**
 * Shows the first of some zones that are alike, and folds the others.
 * @param {[Outcome, ...Outcome[]]} group
 * @returns {HTMLElement}
 */
function outcomeView([{ name, state, plan, error }, ...others]) {
  return h('div', { class: 'stack tight', role: 'group', 'aria-label': name },
    h('div', { class: 'row' },
      h('h3', {}, state === 'Applied' ? h('a', { href: `#/zones/${plan?.zone_id}` }, readable(name)) : readable(name)), badge(state, TONES[state])),
    error && notice('bad', error),
    state === 'Planned' && plan && diffs(plan.differences, plan.zone_ttl),
    likewise(others.map((one) => one.name), () => others.map((one) => outcomeView([one]))));
}

/**
 * Names further zones, and draws their content when the user unfolds it.
 * @param {string[]} names
 * @param {() => import('../lib/dom.js').Child} content
 */
export function likewise(names, content) {
  const body = h('div', { class: 'stack' });
  const first = names.slice(0, MAX_NAMED_ZONES).map((name) => readable(name)).join(', ');
  return names.length > 0 && h('details', { ontoggle: () => fill(body, content()) },
    h('summary', {}, `Likewise in ${count(names.length, 'more zone')}: ${first}${names.length > MAX_NAMED_ZONES ? ', …' : ''}`), body);
}

/** @param {Review} given */
export function reviewPlans(given) {
  const review = { editId: newEditId(), ...given };
  const remarks = h('div', { class: 'remarks' });
  const notes = h('div');
  /** @type {Outcome[]} */
  let outcomes = [];
  const [status, list, apply] = [h('p', { class: 'row', role: 'status' }), h('div', { class: 'stack' }), submit('Apply')];
  const having = (/** @type {string} */ state) => outcomes.filter((one) => one.state === state);
  /**
   * Runs a step for each zone, a few at a time, and then shows all outcomes.
   * @param {string} label
   * @param {Outcome[]} some
   * @param {(outcome: Outcome) => unknown} step
   */
  const each = async (label, some, step) => {
    const [progress, queue] = [h('progress', { max: some.length, value: 0, 'aria-label': label }), some.values()];
    apply.disabled = again.hidden = true;
    fill(status, `${label} ${count(some.length, 'zone')}…`, progress);
    await Promise.all(Array.from({ length: CONCURRENT_ZONES }, async () => {
      for (const outcome of queue) {
        try {
          // Closing the dialog stops the run after the zones that have begun.
          if (opened.open) await step(outcome);
        } catch (error) {
          const state = error instanceof UnconfirmedError ? 'Unconfirmed' : 'Failed';
          Object.assign(outcome, { state, error: explained(error, outcome.plan) });
        }
        progress.value += 1;
      }
    }));
    const [states, planned] = [Object.keys(TONES).filter((state) => having(state).length > 0), having('Planned').length];
    fill(status, h('strong', {}, states.map((state) => `${count(having(state).length, 'zone')} ${state.toLowerCase()}`).join(', ')));
    const groups = alike(states.flatMap(having), ({ name, state, plan, error }) =>
      [name, [state, error, state === 'Planned' && plan && [effects(plan.differences), plan.zone_ttl]]]);
    fill(list, groups.map(outcomeView));
    fill(remarks, warningsView(outcomes));
    fill(notes, notesView(byZones(outcomes, noteTexts)));
    apply.textContent = `Apply to ${count(planned, 'zone')}`;
    apply.hidden = apply.disabled = planned === 0;
    again.hidden = having('Failed').length + having('Unconfirmed').length === 0;
    leave.textContent = having('Applied').length > 0 ? 'Done' : 'Cancel';
    leave.focus({ preventScroll: true });
  };
  const planAll = () => {
    outcomes = review.zones.map(({ id, name }) => ({ id, name, state: 'Unchanged', warnings: [] }));
    return each('Planning', outcomes, (outcome) => planZone(review, outcome));
  };
  /** @type {HTMLButtonElement} */
  const again = button('Plan again', planAll);
  /** @type {HTMLButtonElement} */
  const leave = button('Cancel', () => opened.close());
  const hint = h('p', { class: 'hint' }, 'Each zone changes completely or not at all. You can undo this under Changes.');
  const skips = !!review.skipped?.length && notice('warn', review.skipped.join('\n'));
  const opened = dialog(review.title, () => form([hint, skips, status, list, notes], [remarks, leave, again, apply], async () => {
    // Ctrl+Enter also submits a form whose button is disabled.
    if (apply.disabled) return;
    await each('Changing', having('Planned'), (outcome) => applyZone(review, outcome));
    if (!opened.open) {
      const [failed, skipped] = [having('Failed').length, having('Planned').length];
      const unconfirmed = having('Unconfirmed').length;
      const totals = `${count(having('Applied').length, 'zone')} applied, ${failed} failed, ${skipped} skipped`;
      toast(unconfirmed > 0 ? `${totals}, ${unconfirmed} unconfirmed` : totals, failed + skipped + unconfirmed > 0 ? 'bad' : '');
    }
    // The form below keeps its input if nothing has changed. A failed copy may still have created its zone.
    if (having('Applied').length === 0 && !review.newZone) return;
    review.applied();
  }), 'wide');
  planAll();
}

/**
 * Makes a dialog's form lead to a review. The form stays open below it until something is applied, so that Cancel
 * returns to what was typed.
 * @param {string} title
 * @param {import('../lib/dom.js').Child} fields
 * @param {() => Omit<Review, 'title'> | Promise<Omit<Review, 'title'>>} read
 */
export function askAndReview(title, fields, read) {
  dialog(title, (close) => form(fields, [button('Cancel', close), submit('Review')], async () => {
    const review = await read();
    const applied = () => {
      close();
      review.applied();
    };
    reviewPlans({ ...review, title: `Review: ${title}`, applied });
  }));
}
