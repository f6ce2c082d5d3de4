// Converts between what people type or read and what the API uses.

import { h } from './dom.js';

/** @type {[Intl.RelativeTimeFormatUnit, number, string][]} */
const UNITS = [['day', 86400, 'd'], ['hour', 3600, 'h'], ['minute', 60, 'min'], ['second', 1, 's']];

/** @param {number} value */
export const number = (value) => value.toLocaleString('en');

/**
 * @param {number} value
 * @param {string} noun
 */
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? '' : 's'}`;

/** @param {number} seconds */
export function duration(seconds) {
  const [, size, unit] = UNITS.find(([, size]) => seconds >= 2 * size) ?? ['second', 1, 's'];
  return `${Math.floor(seconds / size)} ${unit}`;
}

/**
 * A TTL in the largest unit that keeps it exact, as in "1 hour" and "90 seconds".
 * @param {number} seconds
 */
export function ttlText(seconds) {
  const [unit, size] = UNITS.find(([, size]) => seconds >= size && seconds % size === 0) ?? ['second', 1];
  return count(seconds / size, unit);
}

/**
 * A user id with the name first. The kind stays, because a token may be named like another user.
 * @param {string} id
 */
export const author = (id) => id.replace(/^(token|update-key):(.+)$/s, (_, kind, name) => `${name} (${kind.replace('-', ' ')})`);

/**
 * The API's times are in UTC but do not say so.
 * @param {string} text
 */
export const date = (text) => new Date(`${text.slice(0, 19)}Z`);

/** @param {Date} at */
function relative(at) {
  const seconds = (at.getTime() - Date.now()) / 1000;
  const [unit, size] = UNITS.find(([, size]) => Math.abs(seconds) >= size) ?? ['second', 1];
  if (Math.abs(seconds) < 5) return 'just now';
  return new Intl.RelativeTimeFormat('en').format(Math.round(seconds / size), unit);
}

/**
 * Shows a time as "5 minutes ago", with the exact one as its tooltip.
 * @param {string} text
 */
export function time(text) {
  const at = date(text);
  return h('time', { datetime: at.toISOString(), title: at.toLocaleString() }, relative(at));
}

export function refreshTimes() {
  for (const element of document.querySelectorAll('time')) element.textContent = relative(new Date(element.dateTime));
}

/** @param {{host: string, port: number}} server */
export function address({ host, port }) {
  if (port === 53) return host;
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/**
 * Splits a list that is separated by commas or spaces.
 * @param {string} text
 */
export const words = (text) => text.split(/[\s,]+/).filter(Boolean);

/**
 * Adds the final dot, and writes international labels in their `xn--` form. This is for searches and comparisons: the
 * server completes the names that are stored.
 * @param {string} name
 */
export function absolute(name) {
  // A URL's parser would silently cut the label at a character such as / or #.
  const encode = (/** @type {string} */ label) =>
    /^[ -~]*$|[/\\?#@:%]/.test(label) || !URL.canParse(`http://${label}`) ? label : new URL(`http://${label}`).hostname;
  return `${name.trim().replace(/\.$/, '').split('.').map(encode).join('.')}.`;
}

/**
 * @param {string} name
 * @param {string} zone
 */
export const isWithin = (name, zone) => `.${name}`.toLowerCase().endsWith(`.${zone}`.toLowerCase());

/**
 * A name relative to its zone, or `@` for the zone itself.
 * @param {string} name
 * @param {string} zone
 */
export function shortened(name, zone) {
  return isWithin(name, zone) ? name.slice(0, -zone.length - 1) || '@' : name;
}

/**
 * A name filter that matches only this name.
 * @param {string} name
 */
export const literal = (name) => name.replaceAll('*', '\\*');

/**
 * A search's text as the API has names, without a final dot that was not typed.
 * @param {string} text
 */
export const asStored = (text) => absolute(text).slice(0, text.endsWith('.') ? undefined : -1);

/**
 * The name filter for a search. The text may be anywhere in the name. A `*` in it asks for a pattern instead, which may
 * leave out the last labels, as `*.dev` does.
 * @param {string} text
 * @param {string} before Empty for the start of a name, which can use an index.
 */
export function pattern(text, before = '*') {
  const name = asStored(text);
  if (text.includes('*')) return /[*.]$/.test(name) ? name : `${name}.*`;
  return text === '' ? name : `${before}${name}*`;
}

/**
 * As `pattern`, within a zone, whose own name would otherwise match in every recordset.
 * @param {string} text
 * @param {string} zone
 */
