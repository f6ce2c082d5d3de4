// Has the server complete typed names and values, so that the console reads them as the client and a merge do.

import { ApiError, request } from './api.js';
import { words } from './format.js';

/**
 * @param {string} subject
 * @param {object} body
 */
async function complete(subject, body) {
  try {
    return await request('POST', `console/complete/${subject}`, { body, token: null });
  } catch (error) {
    // A refusal may also start with the typed text, whose case must stay.
    if (error instanceof ApiError) error.message = error.message.replace(/^(a|the) /, (word) => word.charAt(0).toUpperCase() + word.slice(1));
    throw error;
  }
}

/**
 * The name and the default contact of the zone for a typed name or network. Rejects if no zone can have it.
 * @param {string} typed
 * @returns {Promise<{name: string, email: string}>}
 */
export const completeZone = (typed) => complete('zone', { name: typed.trim() });

/**
 * The full name of a recordset. An empty name is the zone itself. Rejects for an address outside the zone.
 * @param {string} zone
 * @param {string} typed
 * @param {string} [type]
 * @returns {Promise<string>}
 */
export async function completeName(zone, typed, type) {
  const { names } = await complete('records', { zone, type, names: [typed.trim() || '@'] });
  return names[0];
}

/**
 * The patterns of a token's rule or an update key, from a typed list. One that ends with `*` stays as it is.
 * @param {string} zone
 * @param {string} typed
 */
export const completePatterns = (zone, typed) =>
  Promise.all(words(typed).map((word) => (word.endsWith('*') ? word : completeName(zone, word))));

/**
 * Typed values with the quotes and final dots that they lack.
 * @param {string} zone
 * @param {string} type
 * @param {string[]} typed
 * @returns {Promise<string[]>}
 */
export const completeValues = async (zone, type, typed) => (await complete('records', { zone, type, records: typed })).records;
