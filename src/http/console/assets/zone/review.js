// The dialog that shows the draft as a diff, applies it as one change set, and resolves conflicts.

/** @import {Edit, Recordset, ZonePage} from '../../types.js' */
/** @import {Draft} from './draft.js' */
import { ApiError } from '../lib/api.js';
import { diff, isSame } from '../lib/diff.js';
import { fill, h } from '../lib/dom.js';
import { applyChangeset, isConflict, newEditId } from '../lib/edits.js';
import { count } from '../lib/format.js';
import { button, dialog, form, notice, submit, toast } from '../lib/ui.js';
import { itemOf, stored } from './draft.js';
import { SINGLE_VALUED } from './record-types.js';
import { changeCheck } from './warnings.js';

/**
 * The other user's recordset with the changes of an edit, or null if that is not a third choice.
 * @param {Edit} edit
 * @param {Recordset | null} theirs
 */
function combined({ type, old, new: mine }, theirs) {
  if (!mine || !theirs || SINGLE_VALUED.includes(type)) return null;
  const before = old ?? { records: /** @type {string[]} */ ([]), ttl: null, description: null };
  const kept = theirs.records.filter((record) => mine.records.includes(record) || !before.records.includes(record));
  const added = mine.records.filter((record) => !before.records.includes(record) && !kept.includes(record));
  const both = {
    records: [...kept, ...added],
    ttl: mine.ttl === before.ttl ? theirs.ttl : mine.ttl,
    description: mine.description === before.description ? theirs.description : mine.description,
  };
  return both.records.length === 0 || isSame(both, mine) || isSame(both, theirs) ? null : both;
}

/**
 * @param {ZonePage} page
 * @param {Draft} draft
 */
export function openReview(page, draft) {
  /** @type {Map<Edit, {theirs: Recordset | null} | {messages: string[]}>} */
  const refused = new Map();
  const editId = newEditId();
  const list = h('div', { class: 'stack' });
  const apply = submit('');
  apply.autofocus = true;
  const check = changeCheck(() => page.call('POST', '/changesets', { body: { dry_run: true, changes: draft.edits.map(itemOf) } }));

  dialog('Review changes', (close) => {
    const resolve = (/** @type {() => void} */ change) => () => {
      change();
      page.changed();
      if (draft.edits.length === 0) close();
      else check.run();
      draw();
      (list.querySelector('button') ?? apply).focus();
    };
    const entry = (/** @type {Edit} */ edit) => {
      const problem = refused.get(edit);
      const drop = resolve(() => draft.drop(edit));
      if (!problem) return diff(edit);
      if ('messages' in problem) {
        return h('div', { class: 'stack tight' }, diff(edit),
          notice('bad', problem.messages.join('\n'), button('Drop this edit', drop, { class: 'small' })));
      }
      const theirs = { ...edit, new: problem.theirs };
      const both = combined(edit, problem.theirs);
      return h('div', { class: 'conflict stack tight', role: 'group', 'aria-label': 'Conflict' },
        h('strong', {}, 'Conflict: someone else changed this after you loaded it.'),
        h('div', { class: 'pair' },
          h('div', {}, h('h3', {}, 'Theirs'), isSame(edit.old, theirs.new) ? 'Saved again, with the same content.' : diff(theirs)),
          h('div', {}, h('h3', {}, 'Yours'), diff(edit))),
        h('div', { class: 'row' },
          button('Keep theirs', resolve(() => draft.dropWithReplacements(edit))),
          both && button('Keep both', resolve(() => draft.put(edit, problem.theirs, both))),
          button('Use mine', resolve(() => draft.put(edit, problem.theirs, edit.new)))));
    };
    const draw = () => {
      fill(list, draft.edits.toSorted((a, b) => Number(refused.has(b)) - Number(refused.has(a))).map(entry));
      apply.textContent = `Apply ${count(draft.edits.length, 'change')}`;
      apply.disabled = draft.edits.some((edit) => 'theirs' in (refused.get(edit) ?? {}));
    };
    const isInEffect = (/** @type {Edit} */ edit) => {
      const problem = refused.get(edit);
      return !!problem && 'theirs' in problem && isSame(problem.theirs, edit.new);
    };
    const finish = (/** @type {string} */ outcome) => {
      close();
      draft.replace([]);
      page.changed();
      toast(outcome);
    };
    draw();
    check.run();
    const hint = h('p', { class: 'hint' }, 'These are applied together, or not at all.');
    return form([hint, check.element, list], [button('Keep editing', close), apply], async () => {
      if (!(await check.mayApply())) return;
      const edits = draft.edits;
      refused.clear();
      try {
        await applyChangeset(page.zone.id, { changes: edits.map(itemOf) }, { editId, allProjects: page.allProjects });
      } catch (error) {
        if (!(error instanceof ApiError && error.type === 'invalid_changeset')) throw error;
        for (const [at, edit] of edits.entries()) {
          const own = error.violations.filter(({ path }) => path[1] === at);
          if (own.some(isConflict)) refused.set(edit, { theirs: await stored(page, edit) });
          else if (own.length > 0) refused.set(edit, { messages: own.map(({ message }) => message) });
        }
        if (refused.size === 0) throw error;
        // An edit that the zone has already is no conflict. An earlier review may have applied it, and lost the response.
        const remaining = edits.filter((edit) => !isInEffect(edit));
        if (remaining.length === 0) return finish('The zone has these changes already');
        if (remaining.length < edits.length) draft.replace(remaining);
        draw();
        list.querySelector('button')?.focus();
        const dropped = edits.length - remaining.length;
        const outcome = dropped > 0 ? `The zone has ${count(dropped, 'change')} of these already. The others were not applied.` : 'Nothing was applied.';
        throw new Error(outcome, { cause: error });
      }
      return finish(`Applied ${count(edits.length, 'change')}`);
    });
  }, 'wide');
}
