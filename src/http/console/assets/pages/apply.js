// The dialog that shows how a zone differs from a file, and makes it equal in one change set.

/** @import {Plan, Remarks, Violation, Warning} from '../../types.js' */
import { ApiError, request } from '../lib/api.js';
import { diffs } from '../lib/diff.js';
import { fill, h } from '../lib/dom.js';
import { applyChangeset, isConflict, newEditId } from '../lib/edits.js';
import { count, inConsoleTerms, number } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { button, dialog, failure, field, form, input, notice, submit } from '../lib/ui.js';
import { changeCheck } from '../zone/warnings.js';

/** @param {Plan} plan */
export function summary({ summary: amounts }) {
  /** @type {[number, string][]} */
  const parts = [[amounts.delete, 'deleted'], [amounts.replace, 'changed'], [amounts.create, 'added'], [amounts.unchanged, 'unchanged'],
    [amounts.left_alone, 'left alone']];
  return parts.filter(([amount]) => amount > 0).map(([amount, word]) => `${number(amount)} ${word}`).join(', ');
}

/**
 * Names the line of the file that an error of the change set is about.
 * @param {Plan} plan
 * @param {Violation} violation
 */
function located({ differences }, { path: [, item, , record], message }) {
  const about = differences[Number(item)];
  const line = about?.lines[Number(record)] ?? about?.lines[0];
  return about ? `${line ? `Line ${line}, ` : ''}${about.name} ${about.type}: ${message}` : message;
}

/**
 * @param {File} file
 * @param {Plan} first The plan without options.
 * @param {{allProjects: boolean, caution?: string}} context
 * @param {(plan: Plan) => unknown} applied
 */
export function openPlan(file, first, { allProjects, caution }, applied) {
  const editId = newEditId();
  const keep = h('input', { type: 'checkbox' });
  const ignore = input({ placeholder: '_acme-challenge.*:TXT' });
  const [result, apply] = [h('div', { class: 'stack' }), submit('')];
  const options = () => ({ zone_id: first.zone_id ?? '', ignore: ignore.value.trim(), delete: keep.checked ? 'false' : '' });
  let [plan, planned] = [first, JSON.stringify(options())];
  // Only a change set knows the records outside the file that depend on it.
  const check = changeCheck(async () => {
    const { zone_id: zone, changeset, warnings: shown } = plan;
    if (!changeset) return {};
    /** @type {Remarks} */
    const found = await request('POST', `v2/zones/${zone}/changesets`, { body: { ...changeset, dry_run: true }, allProjects });
    const isNew = (/** @type {Warning} */ { name, type, code }) =>
      !shown.some(({ message }) => message.startsWith(`${name} ${type}`) && message.endsWith(`[${code}]`));
    return { warnings: found.warnings?.filter(isNew) ?? [], notes: found.notes ?? [] };
  });
  const draw = () => {
    fill(check.element);
    const { summary: amounts, errors, warnings, differences, changeset } = plan;
    const remark = (/** @type {Plan['errors'][number]} */ { line, message }) => inConsoleTerms(line ? `Line ${line}: ${message}` : message);
    fill(result,
      h('p', { role: 'status' }, h('strong', {}, 'Recordsets: '), summary(plan) || 'none'),
      errors.length > 0 && notice('bad', errors.map(remark).join('\n')),
      plan.mass_deletion && notice('bad', h('div', {}, 'This deletes much of the zone. Check that the file is complete.',
        h('label', { class: 'check' }, h('input', { type: 'checkbox', required: true }), `Delete ${count(amounts.delete, 'recordset')}`))),
      diffs(differences),
      warnings.length > 0 && notice('warn', warnings.map(remark).join('\n')),
      check.element);
    check.run();
    apply.textContent = `Apply ${count(changeset?.changes.length ?? 0, 'change')}`;
    apply.disabled = !changeset;
  };
  const replan = async () => {
    const query = options();
    const answer = await request('POST', 'v2/zones/tasks/plan', { query, body: file, allProjects });
    if (JSON.stringify(query) !== JSON.stringify(options())) return;
    [plan, planned] = [answer, JSON.stringify(query)];
    draw();
  };
  const changeOptions = () => replan().catch((error) => fill(result, failure(error)));
  draw();
  dialog(`Apply ${file.name} to ${readable(first.zone_name ?? '')}`, (close) => form([
    h('p', { class: 'hint' }, 'The zone becomes equal to the file, in one step. History can roll that back.'),
    caution && notice('warn', caution),
    h('div', { class: 'stack tight', onchange: changeOptions },
      field('Leave alone', ignore, 'Records of other writers, such as certificate clients, as PATTERN or PATTERN:TYPE.'),
      h('label', { class: 'check' }, keep, 'Keep recordsets that the file lacks')),
    result,
  ], [button('Cancel', close), apply], async () => {
    if (planned !== JSON.stringify(options())) throw new Error('Nothing was applied, because the options have changed. Check the plan, and apply it again.');
    if (!(await check.mayApply())) return;
    const sent = plan;
    try {
      await applyChangeset(sent.zone_id ?? '', sent.changeset ?? {}, { editId, allProjects });
    } catch (error) {
      if (!(error instanceof ApiError && error.type === 'invalid_changeset')) throw error;
      if (!error.violations.some(isConflict)) {
        throw new Error(['Nothing was applied.', ...error.violations.map((one) => located(sent, one))].join('\n'), { cause: error });
      }
      await replan();
      throw new Error('Conflict: someone else has changed the zone meanwhile. Check the updated plan.', { cause: error });
    }
    close();
    applied(sent);
  }), 'wide');
}
