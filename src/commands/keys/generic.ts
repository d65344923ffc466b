/** Keys of any type: deleting, renaming, copying, looking at them (db.c, object.c, Redis 7.2). */
import { INT32_MAX, INT32_MIN } from '../../base/bytes.ts';
import { CROSS_CLASS, DB_OUT_OF_RANGE, NO_SUCH_KEY, SYNTAX_ERROR, fail, rangeError } from '../../resp/errors.ts';
import { OK, type Reply, Status } from '../../resp/reply.ts';
import { parseInt64Text } from '../../values/integer.ts';
import { typeOf } from '../../values/codec.ts';
import { unloadedBytes } from '../../values/memory.ts';
import { DATABASE_COUNT, EPHEMERAL_DATABASE, type Namespace } from '../../values/value.ts';
import { frequencyOf } from '../framework/access-frequency.ts';
import { type Args, mustIntegerIn } from '../framework/args.ts';
import { defineCommand } from '../framework/define.ts';
import type { DataCommand, Heading, CommandDefinition } from '../framework/spec.ts';
import { copyKey, moveKey } from './copies.ts';
import { after, integer, key, many, oneOf, optional, token } from '../framework/grammar.ts';
import { CREATES, INSPECTS, READS, REMOVES, REPLACES, TAKES } from '../framework/key-uses.ts';
import { defineContainerWithHelp } from '../framework/syntax.ts';
import { takeArguments } from '../framework/steps.ts';
import type { KeyObject, View } from '../framework/view.ts';
import { deleteKey } from '../framework/lookup.ts';
import { encodingOf } from './encodings.ts';
import { INVALID_FIRST_DB, INVALID_SECOND_DB, SAME_OBJECT } from './errors.ts';

/** Defines a command that calls `counts` for each key, and replies how often it returned true. */
function defineKeyCount(
  spec: Heading & Pick<CommandDefinition, 'complexity' | 'flags' | 'keyUses'>,
  counts: (view: View, namespace: Namespace, key: string) => boolean,
): DataCommand {
  return defineCommand({
    ...spec,
    group: 'generic',
    args: [many(key())],
    runsAtElements: false,
    run: (view, args): Reply => {
      let count = 0;
      const take = (): void => {
        if (counts(view, args.database, args.key())) count += 1;
      };
      return takeArguments(view, args, take, () => count);
    },
  });
}

const DELETION = {
  complexity: 'O(N) where N is the number of keys that will be removed.',
  keyUses: [REMOVES],
} as const;
const INSPECTION = { complexity: 'O(N) for N keys.', flags: ['readonly', 'fast'], keyUses: [INSPECTS] } as const;

const del = defineKeyCount(
  {
    ...DELETION,
    name: 'DEL',
    since: '1.0.0',
    summary: 'Deletes keys. Returns how many of them existed.',
    flags: ['write'],
  },
  deleteKey,
);

const unlink = defineKeyCount(
  { ...DELETION, name: 'UNLINK', since: '4.0.0', summary: 'Deletes keys, as DEL does.', flags: ['write', 'fast'] },
  deleteKey,
);

const exists = defineKeyCount(
  { ...INSPECTION, name: 'EXISTS', since: '1.0.0', summary: 'Counts how many of the keys exist.' },
  (view, namespace, name) => view.peek(namespace, name) !== undefined,
);

const touch = defineKeyCount(
  { ...INSPECTION, name: 'TOUCH', since: '3.2.1', summary: 'Marks keys as used and counts those that exist.' },
  (view, namespace, name) => view.touch(namespace, name),
);

const NONE = new Status('none');

const type = defineCommand({
  name: 'TYPE',
  group: 'generic',
  since: '1.0.0',
  summary: 'Returns the type of a value.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  keyUses: [INSPECTS],
  args: [key()],
  runsAtElements: false,
  run: (view, args): Reply => {
    const object = view.peek(args.database, args.key());
    return object === undefined ? NONE : new Status(typeOf(object.value));
  },
});

const rename = defineCommand({
  name: 'RENAME',
  group: 'generic',
  since: '1.0.0',
  summary: 'Renames a key, overwriting any key with the new name.',
  complexity: 'O(1)',
  flags: ['write'],
  keyUses: [TAKES, REPLACES],
  mayDetach: true,
  args: [key(), key('newkey')],
  run: (view, args): Reply => move(view, args, { onlyIfAbsent: false, reply: OK }),
});

const renamenx = defineCommand({
  name: 'RENAMENX',
  group: 'generic',
  since: '1.0.0',
  summary: 'Renames a key unless a key with the new name exists.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  keyUses: [TAKES, CREATES],
  mayDetach: true,
  args: [key(), key('newkey')],
  run: (view, args): Reply => move(view, args, { onlyIfAbsent: true, reply: 1 }),
});

