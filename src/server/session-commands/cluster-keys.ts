/** The keys of hash slots: CLUSTER COUNTKEYSINSLOT, GETKEYSINSLOT and SLOT-STATS, and Valkey's CLUSTERSCAN. */
import { SLOT_COUNT, type Slot } from '../../base/ids.ts';
import { slotOfKey, tagOfSlot } from '../../base/slots.ts';
import {
  ALL_SLOTS,
  keysOfSlots,
  readSlotPage,
  type Scan,
  type SlotCursor,
  type SlotKey,
  type Slots,
} from '../../cluster/requests/slot-scans.ts';
import { ANSWER_BYTES_MAX } from '../../commands/framework/answer-size.ts';
import { mustIntegerIn } from '../../commands/framework/args.ts';
import { after, block, integer, oneOf, optional, pattern, text, token } from '../../commands/framework/grammar.ts';
import { scan as scanCommand } from '../../commands/keys/scans.ts';
import { answerTooLarge, fail, SYNTAX_ERROR, unknownSubcommandOrArity } from '../../resp/errors.ts';
import { ErrorReply, MapReply, type Reply } from '../../resp/reply.ts';
import { mustIntegerAt, textAt, upperAt } from '../arguments.ts';
import { partitionsFor } from '../own-slots.ts';
import { sessionCommand } from '../session/session-command.ts';
import type { Session } from '../session/session.ts';

const INVALID_SLOT = new ErrorReply('ERR Invalid slot');
const INVALID_SLOT_OR_COUNT = new ErrorReply('ERR Invalid slot or number of keys');
const SLOT_OUT_OF_RANGE = new ErrorReply('ERR Invalid or out of range slot');
const SLOT_METRIC_UNKNOWN = new ErrorReply('ERR Unrecognized sort metric for ORDERBY.');
const SLOT_LIMIT_RANGE = new ErrorReply('ERR Limit has to lie in between 1 and 16384 (maximum number of slots).');
const SLOT_FILTER_TWICE = new ErrorReply('ERR Multiple filters of the same type are disallowed.');
const SLOT_OPTION_TWICE = new ErrorReply('ERR SLOT option can only be specified once');
const CURSOR_OF_OTHER_SLOT = new ErrorReply('ERR Cursor slot mismatch with SLOT argument');
const INVALID_CLUSTER_CURSOR = new ErrorReply('ERR Invalid cursor');
const SLOTS_TOO_LARGE = new ErrorReply(
  'ERR these slots have too many keys to read within command-timeout; ask for fewer slots, or use CLUSTERSCAN',
);

function slotsBackwards(first: number, last: number): ErrorReply {
  return new ErrorReply(`ERR Start slot number ${first} is greater than end slot number ${last}`);
}

const READS_KEYS = { group: 'cluster', flags: ['stale'], isAfterEarlier: true } as const;

/** SCAN with these options in the session's database, over all partitions. Rejects with ReplyError. */
function scanWith(session: Session, options: readonly Buffer[]): Scan {
  return async (cursor) => {
    const argv = [Buffer.from(scanCommand.name), Buffer.from(String(cursor)), ...options];
    const reply = await session.submitInBackground({ command: scanCommand, argv, database: session.database });
    if (reply instanceof ErrorReply) return fail(reply);
    const [next, keys] = reply as readonly [Buffer | string, readonly (Buffer | string)[]];
    return { next: BigInt(next.toString()), keys: keys.map((key) => key.toString('latin1')) };
  };
}

/** Slots have no counters, so their keys are read. That may take the command timeout, and fails afterwards. */
async function* keysIn(
  session: Session,
  ranges: readonly Slots[],
): AsyncGenerator<readonly SlotKey[], void, undefined> {
  const { clock } = session.context.platform;
  const deadlineMs = clock.monotonicMs() + session.commandTimeoutMs;
  const scanFor = (count: number): Scan =>
    clock.monotonicMs() > deadlineMs
      ? fail(SLOTS_TOO_LARGE)
      : scanWith(session, [Buffer.from('COUNT'), Buffer.from(String(count))]);
  for (const range of ranges) yield* keysOfSlots(scanFor, range);
}

