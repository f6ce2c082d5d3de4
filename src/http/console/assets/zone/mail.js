// Mail records that the editor cannot take as one value per line: a wrapped DKIM key, and a second SPF policy.

/** @import {Edit, Plan, ZonePage} from '../../types.js' */
import { readable } from '../lib/idn.js';

/**
 * Joins the lines of a wrapped key, since a selector has only one TXT record (RFC 6376, section 3.6.2.2). The quotes,
 * parentheses and comment of a zone file's form go.
 * @param {{name: string, type: string}} set
 * @param {string[]} lines
 * @param {string[]} held The stored values. Each of them is a whole record.
 */
export function unwrapped({ name, type }, lines, held) {
  const isSelector = type === 'TXT' && /\._domainkey\./i.test(name);
  const hasSeveral = lines.some((line, at) => held.includes(line) || (at > 0 && /^"?v=DKIM/i.test(line)));
  if (!isSelector || lines.length < 2 || hasSeveral) return lines;
  const text = lines.join('');
  const strings = /^\(?\s*((?:"[^"\\]*"\s*)+)\)?\s*(?:;.*)?$/.exec(text)?.[1];
  return [strings?.replace(/"([^"]*)"\s*/g, '$1') ?? text];
}

/** @param {string} record */
const isPolicy = (record) => /^"?v=spf1\b/i.test(record);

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
