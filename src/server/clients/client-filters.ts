/**
 * The filters of CLIENT KILL and CLIENT LIST: those of Redis 8.8 and of Valkey 9.1, and NODE. A client must pass all of
 * them, and a filter that is repeated replaces the earlier one. Where the two servers word an error differently, Redis's
 * text is used.
 */
import type { NodeId } from '../../base/ids.ts';
import { after, integer, many, oneOf, optional, text, token } from '../../commands/framework/grammar.ts';
import type { ArgSpec } from '../../commands/framework/spec.ts';
import { cString, fail, SYNTAX_ERROR } from '../../resp/errors.ts';
import { ErrorReply } from '../../resp/reply.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE } from '../../values/value.ts';
import { maybeInteger, textAt, upperAt } from '../arguments.ts';
import { isClientOf } from './client-ids.ts';
import { flagsOf } from './client-line.ts';
import type { ServerContext } from '../context.ts';
import type { Session } from '../session/session.ts';

const INVALID_CLIENT_ID = new ErrorReply('ERR Invalid client ID');
const CLIENT_ID_NOT_POSITIVE = new ErrorReply('ERR client-id should be greater than 0');
const unknownClientType = (type: string): ErrorReply => new ErrorReply(`ERR Unknown client type '${cString(type)}'`);
const noSuchUser = (user: string): ErrorReply => new ErrorReply(`ERR No such user '${cString(user)}'`);

function filterNotAnInteger(filter: string): ErrorReply {
  return new ErrorReply(`ERR ${filter} is not an integer or out of range`);
}

function filterNotPositive(filter: string): ErrorReply {
  return new ErrorReply(`ERR ${filter} should be greater than 0`);
}

function filterDatabaseRange(filter: string): ErrorReply {
  return new ErrorReply(`ERR ${filter} number should be between 0 and ${DATABASE_COUNT - 1}`);
}

function unknownFilterLetters(what: 'flags' | 'capa', filter: string, letters: string): ErrorReply {
  const name = filter.startsWith('NOT-') ? filter : 'provided';
  return new ErrorReply(`ERR Unknown ${what} found in the ${name} filter: ${cString(letters)}`);
}

type Test = (client: Session) => boolean;

/** The session that has sent the request, or only the server if the request comes from another node. */
export type Asker = Session | { readonly context: ServerContext };

interface Request {
  readonly asker: Asker;
  readonly command: 'KILL' | 'LIST';
  /** In upper case, with `NOT-` if the request has it. */
  readonly keyword: string;
  /** Only ID has several. */
  readonly operands: readonly string[];
}

interface Filter {
  readonly operand: ArgSpec;
  /** It has an opposite, whose keyword begins with `NOT-`. */
  readonly hasOpposite: boolean;
  /** Throws ReplyError. */
  readonly read: (operand: string, request: Request) => Test;
}

const NOT = 'NOT-';
/** Connections between nodes are not client connections, so no client is a master or a replica. */
const CLIENT_TYPES = ['NORMAL', 'MASTER', 'PRIMARY', 'SLAVE', 'REPLICA', 'PUBSUB'];
/** The letters that Valkey knows. Some of them never apply to a client of Kahuna. */
const FLAG_LETTERS = /^[AbBcdeEiIMNOPrRStTuUx]*$/;

/** A name that a client has not set matches nothing. */
function byText(name: string, textOf: (client: Session) => string): Filter {
  return {
    operand: text(name),
    hasOpposite: true,
    read: (wanted) => (client) => wanted !== '' && textOf(client) === wanted,
  };
}

function bySeconds(name: string, sinceMsOf: (client: Session) => number): Filter {
  return {
    operand: integer(name),
    hasOpposite: false,
    read: (operand, { asker }) => {
      const seconds = maybeInteger(operand) ?? fail(filterNotAnInteger(name));
      if (seconds <= 0) fail(filterNotPositive(name));
      const latestMs = asker.context.platform.clock.monotonicMs() - seconds * 1000;
      return (client) => sinceMsOf(client) <= latestMs;
    },
  };
}

function byLetters(name: 'flags' | 'capa', known: RegExp, lettersOf: (client: Session) => string): Filter {
  return {
    operand: text(name),
    hasOpposite: true,
    read: (letters, { keyword }) => {
      if (!known.test(letters)) fail(unknownFilterLetters(name, keyword, letters));
      const wanted = [...new Set(letters)];
      return (client) => wanted.every((letter) => lettersOf(client).includes(letter));
    },
  };
}

