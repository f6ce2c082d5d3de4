// The fields of the dialog for pasted records: the text, and the rows that the server finds in it, which can be corrected.
// If the server does not recognize the columns, the user says what each one is.

/** @import {PastedRow, PastedTable, Plan} from '../../types.js' */
import { request } from '../lib/api.js';
import { tablesAsText } from '../lib/copied.js';
import { fill, h } from '../lib/dom.js';
import { count, inConsoleTerms } from '../lib/format.js';
import { failure, field, input, notice, select } from '../lib/ui.js';

/** The pause in typing, in milliseconds, after which the rows are read again. */
const PAUSE = 400;
const PARTS = /** @type {const} */ ([['name', 'Name', ''], ['type', 'Type', 'short'], ['ttl', 'TTL', 'short'], ['value', 'Value', 'long']]);
/** @type {[role: string, label: string][]} */
const ROLES = [
  ['', 'Choose…'], ['name', 'Name'], ['type', 'Type'], ['value', 'Value'], ['ttl', 'TTL'], ['priority', 'Priority'], ['weight', 'Weight'],
  ['port', 'Port'], ['service', 'Service'], ['protocol', 'Protocol'], ['flags', 'CAA flags'], ['tag', 'CAA tag'], ['ignore', 'Ignore'],
];
/** How many cells of each column are shown. */
const SAMPLE_ROWS = 5;

/**
 * Shows the first cells of each column, below a choice of its role.
 * @param {PastedTable} table
 * @param {() => void} changed
 */
function columnChooser({ titles, columns, rows }, changed) {
  const sample = rows.slice(0, SAMPLE_ROWS);
  const hasTitles = titles.some(Boolean);
  const choices = columns.map((role, at) =>
    select(ROLES, role ?? '', { 'aria-label': `Column ${at + 1}`, 'aria-describedby': `pasted-column-${at}`, onchange: changed }));
  const column = (/** @type {HTMLSelectElement} */ choice, /** @type {number} */ at) => h('div', {}, choice,
    h('div', { id: `pasted-column-${at}` },
      hasTitles && h('strong', { title: titles[at] }, titles[at]),
      sample.map(({ cells }) => h('div', { title: cells[at] }, cells[at]))));
  const unseen = rows.length - sample.length;
  const element = h('div', { class: 'pasted', role: 'group', 'aria-label': 'Columns' },
    h('div', { class: 'hint' }, 'Choose what each column is. The rows are read again when all columns have a choice.'),
    h('div', { class: 'columns' }, choices.map(column)),
    unseen > 0 && h('div', { class: 'hint' }, `And ${count(unseen, 'more row')}.`));
  return {
    element,
    /** No column is ignored by default, because it may hold the name. */
    roles: () => (choices.every((choice) => choice.value) ? choices.map((choice) => choice.value) : undefined),
  };
}

/**
 * @param {number} line
 * @param {() => void} changed
 */
function rowEditor(line, changed) {
  let isEdited = false;
  const errors = h('div', { class: 'problem', id: `pasted-line-${line}` });
  const edited = () => {
    isEdited = true;
    changed();
  };
  const parts = PARTS.map(([key, label, width]) => ({
    key,
    label,
    width,
    control: input({ 'aria-describedby': errors.id, 'data-key': `${key} ${line}`, oninput: edited }),
  }));
  const omit = h('input', { type: 'checkbox', 'data-key': `omit ${line}`, onchange: changed });
  const element = h('div', { class: 'pasted', role: 'group', 'aria-label': `Line ${line}` },
    h('div', { class: 'row' }, h('strong', {}, `Line ${line}`), h('label', { class: 'check' }, omit, 'Leave out')),
    h('div', { class: 'parts' }, parts.map(({ label, width, control }) => h('label', { class: width }, h('span', {}, label), control))),
    errors);
  return {
    element,
    /** @param {PastedRow} row */
    show(row) {
      for (const { key, control } of parts) {
        if (!isEdited) control.value = row[key];
        control.ariaInvalid = String(row.errors.length > 0);
        control.disabled = omit.checked;
      }
      fill(errors, row.errors.map((error) => h('div', {}, inConsoleTerms(error))));
    },
    /** A row that was not touched is not sent, so the server's doubts about it stay. */
    corrections() {
      if (omit.checked) return [{ line, omit: true }];
      return isEdited ? [{ line, ...Object.fromEntries(parts.map(({ key, control }) => [key, control.value])) }] : [];
    },
  };
}

/**
 * Puts the clipboard's tables into a field as text, in place of the browser's own rendering, which loses empty cells.
 * @param {ClipboardEvent} event
 * @param {HTMLTextAreaElement} area
 */
