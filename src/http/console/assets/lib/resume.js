// Keeps what was typed into a dialog when the session ends, and opens the dialog again after the next sign-in. The text
// goes through sessionStorage, because single sign-on leaves the page. Another user gets it, and the drafts, only by choice.

import { h } from './dom.js';
import { author as authorText } from './format.js';
import { button, input } from './ui.js';

/** @typedef {Record<string, HTMLInputElement | HTMLSelectElement>} Controls */

const storageKey = () => `interrupted ${location.hash.split('?')[0]?.replace(/\/records$/, '') || '#/zones'}`;

/** @param {Controls} controls */
export const valuesOf = (controls) => Object.fromEntries(Object.entries(controls).map(([name, { value }]) => [name, value]));

/**
 * @param {Controls} controls
 * @param {Record<string, string>} values
 */
export function restore(controls, values = {}) {
  for (const [name, control] of Object.entries(controls)) control.value = values[name] ?? control.value;
}

/**
 * Saves the state of an open dialog if the session ends. Each page can have one such dialog.
 * @param {HTMLDialogElement} dialog
 * @param {() => unknown} state
 */
export function keepOnExpiry(dialog, state) {
  const save = () => sessionStorage.setItem(storageKey(), JSON.stringify(state()));
  addEventListener('unauthorized', save);
  dialog.addEventListener('close', () => removeEventListener('unauthorized', save));
}

/**
 * Calls `open` with the saved state, if this page's dialog was interrupted.
 * @param {(state: any) => unknown} open
 */
export function resume(open) {
  const saved = sessionStorage.getItem(storageKey());
  sessionStorage.removeItem(storageKey());
  if (saved) open(JSON.parse(saved));
}

/**
 * Makes fields whose unsaved text outlasts a new drawing of their page and the session's end, but not leaving the page.
 * @param {AbortSignal} signal
 */
export function unsavedFields(signal) {
  const key = storageKey();
  /** @type {Record<string, string>} */
  const typed = JSON.parse(sessionStorage.getItem(key) ?? '{}');
  const store = () => (Object.keys(typed).length > 0 ? sessionStorage.setItem(key, JSON.stringify(typed)) : sessionStorage.removeItem(key));
  signal.addEventListener('abort', () => storageKey() === key || sessionStorage.removeItem(key));
  addEventListener('pagehide', () => sessionStorage.removeItem(key), { signal });
  return {
    /**
     * @param {string} name
     * @param {import('./dom.js').Attributes} attributes
     */
    input(name, attributes) {
      const control = input({ ...attributes, 'data-key': name });
      control.value = typed[name] ?? control.value;
      control.addEventListener('input', () => {
        if (control.value === control.defaultValue) delete typed[name];
        else typed[name] = control.value;
        store();
      });
      return control;
    },
    /** @param {string[]} names The fields whose text is saved now. */
    forget(names) {
      for (const name of names) delete typed[name];
      store();
    },
  };
}

/** @typedef {ReturnType<typeof unsavedFields>} UnsavedFields */

/** The storage keys of this tab's drafts and of its unsaved input. */
export const unappliedKeys = () =>
  Object.keys(sessionStorage).filter((key) => /^(draft|interrupted) /.test(key) && sessionStorage.getItem(key) !== '[]');

/**
 * The page that asks what to do with the edits which another user has left in this tab, or null if there are none. A
 * person with a new token is another user too, so the edits are neither dropped nor passed on without a question.
 * @param {string} user
 * @param {() => unknown} done
 */
export function leftEditsPage(user, done) {
  const author = sessionStorage.getItem('author') ?? user;
  const left = unappliedKeys();
  const adopt = () => sessionStorage.setItem('author', user);
  if (author === user || left.length === 0) {
    adopt();
    return null;
  }
  const decide = (/** @type {string[]} */ discarded) => () => {
    for (const key of discarded) sessionStorage.removeItem(key);
    adopt();
    return done();
  };
  return h('div', { class: 'card sign-in stack' },
    h('h1', {}, 'Unapplied edits'),
    h('p', {}, h('strong', {}, authorText(author)), ' left edits in this tab. If you take them over and apply them, the history shows you as their author.'),
    h('div', { class: 'buttons' }, button('Discard them', decide(left)), button('Take them over', decide([]), { class: 'primary' })));
}
