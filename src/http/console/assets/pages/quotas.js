// A project's quotas beside what it uses. Admins can change them, for any project.

/** @import {Page, Usage} from '../../types.js' */
import { request } from '../lib/api.js';
import { h } from '../lib/dom.js';
import { QUOTA_TITLES, number } from '../lib/format.js';
import { readable } from '../lib/idn.js';
import { live, searchBox } from '../lib/live.js';
import { keepOnExpiry, restore, resume, valuesOf } from '../lib/resume.js';
import { ask, badge, button, field, input, notice, section, table, toast } from '../lib/ui.js';

const QUOTAS = Object.entries(QUOTA_TITLES);

/** @param {Usage} usage */
function used({ limit, used: amount, zone }) {
  if (amount === null) return '–';
  return [
    h('div', { class: 'row' },
      limit > 0 && h('meter', { value: amount, max: limit, high: 0.8 * limit, optimum: 0, 'aria-hidden': 'true' }),
      number(amount),
      limit >= 0 && amount >= limit && badge(amount > limit ? 'Exceeded' : 'Reached', 'warn')),
    zone && h('small', {}, 'Largest: ', h('a', { href: `#/zones/${zone.id}`, class: 'plain' }, readable(zone.name))),
  ];
}

/** @param {Page} page */
export function quotasPage({ session, query, signal }) {
  const search = searchBox('Another project', query, () => region.reload(false));
  const load = async (/** @type {AbortSignal} */ own) => {
    const project = (session.is_admin && search.text()) || (session.project_id ?? '');
    const [path, allProjects] = [encodeURIComponent(project), project !== session.project_id];
    /** @type {Record<string, Usage> & {project_id: string}} */
    const usage = await request('GET', `v2/quota_usage/${path}`, { allProjects, signal: own });
    // A name such as .. leads to another path.
    if (usage.project_id !== project) throw new Error(`The API has no address for the quotas of the project ${project}.`);
    return { project, path: `v2/quotas/${path}`, allProjects, rows: QUOTAS.map(([key, title]) => ({ key, title, ...usage[key] })) };
  };
  const region = live(signal, load, ({ project, path, allProjects, rows }) => {
    // Ordain has no list of projects, so a project without zones is the only sign of a typing error.
    const isEmpty = allProjects && rows.some(({ key, used: amount }) => key === 'zones' && amount === 0);
    const doubt = () => isEmpty && notice('warn', `No zone belongs to a project “${project}”. Check the id: quotas can be set for any text.`);
    const send = async (/** @type {string} */ method, /** @type {object | undefined} */ body) => {
      await request(method, path, { body, allProjects });
      toast('Saved');
      region.reload();
    };
    const change = (/** @type {Record<string, string>} */ saved = {}) => {
      const controls = Object.fromEntries(rows.map(({ key, limit = -1 }, at) =>
        [key, input({ type: 'number', min: 0, max: 2 ** 31 - 1, value: limit < 0 ? '' : limit, placeholder: 'No limit', autofocus: at === 0 })]));
      restore(controls, saved);
      const fields = Object.values(controls).map((control, at) => field(rows[at]?.title ?? '', control));
      const opened = ask({ title: `Quotas of ${project}`, label: 'Save' }, [doubt(), fields], () => {
        // A limit that is not sent keeps following the default.
        const limits = rows.map(({ key }) => [key, Number(controls[key]?.value || -1)]).filter(([, limit], at) => limit !== rows[at]?.limit);
        return limits.length > 0 && send('PATCH', Object.fromEntries(limits));
      });
      keepOnExpiry(opened, () => ({ project, typed: valuesOf(controls) }));
    };
    if (session.permissions.set_quota) resume((saved) => saved.project === project && change(saved.typed));
    const reset = () => ask({ title: `Reset the quotas of ${project}?`, label: 'Reset', danger: true },
      h('p', {}, 'The limits of [central.quotas] apply again. Nothing is deleted if the project exceeds them.'), () => send('DELETE', undefined));
    return [
      section(`Project ${project}`, doubt(), table('quotas', ['Quota', 'Limit', 'Used'], rows.map(({ title, limit = -1, used: amount = null, zone = null }) =>
        ({ cells: [title, limit < 0 ? 'None' : number(limit), used({ limit, used: amount, zone })] })))),
      session.permissions.set_quota
        ? h('div', { class: 'buttons' },
          button('Reset to the defaults', reset, { 'data-key': 'reset' }), button('Change limits', change, { class: 'primary', 'data-key': 'change' }))
        : h('p', { class: 'pager' }, 'An administrator can raise these limits.'),
    ];
  });
  return [
    h('a', { class: 'back', href: '#/zones' }, 'Zones'),
    h('div', { class: 'heading' }, h('h1', {}, 'Quotas')),
    session.is_admin && h('div', { class: 'toolbar' }, search.element),
    region.element,
  ];
}
