/** Sends the steps of coordinators to the leaders of partitions, through the router. */
import { assert } from '../../../base/assert.ts';
import type { GroupId } from '../../../base/ids.ts';
import type { Clock } from '../../../base/platform.ts';
import { encode } from '../../../base/schema.ts';
import type { Call } from '../../../commands/framework/call.ts';
import type { DataCommand } from '../../../commands/framework/spec.ts';
import { type Step, stepCall } from '../../../partition/evaluate/steps/transaction-steps.ts';
import { EncodedReply, type Reply } from '../../../resp/reply.ts';
import type { Leaders, PartitionStep, Request, StepOptions } from '../../../txn/host.ts';
import { type Work, WriteMark } from '../../work.ts';
import { decodedReply, UNREADABLE } from '../decoded-reply.ts';
import type { Router } from '../router.ts';

const BULK = 0x24;
const CR = 0x0d;

export interface LeaderStepsHost extends Pick<Leaders, 'readEach'> {
  readonly clock: Clock;
  readonly commandTimeoutMs: () => number;
  readonly router: Pick<Router, 'submitToGroup' | 'cancel'>;
}

export class LeaderSteps implements Leaders {
  readonly readEach: Leaders['readEach'];
  readonly #host: LeaderStepsHost;

  constructor(host: LeaderStepsHost) {
    this.readEach = host.readEach;
    this.#host = host;
  }

  newMark(): WriteMark {
    return new WriteMark();
  }

  await<T>(
    group: GroupId,
    step: Step<T>,
    request: T,
    options: StepOptions,
    complete: (reply: Reply) => void,
  ): () => void {
    const work = this.#submitStep(step, { group, payload: encode(step.request, request) }, options, complete);
    return () => {
      this.#host.router.cancel(work);
    };
  }

  runIn(group: GroupId, calls: readonly Call[], { protocol, isNoTouch, mark }: Request): Promise<Reply> {
    const own = this.newMark();
    own.client = mark.client;
    const [call = null] = calls;
    return new Promise((resolve) => {
      this.#host.router.submitToGroup(group, {
        ...(calls.length === 1
          ? { call, transaction: null, isUnblocked: true }
          : { call: null, transaction: { calls, watched: [] } }),
        isPart: true,
        protocol,
        isNoTouch,
        deadlineMs: this.#host.clock.monotonicMs() + this.#host.commandTimeoutMs(),
        mark: own,
        complete(reply) {
          if (own.index > 0) mark.wrote(own.group, own.index);
          resolve(decodedReply(reply));
        },
      });
    });
  }

  step<T>(group: GroupId, step: Step<T>, request: T, options: StepOptions): Promise<Reply> {
    const payload = encode(step.request, request);
    return new Promise<Reply>((resolve) => {
      this.#submitStep(step, { group, payload }, options, resolve);
    });
  }

  /** Sends the read of one partition as a request of its own. */
  readAlone(command: DataCommand, part: PartitionStep, deadlineMs: number, complete: (reply: Reply) => void): void {
    this.#submitStep(command, part, { deadlineMs, mark: this.newMark() }, complete);
  }

  #submitStep(
    command: DataCommand,
    { group, payload }: PartitionStep,
    { deadlineMs, mark, sinceMs }: StepOptions,
    complete: (reply: Reply) => void,
  ): Work {
    assert(mark instanceof WriteMark, 'marks come from sessions and from here');
    const work: Work = {
      call: stepCall(command, payload),
      transaction: null,
      isPart: true,
      protocol: 3,
      isNoTouch: false,
      deadlineMs,
      mark,
      complete: (reply) => {
        complete(reply instanceof EncodedReply ? decodedStep(reply) : reply);
      },
      ...(sinceMs === undefined ? {} : { sinceMs }),
    };
    this.#host.router.submitToGroup(group, work);
    return work;
  }
}

/** Decodes the answer to a step. It is nearly always bytes, which are returned without a copy. */
function decodedStep(reply: EncodedReply): Reply {
  const { bytes } = reply;
  const end = bytes[0] === BULK ? bytes.indexOf(CR) : -1;
  if (end === -1) return decodedReply(reply);
  let length = 0;
  for (let at = 1; at < end; at++) length = length * 10 + (bytes[at] ?? 0) - 0x30;
  return bytes.length === end + 2 + length + 2 ? bytes.subarray(end + 2, end + 2 + length) : UNREADABLE;
}
