/**
 * How a request waits for keys of several partitions: in the queue of each, at the leaders
 * (partition/evaluate/steps/reservations.ts).
 *
 * The first partition that has something for the request wakes it with a reservation. The request then leaves the queues of
 * the other partitions, and takes an element with an ordinary request to that partition, which is applied
 * exactly once. If something intervened, it returns to its positions in the queues. A request that needs more than one
 * of its keys (BLMOVE, KAHUNA.LOCK MACQUIRE) is instead evaluated again in full, and keeps its reservation until then.
 *
 * First come, first served: the position in a queue is determined by the start time of the request, so the queues of
 * all partitions have the same order, and a new leader has it too. No request holds a reservation while it waits for a lock,
 * so no cycle can form.
 */
import { assert, mustExist } from '../base/assert.ts';
import type { GroupId } from '../base/ids.ts';
import { encode } from '../base/schema.ts';
import type { Call } from '../commands/framework/call.ts';
import { keyIndices } from '../commands/framework/key-indices.ts';
import { releaseSpec } from '../partition/evaluate/steps/participant-reads.ts';
import { awaitSpec, findSpec } from '../partition/evaluate/steps/reservations.ts';
import { stepCall } from '../partition/evaluate/steps/transaction-steps.ts';
import { KEY_NAMES, TRANSACTION_IDS } from '../partition/records/transaction-messages.ts';
import type { KeyCheck, KeyName } from '../partition/records/transaction-parts.ts';
import { tryAgain, UNBLOCKED } from '../resp/errors.ts';
import { isWrongPartition } from '../resp/wrong-partition.ts';
import { ErrorReply, itemsOf, NULL_ARRAY, NullArray, type Reply } from '../resp/reply.ts';
import type { CollectionType } from '../values/collections/types.ts';
import type { Attempt } from './commit/attempt.ts';
import { isSameName, keysByGroup } from './keys.ts';
import type { EndOfWait, Request, TransactionHost } from './host.ts';

/** What a request waits for. */
export interface Awaited {
  /** The keys, with the versions at which they had nothing for the request. */
  readonly keys: readonly KeyCheck[];
  /** Null: any change of a key may end the wait. */
  readonly type: CollectionType | null;
  /** See AwaitRequest. */
  readonly consumerGroup: string;
}

export interface Waiting extends Awaited {
  /** Monotonic ms at which the request began. */
  readonly sinceMs: number;
  /** An attempt that has not begun; it gets the reservation. */
  readonly attempt: Attempt;
}

/** The answer, or the attempt with which the request is to be evaluated again; null: with a new one. */
export type EndOfWaiting = { readonly reply: Reply } | { readonly reservation: Attempt | null };

type EndOfQueuing = Reserved | EndOfWait | ErrorReply;

interface Reserved {
  readonly group: GroupId;
  readonly key: KeyCheck;
}

/** Waits until the request can be answered or evaluated again. */
export async function waitForReservation(
  host: TransactionHost,
  request: Request,
  waiting: Waiting,
): Promise<EndOfWaiting> {
  const call = mustExist(request.call, 'only a single command waits');
  const takes = !call.command.flags.includes('readonly');
  const { attempt } = waiting;
  let { keys } = waiting;
  for (;;) {
    const end = await nextReservation(host, request, { ...waiting, keys, takes });
    if (end === 'gone') return { reply: null };
    if (end === 'error') return { reply: UNBLOCKED };
    if (end === 'timeout') return { reply: NULL_ARRAY };
    // The key's partition was split or merged.
    if (end instanceof ErrorReply && isWrongPartition(end)) continue;
    if (end instanceof ErrorReply) return { reply: end };
    const { group, key } = end;
    if (!takes) return { reservation: null };
    const alone = aboutOne(call, key);
    if (alone === null) {
      attempt.participant(group).isLocked = true;
      return { reservation: attempt };
    }
    const release = stepCall(releaseSpec, encode(TRANSACTION_IDS, [attempt.id]));
    const replies = await host.leaders.runIn(group, [alone, release], request);
    const reply = Array.isArray(replies) ? ((replies as readonly Reply[])[0] ?? null) : replies;
    if (isWrongPartition(reply)) continue;
    if (!isNothing(reply)) return { reply };
    keys = keys.map((one) => (isSameName(one, key) ? key : one));
  }
}

/**
 * Pops from the first non-empty key, in its partition, or waits for a reservation. An earlier key may receive an element
 * between the check of the keys and the pop.
 */
