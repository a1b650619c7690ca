// Builds and updates the page. Text only ever becomes text nodes and attribute values.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | Leaf[]} Child */

/** Characters that would hide or reorder the text around them. */
const UNPRINTABLE = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

/** @param {string} text */
export function printable(text) {
  return text.replace(UNPRINTABLE, (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/**
 * An element, such as `h("p.muted", {}, "text")`.
 * @param {string} selector
 * @param {Record<string, string | false>} attributes
 * @param {Child[]} children
 */
export function h(selector, attributes, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== false) element.setAttribute(name, value);
  }
  for (const child of children.flat()) {
    if (child instanceof Node) element.append(child);
    else if (child || child === 0) element.append(printable(String(child)));
  }
  return element;
}

/** @param {HTMLElement} shown @param {HTMLElement} next */
function copyAttributes(shown, next) {
  for (const name of new Set([...shown.getAttributeNames(), ...next.getAttributeNames()])) {
    const value = next.getAttribute(name);
    if (value === null) shown.removeAttribute(name);
    // The content security policy forbids setting this one as text.
    else if (name === "style") shown.style.cssText = value;
    else if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
}

/**
 * Gives an element new children in place, so that focus, selection and typed text survive.
 * @param {HTMLElement} parent
 * @param {Child[]} children
 */
export function patch(parent, ...children) {
  const nodes = [...h("div", {}, ...children).childNodes];
  nodes.forEach((next, at) => {
    const shown = parent.childNodes[at];
    if (!shown) parent.append(next);
    else if (shown.isEqualNode(next)) return;
    else if (
      shown instanceof HTMLElement &&
      next instanceof HTMLElement &&
      shown.tagName === next.tagName &&
      shown.dataset.key === next.dataset.key
    ) {
      copyAttributes(shown, next);
      patch(shown, [...next.childNodes]);
    } else shown.replaceWith(next);
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
}
