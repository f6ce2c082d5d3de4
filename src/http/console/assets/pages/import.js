// Imports a zone file, and shows its errors and warnings at their lines.

/** @import {Finding, Page, Task} from '../../types.js' */
import { finished, request } from '../lib/api.js';
import { fill, h, icon } from '../lib/dom.js';
import { absolute, count } from '../lib/format.js';
import { button, failure, field, input, loading, notice } from '../lib/ui.js';

const CONTEXT_LINES = 2;
const MAX_LINE_LENGTH = 500;

/**
 * A file that was dropped on another page.
 * @type {File | undefined}
 */
let handedOver;

/**
 * Opens the import page with this file.
 * @param {File} file
 */
export function importFile(file) {
  handedOver = file;
  location.hash = '#/import';
}

/**
 * Makes the whole window a drop target until the signal is aborted.
 * @param {AbortSignal} signal
 * @param {(file: File) => unknown} dropped
 */
export function acceptDrops(signal, dropped) {
  const highlight = (/** @type {boolean} */ on) => document.body.classList.toggle('dropping', on);
  addEventListener('dragover', (event) => {
    if (highlight(!!event.dataTransfer?.types.includes('Files'))) event.preventDefault();
  }, { signal });
  addEventListener('dragleave', (event) => event.relatedTarget || highlight(false), { signal });
  addEventListener('drop', (event) => {
    highlight(false);
    const file = event.dataTransfer?.files[0];
    if (!file) return;
    event.preventDefault();
    dropped(file);
  }, { signal });
}

/** @param {File} file */
async function readLines(file) {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const encoding = { '255,254': 'utf-16le', '254,255': 'utf-16be' }[bytes.subarray(0, 2).join()];
  return new TextDecoder(encoding).decode(bytes).trimEnd().split(/\r\n|\r|\n/);
}

/**
 * The lines that have findings, with their neighbours.
 * @param {string[]} lines
 * @param {(Finding & {tone: string})[]} findings
 */
function listing(lines, findings) {
  const around = Array.from({ length: 2 * CONTEXT_LINES + 1 }, (_, at) => at - CONTEXT_LINES);
  const wanted = findings.flatMap(({ line }) => (line === null ? [] : around.map((offset) => line + offset)));
  const numbers = [...new Set(wanted)].filter((line) => line >= 1 && line <= lines.length).sort((a, b) => a - b);
  return numbers.length > 0 && h('div', { class: 'listing' }, numbers.map((line, at) => {
    const own = findings.filter((finding) => finding.line === line);
    const gap = at > 0 && numbers[at - 1] !== line - 1;
    return h('div', { class: `${own[0]?.tone ?? ''} ${gap ? 'gap' : ''}`, 'data-line': line },
      h('span', { class: 'number' }, line),
      h('code', {}, lines[line - 1]?.slice(0, MAX_LINE_LENGTH)),
      own.map(({ tone, message }) => h('p', {}, h('strong', {}, tone === 'bad' ? 'Error: ' : 'Warning: '), message)));
  }));
}

/**
 * @param {File} file
 * @param {Task} task
 * @param {() => unknown} retry
 */
async function report(file, task, retry) {
  const { errors = [], warnings = [], total_errors: errorCount = 0, total_warnings: warningCount = 0 } = task;
  const findings = [...errors.map((one) => ({ ...one, tone: 'bad' })), ...warnings.map((one) => ({ ...one, tone: 'warn' }))];
  const omitted = errorCount + warningCount - findings.length;
  const cause = errorCount > 0 ? `${file.name} has ${count(errorCount, 'error')}.` : task.message;
  return [
    task.status === 'COMPLETE'
      ? notice('good', `Imported ${file.name}${warningCount > 0 ? ` with ${count(warningCount, 'warning')}` : ''}.`,
        h('a', { class: 'button primary', href: `#/zones/${task.zone_id}` }, 'Open the zone'))
      : notice('bad', `Nothing was imported. ${cause}`, button('Try again', retry, { class: 'small' })),
    findings.filter(({ line }) => line === null).map(({ tone, message }) => notice(tone, message)),
    findings.length > 0 && listing(await readLines(file), findings),
    omitted > 0 && h('p', { class: 'hint' }, `${count(omitted, 'more finding')} not shown.`),
  ];
}

/** @param {Page} page */
export function importPage({ signal }) {
  const [name, result] = [input({ placeholder: 'example.org' }), h('div', { class: 'stack' })];
  let running = false;
  const run = async (/** @type {File} */ file) => {
    if (running) return;
    running = true;
    fill(result, loading(`Importing ${file.name}…`));
    try {
      const query = { name: name.value.trim() && absolute(name.value) };
      const { id } = await request('POST', 'v2/zones/tasks/imports', { query, body: file });
      fill(result, await report(file, await finished(`v2/zones/tasks/imports/${id}`, { signal }), () => run(file)));
    } catch (error) {
      fill(result, failure(error));
    }
    running = false;
  };
  const chooser = h('input', { type: 'file', class: 'unseen' });
  chooser.addEventListener('change', () => {
    const file = chooser.files?.[0];
    // Otherwise choosing the corrected file under the same name would do nothing.
    chooser.value = '';
    if (file) run(file);
  });
  acceptDrops(signal, run);
  if (handedOver) run(handedOver);
  handedOver = undefined;
  return [
    h('a', { class: 'back', href: '#/zones' }, 'Zones'),
    h('div', { class: 'heading' }, h('h1', {}, 'Import a zone file')),
    h('div', { class: 'stack' },
      h('div', { class: 'narrow' }, field('Zone name', name, 'Needed only if the file does not name its zone.')),
      h('label', { class: 'drop' }, icon('upload'), h('strong', {}, 'Drop a zone file here, or choose one'),
        h('span', { class: 'hint' }, 'In BIND’s format. The import is all or nothing.'), chooser),
      result),
  ];
}
