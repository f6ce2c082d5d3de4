// What the parent zone publishes for a zone, and what to correct at the registrar.

/** @import {Delegation, ZonePage} from '../../types.js' */
import { fill, h } from '../lib/dom.js';
import { inConsoleTerms } from '../lib/format.js';
import { button, card, loading, notice } from '../lib/ui.js';

/** @param {Delegation} delegation */
function verdict({ state, summary, faults, notes }) {
  const isRight = state === 'here' && faults.length === 0;
  return [
    isRight ? notice('good', summary) : h('p', {}, summary),
    faults.map((fault) => notice('warn', inConsoleTerms(fault))),
    notes.map((note) => h('p', { class: 'hint' }, note)),
  ];
}

/**
 * Checks once and then only on request, because each check queries other people's servers.
 * @param {ZonePage} page
 */
export function delegationCard({ call, changed, signal }) {
  const result = h('div', { class: 'stack tight delegation' });
  const check = async () => {
    fill(result, loading('Asking the parent zone…'));
    try {
      fill(result, verdict(await call('GET', '/delegation', { signal })));
      // The header shows the stored verdict, which this check has replaced.
      changed();
    } catch (error) {
      fill(result, h('p', {}, `The delegation could not be checked: ${error instanceof Error ? error.message : error}`));
    }
  };
  check();
  return card('Delegation', result, h('div', {}, button('Check again', check)));
}
