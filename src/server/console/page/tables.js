/** Shows the Tables of a view (view.ts). A click on the head of a column sorts the rows that the page has. */
import { byId, element, updateChildren } from './dom.js';

/** The units in which cells.ts writes sizes and durations. */
const UNITS = {
  B: 1,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
  µs: 0.001,
  ms: 1,
  s: 1e3,
  min: 6e4,
  h: 36e5,
  d: 864e5,
};
const WORDS = new Map([
  ['–', -Infinity],
  ['-Infinity', -Infinity],
  ['Infinity', Infinity],
  ['never', Infinity],
]);
const AMOUNT = new RegExp(`^(-?\\d+(?:\\.\\d+)?(?:e[+-]\\d+)?)(?: (${Object.keys(UNITS).join('|')})(?: ago)?)?$`);
/** It is a whole word of bounded length, so that a long value can still wrap. */
const NUMBER = /(?<![\w.,])(\d[\d.,]{0,24})(?![\w.,])/;
const NAMES = new Intl.Collator('en', { numeric: true });

/** By the title of a table: the name of the sorted column, and 1 or -1. The order outlasts refreshes and pages. */
const orders = new Map();
let shown = [];

byId('tables').addEventListener('click', ({ target }) => {
  const { title, column } = target.dataset;
  if (title === undefined) return;
  const order = orders.get(title);
  orders.set(title, { column, sign: order?.column === column ? -order.sign : 1 });
  showTables(shown);
});

export function showTables(tables) {
  const focused = document.activeElement.dataset;
  shown = tables;
  updateChildren(byId('tables'), tables.map(sectionOf));
  // A table that was replaced has taken the focus of the keyboard with it.
  [...byId('tables').querySelectorAll('th button')]
    .find(({ dataset }) => dataset.title === focused.title && dataset.column === focused.column)
    ?.focus({ preventScroll: true });
}

export function blankColumn(name) {
  const blanked = (table) => table.rows.map((row) => row.map((cell, i) => (table.columns[i] === name ? '–' : cell)));
  showTables(shown.map((table) => ({ ...table, rows: blanked(table) })));
}

function sectionOf(table) {
  const { title, rows, note, text, pages = [] } = table;
  return element('section', [
    element('h2', [title]),
    element('p', [note], { class: 'note' }),
    ...(rows.length === 0 ? [] : [tableOf(table)]),
    ...(text ? [element('pre', [text])] : []),
    element(
      'p',
      pages.map(({ label, link }) => linkOf(label, link)),
      { class: 'pages' },
    ),
  ]);
}

function tableOf({ title, columns, rows, links = [] }) {
  const order = orders.get(title);
  const headOf = (column) =>
    element(
      'th',
      [element('button', [column], { type: 'button', 'data-title': title, 'data-column': column })],
      order?.column === column ? { 'aria-sort': order.sign === 1 ? 'ascending' : 'descending' } : {},
    );
  const rowOf = (row) =>
    rows[row].map((cell, i) =>
      element('td', i === 0 && links[row] ? [linkOf(textOf(cell), links[row])] : partsOf(textOf(cell)), {
        class: cell.tone ?? '',
        'data-column': columns[i],
      }),
    );
  const body = sortedRows(rows, columns.indexOf(order?.column), order?.sign).map((row) => element('tr', rowOf(row)));
  const head = element('thead', [element('tr', columns.map(headOf))]);
  return element('table', [head, element('tbody', body)], { 'aria-label': title });
}

/** A cell may wrap anywhere, except within a token, a port or another number. */
function partsOf(text) {
  return text.split(NUMBER).map((part, i) => (i % 2 === 0 ? part : element('span', [part], { class: 'number' })));
}

function linkOf(text, link) {
  return element('a', [text], { href: `#${link}` });
}

function textOf(cell) {
  return cell.text ?? cell;
}

/** The indexes of the rows. A column of amounts is sorted by their values, and any other by its texts. */
function sortedRows(rows, column, sign) {
  const indexes = [...rows.keys()];
  if (column === -1) return indexes;
  const texts = rows.map((row) => textOf(row[column]));
  const amounts = texts.map(amountOf);
  const byAmount = (a, b) => Number(amounts[a] > amounts[b]) - Number(amounts[a] < amounts[b]);
  const byText = (a, b) => NAMES.compare(texts[a], texts[b]);
  const compare = amounts.includes(undefined) ? byText : byAmount;
  return indexes.sort((a, b) => sign * compare(a, b));
}

/** Undefined if the text is no amount. Tokens and revisions may have more digits than a number holds. */
function amountOf(text) {
  if (/^-?\d+$/.test(text)) return BigInt(text);
  const [, digits, unit] = AMOUNT.exec(text) ?? [];
  return digits === undefined ? WORDS.get(text) : Number(digits) * (UNITS[unit] ?? 1);
}