const FILTERS: ReadonlyMap<string, Filter> = new Map(
  Object.entries<Filter>({
    ID: {
      operand: many(integer('client-id')),
      hasOpposite: true,
      read: (_first, request) => {
        const ids = idsOf(request);
        return (client) => ids.has(client.id);
      },
    },
    TYPE: {
      operand: oneOf('client-type', ...CLIENT_TYPES.map((type) => token(type))),
      hasOpposite: true,
      read: (operand) => {
        const type = operand.toUpperCase();
        if (!CLIENT_TYPES.includes(type)) fail(unknownClientType(operand));
        return (client) => type === (client.subscriptions === null ? 'NORMAL' : 'PUBSUB');
      },
    },
    USER: {
      operand: text('username'),
      hasOpposite: true,
      read: (name, { asker }) => {
        if (asker.context.users.get(name) === undefined) fail(noSuchUser(name));
        return (client) => client.user.name === name;
      },
    },
    ADDR: byText('ip:port', ({ connection }) => connection.remoteAddress),
    LADDR: byText('ip:port', ({ connection }) => connection.localAddress),
    IP: byText('ip', ({ connection }) => connection.remoteAddress.replace(/^\[|\]?:\d+$/g, '')),
    NAME: byText('name', (client) => client.name),
    'LIB-NAME': byText('lib-name', (client) => client.libraryName),
    'LIB-VER': byText('lib-ver', (client) => client.libraryVersion),
    DB: {
      operand: integer('db'),
      hasOpposite: true,
      read: (operand, { keyword }) => {
        const database = maybeInteger(operand) ?? fail(filterNotAnInteger(keyword));
        const exists = (database >= 0 && database < DATABASE_COUNT) || database === EPHEMERAL_DATABASE;
        return exists ? (client) => client.database === database : fail(filterDatabaseRange(keyword));
      },
    },
    FLAGS: byLetters('flags', FLAG_LETTERS, flagsOf),
    CAPA: byLetters('capa', /^r*$/, (client) => (client.followsRedirects ? 'r' : '')),
    MAXAGE: bySeconds('maxage', (client) => client.connectedAtMs),
    IDLE: bySeconds('idle', (client) => client.lastActiveMs),
    NODE: byText('node', ({ context }) => context.cluster.self.name),
    SKIPME: {
      operand: oneOf('skipme', token('YES'), token('NO')),
      hasOpposite: false,
      read: (operand, { asker }) => {
        const word = operand.toUpperCase();
        if (word !== 'YES' && word !== 'NO') fail(SYNTAX_ERROR);
        return (client) => word === 'NO' || client !== asker;
      },
    },
  }),
);

export const FILTER_GRAMMAR: readonly ArgSpec[] = [...FILTERS].flatMap(([keyword, { operand, hasOpposite }]) =>
  (hasOpposite ? [keyword, NOT + keyword] : [keyword]).map((word) => optional(after(word, operand))),
);

function idsOf({ command, operands }: Request): ReadonlySet<number> {
  return new Set(
    operands.map((operand) => {
      const id = maybeInteger(operand);
      if (command === 'LIST') return id ?? fail(INVALID_CLIENT_ID);
      return id === undefined || id < 1 ? fail(CLIENT_ID_NOT_POSITIVE) : id;
    }),
  );
}

function filterNamed(keyword: string): Filter | undefined {
  if (!keyword.startsWith(NOT)) return FILTERS.get(keyword);
  const filter = FILTERS.get(keyword.slice(NOT.length));
  return filter?.hasOpposite === true ? filter : undefined;
}

function* filtersIn(
  asker: Asker,
  command: Request['command'],
  argv: readonly Buffer[],
): Generator<readonly [Filter, Request]> {
  // To Redis, every word after LIST ID is an id, and is reported as an invalid one.
  const isId = (at: number): boolean =>
    command === 'LIST' ? filterNamed(upperAt(argv, at)) === undefined : (maybeInteger(textAt(argv, at)) ?? 0) > 0;
  for (let at = 2; at < argv.length;) {
    const keyword = upperAt(argv, at++);
    const filter = filterNamed(keyword);
    if (filter === undefined || at === argv.length) return fail(SYNTAX_ERROR);
    const operands = [textAt(argv, at++)];
    while (filter.operand.multiple === true && at < argv.length && isId(at)) operands.push(textAt(argv, at++));
    yield [filter, { asker, command, keyword, operands }];
  }
}

/** The clients that pass the filters of a request. Throws ReplyError. */
export function chosenClients(
  asker: Asker,
  command: Request['command'],
  argv: readonly Buffer[],
  all: Iterable<Session>,
): readonly Session[] {
  const tests = new Map<string, Test>(command === 'KILL' ? [['SKIPME', (client) => client !== asker]] : []);
  let clients = [...all];
  const filters = filtersIn(asker, command, argv);
  // As in Redis, LIST reports a syntax error before any invalid operand, and KILL reports whichever comes first.
  for (const [filter, request] of command === 'LIST' ? [...filters] : filters) {
    const { keyword, operands } = request;
    const test = filter.read(operands[0] ?? '', request);
    tests.set(keyword, keyword.startsWith(NOT) ? (client) => !test(client) : test);
    if (keyword === 'ID' && command === 'LIST') clients = inOrderOf(idsOf(request), clients);
  }
  const required = [...tests.values()];
  return clients.filter((client) => required.every((test) => test(client)));
}

/**
 * The other nodes that may have clients for a valid request. Clients of Redis Cluster ask each node themselves, so they
 * reach another one only by naming it or its clients.
 */
export function nodesToAsk(asker: Session, command: Request['command'], argv: readonly Buffer[]): readonly NodeId[] {
  const { cluster } = asker.context;
  if (cluster.peerClients.nodes.length === 0) return [];
  const isOldForm = command === 'KILL' && argv.length === 3;
  const requests = isOldForm ? [] : Array.from(filtersIn(asker, command, argv), ([, request]) => request);
  const [byId, byNode] = ['ID', 'NODE'].map((wanted) => requests.findLast(({ keyword }) => keyword === wanted));
  if (asker.isClusterClient && byId === undefined && byNode === undefined) return [];
  const ids = byId === undefined ? null : [...idsOf(byId)];
  const named = cluster.nodes().filter(({ name }) => byNode === undefined || byNode.operands[0] === name);
  return cluster.peerClients.nodes.filter(
    (node) => named.some(({ id }) => id === node) && (ids?.some((id) => isClientOf(node, id)) ?? true),
  );
}

function inOrderOf(ids: ReadonlySet<number>, clients: readonly Session[]): Session[] {
  const ranks = new Map(Array.from(ids, (id, rank) => [id, rank]));
  return clients.toSorted((a, b) => (ranks.get(a.id) ?? -1) - (ranks.get(b.id) ?? -1));
}
