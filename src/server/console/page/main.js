/**
 * Runs in the browser: logs in, fetches the views (view.ts), and shows them. The fragment of the address names the view
 * and its parameters, so the browser's back button and bookmarks work.
 */
import { drawCharts, historyParameters } from './charts.js';
import { byId, element, updateChildren } from './dom.js';
import { showHealth, showUnanswered } from './health.js';
import { showMap } from './map.js';
import { endSavedLogin, savedLogin, saveLogin } from './saved-login.js';
import { blankColumn, showTables } from './tables.js';

const REFRESH_MS = 2000;
/** The node answers these requests from memory, after it has waited up to two seconds for the other nodes. */
const REFRESH_MS_MAX = 5000;
const REQUEST_MS_MAX = 20_000;
const UNAUTHORIZED = 401;
const tabs = [...byId('views').children];

/**
 * The password is kept only here, and carries the page over a restart of the node. After a reload, the saved token
 * takes its place. Answers for an earlier login are dropped.
 */
let login = null;
/** The view on the screen. Answers for an earlier one are dropped. */
let wanted = null;
let nextCursor;

byId('login').addEventListener('submit', (event) => {
  event.preventDefault();
  login = { authorization: `Kahuna ${base64(byId('user').value)}:${base64(byId('password').value)}`, isKnown: false };
  byId('password').value = '';
  watchHealth(login);
});
byId('search').addEventListener('submit', (event) => {
  event.preventDefault();
  // A plain text is a prefix, which the index of names can answer.
  const pattern = byId('pattern').value.replace(/^[^*?[\\]+$/, '$&*');
  go(wanted.name, { pattern, database: byId('database').value });
});
byId('next').addEventListener('click', () => go(wanted.name, { ...wanted.query, cursor: nextCursor }));
byId('logout').addEventListener('click', () => {
  logOut('');
  location.reload();
});
document.addEventListener('click', ({ target }) => {
  if (target.getAttribute('href') === location.hash) openView();
});
addEventListener('hashchange', openView);

if (savedLogin() !== null) {
  login = { authorization: savedLogin(), isKnown: false };
  showControls(true);
  watchHealth(login);
}

function go(name, query) {
  const hash = `#${name}?${new URLSearchParams(query)}`;
  if (hash === location.hash) openView();
  else location.hash = hash;
}

async function watchHealth(own) {
  if (own !== login) return;
  const { status, text } = await fetchView('health', {}, REFRESH_MS_MAX);
  if (own !== login) return;
  if (status === UNAUTHORIZED) return logOut(text);
  document.body.classList.toggle('stale', status !== 200);
  if (status === 200) showHealth(JSON.parse(text).health);
  else {
    showUnanswered(text);
    dropRates();
  }
  if (status === 200 && !own.isKnown) {
    if (savedLogin() !== own.authorization) await saveLogin(own.authorization, () => own === login);
    own.isKnown = true;
    openView();
  }
  setTimeout(() => watchHealth(own), REFRESH_MS);
}

function openView() {
  if (!login?.isKnown) return;
  const [, path, search] = /^#?([^?]*)\??(.*)$/s.exec(location.hash);
  const tab = tabs.find(({ hash }) => hash === `#${path === 'key' ? 'keys' : path}`) ?? tabs[0];
  for (const other of tabs) other.setAttribute('aria-current', other === tab);
  const name = path === 'key' ? path : tab.hash.slice(1);
  wanted = { name, query: Object.fromEntries(new URLSearchParams(search)) };
  document.body.dataset.view = name;
  byId('pattern').value = wanted.query.pattern ?? '';
  byId('database').value = wanted.query.database ?? '0';
  showControls(true);
  byId('search').hidden = name === 'key' || !('search' in tab.dataset);
  byId('database-field').hidden = name !== 'keys' && name !== 'locks';
  showView({ tables: [{ title: tab.textContent, rows: [], note: 'Loading…' }] });
  load(wanted);
}

async function load(request) {
  if (request !== wanted) return;
  const isOverview = request.name === 'overview';
  const { status, text } = await (isOverview
    ? fetchView('overview', historyParameters(), REFRESH_MS_MAX)
    : fetchView(request.name, request.query, REQUEST_MS_MAX));
  if (request !== wanted) return;
  if (status === UNAUTHORIZED) return logOut(text);
  // The text is empty if the node does not answer at all, which the health summary reports.
  byId('problem').textContent = status === 200 ? '' : text;
  if (status === 200) showView(JSON.parse(text));
  else dropRates();
  // The other views cost the cluster work, so only a failed one is repeated.
  if (isOverview || status !== 200) setTimeout(() => load(request), REFRESH_MS);
}

/** The status is 0, and the text is empty, if the node does not answer. */
async function fetchView(name, query, timeoutMs) {
  try {
    const options = { headers: { authorization: login.authorization }, signal: AbortSignal.timeout(timeoutMs) };
    const response = await fetch(`api/${name}?${new URLSearchParams(query)}`, options);
    return { status: response.status, text: await response.text() };
  } catch {
    return { status: 0, text: '' };
  }
}

/** A rate describes the present, so it does not outlast the answers of the node. */
function dropRates() {
  if (wanted?.name !== 'overview') return;
  blankColumn('Requests/s');
  byId('totals').querySelector('[data-total="Requests/s"]')?.replaceChildren('–');
  if (!byId('charts').hidden) drawCharts(null);
}

function logOut(reason) {
  login = wanted = null;
  endSavedLogin();
  document.body.classList.remove('stale');
  showControls(false);
  showView({ tables: [] });
  byId('health').hidden = byId('search').hidden = true;
  byId('problem').textContent = reason;
}

function showControls(isLoggedIn) {
  byId('problem').textContent = '';
  byId('login').hidden = isLoggedIn;
  byId('views').hidden = byId('logout').hidden = !isLoggedIn;
}

function showView({ tables, totals = [], map, history, cursor }) {
  updateChildren(byId('totals'), totals.map(tileOf));
  showMap(map);
  showTables(tables);
  byId('charts').hidden = history === undefined;
  if (history !== undefined) drawCharts(history);
  byId('next').hidden = cursor === undefined;
  nextCursor = cursor;
}

function tileOf({ label, text }) {
  return element('div', [element('dt', [label]), element('dd', [text], { 'data-total': label })]);
}

function base64(text) {
  return btoa(String.fromCharCode(...new TextEncoder().encode(text)));
}
