/**
 * Commands without keys that concern every partition: sends them to all partitions and joins the answers.
 *
 * With one partition they are ordinary requests and exact. With several, each partition answers as of its own time, as
 * docs/reference/commands.md says. Changes of whole databases are distributed transactions, and so is EXEC with any of
 * these commands.
 */
import type { GroupId, Slot } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import type { AllKeys } from '../../commands/framework/spec.ts';
import { cursorAtSlot, slotOfCursor } from '../../partition/records/scanner.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import type { PartitionDescription } from '../status.ts';
import type { Call, Work } from '../work.ts';
import type { LiveTopology } from '../topology.ts';
import { decodedReply } from './decoded-reply.ts';

/** True for a read that every partition must answer. */
export function isAboutAllKeys({ call }: Pick<Work, 'call'>): boolean {
  return call?.command.allKeys?.kind === 'joined';
}

/** True for a change of whole databases. */
export function changesDatabases({ call }: Pick<Work, 'call'>): boolean {
  return call?.command.allKeys?.kind === 'changed';
}

export interface FanOutHost {
  readonly topology: Pick<LiveTopology, 'groups' | 'groupOfSlot'>;
  readonly random: Random;
  readonly router: { submitToGroup(group: GroupId, work: Work): void };
  readonly transactions: {
    /** Flushes or swaps databases atomically in all partitions. */
    changeAllPartitions(work: Work): void;
    /** Runs EXEC with a command about all keys. */
    submitOverAll(work: Work): void;
  };
}

/** The answer to a command about all keys that covers no partition; undefined for other commands. */
export function answerOfNoKeys({ command: { allKeys } }: Call, random: Random): Reply | undefined {
  if (allKeys?.kind === 'joined') return allKeys.join([], random);
  return allKeys?.kind === 'paged' && allKeys.isPerMaster === true ? ['0', []] : undefined;
}

/** For a command without keys: a slot of the partition that answers it; null if all do. */
export function slotWithoutKeys(call: Pick<Call, 'command' | 'argv'>): Slot | null {
  const { allKeys } = call.command;
  if (allKeys === null) return 0;
  return allKeys.kind === 'paged' ? Math.min(16_383, slotOfCursor(cursorOf(call, allKeys.cursorAt))) : null;
}

/**
 * Handles work that concerns all partitions; false if it is ordinary work. Called only if there are several partitions.
 */
export function fanOut(work: Work, host: FanOutHost): boolean {
  const { call } = work;
  if (call === null) return fanOutTransaction(work, host);
  const { allKeys } = call.command;
  if (allKeys === null) return false;
  const partitions = work.partitions ?? null;
  if (allKeys.kind === 'changed') host.transactions.changeAllPartitions(work);
  else if (allKeys.kind === 'joined') askAll(work, allKeys, host);
  else if (allKeys.isPerMaster === true && partitions !== null) scanWithin(work, call, { partitions, host });
  else host.router.submitToGroup(host.topology.groupOfSlot(slotWithoutKeys(call) ?? 0), work);
  return true;
}

function askAll(work: Work, { join }: Extract<AllKeys, { kind: 'joined' }>, host: FanOutHost): void {
  const { topology, router } = host;
  const present = topology.groups;
  const groups = work.partitions?.map(({ firstSlot }) => topology.groupOfSlot(firstSlot));
  const asked = present.filter((group) => groups?.includes(group) ?? true);
  const replies: Reply[] = [];
  let left = asked.length;
  if (left === 0) work.complete(join([], host.random));
  asked.forEach((group, i) => {
    router.submitToGroup(group, {
      call: work.call,
      transaction: null,
      isPart: true,
      protocol: work.protocol,
      isNoTouch: work.isNoTouch,
      deadlineMs: work.deadlineMs,
      mark: work.mark,
      complete(reply) {
        replies[i] = decodedReply(reply);
        left--;
        if (left > 0) return;
        // The answer of a partition may lack the keys that it has given up, and two that were merged may return the
        // same key.
        if (present !== topology.groups && (groups?.some((one) => !topology.groups.includes(one)) ?? true))
          fanOut(work, host);
        else work.complete(replies.find((one) => one instanceof ErrorReply) ?? join(replies, host.random));
      },
    });
  });
}

/** SCAN over some of the partitions: a cursor in another partition continues in the next of these. */
function scanWithin(
  work: Work,
  call: Call,
  { partitions, host }: { readonly partitions: readonly PartitionDescription[]; readonly host: FanOutHost },
): void {
  const within = (cursor: bigint): bigint | null => {
    const slot = slotOfCursor(cursor);
    const next = partitions.find(({ lastSlot }) => slot <= lastSlot);
    if (next === undefined) return null;
    return slot < next.firstSlot ? cursorAtSlot(next.firstSlot) : cursor;
  };
  const word = call.argv[1]?.toString('latin1') ?? '';
  // A malformed cursor must stay as it is, so that the command itself refuses it.
  const isNumber = /^\d{1,19}$/.test(word);
  const asked = isNumber ? BigInt(word) : 0n;
  const start = within(asked);
  if (start === null) {
    work.complete(['0', []]);
    return;
  }
  const argv =
    start === asked || !isNumber
      ? call.argv
      : call.argv.map((word, i) => (i === 1 ? Buffer.from(String(start)) : word));
  host.router.submitToGroup(host.topology.groupOfSlot(slotOfCursor(start)), {
    call: { command: call.command, database: call.database, argv },
    transaction: null,
    protocol: work.protocol,
    isNoTouch: work.isNoTouch,
    deadlineMs: work.deadlineMs,
    mark: work.mark,
    complete(reply) {
      const page = decodedReply(reply);
      if (!Array.isArray(page)) {
        work.complete(page);
        return;
      }
      const [next, keys] = page as unknown as readonly [Buffer | string, readonly Reply[]];
      const cursor = next.toString();
      work.complete([cursor === '0' ? cursor : String(within(BigInt(cursor)) ?? 0n), keys]);
    },
  });
}

function fanOutTransaction(work: Work, host: FanOutHost): boolean {
  if (work.transaction?.calls.some(({ command }) => command.allKeys !== null) !== true) return false;
  host.transactions.submitOverAll(work);
  return true;
}

function cursorOf({ argv }: Pick<Call, 'argv'>, at: number): bigint {
  const text = argv[at]?.toString('latin1') ?? '';
  // The command itself refuses a malformed cursor, in any partition.
  return /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
}
