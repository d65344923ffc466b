/**
 * Internal commands of this node to one partition or to all; each partition answers as of its own time.
 *
 * By default, each call has the whole command timeout. So an operation of several rounds, such as acquiring a hold, ends
 * with an error only if one round makes no progress.
 */
import { EPHEMERAL_GROUP, type GroupId, type Timestamp } from '../../base/ids.ts';
import type { Clock } from '../../base/platform.ts';
import { encode, type Schema } from '../../base/schema.ts';
import type { Call } from '../../commands/framework/call.ts';
import { type KeyspaceCounts, NO_KEYS } from '../../commands/framework/keyspace-counts.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import type { ScriptKind } from '../../commands/framework/view.ts';
import { killSpec } from '../../commands/scripts/kill-spec.ts';
import { floorSpec } from '../../partition/evaluate/past/hold-specs.ts';
import { changesSpec, closeSpec, keysAtSpec, revisionsSpec } from '../../partition/evaluate/past/as-of-specs.ts';
import type { Step } from '../../partition/evaluate/steps/transaction-steps.ts';
import { KEYS_AT } from '../../partition/records/past/as-of-codec.ts';
import type { ChangesPage } from '../../partition/records/past/past-changes.ts';
import {
  CHANGES_PAGE,
  type ChangesSince,
  REVISION_VALUES,
  type Revisions,
  type RevisionValues,
} from '../../partition/records/past/past-changes-codec.ts';
import { NOT_BUSY } from '../../resp/errors.ts';
import { ErrorReply, type Reply } from '../../resp/reply.ts';
import { answerOf } from '../../txn/step-replies.ts';
import { EPHEMERAL_DATABASE } from '../../values/value.ts';
import { mustSucceed } from '../internal-replies.ts';
import { type Work, WriteMark } from '../work.ts';
import { joinKeyspaces, keyspaceOf, keyspaceSpec, timestampSpec } from '../metadata/internal-specs.ts';
import type { LiveTopology } from '../topology.ts';
import { decodedReply, UNREADABLE } from './decoded-reply.ts';
import type { RouteTable } from './route-table.ts';
import type { Router } from './router.ts';
import { highestSpec } from '../../partition/evaluate/steps/participant-reads.ts';

export interface GroupCallsHost {
  readonly clock: Clock;
  readonly commandTimeoutMs: () => number;
  readonly topology: Pick<LiveTopology, 'groups'>;
  readonly routes: Pick<RouteTable, 'ephemeral'>;
  readonly router: Pick<Router, 'submitToGroup'>;
}

export interface CallOptions {
  readonly database?: number;
  /** Monotonic ms; absent: the command timeout from now. */
  readonly deadlineMs?: number;
  readonly mark?: WriteMark;
  /** The partitions to ask; absent: all. */
  readonly groups?: readonly GroupId[] | undefined;
}

export class GroupCalls {
  readonly #host: GroupCallsHost;

  constructor(host: GroupCallsHost) {
    this.#host = host;
  }

  newDeadlineMs(): number {
    return this.#host.clock.monotonicMs() + this.#host.commandTimeoutMs();
  }

  /** Resolves with the answer, which may be an error reply. */
  call(group: GroupId, command: DataCommand, args: readonly Buffer[], options: CallOptions = {}): Promise<Reply> {
    const { database = 0, deadlineMs = this.newDeadlineMs(), mark = new WriteMark() } = options;
    const call = { command, argv: [Buffer.from(command.name), ...args], database };
    return askPartition(group, call, { protocol: 3, isNoTouch: true, deadlineMs, mark }, this.#host);
  }

  /** Resolves with the answers of all partitions. Rejects with ReplyError if one answers with an error. */
  async #each(command: DataCommand, args: readonly Buffer[], given: CallOptions = {}): Promise<readonly Reply[]> {
    const options = { deadlineMs: this.newDeadlineMs(), ...given };
    const all = this.#host.topology.groups;
    const groups = options.groups ?? all;
    const replies = await Promise.all(groups.map((group) => this.call(group, command, args, options)));
    for (const reply of replies) mustSucceed(reply);
    // The partition that was split off must answer, too.
    return options.groups === undefined && all !== this.#host.topology.groups
      ? this.#each(command, args, options)
      : replies;
  }

