/**
 * The console's paths: the files of its page, and one path under /api/ for each view. A request chooses a view and never
 * a command, so the console only reads, whatever its user may do.
 *
 * The files are strings in modules. So they are in every build of the server, and nothing reads them from a disk.
 */
import { type Answer, type HttpRequest, plain } from '../observe/http-messages.ts';
import type { ServerComponents } from '../server-components.ts';
import { isForThisNode, logIn } from './admission.ts';
import { ConsoleClient, type Visitor } from './console-client.ts';
import { keys, locks, sequences } from './listings.ts';
import { overview } from './overview.ts';
import { CHARTS_SCRIPT } from './page/charts-script.ts';
import { MAIN_SCRIPT } from './page/main-script.ts';
import { ICON, MARKUP } from './page/markup.ts';
import { STYLE } from './page/style.ts';
import { slowCommands } from './slow-commands.ts';
import type { ReadView } from './view.ts';

const ROUTES: ReadonlyMap<string, Answer | ReadView> = new Map<string, Answer | ReadView>([
  ['/', ok('text/html', MARKUP)],
  ['/icon.svg', ok('image/svg+xml', ICON)],
  ['/style.css', ok('text/css', STYLE)],
  ['/main.js', ok('text/javascript', MAIN_SCRIPT)],
  ['/charts.js', ok('text/javascript', CHARTS_SCRIPT)],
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
  const route = ROUTES.get(request.path);
  if (route === undefined) return null;
  if (!isForThisNode(server, request)) return guarded(plain(403, FOREIGN_HOST));
  if (typeof route !== 'function') return guarded(route);
  const client = await logIn(server, request, visitor);
  if (!(client instanceof ConsoleClient)) return guarded(client);
  const view = await route({ client, query: request.query, table: server.table, clock: server.platform.clock });
  return guarded(ok('application/json', JSON.stringify(view)));
}

function ok(type: string, body: string): Answer {
  return { status: 200, type: `${type}; charset=utf-8`, body };
}

function guarded(answer: Answer): Answer {
  return { ...answer, headers: { ...answer.headers, ...HEADERS } };
}