/** The number of keys in each slot of the ranges, in the order of the slots. */
async function keyCounts(session: Session, ranges: readonly Slots[]): Promise<ReadonlyMap<Slot, number>> {
  const counts = new Map<Slot, number>();
  for (const { firstSlot, lastSlot } of ranges)
    for (let slot = firstSlot; slot <= lastSlot; slot++) counts.set(slot, 0);
  for await (const keys of keysIn(session, ranges)) {
    for (const { slot } of keys) counts.set(slot, (counts.get(slot) ?? 0) + 1);
  }
  return counts;
}

function isSlot(slot: number): boolean {
  return slot >= 0 && slot < SLOT_COUNT;
}

function mustSlotAt(argv: readonly Buffer[], index: number): Slot {
  return mustIntegerIn(argv[index], 0, SLOT_COUNT - 1, SLOT_OUT_OF_RANGE);
}

const countKeysInSlot = sessionCommand({
  ...READS_KEYS,
  name: 'CLUSTER|COUNTKEYSINSLOT',
  since: '3.0.0',
  summary: 'Counts the keys in a slot.',
  complexity: 'O(N) for N keys in the slot.',
  args: [integer('slot')],
  run: async (session, argv): Promise<Reply> => {
    const slot = mustIntegerAt(argv, 2);
    if (!isSlot(slot)) fail(INVALID_SLOT);
    return (await keyCounts(session, [{ firstSlot: slot, lastSlot: slot }])).get(slot) ?? 0;
  },
});

const getKeysInSlot = sessionCommand({
  ...READS_KEYS,
  name: 'CLUSTER|GETKEYSINSLOT',
  since: '3.0.0',
  summary: 'Returns keys of a slot.',
  complexity: 'O(N) for N keys in the reply.',
  args: [integer('slot'), integer('count')],
  run: async (session, argv): Promise<Reply> => {
    const [slot, count] = [mustIntegerAt(argv, 2), mustIntegerAt(argv, 3)];
    if (!isSlot(slot) || count < 0) fail(INVALID_SLOT_OR_COUNT);
    const names: string[] = [];
    let bytes = 0;
    for await (const keys of keysIn(session, [{ firstSlot: slot, lastSlot: slot }])) {
      for (const { key } of keys.slice(0, count - names.length)) {
        names.push(key);
        bytes += key.length;
      }
      if (bytes > ANSWER_BYTES_MAX) fail(answerTooLarge(ANSWER_BYTES_MAX));
      if (names.length === count) break;
    }
    return names;
  },
});

const slotStats = sessionCommand({
  ...READS_KEYS,
  name: 'CLUSTER|SLOT-STATS',
  since: '8.2.0',
  summary: 'Counts the keys of each slot in a range, or finds the slots with the most or fewest keys.',
  complexity: 'O(N+M) for N keys in M slots. ORDERBY reads all slots.',
  arity: -4,
  args: [
    oneOf(
      'filter',
      after('SLOTSRANGE', block('slotsrange', integer('start-slot'), integer('end-slot'))),
      after(
        'ORDERBY',
        block(
          'orderby',
          text('metric'),
          optional(after('LIMIT', integer('limit'))),
          optional(oneOf('order', token('ASC'), token('DESC'))),
        ),
      ),
    ),
  ],
  run: async (session, argv): Promise<Reply> => {
    const order = upperAt(argv, 2) === 'ORDERBY' ? readOrder(argv) : null;
    const rows = [...(await keyCounts(session, ownPartsOf(session, order === null ? readRange(argv) : ALL_SLOTS)))];
    const shown = order === null ? rows : rows.sort(([, a], [, b]) => order.sign * (a - b)).slice(0, order.limit);
    return shown.map(([slot, count]) => [slot, new MapReply([['key-count', count]])]);
  },
});

/** A client of Redis Cluster asks every master, and expects the slots of that master only. */
function ownPartsOf(session: Session, range: Slots): readonly Slots[] {
  return (partitionsFor(session) ?? [ALL_SLOTS])
    .map(({ firstSlot, lastSlot }) => ({
      firstSlot: Math.max(firstSlot, range.firstSlot),
      lastSlot: Math.min(lastSlot, range.lastSlot),
    }))
    .filter(({ firstSlot, lastSlot }) => firstSlot <= lastSlot);
}

