// The API reference, rendered from /openapi.json.

/** @import {Page} from '../../types.js' */
/** @import {Child} from '../lib/dom.js' */
/** @typedef {Record<string, any>} Part Any object of the OpenAPI document. */
import { request } from '../lib/api.js';
import { fill, h } from '../lib/dom.js';
import { searchBox } from '../lib/live.js';
import { empty, section, snippet, table } from '../lib/ui.js';

const FIRST_TAGS = ['zones', 'recordsets', 'zone_files'];
/** @type {Record<string, string>} */
const TAG_TITLES = { dnssec: 'DNSSEC', floating_ips: 'Floating IPs', tlds: 'TLDs', tsig_keys: 'TSIG keys' };
const MAX_DEPTH = 3;

/**
 * A description, with what is between backticks as code.
 * @param {string} [text]
 */
const prose = (text = '') => text.split('`').map((part, at) => (at % 2 === 1 ? h('code', {}, part) : part));

/**
 * A path that wraps between its segments.
 * @param {string} path
 */
const wrapping = (path) => h('code', {}, path.split(/(?=\/)/).map((segment) => [h('wbr'), segment]));

class Reference {
  /** @param {Part} root */
  constructor(root) {
    this.root = root;
  }

  /**
   * Follows a `$ref`, and picks the alternative that is not null.
   * @param {Part} part
   * @returns {Part}
   */
  resolve(part) {
    const { $ref, anyOf, oneOf, ...own } = part;
    /** @type {Part | undefined} */
    const other = $ref
      ? $ref.split('/').slice(1).reduce((/** @type {Part} */ at, /** @type {string} */ key) => at[key], this.root)
      : (anyOf ?? oneOf)?.find((/** @type {Part} */ one) => one.type !== 'null');
    return other ? { ...this.resolve(other), ...own } : part;
  }

  /**
   * @param {Part} part
   * @returns {string}
   */
  typeName(part) {
    const schema = this.resolve(part);
    if (schema.enum) return schema.enum.map(String).join(' | ');
    const name = (/** @type {string} */ type) =>
      (type === 'array' && schema.items ? `array of ${this.typeName(schema.items)}` : type);
    return [schema.type ?? 'any'].flat().map(name).join(' | ');
  }

  /**
   * One row per field, with nested fields under their path.
   * @param {Part} part
   * @param {boolean} markRequired
   * @returns {{cells: Child[]}[]}
   */
  fields(part, markRequired, prefix = '', depth = 1) {
    const schema = this.resolve(part);
    return Object.entries(schema.properties ?? {}).flatMap(([name, member]) => {
      const own = this.resolve(member);
      const required = markRequired && schema.required?.includes(name) && h('small', {}, 'required');
      const row = { cells: [[h('code', {}, prefix + name), required], this.typeName(own), prose(own.description)] };
      const path = `${prefix}${name}${own.items ? '[]' : ''}.`;
      return [row, ...(depth < MAX_DEPTH ? this.fields(own.items ?? own, markRequired, path, depth + 1) : [])];
    });
  }

  /**
   * @param {Part | undefined} content
   * @param {boolean} isRequest
   */
  body(content, isRequest) {
    return Object.entries(content ?? {}).flatMap(([media, { schema = {}, example }]) => {
      const rows = this.fields(schema, isRequest);
      return [
        rows.length > 0 && table('fields', ['Field', 'Type', 'Description'], rows),
        example === undefined
          ? schema.type === 'string' && h('p', { class: 'hint' }, `As text: ${media}`)
          : snippet(`Example, ${media}`, JSON.stringify(example, null, 2)),
      ];
    });
  }

  /** @param {Part} operation */
  details({ parameters = [], requestBody, responses }) {
    const rows = parameters.map((/** @type {Part} */ part) => {
      const { name, in: place, required, schema = {}, description } = this.resolve(part);
      const where = h('small', {}, required ? `${place}, required` : place);
      return { cells: [[h('code', {}, name), where], this.typeName(schema), prose(description)] };
    });
    const all = Object.entries(responses).map(([status, part]) => ({ status, response: this.resolve(part) }));
    const errors = all.filter(({ status }) => Number(status) >= 400);
    return h('div', { class: 'stack tight' },
      rows.length > 0 && [h('h3', {}, 'Parameters'), table('fields', ['Name', 'Type', 'Description'], rows)],
      requestBody && [h('h3', {}, 'Request body'), this.body(requestBody.content, true)],
      all.filter(({ status }) => Number(status) < 400).flatMap(({ status, response }) =>
        [h('h3', {}, `Response ${status}: ${response.description}`), this.body(response.content, false)]),
      errors.length > 0 && [h('h3', {}, 'Errors'), h('dl', { class: 'facts' },
        errors.map(({ status, response }) => [h('dt', {}, status), h('dd', {}, response.description)]))]);
  }

  operations() {
    return Object.entries(this.root.paths).flatMap(([path, methods]) => Object.entries(methods).map(([method, operation]) => {
      const element = h('details', { class: 'operation' }, h('summary', {},
        h('span', { class: `method ${method}` }, method.toUpperCase()), wrapping(path), h('span', {}, operation.summary)));
      element.addEventListener('toggle', () => element.append(this.details(operation)), { once: true });
      const text = `${method} ${path} ${operation.summary} ${operation.operationId}`.toLowerCase();
      return { element, text, tag: String(operation.tags[0]) };
    }));
  }
}

/** @param {Omit<Page, 'session'>} page */
export async function referencePage({ query, signal }) {
  const root = await request('GET', 'openapi.json', { signal });
  const [operations, list] = [new Reference(root).operations(), h('div')];
  const tags = [...new Set([...FIRST_TAGS, ...operations.map(({ tag }) => tag).sort()])];
  const draw = () => {
    const wanted = search.text().toLowerCase().split(/\s+/);
    const found = operations.filter(({ text }) => wanted.every((word) => text.includes(word)));
    fill(list, found.length === 0 && empty('No operation matches', 'Search for a path, a method or a word.'), tags.map((tag) => {
      const own = found.filter((operation) => operation.tag === tag).map(({ element }) => element);
      const title = TAG_TITLES[tag] ?? tag.charAt(0).toUpperCase() + tag.slice(1).replaceAll('_', ' ');
      return own.length > 0 && section(title, h('div', { class: 'operations' }, own));
    }));
  };
  const search = searchBox('Search operations', query, draw);
  draw();
  return [
    h('div', { class: 'heading' },
      h('h1', {}, 'API reference'), h('a', { class: 'button', href: '../openapi.json' }, 'openapi.json')),
    h('p', { class: 'lead' }, `${root.info.summary} Version ${root.info.version}.`),
    h('div', { class: 'toolbar' }, search.element),
    list,
    section('Conventions', h('p', { class: 'narrow' }, root.info.description)),
  ];
}
