/**
 * One page of SCAN, or of a command like it, in a cluster with several partitions.
 *
 * The partition that the cursor points into answers first. If it has no further keys and the page is not full, the next
 * one is asked, as if the client had sent the cursor. So a small database comes back in one call, as in Redis.
 */
import type { Call } from '../../commands/framework/call.ts';
import { SCAN_COUNT_DEFAULT } from '../../commands/keys/scans.ts';
import { cursorAtSlot, slotOfCursor, slotToAsk } from '../../partition/records/scanner.ts';
import type { Reply } from '../../resp/reply.ts';
import type { PartitionDescription } from '../status.ts';
import type { LiveTopology } from '../topology.ts';
import type { Work } from '../work.ts';
import { askPartition, type GroupCallsHost } from './group-calls.ts';

/** Each partition takes a round trip, so a page ends after this many. */
const PARTITIONS_PER_PAGE_MAX = 64;

interface PagesHost extends Pick<GroupCallsHost, 'router'> {
  readonly topology: Pick<LiveTopology, 'groupOfSlot'>;
}

interface PageRequest {
  readonly work: Work;
  readonly call: Call;
  readonly cursorAt: number;
  /** The partitions to scan, in order of their slots; null: all. */
  readonly partitions: readonly PartitionDescription[] | null;
}

export async function readScanPage(request: PageRequest, host: PagesHost): Promise<Reply> {
  const { call, cursorAt, partitions } = request;
  const given = cursorOf(call, cursorAt);
  let cursor = within(given ?? 0n, partitions);
  if (cursor === null) return ['0', []];
  // A malformed cursor must stay as it is, so that the command itself refuses it.
  let argv = given === null || given === cursor ? call.argv : call.argv.with(cursorAt, Buffer.from(String(cursor)));
  let keys: readonly Reply[] = [];
  for (let askedCount = 1; ; askedCount++) {
    const group = host.topology.groupOfSlot(slotToAsk(cursor));
    const part = { command: call.command, database: call.database, argv };
    const reply = await askPartition(group, part, request.work, host);
    // If a later partition fails, the client keeps its progress, and meets the error with its next call.
    if (!isPage(reply)) return askedCount === 1 ? reply : [String(cursor), keys];
    keys = keys.concat(reply[1]);
    const next = BigInt(reply[0].toString());
    cursor = next === 0n ? null : within(next, partitions);
    if (cursor === null) return ['0', keys];
    const { count, others } = optionsOf(call.argv.slice(cursorAt + 1));
    const hasMore = host.topology.groupOfSlot(slotToAsk(cursor)) === group;
    if (hasMore || keys.length >= count || askedCount === PARTITIONS_PER_PAGE_MAX) return [String(cursor), keys];
    const words = [cursor, 'COUNT', count - keys.length].map((word) => Buffer.from(String(word)));
    argv = [...call.argv.slice(0, cursorAt), ...words, ...others];
  }
}

/** Null if the cursor is not a plain number. */
export function cursorOf({ argv }: Pick<Call, 'argv'>, at: number): bigint | null {
  const text = argv[at]?.toString('latin1') ?? '';
  return /^\d{1,20}$/.test(text) && BigInt(text) < 1n << 64n ? BigInt(text) : null;
}

/** A cursor in another partition continues in the next of these; null if there is none. */
function within(cursor: bigint, partitions: PageRequest['partitions']): bigint | null {
  if (partitions === null) return cursor;
  const slot = slotOfCursor(cursor);
  const next = partitions.find(({ lastSlot }) => slot <= lastSlot);
  if (next === undefined) return null;
  return slot < next.firstSlot ? cursorAtSlot(next.firstSlot) : cursor;
}

function isPage(reply: Reply): reply is readonly [next: Buffer | string, keys: readonly Reply[]] {
  return Array.isArray(reply);
}

/** Separates COUNT from the other options. A partition has accepted them, so they are well formed. */
function optionsOf(words: readonly Buffer[]): { readonly count: number; readonly others: readonly Buffer[] } {
  let count = SCAN_COUNT_DEFAULT;
  const others: Buffer[] = [];
  for (let at = 0; at < words.length; at += 2) {
    if (words[at]?.toString('latin1').toUpperCase() !== 'COUNT') others.push(...words.slice(at, at + 2));
    else count = Math.min(Number(words[at + 1]?.toString('latin1')), Number.MAX_SAFE_INTEGER);
  }
  return { count, others };
}
