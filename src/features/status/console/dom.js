"use strict";
// Builds and updates elements. Names come from users, so strings only ever become text.

const SVG_TAGS = new Set(["svg", "g", "path", "rect", "title"]);
const find = selector => document.querySelector(selector);

/**
 * An element such as "div.card.bad". A plain object has attributes, of which `share` fills a bar.
 * @param {string} spec
 * @param {...any} parts
 * @returns {Element}
 */
function el(spec, ...parts) {
  const [tag, ...classes] = spec.split(".").filter(Boolean);
  const node = SVG_TAGS.has(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  if (classes.length) node.classList.add(...classes);
  for (const part of parts.flat(Infinity)) {
    if (part?.constructor === Object) {
      for (const [name, value] of Object.entries(part)) {
        if (name === "share") node.style.setProperty("--share", `${Math.min(100, 100 * value)}%`);
        else if (value != null) node.setAttribute(name, value);
      }
    } else if (part != null && part !== false) {
      node.append(part);
    }
  }
  return node;
}

/**
 * Gives `old` the children of `fresh` in place, which keeps focus, selection and scroll positions.
 * @param {Element} old
 * @param {Element} fresh
 */
function morph(old, fresh) {
  const present = [...old.childNodes], wanted = [...fresh.childNodes];
  present.slice(wanted.length).forEach(node => node.remove());
  wanted.forEach((node, at) => {
    const kept = present[at];
    if (!kept) return old.append(node);
    if (kept.isEqualNode(node)) return;
    if (kept.nodeName !== node.nodeName || node instanceof Text) return kept.replaceWith(node);
    kept.getAttributeNames().filter(name => !node.hasAttribute(name)).forEach(name => kept.removeAttribute(name));
    for (const { name, value } of node.attributes) {
      // The content security policy forbids setting `style` as an attribute.
      if (name === "style") kept.style.cssText = value;
      else kept.setAttribute(name, value);
    }
    if (kept instanceof HTMLInputElement && kept !== document.activeElement) kept.value = node.value;
    morph(kept, node);
  });
}
