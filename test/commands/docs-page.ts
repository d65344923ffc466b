/**
 * The page docs/reference/commands.md, from the specs. The *details* of a command (its options, reply and example) are
 * written in the page itself, below the command's line of facts, and are carried over when the page is generated.
 */
import type { CommandSpec } from '../../src/commands/framework/spec.ts';
import { syntaxOf } from '../../src/commands/framework/syntax.ts';
import { IDEMPOTENCY_ID_BYTES_MAX, IDEMPOTENCY_RETENTION_MS } from '../../src/values/sequences/idempotency.ts';

const HEADINGS: Readonly<Record<string, string>> = {
  string: 'Strings',
  bitmap: 'Bitmaps',
  hash: 'Hashes',
  list: 'Lists',
  set: 'Sets',
  'sorted-set': 'Sorted sets',
  geo: 'Geospatial indexes',
  stream: 'Streams',
  hyperloglog: 'HyperLogLog',
  generic: 'Keys',
  server: 'Databases and memory',
  locks: 'Locks and semaphores',
  sequences: 'Sequences',
  throttles: 'Rate limits',
  once: 'Exactly-once writes',
  past: 'Historical reads',
  backups: 'Backups',
  interactive: 'Transactions',
  cluster: 'Cluster',
  sentinel: 'Sentinel',
};

/** Kahuna's own commands, by the beginning of their names. One that is missing here fails the test. */
const KAHUNA_SECTIONS: Readonly<Record<string, readonly string[]>> = {
  locks: ['KAHUNA.LOCK', 'KAHUNA.SEMAPHORE', 'KAHUNA.FENCE'],
  sequences: ['KAHUNA.SEQ'],
  throttles: ['KAHUNA.THROTTLE', 'CL.THROTTLE'],
  once: ['KAHUNA.ONCE', 'KAHUNA.FORGET'],
  past: [
    'KAHUNA.GET',
    'KAHUNA.SET',
    'KAHUNA.HISTORY',
    'KAHUNA.REVISIONS',
    'KAHUNA.SCAN',
    'KAHUNA.RANGE',
    'KAHUNA.WATCH',
    'KAHUNA.ASOF',
    'KAHUNA.HOLD',
    'KAHUNA.TIME',
  ],
  backups: ['KAHUNA.BACKUP'],
  interactive: ['KAHUNA.TX'],
  cluster: ['KAHUNA.CLUSTER', 'KAHUNA.EXPLAIN'],
};

function sectionOf({ name, group }: CommandSpec): string {
  if (group !== 'kahuna') return group;
  const container = name.split('|')[0] ?? name;
  return Object.keys(KAHUNA_SECTIONS).find((section) => KAHUNA_SECTIONS[section]?.includes(container)) ?? group;
}

/** Notes about a whole group. */
const NOTES: Readonly<Record<string, readonly string[]>> = {
  hash: [
    'A hash can have any size, and each field and value can have up to 256 MB. Transactions and scripts can ' +
      'use a hash together with keys of any partition. `COPY` and `RENAME` to a key in another partition can ' +
      'use up to 512 MB of memory. Keys with the same hash tag are always in the same partition.',
  ],
  set: [
    'The size limits of [hashes](#hashes) also apply to sets. Unions, intersections and differences of sets ' +
      'in several partitions can use up to 512 MB of memory on the node that the client is connected to. ' +
      '`SMOVE` has no such limit.',
  ],
  'sorted-set': ['The size limits of [hashes](#hashes) and [sets](#sets) also apply to sorted sets.'],
  hyperloglog: [
    'A HyperLogLog is a string in the same binary format as in Redis. `PFCOUNT` only reads it, whereas Redis ' +
      'also caches the count in the string.',
  ],
  generic: [
    'Expiry times are stored in milliseconds, up to 2^53 - 1. A later time (beyond the year 287,000) is ' +
      'treated as that maximum.',
    '`EXPIRE`, its variants and all commands that ask for a time use the clock of the partition, which never ' +
      'goes backward.',
  ],
  past: [
    'The guide to [historical reads](../guides/historical-reads.md) shows how these commands work together. A ' +
      '*timestamp* is a point in time as returned by `KAHUNA.TIME`. A *revision* is the timestamp at which a ' +
      'change was committed.',
  ],
  backups: [
    'The page on [backups](../operations/backup.md#back-up-from-any-client) shows how to use these commands, and ' +
      'their [permissions](backups.md#backups-on-a-node) are listed separately. A `place` is a name from the setting ' +
      '`backup-place`, which is `nightly /backups` in the examples. With `PAGE` and `CHANGES`, start at cursor 0 ' +
      'and continue until the returned cursor is 0 again.',
  ],
  interactive: [
    'The guide to [transactions](../guides/transactions.md) explains how to use these commands and what they ' +
      'guarantee.',
  ],
  cluster: [
    'The page on [topology changes](../operations/topology.md) shows how to use these commands. A `node` is given ' +
      'by its name, and a `partition` by its id. In the examples, port 7001 belongs to the first of three ' +
      'nodes, `n1` to `n3`.',
  ],
  locks: [
    'The guide to [locks](../guides/locks.md) shows how to use these commands.',
    'Locks have their own namespace. Their names never collide with keys and do not depend on ' +
      'the selected database, and `FLUSHALL` does not delete them. The names hash to slots as keys do, ' +
      'including hash tags.',
    'A lock is held until it is released or its TTL expires. `ACQUIRE` by the current owner renews the lock ' +
      'and returns the same token. Every new grant has a higher token than all earlier grants of that resource. ' +
      'Tokens need not be consecutive. `LIST` shows only the locks that are held.',
    'With `WAIT`, requests queue in order of arrival. A new request never overtakes the queue: without ' +
      '`WAIT`, it returns nil while others are waiting. Requests inside `MULTI` or a script never wait.',
    '`KAHUNA.FENCE` inside `MULTI` or `KAHUNA.TX` aborts the whole transaction with a `FENCED` error if the ' +
      'token is out of date or was never granted, or if the owner does not hold the lock. None of the transaction is applied.',
  ],
  throttles: ['The guide to [rate limits](../guides/rate-limits.md) shows how to use these commands.'],
  once: ['The guide to [exactly-once writes](../guides/exactly-once.md) shows how to use these commands.'],
  sequences: [
    'The guide to [sequences](../guides/sequences.md) shows how to use these commands. Like ' +
      '[locks](#locks-and-semaphores), sequences have their own namespace.',
    `An idempotency id has 1 to ${IDEMPOTENCY_ID_BYTES_MAX} bytes. A call that repeats an id gets the same reply for ` +
      `${IDEMPOTENCY_RETENTION_MS / 60_000} minutes or the \`PX\` of the first call, ` +
      'or an error if its count differs. ' +
      'At the [limit](limits.md#sequences-and-history), calls with new ids get `ONCEFULL`.',
  ],
};

