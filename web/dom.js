// DOM helpers. Strings are always inserted as text, so keys and messages cannot inject markup.

/** Creates an element. Null and false attributes are omitted, and `true` sets an empty value. */
export function h(tag, attributes, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === null || value === undefined || value === false) continue;
    element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...clean(children));
  return element;
}

function clean(children) {
  return children.flat(Infinity)
      .filter((child) => child !== null && child !== undefined && child !== false);
}

/**
 * Patches the children of `parent` to match `wanted`. Existing nodes are updated in place, which
 * preserves focus, selection and typed input. Children are matched by data-key if they have one.
 * The contents of data-opaque elements are managed elsewhere and left alone.
 */
export function fill(parent, ...wanted) {
  const nodes = clean(wanted)
      .map((child) => (child instanceof Node ? child : document.createTextNode(child)));
  const keys = new Set(nodes.map(keyOf).filter(Boolean));
  for (const child of [...parent.children]) {
    if (keyOf(child) && !keys.has(keyOf(child))) child.remove();
  }
  const keyed = new Map([...parent.children].map((child) => [keyOf(child), child]));
  let at = parent.firstChild;
  for (const node of nodes) {
    const known = keyOf(node) ? keyed.get(keyOf(node)) : at;
    if (!known || known.nodeName !== node.nodeName || keyOf(known) !== keyOf(node)) {
      parent.insertBefore(node, at);
      continue;
    }
    if (known === at) at = at.nextSibling;
    else parent.insertBefore(known, at);
    sync(known, node);
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}

function keyOf(node) {
  return node.dataset?.key;
}

function sync(have, wanted) {
  if (have.nodeType === Node.TEXT_NODE) {
    if (have.data !== wanted.data) have.data = wanted.data;
    return;
  }
  for (const {name} of [...have.attributes]) {
    // Keep aria-busy: actions.js sets it during an action, and panels do not know about it.
    if (!wanted.hasAttribute(name) && name !== 'aria-busy') have.removeAttribute(name);
  }
  for (const {name, value} of [...wanted.attributes]) {
    if (have.getAttribute(name) !== value) have.setAttribute(name, value);
  }
  if (!('opaque' in have.dataset)) fill(have, ...wanted.childNodes);
}

export function byId(id) {
  return document.getElementById(id);
}

/** Shows a temporary message and announces it to screen readers. */
export function say(text) {
  const said = byId('said');
  said.textContent = text;
  clearTimeout(said.timer);
  said.timer = setTimeout(() => { said.textContent = ''; }, 8000);
}
