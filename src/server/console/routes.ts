/**
 * The console's paths: the files of its page, and under /api/ the login, the logout and each view. A request chooses a
 * view and never a command, so the console only reads, whatever its user may do.
 */
import { ReportCollector } from '../health/node-reports.ts';
import { type Answer, type HttpRequest, plain } from '../observe/http-messages.ts';
import type { ServerComponents } from '../server-components.ts';
import { Authentication, isForThisNode } from './authentication.ts';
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

const LOGIN_PATH = '/api/login';
const LOGOUT_PATH = '/api/logout';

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

/** The HTTP methods that a path of the admin port accepts. */
export function methodsAt(path: string): readonly string[] {
  return path === LOGIN_PATH || path === LOGOUT_PATH ? ['POST'] : ['GET', 'HEAD'];
}

type Route = (request: HttpRequest, visitor: Visitor) => Answer | Promise<Answer>;

export class WebConsole {
  readonly #server: ServerComponents;
  readonly #authentication: Authentication;
  readonly #history: History;
  readonly #reports: ReportCollector;

  constructor(server: ServerComponents) {
    this.#server = server;
    this.#authentication = new Authentication(server);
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
    const route = this.#routeAt(request.path);
    if (route === undefined) return null;
    return guarded(isForThisNode(this.#server, request) ? await route(request, visitor) : plain(403, FOREIGN_HOST));
  }

  #routeAt(path: string): Route | undefined {
    if (path === LOGIN_PATH) return (request, visitor) => this.#logIn(request, visitor);
    if (path === LOGOUT_PATH) return (request) => this.#logOut(request);
    const read = VIEWS.get(path);
    if (read !== undefined) return (request, visitor) => this.#show(read, request, visitor);
    const file = fileAt(path, this.#server.consoleFiles);
    return file && (() => file);
  }

  async #logIn(request: HttpRequest, visitor: Visitor): Promise<Answer> {
    const token = await this.#authentication.saveLogin(request, visitor);
    return typeof token === 'string' ? ok('application/json', JSON.stringify({ token })) : token;
  }

  #logOut(request: HttpRequest): Answer {
    this.#authentication.endLogin(request);
    return plain(200, 'The login has ended.');
  }

  async #show(read: ReadView, request: HttpRequest, visitor: Visitor): Promise<Answer> {
    const server = this.#server;
    const client = await this.#authentication.admit(request, visitor);
    if (!(client instanceof ConsoleClient)) return client;
    const view = await read({
      client,
      query: request.query,
      clock: server.platform.clock,
      reports: this.#reports,
      history: this.#history,
      backupTargets: [...server.settings.values['backup-place'].keys()],
    });
    return ok('application/json', JSON.stringify(view));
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
