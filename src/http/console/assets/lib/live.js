// Regions that load their content, and show that they are loading or have failed.

/** @import {Child} from './dom.js' */
import { fill, h, icon } from './dom.js';
import { count, number } from './format.js';
import { button, failure, input, loading } from './ui.js';

const PAGE_SIZE = 50;
const RETRY_MILLISECONDS = 5000;

/**
 * A region that shows what `load` returns. It is drawn again only if the data has changed, so that a selection survives
 * polling. Of overlapping loads only the latest counts.
 * @template T
 * @param {AbortSignal} signal Ends the polling.
 * @param {(signal: AbortSignal) => Promise<T>} load
 * @param {(data: T) => Child} view
 * @param {(data: T) => number} [interval] Milliseconds until the next load. A hidden tab does not poll.
 */
export function live(signal, load, view, interval) {
  const [problem, content] = [h('div'), h('div', {}, loading())];
  const element = h('div', { class: 'live' }, problem, content);
  /** @type {{data: T, json: string} | undefined} */
  let shown;
  let running = new AbortController();
  let timer = 0;
  /** The view may name the question, so an equal answer to another one is drawn too. */
  let isNewQuestion = false;
  const redraw = () => shown && fill(content, view(shown.data));
  const poll = () => {
    if (document.hidden) document.addEventListener('visibilitychange', poll, { once: true, signal });
    else reload();
  };

  /** Without `keep`, the old content is dimmed meanwhile and removed on a failure: it answers another question. */
  async function reload(keep = true) {
    running.abort();
    clearTimeout(timer);
    if (signal.aborted) return;
    const own = (running = new AbortController()).signal;
    if (!keep) element.ariaBusy = 'true';
    isNewQuestion ||= !keep;
    let delay = RETRY_MILLISECONDS;
    try {
      const data = await load(own);
      own.throwIfAborted();
      const json = JSON.stringify(data);
      if (isNewQuestion || json !== shown?.json) {
        isNewQuestion = false;
        shown = { data, json };
        redraw();
      }
      fill(problem);
      delay = interval?.(data) ?? 0;
    } catch (error) {
      if (own.aborted) return;
      if (!keep || !shown) {
        shown = undefined;
        fill(content);
      }
      fill(problem, failure(error, button('Try again', () => reload(), { class: 'small', 'data-key': 'retry' })));
    }
    element.ariaBusy = null;
    if (interval) timer = setTimeout(poll, delay);
  }

  signal.addEventListener('abort', () => running.abort());
  reload();
  return { element, reload, redraw };
}

/**
 * A live region that shows a list one page at a time, so that its cost does not depend on the list's length.
 * @template T
 * @param {AbortSignal} signal
 * @param {object} list
 * @param {string} list.noun
 * @param {(query: {limit: number, marker?: string}, signal: AbortSignal) => Promise<{items: T[], body: any}>} list.load
 *   Returns the items to show and the API's response.
 * @param {(items: T[], isFirst: boolean, isLast: boolean) => Child} list.view
 * @param {(items: T[]) => number} [list.interval]
 * @param {number} [list.limit]
 */
export function paged(signal, { noun, load, view, interval, limit = PAGE_SIZE }) {
  /** @type {string[]} */
  let markers = [];
  const turn = async (/** @type {string[]} */ to) => {
    markers = to;
    await region.reload(false);
    if (region.element.getBoundingClientRect().top < 0) region.element.scrollIntoView();
  };
  const loadPage = async (/** @type {AbortSignal} */ own) => {
    const page = markers.length + 1;
    const { items, body } = await load({ limit, marker: markers.at(-1) }, own);
    /** @type {number | undefined} */
    const total = body.metadata?.total_count;
    // The API also links to a next page that is empty. A short page with a link has ended at its budget of bytes.
    const more = body.links.next && (total === undefined || page * limit < total || items.length < limit);
    return { items, total, page, next: more ? new URL(body.links.next, location.href).searchParams.get('marker') : null };
  };
  const region = live(signal, loadPage, ({ items, total, page, next }) => [
    view(items, page === 1, next === null),
    (items.length > 0 || page > 1) && h('div', { class: 'pager' },
      h('span', {}, total === undefined ? '' : count(total, noun)),
      (next !== null || page > 1) && h('div', { class: 'row' },
        `Page ${number(page)}`,
        button('Previous', () => turn(markers.slice(0, page - 1)), { disabled: page === 1, 'data-key': 'previous' }),
        button('Next', () => next && turn([...markers.slice(0, page - 1), next]), { disabled: !next, 'data-key': 'next' }))),
  ], interval && (({ items }) => interval(items)));
  return { ...region, restart: () => turn([]) };
}

/**
 * A search field whose text is kept in the page's address, so that reloading and going back restore it.
 * @param {string} label
 * @param {URLSearchParams} query
 * @param {() => unknown} search Called when the user pauses.
 */
export function searchBox(label, query, search) {
  const value = query.get('q');
  const control = input({ type: 'search', value, placeholder: label, 'aria-label': label, 'aria-keyshortcuts': '/' });
  let timer = 0;
  const set = (/** @type {string} */ text) => {
    if (!control.isConnected) return;
    control.value = text;
    const path = location.hash.split('?')[0] || '#/zones';
    history.replaceState(null, '', text.trim() ? `${path}?q=${encodeURIComponent(text.trim())}` : path);
    search();
  };
  control.addEventListener('input', () => {
    clearTimeout(timer);
    timer = setTimeout(() => set(control.value), 200);
  });
  const element = h('div', { class: 'search' }, icon('search'), control, h('kbd', { 'aria-hidden': 'true' }, '/'));
  return { element, set, text: () => control.value.trim() };
}