/** Moves the value and its expiry. Replies 0 if the new name exists and must not be overwritten. */
function move(view: View, args: Args, options: { readonly onlyIfAbsent: boolean; readonly reply: Reply }): Reply {
  const from = args.key();
  const to = args.key();
  const { onlyIfAbsent, reply } = options;
  const object = view.find(args.database, from, 'partial') ?? fail(NO_SUCH_KEY);
  if (from === to) return onlyIfAbsent ? 0 : reply;
  if (onlyIfAbsent && view.find(args.database, to, 'partial') !== undefined) return 0;
  return moveKey(view, { namespace: args.database, key: from, object }, { namespace: args.database, key: to }, () => {
    view.notify('rename_from', args.database, from);
    view.notify('rename_to', args.database, to);
    return reply;
  });
}

const copy = defineCommand({
  name: 'COPY',
  group: 'generic',
  since: '6.2.0',
  summary: 'Copies a value, with its time to live, to another key.',
  complexity: 'O(N) for a collection of N elements; O(1) for strings.',
  flags: ['write', 'denyoom'],
  keyUses: [READS, REPLACES],
  args: [
    key('source'),
    key('destination'),
    optional(after('DB', integer('destination-db'))),
    optional(token('REPLACE')),
  ],
  // A key in another database is not named: `COPY source destination REPLACE` is the longest form without one.
  runsAtElements: (argv) => argv.length <= 4,
  run: (view, args): Reply => {
    const from = args.key();
    const to = args.key();
    const options = readCopyOptions(view, args);
    if (options.database === args.database && from === to) fail(SAME_OBJECT);
    view.countsLookups = true;
    const source = view.find(args.database, from);
    view.countsLookups = false;
    if (source === undefined) return 0;
    if (!options.replaces && view.find(options.database, to, 'partial') !== undefined) return 0;
    const keyRef = { namespace: args.database, key: from, object: source };
    return copyKey(view, keyRef, { namespace: options.database, key: to }, () => {
      view.notify('copy_to', options.database, to);
      return 1;
    });
  },
});

function readCopyOptions(view: View, args: Args): { readonly database: Namespace; readonly replaces: boolean } {
  let database = args.database;
  let replaces = false;
  while (args.remaining > 0) {
    if (args.maybeToken('REPLACE')) replaces = true;
    else if (args.remaining >= 2 && args.maybeToken('DB')) database = readNamespace(view, args);
    else fail(SYNTAX_ERROR);
  }
  return { database, replaces };
}

/** Reads the number of a database. */
function readNamespace(view: View, args: Args): Namespace {
  const number = args.integer();
  if (number > INT32_MAX || number < INT32_MIN) fail(rangeError(INT32_MIN, INT32_MAX));
  if (number === EPHEMERAL_DATABASE) return view.ephemeral === undefined ? fail(CROSS_CLASS) : view.namespaceOf(number);
  if (typeof number !== 'number' || number < 0 || number >= DATABASE_COUNT) fail(DB_OUT_OF_RANGE);
  return view.namespaceOf(number);
}

const moveCommand = defineCommand({
  name: 'MOVE',
  group: 'generic',
  since: '1.0.0',
  summary: 'Moves a key to another database.',
  complexity: 'O(1)',
  flags: ['write', 'fast'],
  args: [key(), integer('db')],
  // The key in the other database is not named.
  runsAtElements: false,
  run: (view, args): Reply => {
    const name = args.key();
    const database = readNamespace(view, args);
    if (database === args.database) fail(SAME_OBJECT);
    const object = view.find(args.database, name, 'partial');
    if (object === undefined || view.find(database, name, 'partial') !== undefined) return 0;
    return moveKey(view, { namespace: args.database, key: name, object }, { namespace: database, key: name }, () => {
      view.notify('move_from', args.database, name);
      view.notify('move_to', database, name);
      return 1;
    });
  },
});

// ---------------------------------------------------------------------------------------------------------------
// Databases

const dbsize = defineCommand({
  name: 'DBSIZE',
  group: 'server',
  groupCategory: 'keyspace',
  since: '1.0.0',
  summary: 'Counts the keys of the database.',
  complexity: 'O(1)',
  flags: ['readonly', 'fast'],
  args: [],
  allKeys: { kind: 'joined', join: (replies) => replies.reduce<number>((sum, reply) => sum + Number(reply), 0) },
  run: (view, args): Reply => view.keyspace.keyCount(args.database),
});

function defineFlush(name: string, summary: string, isAll: boolean): DataCommand {
  return defineCommand({
    name,
    group: 'server',
    groupCategory: 'keyspace',
    categories: ['dangerous'],
    since: '1.0.0',
    summary,
    complexity: 'O(1); the space is reclaimed in the background.',
    flags: ['write'],
    args: [optional(oneOf('flush-type', token('ASYNC'), token('SYNC')))],
    allKeys: { kind: 'changed' },
    isAudited: true,
    run: (view, args): Reply => {
      if (!args.maybeToken('ASYNC')) args.maybeToken('SYNC');
      args.end();
      view.databases.flush(isAll ? 'all' : args.database);
      return OK;
    },
  });
}

