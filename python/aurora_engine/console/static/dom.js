// Builds and updates the page. A string always becomes a text node, and is never parsed as HTML.

const SVG = "http://www.w3.org/2000/svg";
const HANDLERS = ["onclick", "onmousedown", "onkeydown", "onpointermove", "onpointerleave", "onblur", "onchange", "onsubmit"];

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (HANDLERS.includes(name)) element[name] = value;
    else if (value !== null && value !== undefined && value !== false) setAttribute(element, name, value);
  }
  element.append(...present(children));
  return element;
}

function setAttribute(element, name, value) {
  // The content security policy forbids the attribute, but not the property.
  if (name === "style") element.style.cssText = value;
  else element.setAttribute(name, value === true ? "" : value);
}

function present(children) {
  return children.flat(Infinity).filter((child) => child !== null && child !== undefined && child !== false);
}

/** Returns an HTML element. Children that are null or false are left out. */
export const h = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);

/** Returns an SVG element. */
export const svg = (tag, attributes, ...children) => fill(document.createElementNS(SVG, tag), attributes, children);

/** Gives `parent` these children. It reuses the nodes that are there, so the focus and the scroll positions stay. */
export function render(parent, ...children) {
  const wanted = present(children).map((child) => (child instanceof Node ? child : new Text(child)));
  const keyOf = (node) => node.dataset?.key;
  const keys = new Set(wanted.map(keyOf));
  for (const node of [...parent.childNodes]) if (keyOf(node) !== undefined && !keys.has(keyOf(node))) node.remove();
  wanted.forEach((node, index) => {
    const there = parent.childNodes[index];
    if (there?.nodeName === node.nodeName && keyOf(there) === keyOf(node)) update(there, node);
    else if (there && keyOf(there) === undefined && keyOf(node) === undefined) there.replaceWith(node);
    else parent.insertBefore(node, there ?? null);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

function update(there, node) {
  if (node instanceof Text) {
    if (there.data !== node.data) there.data = node.data;
    return;
  }
  for (const name of there.getAttributeNames()) {
    if (!node.hasAttribute(name) && name !== "open") there.removeAttribute(name);
  }
  for (const { name, value } of node.attributes) if (there.getAttribute(name) !== value) setAttribute(there, name, value);
  for (const name of HANDLERS) there[name] = node[name];
  render(there, [...node.childNodes]);
}

/** A state as a word, with a color and a shape: `tone` is good, warn, bad, info or idle. */
export const badge = (tone, text) => h("span", { class: `badge ${tone}` }, text);

export const card = (title, tools, ...content) =>
  h("section", { class: "card", "data-key": title }, h("div", { class: "card-head" }, h("h2", null, title), tools), content);

export const empty = (text) => h("p", { class: "empty" }, text);

export function bar(fraction, tone = "info") {
  const width = `width: ${(100 * Math.min(Math.max(fraction, 0), 1)).toFixed(1)}%`;
  return h("span", { class: `bar ${tone}`, "aria-hidden": "true" }, h("span", { style: width }));
}

/**
 * A table that scrolls by itself. A column is `{name, numeric, wide}`, and a row is `{key, cells}`.
 * With `stacks`, a narrow screen shows each row as a block.
 */
export function table(label, columns, rows, { stacks = true } = {}) {
  const kind = (column) => (column.numeric ? "number" : column.wide ? "wide" : null);
  const cell = (value, index) => h("td", { class: kind(columns[index]), "data-label": columns[index].name }, value);
  return h("div", { class: stacks ? "scroll stacks" : "scroll", tabindex: 0, role: "group", "aria-label": label },
    h("table", null,
      h("thead", null, h("tr", null, columns.map((column) => h("th", { scope: "col", class: kind(column) }, column.name)))),
      h("tbody", null, rows.map((row) => h("tr", { "data-key": row.key }, row.cells.map(cell))))));
}