function readRange(argv: readonly Buffer[]): Slots {
  if (upperAt(argv, 2) !== 'SLOTSRANGE' || argv.length !== 5) {
    fail(unknownSubcommandOrArity('CLUSTER', argv[1] ?? Buffer.alloc(0)));
  }
  const [firstSlot, lastSlot] = [mustSlotAt(argv, 3), mustSlotAt(argv, 4)];
  return firstSlot <= lastSlot ? { firstSlot, lastSlot } : fail(slotsBackwards(firstSlot, lastSlot));
}

/** The only metric is the one that Redis has without `cluster-slot-stats-enabled`. */
function readOrder(argv: readonly Buffer[]): { readonly sign: 1 | -1; readonly limit: number } {
  if (upperAt(argv, 3) !== 'KEY-COUNT') fail(SLOT_METRIC_UNKNOWN);
  const given = new Map<'sign' | 'limit', number>();
  for (let at = 4; at < argv.length; at++) {
    const word = upperAt(argv, at);
    const isLimit = word === 'LIMIT' && at + 1 < argv.length;
    if (!isLimit && word !== 'ASC' && word !== 'DESC') fail(SYNTAX_ERROR);
    const value = isLimit ? mustIntegerIn(argv[++at], 1, SLOT_COUNT, SLOT_LIMIT_RANGE) : Number(word === 'ASC');
    if (given.has(isLimit ? 'limit' : 'sign')) fail(SLOT_FILTER_TWICE);
    given.set(isLimit ? 'limit' : 'sign', value);
  }
  return { sign: given.get('sign') === 1 ? 1 : -1, limit: given.get('limit') ?? SLOT_COUNT };
}

export const slotKeyCommands = [countKeysInSlot, getKeysInSlot, slotStats] as const;

/**
 * Valkey's form of a cursor: a fingerprint of the server's layout, a hash tag by which clients choose the node, and a
 * number. Kahuna's cursors are valid on every node, so its fingerprint is always 0.
 */
const CLUSTER_CURSOR = /^[^-{]+-(\{[^{}]+\})-(\d{1,20})$/;

export const clusterScan = sessionCommand({
  ...READS_KEYS,
  name: 'CLUSTERSCAN',
  since: '9.1.0',
  summary: 'Iterates over the keys of the whole cluster, or of one slot.',
  complexity: 'O(1) for every call. O(N) for a complete iteration over N keys.',
  flags: ['readonly'],
  categories: ['keyspace'],
  args: [
    text('cursor'),
    optional(after('MATCH', pattern())),
    optional(after('COUNT', integer('count'))),
    optional(after('TYPE', text('type'))),
    optional(after('SLOT', integer('slot'))),
  ],
  run: async (session, argv): Promise<Reply> => {
    const { slot, others } = takeSlotOption(argv);
    const position = readClusterCursor(textAt(argv, 1)) ?? { slot: slot ?? 0, cursor: 0n };
    if (slot !== null && position.slot !== slot) fail(CURSOR_OF_OTHER_SLOT);
    const { keys, next } = await readSlotPage(scanWith(session, others), position, slot ?? ALL_SLOTS.lastSlot);
    return [next === null ? '0' : `0-{${tagOfSlot(next.slot)}}-${next.cursor}`, keys.map(({ key }) => key)];
  },
});

/** SCAN checks the other options. */
function takeSlotOption(argv: readonly Buffer[]): { readonly slot: Slot | null; readonly others: readonly Buffer[] } {
  let slot: Slot | null = null;
  const others: Buffer[] = [];
  for (let at = 2; at < argv.length; at += 2) {
    if (upperAt(argv, at) !== 'SLOT' || at + 1 === argv.length) others.push(...argv.slice(at, at + 2));
    else slot = slot === null ? mustSlotAt(argv, at + 1) : fail(SLOT_OPTION_TWICE);
  }
  return { slot, others };
}

/** Null for the cursor with which an iteration begins. */
function readClusterCursor(cursor: string): SlotCursor | null {
  if (cursor === '0') return null;
  const [, tag = '', number = ''] = CLUSTER_CURSOR.exec(cursor) ?? fail(INVALID_CLUSTER_CURSOR);
  return BigInt(number) < 1n << 64n ? { slot: slotOfKey(tag), cursor: BigInt(number) } : fail(INVALID_CLUSTER_CURSOR);
}