/** Breaks a paragraph between words into lines of at most 120 columns. */
const wrap = (text: string): string => text.replace(/(.{1,120})(?: |$)/g, '$1\n').trimEnd();

/** The commands and subcommands that have an entry. */
export function publicSpecs(commands: readonly CommandSpec[]): CommandSpec[] {
  return commands
    .flatMap((command) => (command.subcommands.length > 0 ? command.subcommands : [command]))
    .filter((command) => !command.name.startsWith('%'));
}

export function titleOf({ name }: CommandSpec): string {
  return name.replace('|', ' ');
}

/** Empty if the page has no details of the command. */
export function detailsIn(page: string, spec: CommandSpec): string {
  const [, rest = ''] = page.split(`\n### ${titleOf(spec)}\n`);
  const [entry] = rest.split(/^#{2,3} /m, 1);
  return /^\*since .*?\*\n\n(.*)/ms.exec(entry)?.[1].trim() ?? '';
}

/** `redisTable`: the lines of the last section. */
export function renderCommandsPage(
  specs: readonly CommandSpec[],
  redisTable: readonly string[],
  oldPage: string,
): string {
  const sections = Object.entries(HEADINGS).flatMap(([group, heading]) => {
    const members = specs.filter((spec) => sectionOf(spec) === group).sort((a, b) => (a.name < b.name ? -1 : 1));
    const notes = (NOTES[group] ?? []).flatMap((note) => [wrap(note), '']);
    const entries = members.flatMap((spec) => renderCommand(spec, detailsIn(oldPage, spec)));
    return members.length === 0 ? [] : [`## ${heading}`, '', ...notes, ...entries].join('\n');
  });
  const unknown = specs.find((spec) => HEADINGS[sectionOf(spec)] === undefined);
  if (unknown !== undefined) throw new Error(`${unknown.name}: no heading for the group ${unknown.group}`);
  return [
    '# Commands',
    '',
    '<!-- Generated from src/commands/ and src/server/session-commands/. To regenerate: REWRITE=1 npx mocha test/commands/docs.test.ts -->',
    '<!-- Edit only the text between the line "since ..." of a command and the next heading. It is kept. -->',
    '',
    wrap(
      "This page gives the syntax of the commands that work on data, of `SENTINEL`, and of Kahuna's own commands, whose names " +
        'begin with `KAHUNA.`. The last section lists [every command of Redis 7.2](#all-commands-of-redis-72), ' +
        'including those for connections, scripts and administration, and says whether Kahuna supports it. See ' +
        'also the [differences from Redis](differences.md), the [limits](limits.md) and the [error ' +
        'replies](errors.md).',
    ),
    '',
    wrap(
      'Each entry gives the version that introduced the command, its time complexity, its flags and its ACL ' +
        "categories. The version is a release of Kahuna for Kahuna's own commands and `CL.THROTTLE`, and otherwise one of Redis or Valkey.",
    ),
    '',
    wrap(
      'The entries of `KAHUNA.` commands also have the options, the reply and an example that starts with an empty ' +
        'server. The examples use RESP2, in which a map is an array of alternating names and values. A line with ' +
        '`...` stands for omitted output.',
    ),
    '',
    ...Object.values(HEADINGS).map((heading) => `- [${heading}](#${heading.toLowerCase().replaceAll(' ', '-')})`),
    '',
    ...sections,
    ...redisTable,
  ].join('\n');
}

function renderCommand(spec: CommandSpec, details: string): string[] {
  const facts = [
    `since ${spec.since}`,
    `complexity ${spec.complexity.replace(/\.$/, '')}`,
    spec.flags.length === 0 ? null : `flags ${spec.flags.join(' ')}`,
    `ACL ${spec.categories.map((category) => `@${category}`).join(' ')}`,
  ].filter((fact) => fact !== null);
  return [
    `### ${titleOf(spec)}`,
    '',
    '```text',
    syntaxOf(spec),
    '```',
    '',
    wrap(spec.summary),
    '',
    wrap(`*${facts.join('; ')}*`),
    '',
    ...(details === '' ? [] : [details, '']),
  ];
}
