// Converts between addresses or networks and their names below in-addr.arpa and ip6.arpa.

import { isWithin } from './format.js';

const V4 = { suffix: 'in-addr.arpa.', bits: 8, radix: 10 };
const V6 = { suffix: 'ip6.arpa.', bits: 4, radix: 16 };

/** @typedef {typeof V4 & {digits: number[]}} Address Each digit is one label of the reverse name. */

/**
 * @param {string} text
 * @returns {Address | null}
 */
function parsed(text) {
  if (/^(\d{1,3}\.){3}\d{1,3}$/.test(text)) {
    const digits = text.split('.').map(Number);
    return digits.every((digit) => digit < 256) ? { ...V4, digits } : null;
  }
  if (!/^[\da-f:.]+$/i.test(text) || !URL.canParse(`http://[${text}]`)) return null;
  const [head = '', tail = ''] = new URL(`http://[${text}]`).hostname.slice(1, -1).split('::')
    .map((half) => half.split(':').map((group) => group.padStart(4, '0')).join(''));
  return { ...V6, digits: [...head.padEnd(32 - tail.length, '0') + tail].map((digit) => parseInt(digit, 16)) };
}

/**
 * The reverse name of the first `length` digits.
 * @param {Address} address
 * @param {number} length
 */
const nameOf = ({ digits, radix, suffix }, length = digits.length) =>
  [...digits.slice(0, length).map((digit) => digit.toString(radix)).reverse(), suffix].join('.');

/** @param {string} name */
export const isReverse = (name) => /(^|\.)(in-addr|ip6)\.arpa\.$/i.test(name);

/**
 * The zone of a network such as 192.0.2.0/24, or null if the text is no network. Throws if no single zone fits it. An
 * IPv4 network smaller than a /24 gets the name of RFC 2317.
 * @param {string} text
 */
export function reverseZone(text) {
  const [, start = text, prefix] = /^(.*)\/(\d{1,3})$/.exec(text) ?? [];
  const address = parsed(start);
  if (!address) return null;
  const { digits, bits } = address;
  const length = Number(prefix);
  if (!(length > 0 && length <= digits.length * bits)) {
    throw new Error(`Give the network a prefix length, such as /${bits === 8 ? 24 : 48}.`);
  }
  const hostBits = (/** @type {number} */ at) => Math.min(Math.max((at + 1) * bits - length, 0), bits);
  if (digits.some((digit, at) => digit % 2 ** hostBits(at) !== 0)) throw new Error(`${start} is not the first address of a /${length}.`);
  if (length % bits === 0) return nameOf(address, length / bits);
  if (bits === 8 && length > 24) return `${digits[3]}/${length}.${nameOf(address, 3)}`;
  const next = Math.ceil(length / bits) * bits;
  throw new Error(`A /${length} takes ${2 ** (next - length)} reverse zones. Create one for each /${next}, starting with ${start}/${next}.`);
}

/**
 * The name of an address in a zone, or null if the text is no address. Throws if the zone does not cover it.
 * @param {string} text
 * @param {string} zone
 */
export function reverseName(text, zone) {
  // In an IPv6 zone, 1.0.0.0 is a relative name.
  if (/^([\da-f]\.)+[\da-f]$/i.test(text) && isWithin(zone, V6.suffix)) return null;
  const address = parsed(text.replace(/(?<=^[\d.]+)\/32$|\/128$/, ''));
  if (!address && isReverse(zone) && /^([\d/]+\.){3,}[\d/]+$|:/.test(text)) throw new Error(`${text} is not the address of a host.`);
  if (!address) return null;
  const [name, last] = [nameOf(address), address.digits.at(-1) ?? 0];
  if (isWithin(name, zone)) return name;
  // RFC 2317 leaves the first label open: 64/26 and 64-26 have a prefix length, and 64-127 is a range.
  const [, first, mark, end, parent] = /^(\d+)([/-])(\d+)\.(.*)$/.exec(zone.toLowerCase()) ?? [];
  const isPrefix = mark === '/' || (Number(end) > 24 && Number(end) <= 32 && Number(first) % 2 ** (32 - Number(end)) === 0 && end !== '31');
  const limit = isPrefix ? Number(first) + 2 ** (32 - Number(end)) - 1 : Number(end);
  if (parent === nameOf(address, 3) && last >= Number(first) && last <= limit) return `${last}.${zone}`;
  throw new Error(`${text} is not in this zone. Its name is ${name}`);
}

/**
 * The address that a reverse name stands for, or null.
 * @param {string} name
 */
export function addressOf(name) {
  const v4 = /^(\d+)\.(?:\d+[/-]\d+\.)?(\d+)\.(\d+)\.(\d+)\.in-addr\.arpa\.$/i.exec(name);
  if (v4) return v4.slice(1).reverse().join('.');
  if (!/^([\da-f]\.){32}ip6\.arpa\.$/i.test(name)) return null;
  const groups = name.split('.').slice(0, 32).reverse().join('').replace(/.{4}(?!$)/g, '$&:');
  return new URL(`http://[${groups}]`).hostname.slice(1, -1);
}