const flushdb = defineFlush('FLUSHDB', 'Deletes the keys of this database.', false);
const flushall = defineFlush('FLUSHALL', 'Deletes the keys of all databases.', true);

const swapdb = defineCommand({
  name: 'SWAPDB',
  group: 'server',
  groupCategory: 'keyspace',
  categories: ['dangerous'],
  since: '4.0.0',
  summary: 'Exchanges two databases.',
  complexity: 'O(1), besides the clients that wait for keys of databases.',
  flags: ['write', 'fast'],
  args: [integer('index1'), integer('index2')],
  allKeys: { kind: 'changed' },
  isAudited: true,
  run: (view, args): Reply => {
    const first = mustIntegerIn(args.bytes(), INT32_MIN, INT32_MAX, INVALID_FIRST_DB);
    const second = mustIntegerIn(args.bytes(), INT32_MIN, INT32_MAX, INVALID_SECOND_DB);
    if (view.ephemeral !== undefined || [first, second].includes(EPHEMERAL_DATABASE)) return fail(CROSS_CLASS);
    if (![first, second].every((number) => number >= 0 && number < DATABASE_COUNT)) return fail(DB_OUT_OF_RANGE);
    if (first !== second) view.databases.swap(first, second);
    return OK;
  },
});

// ---------------------------------------------------------------------------------------------------------------
// OBJECT, MEMORY USAGE

/** Redis shares the objects of these integers, and reports so. */
const SHARED_INTEGERS = 10_000;

interface ObjectForm extends Heading {
  readonly of: (object: KeyObject, nowSeconds: number, view: View) => Reply;
}

function defineObject(form: ObjectForm): DataCommand {
  return defineCommand({
    ...form,
    group: 'generic',
    complexity: 'O(1)',
    flags: ['readonly'],
    keyUses: [INSPECTS],
    args: [key()],
    run: (view, args): Reply => {
      const name = args.key();
      const object = view.peek(args.database, name);
      return object === undefined ? null : form.of(object, Math.floor(view.nowOf(args.database, name) / 1000), view);
    },
  });
}

function referencesTo(object: KeyObject): number {
  const number = typeof object.value === 'string' ? parseInt64Text(object.value) : undefined;
  return typeof number === 'number' && number >= 0 && number < SHARED_INTEGERS ? INT32_MAX : 1;
}

const objectSubcommands = [
  defineObject({
    name: 'OBJECT|ENCODING',
    since: '2.2.3',
    summary: 'Returns the encoding that Redis would report for a value.',
    of: ({ value }) => encodingOf(value),
  }),
  defineObject({
    name: 'OBJECT|FREQ',
    since: '4.0.0',
    summary: 'Returns a logarithmic counter of the recent accesses to the key.',
    of: (object, nowSeconds, view) => frequencyOf(object, nowSeconds, view.encodingLimits),
  }),
  defineObject({
    name: 'OBJECT|IDLETIME',
    since: '2.2.3',
    summary: 'Returns the seconds since the key was last used.',
    of: (object, nowSeconds) => Math.max(0, nowSeconds - object.accessedAtSeconds),
  }),
  defineObject({
    name: 'OBJECT|REFCOUNT',
    since: '2.2.3',
    summary: 'Returns the reference count that Redis would report; for compatibility only.',
    of: referencesTo,
  }),
];

const objectCommand = defineContainerWithHelp(
  {
    name: 'OBJECT',
    group: 'generic',
    since: '2.2.3',
    summary: 'A container for commands that inspect how a value is stored.',
  },
  objectSubcommands,
  '6.2.0',
);

const memoryUsage = defineCommand({
  name: 'MEMORY|USAGE',
  group: 'server',
  since: '4.0.0',
  summary: 'Estimates the memory of a key.',
  complexity: 'O(1)',
  flags: ['readonly'],
  keyUses: [INSPECTS],
  args: [key(), optional(after('SAMPLES', integer('count')))],
  run: (view, args): Reply => {
    const name = args.key();
    while (args.remaining > 0) {
      if (args.remaining < 2 || !args.maybeToken('SAMPLES')) fail(SYNTAX_ERROR);
      if (args.integer() < 0) fail(SYNTAX_ERROR);
    }
    const object = view.peek(args.database, name);
    return object === undefined ? null : object.memoryBytes + unloadedBytes(object.value);
  },
});

export const genericCommands: readonly DataCommand[] = [
  del,
  unlink,
  exists,
  touch,
  type,
  rename,
  renamenx,
  copy,
  moveCommand,
  dbsize,
  flushdb,
  flushall,
  swapdb,
  objectCommand,
  memoryUsage,
];
