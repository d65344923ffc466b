/**
 * Commands without keys that concern every partition: sends them to all partitions and joins the answers.
 *
 * With one partition they are ordinary requests and exact. With several, each partition answers as of its own time, as
 * docs/reference/commands.md says. Changes of whole databases are distributed transactions, and so is EXEC with any of
 * these commands.
 */
import type { GroupId, Slot } from '../../base/ids.ts';
import type { Random } from '../../base/platform.ts';
import type { Call } from '../../commands/framework/call.ts';
import type { AllKeys } from '../../commands/framework/spec.ts';
import { slotToAsk } from '../../partition/records/scanner.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import type { Work } from '../work.ts';
import type { LiveTopology } from '../topology.ts';
import { askPartition } from './group-calls.ts';
import { cursorOf, readScanPage } from './scan-pages.ts';

type Join = Extract<AllKeys, { kind: 'joined' }>['join'];

export interface FanOutHost {
  readonly topology: Pick<LiveTopology, 'groups' | 'groupOfSlot'>;
  readonly random: Random;
  readonly router: { submitToGroup(group: GroupId, work: Work): void };
  readonly transactions: {
    /** Runs work atomically in all partitions. */
    submit(work: Work): void;
    /** Runs work after the earlier requests of its session, and before the later ones. */
    runInOrder(work: Work, run: () => Promise<Reply>): void;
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
  return allKeys.kind === 'paged' ? slotToAsk(cursorOf(call, allKeys.cursorAt) ?? 0n) : null;
}

/**
 * Handles work that concerns all partitions; false if it is ordinary work. Called only if there are several partitions.
 */
export function fanOut(work: Work, host: FanOutHost): boolean {
  const { call } = work;
  if (call === null) return fanOutTransaction(work, host);
  const { allKeys } = call.command;
  if (allKeys === null) return false;
  if (allKeys.kind === 'changed') host.transactions.submit(work);
  else if (allKeys.kind === 'joined') host.transactions.runInOrder(work, () => askAll(work, call, allKeys.join, host));
  else {
    const partitions = allKeys.isPerMaster === true ? (work.partitions ?? null) : null;
    host.transactions.runInOrder(work, () =>
      readScanPage({ work, call, cursorAt: allKeys.cursorAt, partitions }, host),
    );
  }
  return true;
}

async function askAll(work: Work, call: Call, join: Join, host: FanOutHost): Promise<Reply> {
  const { topology } = host;
  const present = topology.groups;
  const groups = work.partitions?.map(({ firstSlot }) => topology.groupOfSlot(firstSlot));
  const asked = present.filter((group) => groups?.includes(group) ?? true);
  const replies = await Promise.all(asked.map((group) => askPartition(group, call, work, host)));
  // The answer of a partition may lack the keys that it has given up, and two that were merged may return the same key.
  if (present !== topology.groups && (groups?.some((one) => !topology.groups.includes(one)) ?? true))
    return askAll(work, call, join, host);
  return replies.find((one) => one instanceof ErrorReply) ?? join(replies, host.random);
}

function fanOutTransaction(work: Work, host: FanOutHost): boolean {
  if (work.transaction?.calls.some(({ command }) => command.allKeys !== null) !== true) return false;
  host.transactions.submit(work);
  return true;
}
