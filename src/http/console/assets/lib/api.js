// The REST client.

/** @import {Task, Violation, Zone} from '../../types.js' */
import { credential } from './credential.js';
import { inConsoleTerms } from './format.js';

/**
 * @typedef {object} Options
 * @property {Record<string, string | number | undefined>} [query] Empty values are left out.
 * @property {object} [body] Sent as JSON; a file is sent as a zone file.
 * @property {boolean} [allProjects]
 * @property {AbortSignal} [signal]
 * @property {string | null} [token] In place of the token of the user who is signed in.
 */

const MAX_RETRIES = 2;
const MAX_RETRY_SECONDS = 5;
/** The pauses before each search for a write without a response, which the server may still be making. */
export const LOOKUP_DELAYS_MILLISECONDS = [0, 1000, 2000];
const NO_PERMISSION = 'You do not have permission to do this.';

/** @type {Record<number, string>} */
const STATUS_TEXT = {
  0: 'The server cannot be reached.',
  401: 'The token is invalid or has expired.',
  403: NO_PERMISSION,
  413: 'This is too large, or exceeds a quota.',
  429: 'The server is busy. Try again in a moment.',
  503: 'The service is unavailable. Try again in a moment.',
};

/** @type {Record<number, string>} */
const PROXY_ADVICE = {
  401: 'It demands its own authentication. Reload the page.',
  413: 'Its limit on request bodies is too low for this.',
  502: 'It cannot reach Ordain.',
  503: 'Ordain is unavailable.',
  504: 'Ordain did not answer in time.',
};

/**
 * Rewords what the API says for other clients: commands, the name of a Python exception, and a bare "forbidden".
 * @param {string} message
 */
const plain = (message) => (message === 'forbidden' ? NO_PERMISSION
  : inConsoleTerms(message).replace(/^Provided object is not valid\. Got an? \w+ error with message /, ''));

/** Starts the last sentence of a refusal that `force` overrides. */
export const HOW_TO_FORCE = 'To go on anyway';

export class ApiError extends Error {
  /**
   * @param {number} status 0 if there was no response.
   * @param {{type?: string, message?: string, request_id?: string, errors?: {errors: Violation[]}}} body
   */
  constructor(status, body) {
    const violations = (body.errors?.errors ?? []).map((one) => ({ ...one, message: plain(one.message) }));
    // The message of this type names a header, which users of the console do not set.
    const message = body.type === 'unauthorized' ? '' : plain(body.message ?? '');
    const own = violations.map((one) => one.message).join('\n') || message;
    super(own || STATUS_TEXT[status] || `The request failed with status ${status}.`);
    this.status = status;
    this.type = body.type;
    this.requestId = body.request_id;
    this.violations = violations;
  }
}

/** A response that a proxy sent in the API's place. It is no ApiError, because its status is not about the resource. */
class ProxyError extends Error {
  /**
   * @param {string} method
   * @param {URL} url
   * @param {Response} response
   */
  constructor(method, url, { type, status }) {
    // A page can read neither the status nor the location of a redirect.
    const answer = type === 'opaqueredirect' ? 'a redirect. Reload the page.' : `status ${status}. ${PROXY_ADVICE[status] ?? ''}`;
    super(`A proxy answered ${method} ${url.origin}${url.pathname} with ${answer}`.trim());
    this.status = type === 'opaqueredirect' ? 302 : status;
  }
}

/**
 * Whether a request may have taken effect although it has failed: its response is lost, or the server has timed out.
 * @param {unknown} error
 */
export const mayHaveSucceeded = (error) =>
  (error instanceof ApiError || error instanceof ProxyError) && (error.status === 0 || error.status >= 500);

/**
 * The API's own responses have a request id, JSON or a zone file.
 * @param {Response} response
 */
const isFromApi = ({ headers }) =>
  headers.has('X-Openstack-Request-Id') || /^(application\/json|text\/dns)/.test(headers.get('Content-Type') ?? '');

/**
 * Resolves after a delay, or rejects as soon as the signal is aborted.
 * @param {number} milliseconds
 * @param {AbortSignal} [signal]
 * @returns {Promise<void>}
 */
