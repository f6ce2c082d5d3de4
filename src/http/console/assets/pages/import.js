// Imports zone files or applies them to their zones, and shows their errors and warnings at their lines.

/** @import {Finding, Findings, Page, Plan, Zone} from '../../types.js' */
import { HOW_TO_FORCE, findZone, finished, request, writeOrLookUp } from '../lib/api.js';
import { completeZone } from '../lib/complete.js';
import { fill, h, icon } from '../lib/dom.js';
import { count, inConsoleTerms } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { button, empty, field, input, notice } from '../lib/ui.js';
import { hiddenInParent } from '../zone/warnings.js';
import { openPlan, summary } from './apply.js';

const CONTEXT_LINES = 2;
const MAX_LINE_LENGTH = 500;
/** Enough of a file to have its SOA record. */
const FILE_START_BYTES = 16_384;

/**
 * The files that were dropped on another page.
 * @type {File[]}
 */
let pendingFiles = [];

/**
 * Opens the import page with these files.
 * @param {File[]} files
 * @param {string} [zoneId] The zone that they must be for.
 */
export function importFiles(files, zoneId) {
  pendingFiles = files;
  location.hash = zoneId ? `#/import?zone=${zoneId}` : '#/import';
}

/**
 * Makes the whole window a drop target until the signal is aborted.
 * @param {AbortSignal} signal
 * @param {(files: File[]) => unknown} dropped
 */
