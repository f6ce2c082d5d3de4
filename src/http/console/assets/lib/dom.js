// Builds elements. Strings always become text nodes; nothing in the console parses markup.

/**
 * @typedef {{flat: Function, [at: number]: Child}} Children An array. JSDoc rejects `Child[]` here as circular.
 * @typedef {Node | string | number | false | null | undefined | Children} Child
 * @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => unknown)>} Attributes
 *   A function is a listener, as in `onclick`. `false`, `null` and `undefined` leave the attribute out.
 */

/** @param {Child[]} children */
function nodes(children) {
  const present = children.flat(Infinity).filter((child) => child !== false && child !== null && child !== undefined);
  return present.map((child) => (child instanceof Node ? child : String(child)));
}

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function build(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === 'function') element.addEventListener(name.slice(2), value);
    else if (value === true) element.setAttribute(name, '');
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(name, String(value));
  }
  element.append(...nodes(children));
  return element;
}

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes} attributes
 * @param {...Child} children
 */
export function h(tag, attributes = {}, ...children) {
  return build(document.createElement(tag), attributes, children);
}

/**
 * @param {keyof SVGElementTagNameMap} tag
 * @param {Attributes} attributes
 * @param {...Child} children
 */
export function svg(tag, attributes, ...children) {
  return build(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

/**
 * Replaces the children. If one of them had the focus, it goes to the new element with the same `data-key`, or else to
 * the parent, so that the keyboard goes on from there.
 * @param {Element} parent
 * @param {...Child} children
 */
export function fill(parent, ...children) {
  const hadFocus = parent.contains(document.activeElement);
  const key = hadFocus && document.activeElement?.getAttribute('data-key');
  parent.replaceChildren(...nodes(children));
  const successor = key && parent.querySelector(`[data-key="${CSS.escape(key)}"]`);
  if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
  if (hadFocus && !parent.contains(document.activeElement) && parent instanceof HTMLElement) {
    if (!parent.hasAttribute('tabindex')) parent.tabIndex = -1;
    parent.focus({ preventScroll: true });
  }
}

const ICONS = {
  plus: 'M8 3v10M3 8h10',
  edit: 'M3 13l.7-3L11 2.7 13.3 5 6 12.3zM9.5 4.2l2.3 2.3',
  trash: 'M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.7 9h6.6l.7-9',
  undo: 'M5.5 3l-3 3 3 3M2.5 6h7a3.5 3.5 0 010 7H7',
  upload: 'M8 10.5v-8M5 5.5l3-3 3 3M2.5 10.5v3h11v-3',
  download: 'M8 2.5v8M5 7.5l3 3 3-3M2.5 10.5v3h11v-3',
  copy: 'M5.5 5.5h8v8h-8zM10.5 3v-.5h-8v8H3',
  paste: 'M5.5 3.5h-2v10h9v-10h-2M5.5 2h5v3h-5zM6 8h4M6 10.5h4',
  search: 'M7 2.5a4.5 4.5 0 100 9 4.5 4.5 0 000-9zM10.3 10.3l3.2 3.2',
  theme: 'M8 2a6 6 0 100 12A6 6 0 008 2zM8 2v12M8 5.5l2.7-2.7M8 9l4.7-4.7M8 12.5l5.8-5.8',
  lock: 'M3.5 7.5h9v6h-9zM5.5 7.5V5a2.5 2.5 0 015 0v2.5',
  filter: 'M2.5 4h11M4.5 8h7M6.5 12h3',
  close: 'M4 4l8 8M12 4l-8 8',
  keyboard: 'M1.5 4h13v8h-13zM5 9.5h6M4.5 6.5h.1M8 6.5h.1M11.5 6.5h.1',
};

/** @typedef {keyof typeof ICONS} Icon */

/** @param {Icon} name */
export function icon(name) {
  return svg('svg', { class: 'icon', viewBox: '0 0 16 16', 'aria-hidden': 'true' }, svg('path', { d: ICONS[name] }));
}
