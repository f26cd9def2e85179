// DOM helpers. Strings are always inserted as text, so keys and messages cannot inject markup.

/** Creates an element. Null and false attributes are omitted, and `true` sets an empty value. */
export function h(tag, attributes, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (value === null || value === undefined || value === false) continue;
    element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...flatChildren(children));
  return element;
}

function flatChildren(children) {
  return children.flat(Infinity)
      .filter((child) => child !== null && child !== undefined && child !== false);
}

/**
 * Patches the children of `parent` to match `wanted`. Existing nodes are updated in place, which
 * preserves focus, selection and typed input. Children are matched by data-key if they have one.
 * The contents of data-opaque elements are managed elsewhere and left alone.
 */
export function fill(parent, ...wanted) {
  const nodes = flatChildren(wanted)
      .map((child) => (child instanceof Node ? child : document.createTextNode(child)));
  const keys = new Set(nodes.map(keyOf).filter(Boolean));
  for (const child of [...parent.children]) {
    if (keyOf(child) && !keys.has(keyOf(child))) child.remove();
  }
  const keyed = new Map([...parent.children].map((child) => [keyOf(child), child]));
  let cursor = parent.firstChild;
  for (const node of nodes) {
    const existing = keyOf(node) ? keyed.get(keyOf(node)) : cursor;
    if (!existing || existing.nodeName !== node.nodeName || keyOf(existing) !== keyOf(node)) {
      parent.insertBefore(node, cursor);
      continue;
    }
    if (existing === cursor) cursor = cursor.nextSibling;
    else parent.insertBefore(existing, cursor);
    patchNode(existing, node);
  }
  while (cursor) {
    const next = cursor.nextSibling;
    cursor.remove();
    cursor = next;
  }
}

function keyOf(node) {
  return node.dataset?.key;
}

function patchNode(existing, wanted) {
  if (existing.nodeType === Node.TEXT_NODE) {
    if (existing.data !== wanted.data) existing.data = wanted.data;
    return;
  }
  for (const {name} of [...existing.attributes]) {
    // Keep aria-busy: actions.js sets it during an action, and panels do not know about it.
    if (!wanted.hasAttribute(name) && name !== 'aria-busy') existing.removeAttribute(name);
  }
  for (const {name, value} of [...wanted.attributes]) {
    if (existing.getAttribute(name) !== value) existing.setAttribute(name, value);
  }
  if (!('opaque' in existing.dataset)) fill(existing, ...wanted.childNodes);
}

export function byId(id) {
  return document.getElementById(id);
}

/** Shows a temporary message and announces it to screen readers. */
export function announce(text) {
  const status = byId('said');
  status.textContent = text;
  clearTimeout(status.timer);
  status.timer = setTimeout(() => { status.textContent = ''; }, 8000);
}
