// The values in the editor: one line of text each, or a row of fields for the types that have several.

import { fill, h, icon } from '../lib/dom.js';
import { button, field, iconButton, input, notice } from '../lib/ui.js';
import { OTHER_TYPE, TYPES } from './record-types.js';

/** @typedef {{label: string, example: string, initial?: string, max?: number, options?: string[]}} Part */

/** @type {Record<string, Part[]>} */
const PARTS = {
  MX: [{ label: 'Preference', example: '10', initial: '10', max: 65535 }, { label: 'Mail server', example: 'mail.example.net.' }],
  SRV: [
    { label: 'Priority', example: '10', initial: '10', max: 65535 },
    { label: 'Weight', example: '0', initial: '0', max: 65535 },
    { label: 'Port', example: '5060', max: 65535 },
    { label: 'Host', example: 'sip.example.net.' },
  ],
  CAA: [
    { label: 'Flags', example: '0', initial: '0', max: 255 },
    { label: 'Tag', example: 'issue', initial: 'issue', options: ['issue', 'issuewild', 'issuemail', 'iodef'] },
    { label: 'Value', example: 'ca.example.net' },
  ],
};

/**
 * Splits a value into its fields. Returns null for a form that they cannot hold, such as the generic one.
 * @param {string} type
 * @param {string} value
 */
function split(type, value) {
  const form = { MX: /^(\d+)\s+(\S+)$/, SRV: /^(\d+)\s+(\d+)\s+(\d+)\s+(\S+)$/, CAA: /^(\d+)\s+(\w+)\s+("?)([^"\\]+)\3$/ }[type];
  return form?.exec(value)?.slice(1).filter((part) => part !== '' && part !== '"') ?? null;
}

/**
 * @param {string} type
 * @param {string[]} parts
 */
function joined(type, parts) {
  const last = parts.at(-1) ?? '';
  const needsQuotes = type === 'CAA' && !last.startsWith('"');
  return [...parts.slice(0, -1), needsQuotes ? `"${last.replace(/["\\]/g, '\\$&')}"` : last].join(' ');
}

/**
 * @param {string} type
 * @param {Part[]} parts
 * @param {string[]} values
 */
function fieldRows(type, parts, values) {
  /** @type {Map<HTMLElement, () => string>} */
  const rows = new Map();
  const add = (value = '') => {
    const given = split(type, value);
    const controls = parts.map(({ label, example, initial, max, options }, at) => input({
      'aria-label': label, value: given?.[at] ?? initial, placeholder: example, list: options && 'options',
      ...(max && { type: 'number', min: 0, max }),
    }));
    const remove = () => {
      rows.delete(row);
      row.remove();
      more.focus();
    };
    const row = h('div', { class: 'parts', role: 'group', 'aria-label': `${type} record` },
      controls.map((control, at) => h('label', { class: parts[at]?.max ? 'short' : '' }, h('span', {}, parts[at]?.label), control)),
      iconButton('trash', 'Remove this value', remove));
    rows.set(row, () => {
      const typed = controls.map((control) => control.value.trim());
      // An untouched value keeps its spelling, and an untouched new row is no value.
      const isTouched = typed.some((text, at) => text !== (given?.[at] ?? parts[at]?.initial ?? ''));
      for (const control of controls) control.required = isTouched;
      return isTouched ? joined(type, typed) : value;
    });
    more.before(row);
    return controls;
  };
  const more = button([icon('plus'), 'Add a value'], () => add()[0]?.focus(), { class: 'quiet small' });
  const options = h('datalist', { id: 'options' }, parts.flatMap((part) => part.options ?? []).map((value) => h('option', { value })));
  const element = h('div', { class: 'rows' }, more, options);
  for (const value of values.length > 0 ? values : ['']) add(value);
  const read = () => [...rows.values()].map((value) => value()).filter(Boolean);
  // Marks the fields of a begun row as required before the form checks them.
  element.addEventListener('input', read);
  return { element, read };
}

/**
 * @param {string} type
 * @param {string[]} values
 */
export function valuesEditor(type, values) {
  const element = h('div', { class: 'values stack tight' });
  let read = () => values;
  const draw = (/** @type {string} */ kind, asText = false, now = read()) => {
    const parts = PARTS[kind];
    const [purpose, fields, example] = TYPES[kind] ?? OTHER_TYPE;
    const toggle = (/** @type {string} */ label) => button(label, () => {
      draw(kind, !asText);
      if (asText && element.querySelector('textarea')) element.append(notice('warn', 'These values can be edited only as text.'));
    }, { class: 'quiet small toggle', 'data-key': 'toggle' });
    asText ||= !now.every((value) => split(kind, value));
    if (parts && !asText) {
      const rows = fieldRows(kind, parts, now);
      read = rows.read;
      fill(element, h('div', { class: 'field' }, h('span', { class: 'label' }, 'Values'), rows.element, h('div', { class: 'hint' }, purpose)),
        toggle('Edit as text'));
      return;
    }
    const text = h('textarea', { rows: 4, required: true, spellcheck: 'false', autocapitalize: 'off', placeholder: example }, now.join('\n'));
    read = () => text.value.split('\n').map((line) => line.trim()).filter(Boolean);
    fill(element, field('Values', text, [purpose, h('br'), 'One per line: ', h('code', {}, fields)]), parts && toggle('Edit as fields'));
  };
  draw(type);
  /** @type {(kind: string, lines?: string[]) => void} Without lines, the values stay. */
  const setType = (kind, lines) => draw(kind, false, lines);
  return { element, read: () => read(), setType };
}