export function sleep(milliseconds, signal) {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = () => reject(signal?.reason);
    signal?.addEventListener('abort', abort, { once: true });
    setTimeout(() => {
      signal?.removeEventListener('abort', abort);
      resolve();
    }, milliseconds);
  });
}

/**
 * Sends a request, and returns the response's JSON, a Blob for a zone file, or null. A read that the server sheds is
 * repeated after its Retry-After.
 * @param {string} method
 * @param {string} path Relative to the API's root.
 * @param {Options} options
 * @returns {Promise<any>}
 */
export async function request(method, path, { query = {}, body, allProjects, signal, token = credential().token } = {}) {
  const url = new URL(`../${path}`, location.href);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== '') url.searchParams.set(name, String(value));
  }
  const headers = new Headers();
  if (token) headers.set('X-Auth-Token', token);
  if (allProjects) headers.set('X-Auth-All-Projects', 'true');
  if (body) headers.set('Content-Type', body instanceof Blob ? 'text/dns' : 'application/json');
  const payload = body instanceof Blob ? body : JSON.stringify(body);
  const disconnected = () => {
    signal?.throwIfAborted();
    const isWrite = method !== 'GET' && path.startsWith('v2/') && !/\/plans?$/.test(path) && !(body && 'dry_run' in body && body.dry_run);
    throw new ApiError(0, isWrite ? { message: `${STATUS_TEXT[0]} The request may have arrived.` } : {});
  };
  for (let retries = 0; ; retries += 1) {
    const response = await fetch(url, { method, headers, body: payload, signal, cache: 'no-store', redirect: 'manual' }).catch(disconnected);
    if (response.status === 204) return null;
    if (response.ok && isFromApi(response)) {
      return (response.headers.get('Content-Type')?.startsWith('text/dns') ? response.blob() : response.json()).catch(disconnected);
    }
    const wait = Number(response.headers.get('Retry-After') ?? Infinity);
    if (method === 'GET' && retries < MAX_RETRIES && wait <= MAX_RETRY_SECONDS) {
      await sleep(wait * 1000, signal);
      continue;
    }
    if (!isFromApi(response)) throw new ProxyError(method, url, response);
    const error = new ApiError(response.status, await response.json().catch(() => ({})));
    // A 401 of another type is about the request, not the token.
    const isBadToken = error.status === 401 && error.type === 'unauthorized';
    if (isBadToken && token === credential().token) dispatchEvent(new Event('unauthorized'));
    throw error;
  }
}

/**
 * Makes a write. If its response is lost, `lookUp` shows whether it has happened.
 * @template T
 * @param {() => Promise<T>} write
 * @param {() => Promise<T | false | undefined>} lookUp Returns what stands for the response, if the write has happened.
 * @returns {Promise<T>}
 */
export async function writeOrLookUp(write, lookUp) {
  try {
    return await write();
  } catch (error) {
    for (const delay of mayHaveSucceeded(error) ? LOOKUP_DELAYS_MILLISECONDS : []) {
      await sleep(delay);
      const found = await lookUp().catch(() => undefined);
      if (found) return found;
    }
    throw error;
  }
}

/**
 * The caller's zone of this name, if there is one.
 * @param {string} name
 * @returns {Promise<Zone | undefined>}
 */
export const findZone = async (name) => (await request('GET', 'v2/zones', { query: { name } })).zones[0];

/**
 * Creates a zone.
 * @param {{name: string}} body
 * @returns {Promise<Zone>}
 */
export async function createZone(body) {
  const isNew = !(await findZone(body.name));
  return writeOrLookUp(() => request('POST', 'v2/zones', { body }), async () => isNew && findZone(body.name));
}

/**
 * Waits until an import or export has ended.
 * @param {string} path
 * @param {Options} options
 * @returns {Promise<Task>}
 */
export async function finished(path, options) {
  for (let delay = 50; ; delay = Math.min(delay * 2, 1000)) {
    await sleep(delay, options.signal);
    const task = await request('GET', path, options);
    if (task.status !== 'PENDING') return task;
  }
}
