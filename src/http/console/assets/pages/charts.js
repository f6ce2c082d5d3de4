// The bar charts of changes and propagation latency.

/** @import {Step} from '../../types.js' */
import { request } from '../lib/api.js';
import { h, svg } from '../lib/dom.js';
import { count, date, number } from '../lib/format.js';
import { live } from '../lib/live.js';

const HEIGHT = 100;
const BAR = 10;

/** @param {number} value */
const milliseconds = (value) => (value < 1000 ? `${value} ms` : `${(value / 1000).toFixed(1)} s`);

/**
 * @param {object} chart
 * @param {string} chart.title
 * @param {string} chart.summary
 * @param {(value: number) => string} chart.format
 * @param {{start: string, value: number | null, peak?: number | null, text: string}[]} chart.bars
 */
function chart({ title, summary, format, bars }) {
  const highest = Math.max(1, ...bars.map(({ value, peak }) => peak ?? value ?? 0));
  const magnitude = 10 ** Math.floor(Math.log10(highest));
  const top = Math.ceil(highest / magnitude) * magnitude;
  const bar = (/** @type {number} */ at, /** @type {number} */ value, /** @type {string} */ kind) => {
    const height = Math.max(2, (value / top) * HEIGHT);
    return svg('rect', { class: kind, x: at * BAR + 1, width: BAR - 2, y: HEIGHT - height, height });
  };
  const columns = bars.map(({ start, value, peak, text }, at) => svg('g', {},
    svg('title', {}, `${date(start).toLocaleTimeString()}: ${text}`),
    bar(at, top, 'slot'),
    typeof peak === 'number' && bar(at, peak, 'peak'),
    value !== null && (value > 0 || peak !== undefined) && bar(at, value, 'value')));
  const box = `0 0 ${bars.length * BAR} ${HEIGHT}`;
  return h('figure', { class: 'card chart', 'aria-label': title },
    h('figcaption', {}, h('h2', {}, title), h('span', {}, summary)),
    h('div', { class: 'axis' }, format(top)),
    svg('svg', { viewBox: box, preserveAspectRatio: 'none', role: 'img', 'aria-label': summary }, columns),
    h('div', { class: 'axis' }, h('span', {}, '10 minutes ago'), h('span', {}, 'now')));
}

/** @param {Step[]} steps */
function view(steps) {
  const total = steps.reduce((sum, step) => sum + (step.changes ?? 0), 0);
  const latest = steps.findLast((step) => step.latency_median_ms !== null)?.latency_median_ms;
  return h('div', { class: 'pair' },
    chart({
      title: 'Changes',
      summary: `${steps.some((step) => step.changes === null) ? 'At least ' : ''}${count(total, 'recordset')} changed`,
      format: (value) => `${number(value)} in 10 s`,
      bars: steps.map(({ start, changes }) =>
        ({ start, value: changes, text: changes === null ? 'not counted' : count(changes, 'change') })),
    }),
    chart({
      title: 'Propagation latency',
      summary: typeof latest === 'number' ? `Latest median ${milliseconds(latest)}` : 'Nothing has propagated',
      format: milliseconds,
      bars: steps.map(({ start, latency_median_ms: value, latency_max_ms: peak }) => ({
        start,
        value,
        peak,
        text: value === null ? 'no data' : `median ${milliseconds(value)}, longest ${milliseconds(peak ?? value)}`,
      })),
    }));
}

/** @param {AbortSignal} signal */
export function charts(signal) {
  /** @type {Step[]} */
  let known = [];
  // The server knows the latency of only each zone's newest serial, so what was seen earlier is kept.
  const merged = (/** @type {Step} */ step) => {
    const old = known.find(({ start }) => start === step.start);
    if (!old) return step;
    const keepsLatency = (old.latency_max_ms ?? -1) > (step.latency_max_ms ?? -1);
    return { ...(keepsLatency ? old : step), changes: step.changes ?? old.changes };
  };
  const load = async (/** @type {AbortSignal} */ own) =>
    (known = (await request('GET', 'v2/status/activity', { signal: own })).steps.map(merged));
  return live(signal, load, view, () => 5000).element;
}
