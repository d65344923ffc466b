/**
 * The console's paths: the files of its page, and one path under /api/ for each view. A request chooses a view and never
 * a command, so the console only reads, whatever its user may do.
 */
import { ReportCollector } from '../health/node-reports.ts';
import { type Answer, type HttpRequest, plain } from '../observe/http-messages.ts';
import type { ServerComponents } from '../server-components.ts';
import { isForThisNode, logIn } from './admission.ts';
import { backups } from './backups.ts';
import { ConsoleClient, type Visitor } from './console-client.ts';
import { locks, semaphores } from './grants.ts';
import { health } from './health.ts';
import { History } from './history.ts';
import { key } from './key.ts';
import { keys, sequences } from './listings.ts';
import { overview } from './overview.ts';
import { slowCommands } from './slow-commands.ts';
import type { ReadView } from './view.ts';

/** By the ending of a file's name. */
const FILE_TYPES: ReadonlyMap<string, string> = new Map([
  ['html', 'text/html'],
  ['svg', 'image/svg+xml'],
  ['css', 'text/css'],
  ['js', 'text/javascript'],
]);

const VIEWS: ReadonlyMap<string, ReadView> = new Map([
  ['/api/health', health],
  ['/api/overview', overview],
  ['/api/slow', slowCommands],
  ['/api/keys', keys],
  ['/api/key', key],
  ['/api/locks', locks],
  ['/api/semaphores', semaphores],
  ['/api/sequences', sequences],
  ['/api/backups', backups],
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

export class WebConsole {
  readonly #server: ServerComponents;
  readonly #history: History;
  readonly #reports: ReportCollector;

  constructor(server: ServerComponents) {
    this.#server = server;
    this.#history = new History(server);
    this.#reports = new ReportCollector(server);
  }

  /** Begins to record the history. */
  start(): void {
    this.#history.start();
  }

  stop(): void {
    this.#history.stop();
  }

  /** Null if the path is not the console's. */
  async answer(request: HttpRequest, visitor: Visitor): Promise<Answer | null> {
    const server = this.#server;
    const route = VIEWS.get(request.path) ?? fileAt(request.path, server.consoleFiles);
    if (route === undefined) return null;
    if (!isForThisNode(server, request)) return guarded(plain(403, FOREIGN_HOST));
    if (typeof route !== 'function') return guarded(route);
    const client = await logIn(server, request, visitor);
    if (!(client instanceof ConsoleClient)) return guarded(client);
    const view = await route({
      client,
      query: request.query,
      clock: server.platform.clock,
      reports: this.#reports,
      history: this.#history,
      backupTargets: [...server.settings.values['backup-place'].keys()],
    });
    return guarded(ok('application/json', JSON.stringify(view)));
  }
}

function fileAt(path: string, files: ReadonlyMap<string, string>): Answer | undefined {
  if (path === '/index.html') return undefined;
  const name = path === '/' ? 'index.html' : path.slice(1);
  const [text, type] = [files.get(name), FILE_TYPES.get(name.slice(name.lastIndexOf('.') + 1))];
  return text === undefined || type === undefined ? undefined : ok(type, text);
}

function ok(type: string, body: string): Answer {
  return { status: 200, type: `${type}; charset=utf-8`, body };
}

function guarded(answer: Answer): Answer {
  return { ...answer, headers: { ...answer.headers, ...HEADERS } };
}
