// Which recordsets the user may change. The API decides; this only keeps the console from offering what it would refuse.

/** @import {Edit, Recordset, ZonePage} from '../../types.js' */

/**
 * Matches as the API does: `*` is any characters, and `\*` a star.
 * @param {string} pattern
 * @param {string} name
 */
export function matches(pattern, name) {
  const parts = pattern.toLowerCase().split(/(?<!\\)\*/).map((part) => part.replaceAll('\\*', '*'));
  const [text, first = '', last = ''] = [name.toLowerCase(), parts.shift(), parts.at(-1)];
  if (parts.length === 0) return text === first;
  let at = first.length;
  for (const part of parts.slice(0, -1)) {
    at = text.indexOf(part, at);
    if (at < 0) return false;
    at += part.length;
  }
  return text.startsWith(first) && text.slice(at).endsWith(last);
}

/**
 * The rules of the user's token for this zone, or undefined if it has no rules.
 * @param {{session: ZonePage['session'], zone: {id: string}}} page
 */
export const rulesOf = ({ session, zone }) => session.rules?.filter((rule) => rule.zone_id === zone.id);

/**
 * Whether a recordset is the zone's SOA or its own NS, which the pages set apart from the records.
 * @param {ZonePage} page
 * @param {{name: string, type: string}} set
 */
export const isSoaOrApexNs = ({ zone }, { name, type }) =>
  type === 'SOA' || (type === 'NS' && name.toLowerCase() === zone.name.toLowerCase());

/** @param {ZonePage} page */
export const mayEdit = ({ session, zone }) => zone.type === 'PRIMARY' && session.permissions.create_changeset;

/**
 * Whether the user may update or delete a recordset. Without the server's verdict, both are offered.
 * @param {ZonePage} page
 * @param {Edit} edit
 * @param {'update' | 'delete'} operation
 */
export function allows(page, edit, operation) {
  const { permissions } = page.session;
  if (!isCoveredByRules(page, edit)) return false;
  return !!(edit.old ? permissions[`${operation}_recordset`] && (edit.old.access?.[operation] ?? true) : permissions.create_recordset);
}

/**
 * Whether Ordain keeps a recordset for the ALIAS at its name.
 * @param {Recordset | null} set
 */
export const isOfAlias = (set) => set?.access?.holder === 'alias';

/**
 * @param {Parameters<typeof rulesOf>[0]} page
 * @param {{name: string, type: string}} set
 */
export function isCoveredByRules(page, { name, type }) {
  return rulesOf(page)?.some(({ names, types }) =>
    (types?.includes(type) ?? true) && (names?.some((pattern) => matches(pattern, name)) ?? true)) ?? true;
}

/**
 * @param {ZonePage['session']} session
 * @param {{project_id: string | null}} zone
 */
export const isOfOtherProject = (session, zone) => zone.project_id !== session.project_id;

/**
 * The session tests `create_zone` without a name, which fails if the policy allows only certain names. So a user who
 * may change zones gets the controls too, and the server decides.
 * @param {ZonePage['session']} session
 */
export const mayCreateZone = ({ permissions, rules }) => permissions.create_zone || (!rules && permissions.update_zone);