export async function takeFromFirst(host: TransactionHost, request: Request, waiting: Waiting): Promise<Reply> {
  const call = mustExist(request.call, 'only a single command waits');
  for (;;) {
    const first = await findFirst(host, request, waiting.keys);
    if (first instanceof ErrorReply && isWrongPartition(first)) continue;
    if (first instanceof ErrorReply) return first;
    if (first === null) {
      const end = await waitForReservation(host, request, waiting);
      assert('reply' in end, 'a pop from one key is not evaluated again');
      return end.reply;
    }
    const alone = mustExist(aboutOne(call, first), 'the command needs one key');
    const reply = await host.leaders.runIn(host.partitions.groupOf(first.key), [alone], request);
    if (!isNothing(reply) && !isWrongPartition(reply)) return reply;
    if (host.clock.monotonicMs() >= request.deadlineMs) return tryAgain('others took from its keys before it');
  }
}

/** The first key that exists; null if none does. */
async function findFirst(
  host: TransactionHost,
  { deadlineMs: lastMs }: Request,
  keys: readonly KeyName[],
): Promise<KeyName | ErrorReply | null> {
  const groups = [...keysByGroup(keys, host.partitions)];
  const parts = groups.map(([group, own]) => ({ group, payload: encode(KEY_NAMES, own) }));
  const deadlineMs = Math.min(lastMs, host.clock.monotonicMs() + host.commandTimeoutMs);
  const found = new Set<KeyName | undefined>();
  const errors: ErrorReply[] = [];
  await host.leaders.readEach(findSpec, parts, deadlineMs, (position, reply) => {
    if (reply instanceof ErrorReply) errors.push(reply);
    else found.add(groups[position]?.[1][Number(reply)]);
  });
  return errors[0] ?? keys.find((key) => found.has(key)) ?? null;
}

/** Waits in the queues of all partitions until one gives a reservation, or the wait ends. */
function nextReservation(
  host: TransactionHost,
  request: Request,
  { keys, type, consumerGroup, sinceMs, attempt, takes }: Waiting & { readonly takes: boolean },
): Promise<EndOfQueuing> {
  const { call } = request;
  const waitMs = call?.command.waitMsOf?.(call.argv) ?? 0;
  const { id, mark } = attempt;
  const { deadlineMs } = request;
  return new Promise((resolve) => {
    const withdrawals = new Map<GroupId, () => void>();
    let hasEnded = false;
    const isOver = (): boolean => hasEnded;
    const end = (how: EndOfQueuing, from: GroupId = 0): void => {
      if (hasEnded) return;
      hasEnded = true;
      host.clients.waitsNoMore(request);
      for (const [group, withdraw] of withdrawals) {
        if (group === from) continue;
        withdraw();
        // It may have received a reservation there meanwhile. The mark makes this step arrive last.
        if (takes) {
          const laterMs = host.clock.monotonicMs() + host.commandTimeoutMs;
          void host.leaders.step(group, releaseSpec, [id], { deadlineMs: laterMs, mark });
        }
      }
      resolve(how);
    };
    for (const [group, own] of keysByGroup(keys, host.partitions)) {
      const wait = { id, takes, type, consumerGroup, waitMs, keys: own };
      const withdraw = host.leaders.await(group, awaitSpec, wait, { deadlineMs, mark, sinceMs }, (reply) => {
        if (reply === null) end('timeout', group);
        else if (reply instanceof ErrorReply) end(reply, group);
        else end({ group, key: reservedKey(reply, own) }, group);
      });
      if (isOver()) return;
      withdrawals.set(group, withdraw);
    }
    host.clients.waits(request, end);
  });
}

function reservedKey(reply: Reply, keys: readonly KeyCheck[]): KeyCheck {
  const [at, version] = itemsOf(reply);
  const { namespace, key } = mustExist(keys[Number(at)], 'a leader reserves a key that was named');
  return { namespace, key, version: Number(version) };
}

/** The same command for this key alone; null if it needs all its keys. */
function aboutOne({ command, argv, database }: Call, { key }: KeyName): Call | null {
  if (command.aboutOne === null) return null;
  const at = keyIndices(command, argv).find((i) => argv[i]?.toString('latin1') === key);
  return { command, argv: command.aboutOne(argv, mustExist(at, 'the request names the key')), database };
}

function isNothing(reply: Reply): boolean {
  return reply === null || reply instanceof NullArray;
}
