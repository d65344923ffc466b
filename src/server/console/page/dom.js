/** Builds elements. Text reaches the page only as text nodes and as values of attributes. */

export const byId = (id) => document.getElementById(id);

export function element(tag, children, attributes = {}) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

/** Children that have not changed stay, and with them the focus and the text that the reader has selected. */
export function updateChildren(parent, children) {
  const shown = [...parent.children];
  children.forEach((child, i) => {
    if (i >= shown.length) parent.append(child);
    else if (!child.isEqualNode(shown[i])) shown[i].replaceWith(child);
  });
  for (const child of shown.slice(children.length)) child.remove();
}