  /** SCRIPT KILL or FUNCTION KILL at every leader: OK if it kills a script anywhere, otherwise the reason why not. */
  async killScripts(kind: ScriptKind, deadlineMs: number): Promise<Reply> {
    const args = [Buffer.from(kind)];
    const replies = this.#host.topology.groups.map((group) => this.call(group, killSpec, args, { deadlineMs }));
    // A request would start the ephemeral class if it is not running.
    if (this.#host.routes.ephemeral.leader !== 0)
      replies.push(this.call(EPHEMERAL_GROUP, killSpec, args, { deadlineMs, database: EPHEMERAL_DATABASE }));
    return mostTelling(await Promise.all(replies));
  }

  async keyspaceCounts(options: CallOptions): Promise<KeyspaceCounts> {
    const counts = (await this.#each(keyspaceSpec, [], options)).map(keyspaceOf);
    return counts.reduce(joinKeyspaces, NO_KEYS);
  }

  /**
   * Later requests must get a later timestamp everywhere, so partitions whose time is behind advance to this one,
   * durably.
   */
  async timestamp(onChosen?: () => void): Promise<Timestamp> {
    const at = await this.latestTimestamp();
    onChosen?.();
    await this.pass(at);
    return at;
  }

  /** Resolves when no partition will commit anything at or below the timestamp. */
  async pass(at: Timestamp): Promise<void> {
    await this.#each(keysAtSpec, [encode(KEYS_AT, { at, keys: [] })]);
  }

  /** See closeSpec. */
  async close(group: GroupId, at: Timestamp): Promise<Timestamp> {
    return Number(mustSucceed(await this.call(group, closeSpec, [encode(closeSpec.request, at)])));
  }

  /** The answer to a step, which has the layout `answer`. Rejects with ReplyError. */
  async step<T, Answer>(group: GroupId, step: Step<T>, request: NoInfer<T>, answer: Schema<Answer>): Promise<Answer> {
    return answerOf(answer, await this.call(group, step, [encode(step.request, request)]), UNREADABLE);
  }

  changes(group: GroupId, since: ChangesSince): Promise<ChangesPage> {
    return this.step(group, changesSpec, since, CHANGES_PAGE);
  }

  revisions(group: GroupId, wanted: Revisions): Promise<RevisionValues> {
    return this.step(group, revisionsSpec, wanted, REVISION_VALUES);
  }

  async latestTimestamp(): Promise<Timestamp> {
    return Math.max(...(await this.#each(timestampSpec, [])).map(Number));
  }

  async highestTimestamp(): Promise<Timestamp> {
    return Math.max(...(await this.#each(highestSpec, [Buffer.alloc(0)])).map(Number));
  }

  async historyFloor(): Promise<Timestamp> {
    return Math.max(...(await this.#each(floorSpec, [])).map(Number));
  }
}

/** Sends a call to one partition, in the order of the session that has the mark. */
export function askPartition(
  group: GroupId,
  call: Call,
  { protocol, isNoTouch, deadlineMs, mark }: Pick<Work, 'protocol' | 'isNoTouch' | 'deadlineMs' | 'mark'>,
  { router }: Pick<GroupCallsHost, 'router'>,
): Promise<Reply> {
  return new Promise((resolve) => {
    const complete = (reply: Reply): void => resolve(decodedReply(reply));
    const work: Work = { call, transaction: null, isPart: true, protocol, isNoTouch, deadlineMs, mark, complete };
    router.submitToGroup(group, work);
  });
}

/** The most informative of several replies to SCRIPT KILL: a script was killed, or else one cannot be killed. */
export function mostTelling(replies: readonly Reply[]): Reply {
  const isNotBusy = (reply: Reply): boolean => reply instanceof ErrorReply && reply.text === NOT_BUSY.text;
  const told = replies.filter((reply) => !isNotBusy(reply));
  return told.find((reply) => !(reply instanceof ErrorReply)) ?? told[0] ?? NOT_BUSY;
}