export function patternWithin(text, zone) {
  if (text === '' || /\*$|\*.*\.$/.test(text)) return pattern(text);
  if (text.includes('*')) return isWithin(absolute(text), zone) ? absolute(text) : absolute(text) + literal(zone);
  if (text === '@') return literal(zone);
  if (isWithin(absolute(text), zone)) return literal(absolute(text));
  // The text may run on into the zone's name, as `www.exam` does.
  const labels = absolute(text).slice(0, -1).split('.');
  const end = labels.findIndex((_, at) => at > 0 && zone.toLowerCase().startsWith(labels.slice(at).join('.').toLowerCase()));
  return `*${labels.slice(0, end < 0 ? undefined : end).join('.')}*.${literal(zone)}`;
}

/**
 * Who made a token or key, to follow its time. The id is always shown, because users may choose their names.
 * @param {{created_by: string | null, created_by_name: string | null}} credential
 */
export const creator = ({ created_by: id, created_by_name: name }) => id && (name ? ` by ${name} (${id})` : ` by ${author(id)}`);

/** The quotas' titles, by their names in the API. */
export const QUOTA_TITLES = {
  zones: 'Zones',
  zone_recordsets: 'Recordsets in a zone',
  zone_records: 'Records in a zone',
  recordset_records: 'Records in a recordset',
  api_export_size: 'Recordsets in an export',
};

/** @type {[advice: string | RegExp, control: string][]} The server's commands and names of fields, and the console's words for them. */
const CONTROLS = [
  ['that `ordain zone dnssec show ZONE` prints', 'that the DNSSEC tab shows'],
  ['with `ordain zone ns ZONE --add HOST`', 'by entering it under “Further name servers”'],
  ['add name servers with `ordain zone ns`, or change the pool', 'further name servers are under Settings'],
  ['with `ordain quota set`', 'on the Quotas page'],
  ['with --replace, the given SPF policy and TTLs win', 'to change that, tick “Replace the SPF policy and the TTLs” in “Paste records”'],
  [/run `ordain zone undo [^`]*`/g, 'choose Undo at the later entry under Changes'],
  ['in the same change set', 'in the same draft'],
  ['in one change set', 'in one draft'],
  ['run `ordain zone undelete ZONE`', 'undelete it under “Deleted zones”'],
  ['with `--keep-keys`', 'with “Keep the keys working” ticked'],
  ['add --force, or force=true in the API', 'use the ordain command with --force'],
  [/add \?name=\S+ to the request; on the command line, use --name or/g, 'fill in “Zone name”, or use'],
  [', or use `ordain zone import`', ''],
  ['take the zone from the running server with `ordain zone import --from ADDRESS ZONE`, or ', ''],
  ['merge with --keep-mx', 'paste with “Keep the present MX records” ticked'],
  ['`ordain zone check --hosted` may', 'the zone’s page may'],
  ['see next_step', 'see “Next” on the DNSSEC tab'],
  [/^Duplicate Zone(?=$|:)/g, 'A zone of this name exists already'],
  [/^Duplicate RecordSet$/g, 'This name has records of this type already'],
  [/^extra(?=: | must be )/g, 'Further name servers'],
  [/^minimum(?= must be )/g, 'Negative TTL'],
  [/^refresh(?= must be )/g, 'Refresh'],
  [/^retry(?= must be )/g, 'Retry'],
  [/^expire(?= must be | \(\d+\) must be )/g, 'Expire'],
  ...Object.entries(QUOTA_TITLES).map(([name, title]) =>
    /** @type {[RegExp, string]} */ ([new RegExp(`(?<=Quota exceeded for [\\w ,]*)\\b${name}\\b`, 'g'), title.toLowerCase()])),
];

/**
 * Rewords a text of the server so that it names the console's controls.
 * @param {string} text
 */
export const inConsoleTerms = (text) => CONTROLS.reduce((result, [advice, control]) => result.replaceAll(advice, control), text);

/**
 * Rewords the chain of causes that an HTTP library and the operating system give for a server that is down.
 * @param {string} reason
 */
export const plainly = (reason) => reason
  .replace(/client error \(Connect\): tcp connect error: ([^(;]*[^(; ])/g, (_, cause) => `the server is unreachable (${cause.toLowerCase()})`)
  .replace(/ \(os error \d+\)/g, '')
  .replace(/\b[\w-]+ target(?= \S+:\d)/g, 'name server');
