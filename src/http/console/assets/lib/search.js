// Finds recordsets by name or data. The API compares data as it was written, so the other spellings are made here.

/** @import {Recordset} from '../../types.js' */
import { asStored, pattern } from './format.js';

/** @typedef {{name?: string, data?: string, type?: string}} Filter */

/**
 * The canonical form (RFC 5952) of an IPv6 address, or null if the text is none.
 * @param {string} text
 */
export const canonicalIpv6 = (text) =>
  (/^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`) ? new URL(`http://[${text}]`).hostname.slice(1, -1) : null);

/** @param {string} text */
export const isAddress = (text) => /^(\d+\.){3}\d+$/.test(text) || canonicalIpv6(text) !== null;

/** @param {string} address In canonical form. */
function groupsOf(address) {
  const [head = [], tail = []] = address.split('::').map((half) => half.split(':').filter(Boolean));
  return [...head, ...Array.from({ length: 8 - head.length - tail.length }, () => '0'), ...tail];
}

/**
 * Patterns that together match every spelling of an address, and few other addresses. Any spelling has the groups that
 * are not zero, in order, unless it writes the last two as an IPv4 address.
 * @param {string} address In canonical form.
 * @returns {Filter[]}
 */
export function everySpelling(address) {
  const groups = groupsOf(address);
  const parts = groups.map((group, at) => (group === '0' ? '' : at < 7 ? `${group}:` : group));
  const octets = groups.slice(6).map((group) => parseInt(group, 16)).flatMap((value) => [value >> 8, value & 255]);
  // A first group of four digits has no other spelling, which lets the API use its index.
  const start = groups[0]?.length === 4 ? '' : '*';
  const patterns = [parts, [...parts.slice(0, 6), octets.join('.')]].map((own) => `${start}${own.join('*')}`.replace(/\*+/g, '*'));
  // The canonical form is found even if the patterns match more than a page.
  return [address, ...patterns].map((data) => ({ type: 'AAAA', data }));
}

/**
 * @param {Recordset} set
 * @param {string} address In canonical form.
 */
export const hasAddress = (set, address) => set.records.some((record) => canonicalIpv6(record) === address);

/**
 * Whether a value has an address as a whole, and not as a part of a longer one.
 * @param {Recordset} set
 * @param {string} address
 */
export function mentionsAddress(set, address) {
  const source = address.includes(':') ? `(?<![\\da-f])${address}(?!:?[\\da-f])` : `(?<!\\d)${address}(?!\\d)`;
  const whole = new RegExp(source.replaceAll('.', '\\.'), 'i');
  return set.records.some((record) => whole.test(record));
}

/**
 * The filters for a search across zones. Those under `quick` use an index, unless the text starts with `*`. Those under
 * `thorough` find more, and may read every recordset that the user can see. An address needs only one for text,
 * since `v2/record_matches` finds the rest.
 * @param {string} text
 * @returns {{quick: Filter[], thorough: Filter[] | null}}
 */
export function filtersFor(text) {
  const address = canonicalIpv6(text);
  const inText = [{ type: 'TXT', data: `*${text}*` }];
  if (address) {
    const groups = groupsOf(address);
    const usual = new Set([address, text.toLowerCase(), groups.join(':'), groups.map((group) => group.padStart(4, '0')).join(':')]);
    return { quick: [...usual].map((data) => ({ data })), thorough: inText };
  }
  if (isAddress(text)) return { quick: [{ data: text }], thorough: inText };
  const name = pattern(text, '');
  if (text.includes('*')) return { quick: [{ name }, { data: asStored(text) }], thorough: null };
  // An international host name is stored in its `xn--` form, and the same word in a TXT record as it is.
  const inside = [...new Set([`*${name}`, `*${text}*`])].map((data) => ({ data }));
  return { quick: [{ name }, { data: name }, { data: `"${text}*` }], thorough: [{ name }, ...inside] };
}
