// Turns the tables of copied HTML into lines of text, with tabs between the cells. What the cells mean is left to the server.
//
// The security policy forbids DOMParser, as it does every conversion of a string to markup. The clipboard holds what a
// browser or a spreadsheet has serialized, so splitting it into tags and text is enough.

/** @typedef {{tag: string, attributes: string, children: (Part | string)[]}} Part */

const MAX_LENGTH = 4_000_000;
const MAX_DEPTH = 200;
const MAX_SPAN = 64;
/** The server's mark for a line break inside a cell. */
const LINE_BREAK = ' <br> ';
const TOKENS = /<!--[^]*?(?:-->|$)|<(style|script|title)\b[^]*?(?:<\/\1>|$)|<(\/?)([a-z!?][^\s/>]*)((?:"[^"]*"|'[^']*'|[^"'>])*)(?:>|$)|[^<]+|</gi;
const VOID = /^(area|base|br|col|embed|hr|img|input|link|meta|source|track|wbr|[!?].*)$/;
const BLOCKS = /^(article|blockquote|br|caption|d[dlt]|details|div|fig\w+|footer|h[1-6r]|header|li|[ou]l|p|pre|section|summary|t[dhr])$/;
const NOT_CONTENT = /^(head|select|sup|svg|template)$/;
const COPY_LABEL = /^\s*(Cop(y|ied|ier|iar|ia)|Kopieren|Kopiëren|Click to copy|content_copy)( \p{L}+| to clipboard)?!?\s*$/u;
/** @type {Record<string, string>} */
const ENTITIES = { amp: '&', lt: '<', gt: '>', quot: '"', apos: '\'', nbsp: '\u00a0' };

/** @param {string} text */
function decoded(text) {
  return text.replace(/&(?:#(\d+)|#x([\da-f]+)|(\w+));/gi, (entity, decimal, hex, name) => {
    if (!name) return String.fromCodePoint(decimal ? Number(decimal) : parseInt(hex, 16));
    if (!Object.hasOwn(ENTITIES, name)) throw new RangeError(`unknown entity ${entity}`);
    return ENTITIES[name] ?? '';
  });
}

/**
 * @param {Part} part
 * @param {string} name
 */
function attribute({ attributes }, name) {
  for (const [, key, value] of attributes.matchAll(/([^\s=]+)(?:=("[^"]*"|'[^']*'|\S*))?/g)) {
    if (key?.toLowerCase() === name) return (value ?? '').replace(/^(["'])([^]*)\1$/, '$2');
  }
  return undefined;
}

/**
 * @param {string} html
 * @returns {Part}
 */
function parsed(html) {
  /** @type {Part} */
  const root = { tag: '', attributes: '', children: [] };
  const open = [root];
  for (const [token, unread, slash, name, attributes = ''] of html.matchAll(TOKENS)) {
    const tag = name?.toLowerCase();
    const parent = open.at(-1) ?? root;
    if (unread || token.startsWith('<!--')) continue;
    if (!tag) {
      parent.children.push(decoded(token));
    } else if (slash) {
      const at = open.findLastIndex((part) => part.tag === tag);
      if (at > 0) open.length = at;
    } else {
      const part = { tag, attributes, children: [] };
      parent.children.push(part);
      if (!VOID.test(tag) && !/["'\s]\/$/.test(attributes)) open.push(part);
      if (open.length > MAX_DEPTH) throw new RangeError('too deep');
    }
  }
  return root;
}

/**
 * The outermost parts with one of these tags.
 * @param {Part} part
 * @param {string[]} tags
 * @returns {Part[]}
 */
const within = (part, tags) => part.children.flatMap((child) => {
  if (typeof child === 'string') return [];
  return tags.includes(child.tag) ? [child] : within(child, tags);
});

/** @param {Part} part */
const isDecoration = (part) => NOT_CONTENT.test(part.tag) || attribute(part, 'aria-hidden') === 'true'
  || /\b(sr-only|visually-hidden)\b/.test(attribute(part, 'class') ?? '');

/**
 * A table that only arranges other tables has no rows of its own.
 * @param {Part} part
 */
const isTable = (part) => part.tag === 'table' && within(part, ['table']).length === 0;

/**
 * The text that a reader sees, with a line for each block.
 * @param {Part | string} part
 * @param {{hasButtons: boolean, keepsSpaces: boolean}} how
 * @returns {string}
 */
function textOf(part, how) {
  if (typeof part === 'string') {
    if (COPY_LABEL.test(part)) return '';
    return how.keepsSpaces ? part : part.replace(/[ \t\r\n]+/g, ' ');
  }
  const isButton = part.tag === 'button' || attribute(part, 'role') === 'button';
  if (isDecoration(part) || (isButton && !how.hasButtons)) return '';
  if (isTable(part)) return `\n${rowsOf(part).map((row) => row.join('\t')).join('\n')}\n`;
  if (part.tag === 'input') {
    // A field's text may be missing from the copy, and an empty name would mean the zone.
    return /^(text)?$/.test(attribute(part, 'type') ?? '') ? decoded(attribute(part, 'value') ?? '<not copied>') : '';
  }
  const keepsSpaces = how.keepsSpaces || part.tag === 'pre' || part.tag === 'textarea';
  const text = part.children.map((child) => textOf(child, { ...how, keepsSpaces })).join('');
  if (!BLOCKS.test(part.tag)) return text;
  return `\n${keepsSpaces ? text : text.replace(/^ +| +$/g, '')}\n`;
}

/** @param {Part} cell */
function cellText(cell) {
  const lines = (/** @type {boolean} */ hasButtons) =>
    textOf(cell, { hasButtons, keepsSpaces: false }).split('\n').map((line) => line.replace(/\s/g, ' ').trim()).filter(Boolean);
  // Some pages make the value itself the button that copies it.
  return lines(false).join(LINE_BREAK) || lines(true).join(LINE_BREAK);
}

/**
 * A cell that spans rows is repeated in each. One that spans columns is followed by empty cells.
 * @param {Part} table
 */
function rowsOf(table) {
  const span = (/** @type {Part} */ cell, /** @type {string} */ name) => Math.min(Number(attribute(cell, name)) || 1, MAX_SPAN);
  const rows = within(table, ['tr']).map((row) => ({ cells: within(row, ['td', 'th']), texts: /** @type {string[]} */ ([]) }));
  for (const [at, { cells, texts }] of rows.entries()) {
    let column = 0;
    for (const cell of cells) {
      while (texts[column] !== undefined) column += 1;
      const filling = [cellText(cell), ...Array.from({ length: span(cell, 'colspan') - 1 }, () => '')];
      for (const row of rows.slice(at, at + span(cell, 'rowspan'))) {
        for (const [offset, text] of filling.entries()) row.texts[column + offset] = text;
      }
    }
  }
  const captions = within(table, ['caption']).map((caption) => [cellText(caption)]);
  return [...captions, ...rows.map(({ texts }) => Array.from(texts, (text) => text ?? ''))];
}

/**
 * @param {string} html
 * @returns {string | null} Null if it has no table with several columns, or cannot be read. The plain text is then as good.
 */
export function tablesAsText(html) {
  if (html.length > MAX_LENGTH || !/<table\b/i.test(html)) return null;
  /** @type {(part: Part) => Part[]} */
  const tablesIn = (part) => within(part, ['table']).flatMap((table) => (isTable(table) ? [table] : tablesIn(table)));
  try {
    const root = parsed(html);
    if (!tablesIn(root).flatMap(rowsOf).some((row) => row.filter(Boolean).length > 1)) return null;
    return textOf(root, { hasButtons: false, keepsSpaces: false }).split('\n').filter((line) => line.trim()).join('\n');
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}
