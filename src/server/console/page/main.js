/** Runs in the browser: logs in, fetches a View (view.ts), and shows it. Text reaches the page only as text nodes. */
import { drawCharts } from './charts.js';

const REFRESH_MS = 2000;
const REQUEST_MS_MAX = 20_000;
const byId = (id) => document.getElementById(id);
const links = [...byId('views').children];

/** Kept only here, so that the password ends with the page. */
let authorization = null;
/** The view on the screen, with the parameters of its search. Answers for an earlier one are dropped. */
let wanted = null;
let nextCursor;

byId('login').addEventListener('submit', (event) => {
  event.preventDefault();
  authorization = `Kahuna ${base64(byId('user').value)}:${base64(byId('password').value)}`;
  byId('password').value = '';
  openView();
});
byId('search').addEventListener('submit', (event) => {
  event.preventDefault();
  openView();
});
byId('next').addEventListener('click', () => openView({ ...wanted.query, cursor: nextCursor }));
byId('logout').addEventListener('click', () => location.reload());
byId('views').addEventListener('click', ({ target }) => {
  if (target.hash === location.hash) openView();
});
addEventListener('hashchange', () => {
  byId('search').reset();
  if (authorization !== null) openView();
});

function openView(query = { pattern: byId('pattern').value, database: byId('database').value }) {
  const link = links.find(({ hash }) => hash === location.hash) ?? links[0];
  for (const other of links) other.setAttribute('aria-current', other === link);
  wanted = { name: link.hash.slice(1), hasSearch: 'search' in link.dataset, query };
  showView({ tables: [{ title: link.textContent, rows: [], note: 'Loading…' }] });
  load(wanted);
}

async function load(request) {
  if (request !== wanted) return;
  const { status, text } = await fetchView(request);
  if (request !== wanted) return;
  byId('problem').textContent = status === 200 ? '' : text;
  document.body.classList.toggle('stale', status !== 200);
  if (status === 401) {
    authorization = null;
    showControls(false);
    showView({ tables: [] });
    return;
  }
  if (status === 200) {
    showControls(true);
    showView(JSON.parse(text));
  }
  // Searches cost the cluster work, so only a failed one is repeated.
  if (request.name === 'overview' || status !== 200) setTimeout(() => load(request), REFRESH_MS);
}

async function fetchView({ name, query }) {
  try {
    const options = { headers: { authorization }, signal: AbortSignal.timeout(REQUEST_MS_MAX) };
    const response = await fetch(`api/${name}?${new URLSearchParams(query)}`, options);
    return { status: response.status, text: await response.text() };
  } catch {
    return { status: 0, text: 'The node does not answer. Trying again…' };
  }
}

function showControls(isLoggedIn) {
  byId('login').hidden = isLoggedIn;
  byId('views').hidden = byId('logout').hidden = !isLoggedIn;
  byId('search').hidden = !isLoggedIn || !wanted.hasSearch;
  byId('database-field').hidden = wanted.name !== 'keys';
}

function showView({ tables, counters, cursor }) {
  const shown = [...byId('tables').children];
  // Tables that have not changed stay, and with them the text that the reader has selected.
  tables.map(sectionOf).forEach((section, i) => {
    if (i >= shown.length) byId('tables').append(section);
    else if (!section.isEqualNode(shown[i])) shown[i].replaceWith(section);
  });
  for (const section of shown.slice(tables.length)) section.remove();
  byId('charts').hidden = counters === undefined;
  if (counters !== undefined) drawCharts(counters);
  byId('next').hidden = cursor === undefined;
  nextCursor = cursor;
}

function sectionOf({ title, columns, rows, note }) {
  const section = element('section', [element('h2', [title]), element('p', [note], { class: 'note' })]);
  if (rows.length === 0) return section;
  const cellOf = (cell, i) => element('td', [cell.text ?? cell], { class: cell.tone ?? '', 'data-column': columns[i] });
  const head = element('thead', [
    element(
      'tr',
      columns.map((column) => element('th', [column])),
    ),
  ]);
  const body = element(
    'tbody',
    rows.map((row) => element('tr', row.map(cellOf))),
  );
  section.append(element('table', [head, body], { 'aria-label': title }));
  return section;
}

function element(tag, children, attributes = {}) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

function base64(text) {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}
