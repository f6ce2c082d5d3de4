// Mail records that the editor cannot take as one value per line: a wrapped DKIM key or SPF policy, and a second policy.

/** @import {Edit, Plan, ZonePage} from '../../types.js' */
import { readable } from '../lib/idn.js';

const SPF_END = /(^|[\s"])([-+~?]?all|redirect=\S+)"?$/i;
const SPF_TERM = /^[-+~?]?((include|exists|ip4|ip6):|(redirect|exp)=|(all|a|mx|ptr)([\s:/]|$))/i;

/** @param {string} record */
const isPolicy = (record) => /^"?v=spf1\b/i.test(record);

/** @param {string} record */
const isDmarcPolicy = (record) => /^"?v=DMARC1\b/i.test(record);

/**
 * Whether only the first line starts an SPF policy, and only the last one ends it.
 * @param {string[]} lines
 */
const isWrappedPolicy = (lines) =>
  lines.every((line, at) => isPolicy(line) === (at === 0) && SPF_END.test(line) === (at === lines.length - 1));

/**
 * Joins the lines of a wrapped SPF policy, and those of a wrapped key, since a selector has only one TXT record
 * (RFC 6376, section 3.6.2.2). The quotes, parentheses and comment of a zone file's form go.
 * @param {{name: string, type: string}} set
 * @param {string[]} lines
 * @param {string[]} held The stored values. Each of them is a whole record.
 */
export function unwrapped({ name, type }, lines, held) {
  const isSelector = type === 'TXT' && /\._domainkey\./i.test(name);
  const hasSeveral = lines.some((line, at) => held.includes(line) || (at > 0 && /^"?v=DKIM/i.test(line)));
  const isSpf = type === 'TXT' && isWrappedPolicy(lines);
  if (!(isSelector || isSpf) || lines.length < 2 || hasSeveral) return lines;
  // A line that starts no term continues the term before it.
  const text = lines.map((line) => (isSpf && SPF_TERM.test(line) ? ` ${line}` : line)).join('');
  const strings = /^\(?\s*((?:"[^"\\]*"\s*)+)\)?\s*(?:;.*)?$/.exec(text)?.[1];
  return [strings?.replace(/"([^"]*)"\s*/g, '$1') ?? text];
}

/**
 * A receiver ignores two DMARC policies (RFC 7489, section 6.6.3), so an added one takes the place of the earlier one.
 * @param {string} type
 * @param {string[]} records The recordset's values with the added ones.
 * @param {string[]} added
 */
export function withOneDmarcPolicy(type, records, added) {
  if (type !== 'TXT' || !added.some(isDmarcPolicy)) return records;
  return records.filter((record) => added.includes(record) || !isDmarcPolicy(record));
}

/**
 * Has the server join added SPF policies with the recordset's own, as it does for pasted ones.
 * @param {ZonePage} page
 * @param {Edit} earlier
 * @param {string[]} records Its values with the added ones.
 * @returns {Promise<string[] | null>} Null if there is nothing to join.
 */
export async function withOnePolicy({ call }, { name, type, old, new: content }, records) {
  const had = content?.records ?? [];
  const policies = records.filter(isPolicy);
  const added = policies.filter((record) => !had.includes(record));
  if (type !== 'TXT' || added.length === 0 || policies.length < 2) return null;
  // The server does not know the draft, so a drafted policy is sent along, in the place of the stored one.
  const replace = content !== old;
  const snippet = (replace ? policies : added).map((record) => `${name} TXT ${record}`).join('\n');
  /** @type {Plan} */
  const plan = await call('POST', '/plans', { body: { merge: { snippet, replace } } });
  if (plan.errors.length > 0) throw new Error(plan.errors.map(({ message }) => message).join('\n'));
  const result = plan.differences.find((one) => one.type === 'TXT')?.new ?? old;
  const joined = [...records.filter((record) => !isPolicy(record)), ...(result?.records.filter(isPolicy) ?? [])];
  if (joined.every((record) => had.includes(record))) {
    throw new Error(`This adds no sender to the SPF policy of ${readable(name)} To change the policy otherwise, edit its recordset.`);
  }
  return joined;
}
