/**
 * The console's paths: the files of its page, and one path under /api/ for each view. A request chooses a view and never
 * a command, so the console only reads, whatever its user may do.
 */
import { type Answer, type HttpRequest, plain } from '../observe/http-messages.ts';
import type { ServerComponents } from '../server-components.ts';
import { isForThisNode, logIn } from './admission.ts';
import { ConsoleClient, type Visitor } from './console-client.ts';
import { keys, locks, sequences } from './listings.ts';
import { overview } from './overview.ts';
import { slowCommands } from './slow-commands.ts';
import type { ReadView } from './view.ts';

const FILES: ReadonlyMap<string, { readonly name: string; readonly type: string }> = new Map([
  ['/', { name: 'index.html', type: 'text/html' }],
  ['/icon.svg', { name: 'icon.svg', type: 'image/svg+xml' }],
  ['/style.css', { name: 'style.css', type: 'text/css' }],
  ['/main.js', { name: 'main.js', type: 'text/javascript' }],
  ['/charts.js', { name: 'charts.js', type: 'text/javascript' }],
]);

const VIEWS: ReadonlyMap<string, ReadView> = new Map([
  ['/api/overview', overview],
  ['/api/slow', slowCommands],
  ['/api/keys', keys],
  ['/api/locks', locks],
  ['/api/sequences', sequences],
]);

const HEADERS = {
  'Content-Security-Policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    // With these two, the browser refuses to turn any string into markup.
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; '),
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Referrer-Policy': 'no-referrer',
};

const FOREIGN_HOST = 'Open the console by IP address, as localhost, or by the name in cluster-announce-hostname.';

/** Null if the path is not the console's. */
export async function answerConsole(
  server: ServerComponents,
  request: HttpRequest,
  visitor: Visitor,
): Promise<Answer | null> {
  const route = VIEWS.get(request.path) ?? fileAt(request.path, server.consoleFiles);
  if (route === undefined) return null;
  if (!isForThisNode(server, request)) return guarded(plain(403, FOREIGN_HOST));
  if (typeof route !== 'function') return guarded(route);
  const client = await logIn(server, request, visitor);
  if (!(client instanceof ConsoleClient)) return guarded(client);
  const view = await route({ client, query: request.query, table: server.table, clock: server.platform.clock });
  return guarded(ok('application/json', JSON.stringify(view)));
}

function fileAt(path: string, files: ReadonlyMap<string, string>): Answer | undefined {
  const { name = '', type = '' } = FILES.get(path) ?? {};
  const text = files.get(name);
  return text === undefined ? undefined : ok(type, text);
}

function ok(type: string, body: string): Answer {
  return { status: 200, type: `${type}; charset=utf-8`, body };
}

function guarded(answer: Answer): Answer {
  return { ...answer, headers: { ...answer.headers, ...HEADERS } };
}