function pasteTables(event, area) {
  const text = tablesAsText(event.clipboardData?.getData('text/html') ?? '');
  if (text === null) return;
  event.preventDefault();
  const startsLine = /(^|\n)$/.test(area.value.slice(0, area.selectionStart));
  const lines = `${startsLine ? '' : '\n'}${text}\n`;
  // Only this command keeps the field's history for undo.
  if (document.execCommand('insertText', false, lines)) return;
  area.setRangeText(lines, area.selectionStart, area.selectionEnd, 'end');
  area.dispatchEvent(new Event('input'));
}

/**
 * @param {string | undefined} zoneId The zone for which the rows are read. The review covers all zones.
 * @param {boolean} allProjects
 */
export function pasteFields(zoneId, allProjects) {
  /** @type {Map<number, ReturnType<typeof rowEditor>>} */
  const editors = new Map();
  /** @type {ReturnType<typeof columnChooser> | undefined} */
  let chooser;
  let timer = 0;
  let version = 0;
  const placeholder = '@ MX 10 mx.mail.example.\n@ TXT "v=spf1 include:spf.mail.example ~all"';
  const text = h('textarea', { required: true, autofocus: true, rows: 8, spellcheck: 'false', autocapitalize: 'off', placeholder });
  const replace = h('input', { type: 'checkbox' });
  const keepMx = h('input', { type: 'checkbox' });
  const keepMxOption = h('label', { class: 'check', hidden: true }, keepMx, 'Keep the present MX records');
  const columns = h('div');
  const status = h('div', { class: 'stack tight', role: 'status' });
  const list = h('div', { class: 'stack tight' });

  const edit = () => {
    const corrections = [...editors.values()].flatMap((editor) => editor.corrections());
    const merge = { snippet: text.value, replace: replace.checked, columns: chooser?.roles(), corrections };
    return { merge: keepMx.checked && !keepMxOption.hidden ? { ...merge, keep_mx: true } : merge };
  };
  const show = (/** @type {Plan} */ { pasted, errors }) => {
    const rows = pasted?.rows ?? [];
    // A row has its type as it is written, such as `mx` or `MX Record`.
    keepMxOption.hidden = !rows.some((row) => /^\s*mx\b/i.test(row.type));
    // The choices stay until the text changes, although a reply with recognized columns has no cells.
    if (pasted?.table && !chooser) {
      chooser = columnChooser(pasted.table, readLater);
      fill(columns, chooser.element);
      // A complete suggestion is sent with the review, so the rows must show its result.
      if (chooser.roles()) readLater();
    }
    const elements = rows.map((row) => {
      const editor = editors.get(row.line) ?? rowEditor(row.line, readLater);
      editors.set(row.line, editor);
      editor.show(row);
      return editor.element;
    });
    // Drawing the same rows again would disturb typing.
    if (elements.length !== list.children.length || elements.some((element, at) => element !== list.children[at])) fill(list, elements);
    const faulty = rows.filter((row) => row.errors.length > 0).length;
    const others = errors.filter(({ line }) => !rows.some((row) => row.line === line));
    fill(status,
      rows.length > 0 && h('strong', {}, `${count(rows.length, 'row')}, ${faulty || 'none'} with errors`),
      others.map(({ line, message }) => notice('warn', inConsoleTerms(line ? `Line ${line}: ${message}` : message))));
  };
  const read = async () => {
    const asked = version;
    if (!text.isConnected || !text.value.trim()) return;
    try {
      const plan = await request('POST', `v2/zones/${zoneId}/plans`, { body: edit(), allProjects });
      if (asked === version) show(plan);
    } catch (error) {
      if (asked === version) fill(status, failure(error));
    }
  };
  function readLater() {
    version += 1;
    clearTimeout(timer);
    timer = setTimeout(read, PAUSE);
  }

  text.addEventListener('paste', (event) => pasteTables(event, text));
  text.addEventListener('input', () => {
    // A correction belongs to a line's number, which may now be another line's.
    editors.clear();
    chooser = undefined;
    fill(columns);
    fill(list);
    fill(status);
    readLater();
  });
  replace.addEventListener('change', readLater);
  keepMx.addEventListener('change', readLater);
  const hint = 'Lines of a zone file, or a provider’s table or list. @ is each zone. Correct the rows below; changing this text resets them.';
  const replaceOption = h('label', { class: 'check' }, replace, 'Replace the SPF policy and the TTLs');
  const fields = [field('Records', text, hint), replaceOption, keepMxOption, columns, status, list];
  return { fields, edit };
}