export function acceptDrops(signal, dropped) {
  const highlight = (/** @type {boolean} */ on) => document.body.classList.toggle('dropping', on);
  addEventListener('dragover', (event) => {
    if (highlight(!!event.dataTransfer?.types.includes('Files'))) event.preventDefault();
  }, { signal });
  addEventListener('dragleave', (event) => event.relatedTarget || highlight(false), { signal });
  addEventListener('drop', (event) => {
    highlight(false);
    const files = [...event.dataTransfer?.files ?? []];
    if (files.length === 0) return;
    event.preventDefault();
    dropped(files);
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
 * @param {Findings} result
 */
async function report(file, { errors = [], warnings = [], total_errors: errorCount = 0, total_warnings: warningCount = 0 }) {
  const shown = (/** @type {Finding} */ { line, message }, /** @type {string} */ tone) => ({ line, message: inConsoleTerms(message), tone });
  const findings = [...errors.map((one) => shown(one, 'bad')), ...warnings.map((one) => shown(one, 'warn'))];
  const omitted = errorCount + warningCount - findings.length;
  return [
    findings.filter(({ line }) => line === null).map(({ tone, message }) => notice(tone, message)),
    findings.length > 0 && listing(await readLines(file), findings),
    omitted > 0 && h('p', { class: 'hint' }, `${count(omitted, 'more finding')} not shown. For all, run `, h('code', {}, 'ordain zone check FILE')),
  ];
}

/** @param {string | null} id */
const zoneLink = (id) => h('a', { class: 'button small', href: `#/zones/${id}` }, 'Open the zone');

/**
 * The server's refusal of a zone that would fail validation, without its advice on how to force the import.
 * @param {string} message
 * @param {() => unknown} force
 */
const refusedForDs = (message, force) => notice('bad',
  h('div', {}, `Nothing was imported. ${inConsoleTerms(message).split(HOW_TO_FORCE)[0]}`),
  button('Import anyway', force, { class: 'small' }));

/**
 * The zone that an import would take a file for, if that is not the zone that it is to be applied to.
 * @param {File} file
 * @param {string | null} zone
 */
async function otherZoneOf(file, zone) {
  const options = { query: { file_name: file.name }, body: file.slice(0, FILE_START_BYTES) };
  /** @type {Plan | null} Only a warning depends on it, so a failure is ignored. */
  const plan = await request('POST', 'v2/zones/tasks/plan', options).catch(() => null);
  return plan?.zone_name && plan.zone_name.toLowerCase() !== zone?.toLowerCase() ? plan.zone_name : null;
}

/**
 * Imports one file, or offers to apply it if its zone exists, and shows the outcome in `element`.
 * @param {File} file
 * @param {HTMLElement} element
 * @param {{query: Record<string, string | undefined>, allProjects: boolean, isOnly: boolean, force?: boolean}} options
 */
async function take(file, element, options) {
  const { query, allProjects, isOnly } = options;
  const failed = (/** @type {string} */ text) =>
    notice('bad', h('div', {}, text), button('Try again', () => take(file, element, options), { class: 'small' }));
  const withFindings = async (/** @type {Findings} */ result) => {
    const details = await report(file, result);
    // The warnings of a dozen files would hide the errors of one.
    return isOnly || result.total_errors || !result.total_warnings ? details
      : h('details', {}, h('summary', {}, `Warnings of ${file.name}`), h('div', { class: 'stack tight' }, details));
  };
  const planFile = async () => {
    const name = query.name && (await completeZone(query.name)).name;
    return request('POST', 'v2/zones/tasks/plan', { query: { ...query, name, file_name: file.name }, body: file, allProjects });
  };
  fill(element, notice('busy', `Reading ${file.name}…`));
  try {
    await file.slice(0, 1).arrayBuffer().catch(() => Promise.reject(new Error('It is a folder, or has changed since it was chosen.')));
    /** @type {Plan} */
    const plan = await planFile();
    const zone = readable(plan.zone_name ?? '');
    if (plan.total_errors > 0) {
      const outcome = `Nothing was ${plan.zone_id ? 'changed' : 'imported'}. ${file.name} has ${count(plan.total_errors, 'error')}.`;
      fill(element, failed(outcome), await withFindings(plan));
    } else if (plan.zone_id && !plan.changeset) {
      const { left_alone: others } = plan.summary;
      const outcome = others > 0
        ? `Nothing was changed. ${zone} differs from ${file.name} only in ${count(others, 'recordset')} of other projects.`
        : `${zone} already has the records of ${file.name}.`;
      fill(element, notice(others > 0 ? 'warn' : 'good', h('div', {}, outcome), zoneLink(plan.zone_id)), await withFindings(plan));
    } else if (plan.zone_id) {
      const other = query.zone_id && await otherZoneOf(file, plan.zone_name);
      const caution = other ? `${file.name} is named for ${readable(other)}, but would be applied to ${zone}` : undefined;
      const review = (/** @type {Plan} */ current) => openPlan(file, current, { allProjects, caution }, (applied) =>
        fill(element, notice('good', h('div', {}, `Applied ${file.name} to ${zone}`, h('small', {}, summary(applied))), zoneLink(plan.zone_id))));
      fill(element, notice('warn', h('div', {}, `${zone} exists, and differs from ${file.name}. Nothing has changed yet.`),
        button('Review', async () => review(await planFile()), { class: 'small', 'aria-label': `Review ${file.name}` })));
      if (isOnly && element.isConnected) review(plan);
    } else {
      fill(element, notice('busy', `Importing ${file.name}…`));
      const importQuery = { name: plan.zone_name ?? '', force: options.force ? 'true' : '' };
      const { id } = await writeOrLookUp(
        () => request('POST', 'v2/zones/tasks/imports', { query: importQuery, body: file }),
        async () => (await findZone(importQuery.name)) && { id: null });
      // The response is lost, but the zone exists, so a new plan shows whether it has the file's records.
      if (id === null) {
        await take(file, element, options);
        return;
      }
      const task = await finished(`v2/zones/tasks/imports/${id}`, {});
      if (task.status === 'ERROR' && task.message?.includes(HOW_TO_FORCE)) {
        fill(element, refusedForDs(task.message, () => take(file, element, { ...options, force: true })));
        return;
      }
      const { total_errors: errorCount, total_warnings: warningCount } = task;
      // The import stands even if the user may not read the zone's status.
      const status = task.zone_id && await request('GET', `v2/zones/${task.zone_id}/nameservers/status`).catch(() => null);
      fill(element, task.status === 'COMPLETE'
        ? notice('good', h('div', {}, `Imported ${file.name} as ${zone}`, warningCount ? h('small', {}, `With ${count(warningCount, 'warning')}`) : null),
          zoneLink(task.zone_id))
        : failed(`Nothing was imported. ${errorCount ? `${file.name} has ${count(errorCount, 'error')}.` : `${file.name}: ${inConsoleTerms(task.message ?? '')}`}`),
      hiddenInParent(status?.warnings),
      await withFindings(task));
    }
  } catch (error) {
    fill(element, failed(`${file.name}: ${error instanceof Error ? error.message : error}`));
  }
}

/** @param {Page} page */
export async function importPage({ session, query, signal }) {
  const [files, id] = [pendingFiles.splice(0), query.get('zone')];
  /** @type {Zone | null} */
  const zone = id ? await request('GET', `v2/zones/${encodeURIComponent(id)}`, { allProjects: session.is_admin, signal }) : null;
  const title = h('h1', {}, zone ? `Apply a file to ${readable(zone.name)}` : 'Import zone files');
  if (!zone && !session.permissions.create_zone_import) return [title, empty('Not allowed', 'Your token does not allow this page.')];
  const allProjects = !!zone && session.is_admin && zone.project_id !== session.project_id;
  const [name, results] = [input({ placeholder: 'example.org' }), h('div', { class: 'stack' })];
  let [queue, waiting] = [Promise.resolve(), 0];
  const run = (/** @type {File[]} */ chosen) => {
    const isOnly = chosen.length === 1 && waiting === 0;
    const target = zone ? { zone_id: zone.id } : { name: chosen.length === 1 ? name.value.trim() : '' };
    if (waiting === 0) fill(results);
    for (const file of chosen) {
      const element = h('div', { class: 'stack tight', role: 'group', 'aria-label': file.name }, notice('', `${file.name} is waiting.`));
      results.append(element);
      waiting += 1;
      queue = queue.then(() => take(file, element, { query: target, allProjects, isOnly })).finally(() => (waiting -= 1));
    }
  };
  const chooser = h('input', { type: 'file', class: 'unseen', multiple: !zone });
  chooser.addEventListener('change', () => {
    run([...chooser.files ?? []]);
    // Otherwise choosing the corrected file under the same name would do nothing.
    chooser.value = '';
  });
  acceptDrops(signal, run);
  run(files);
  return [
    h('a', { class: 'back', href: zone ? `#/zones/${zone.id}` : '#/zones' }, zone ? readable(zone.name) : 'Zones'),
    h('div', { class: 'heading' }, title),
    h('div', { class: 'stack' },
      !zone && h('div', { class: 'narrow' }, field('Zone name', name, 'For a single file, if neither its text nor its name names the zone.')),
      h('label', { class: 'drop' }, icon('upload'), h('strong', {}, zone ? 'Drop its zone file here, or choose it' : 'Drop zone files here, or choose them'),
        h('span', { class: 'hint' }, 'In BIND’s format. Each file is all or nothing. For an existing zone, you see the changes first.'), chooser),
      results),
  ];
}
