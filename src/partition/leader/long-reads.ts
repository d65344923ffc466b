/**
 * Reads that take long: they are evaluated on copies of their collections (evaluate/frozen-view.ts), while other
 * requests of the partition go on. An answer shows the moment at which the copies were made.
 */
import { Args } from '../../commands/args.ts';
import type { InSteps } from '../../base/in-steps.ts';
import { keyIndices, keySpace, keyUse } from '../../commands/key-indices.ts';
import { Unfinished } from '../../commands/steps.ts';
import { ReplyBuffer } from '../../resp/encode.ts';
import { EncodedReply, type Protocol, type Reply, ReplyError } from '../../resp/reply.ts';
import { LargeCollection } from '../../values/collections/large.ts';
import { ElementsNotResident, RequestAborted } from '../evaluate/evaluation-ends.ts';
import type { EvaluationView } from '../evaluate/evaluation-view.ts';
import { FrozenView } from '../evaluate/frozen-view.ts';
import type { Job, JobCall } from '../evaluate/job.ts';
import type { ResidentKey } from '../evaluate/resident.ts';
import type { Asides } from './asides.ts';
import { isStep } from './job-answers.ts';
import type { Loads } from './loads.ts';
import type { TenureHost } from './tenure-host.ts';
import type { Tenure } from './tenure.ts';

/** Items of an answer that are encoded between two places at which the work may pause. */
const ITEMS_PER_STEP = 500;
/** A shorter answer is encoded by its session, in a few ms at most. */
const LONG_COUNT = 5_000;

export class LongReads {
  readonly #host: TenureHost;
  readonly #tenure: Tenure;
  readonly #loads: Loads;
  readonly #asides: Asides;
  /** They need more than their collections. */
  readonly #unfit = new WeakSet<Job>();

  constructor(host: TenureHost, tenure: Tenure, { loads, asides }: { readonly loads: Loads; readonly asides: Asides }) {
    this.#host = host;
    this.#tenure = tenure;
    this.#loads = loads;
    this.#asides = asides;
  }

  /** True if the job, whose evaluation takes long, is evaluated again here. */
  takes(job: Job): boolean {
    const { call } = job;
    if (call === null || this.#unfit.has(job) || isStep(job)) return false;
    if (!call.command.flags.includes('readonly') || call.command.flags.includes('blocking')) return false;
    const large = largeOf(this.#tenure, call);
    if (!large.some(({ isWhole }) => isWhole)) return false;
    const partial = large.find(({ isWhole }) => !isWhole);
    if (partial === undefined) {
      this.#loads.hold(job);
      this.#asides.add(this.#read(job, call));
    } else this.#loads.load(job, new ElementsNotResident(partial.resident));
    return true;
  }

  *#read(job: Job, call: JobCall): InSteps<void> {
    const view = freeze(this.#tenure, job, (present) => new FrozenView(present, call, job.protocol));
    let reply: Reply | undefined;
    if (view !== null) {
      yield;
      try {
        reply = yield* encoded(yield* evaluated(view, call), job.protocol);
      } catch {
        // A usual evaluation tells what is wrong.
      }
    }
    if (!this.#loads.isLoading(job)) return;
    if (view === null || reply === undefined) {
      this.#unfit.add(job);
      this.#loads.resume(job);
      return;
    }
    const { clock, commandTimeoutMs, keyspaceStats } = this.#host;
    keyspaceStats.hits += view.hits;
    keyspaceStats.misses += view.misses;
    job.deadlineMs = Math.max(job.deadlineMs, clock.monotonicMs() + commandTimeoutMs);
    this.#tenure.finish(job);
    this.#tenure.answerRead(job, reply);
  }
}

/** Large collections that the call reads and that are in memory, all or in part. */
export function largeOf(
  { view }: Tenure,
  { command, argv, database }: JobCall,
): readonly { readonly resident: ResidentKey; readonly isWhole: boolean }[] {
  const space = keySpace(command, view.spaceOf(database));
  return keyIndices(command, argv).flatMap((at, i) => {
    if (keyUse(command, argv, i).includes('OW')) return [];
    const resident = view.residents.get(space, argv[at]?.toString('latin1') ?? '');
    const value = resident?.value;
    return resident !== undefined && value instanceof LargeCollection ? [{ resident, isWhole: value.isWhole }] : [];
  });
}

/** A view for the job's command that `make` makes of the present one; null if the keys cannot be read now. */
export function freeze<T extends FrozenView>(tenure: Tenure, job: Job, make: (view: EvaluationView) => T): T | null {
  const { view } = tenure;
  tenure.beginAside();
  view.isNoTouch = job.isNoTouch;
  try {
    const frozen = make(view);
    job.observedIndex = view.observedIndex;
    // The read has deleted keys that had expired.
    if (view.hasChanged) tenure.keepChanges();
    return frozen;
  } catch {
    // A key has left memory, or is locked: a usual evaluation waits for it.
  }
  view.undoAll();
  return null;
}

/** Runs the command on its copies. */
export function* evaluated(view: FrozenView, call: JobCall): InSteps<Reply> {
  view.countsLookups = call.command.countsLookups;
  try {
    return call.command.run(view, new Args().reset(call.argv, view.space));
  } catch (thrown) {
    if (thrown instanceof ReplyError || thrown instanceof RequestAborted) return thrown.reply;
    if (!(thrown instanceof Unfinished)) throw thrown;
    yield;
    return yield* thrown.steps;
  }
}

/** A long list is encoded here, since its session would do that at once. */
export function* encoded(reply: Reply, protocol: Protocol): InSteps<Reply> {
  if (!Array.isArray(reply) || reply.length < LONG_COUNT) return reply;
  const items = reply as readonly Reply[];
  const buffer = new ReplyBuffer();
  buffer.write(new EncodedReply(Buffer.from(`*${items.length}\r\n`)), protocol);
  for (const [i, item] of items.entries()) {
    buffer.write(item, protocol);
    if (i % ITEMS_PER_STEP === 0) yield;
  }
  return new EncodedReply(buffer.takeBuffer());
}
