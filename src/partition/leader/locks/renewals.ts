/**
 * Decides which waiting requests stop the clocks of locks (evaluate/leases/lease-clocks.ts): all writes that can set a
 * time.
 *
 * A request that is refused waits no longer, so its lease would end after all. A renewal (commands/locks/renewals.ts)
 * is therefore not refused with BUSY, and the clock of one that gets TRYAGAIN, or is returned to its entry node, waits for
 * its repetition. A rival that is taken for a renewal gains nothing, because its clock stops only at its own arrival.
 */
import { decode } from '../../../base/schema.ts';
import type { Call } from '../../../commands/framework/call.ts';
import { keyNamespace } from '../../../commands/framework/key-indices.ts';
import { isByHolder } from '../../../commands/locks/keepalive.ts';
import { isLockKey, lockKeysOf } from '../../../commands/locks/lock-keys.ts';
import { EXAMINED_KEYS_MAX, type LeaseWrite, leaseWrites } from '../../../commands/locks/renewals.ts';
import { PIPELINE_STOPPED } from '../../../resp/errors.ts';
import { type ErrorReply, ReplyError } from '../../../resp/reply.ts';
import { Lock } from '../../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../../values/value.ts';
import { ReplicaDamaged } from '../../damage.ts';
import { type Need, WrongPartition } from '../../evaluate/evaluation-interrupts.ts';
import type { EvaluationView } from '../../evaluate/evaluation-view.ts';
import { callsOf, type Job } from '../../evaluate/job.ts';
import { commitSpec, prepareSpec } from '../../evaluate/steps/participant.ts';
import { lockSpec, noticeSpec } from '../../evaluate/steps/participant-reads.ts';
import { mustBeReadable, type Step } from '../../evaluate/steps/transaction-steps.ts';
import { ALL_PARTICIPANTS } from '../../records/key-locks.ts';
import type { KeyName } from '../../records/transaction-parts.ts';
import type { LeaderTime } from '../leader-time.ts';

const ASKS_TO_REPEAT = /^(TRYAGAIN|UNCERTAIN) /;
/** The disk is read without a pause, so the reads for one request end once this many have found no lock. */
const VAIN_READS_MAX = 16;

/** The locks to consider: all, only those in memory, or only those in memory that a new request could still renew. */
type Scope = 'any' | 'resident' | 'residentInTime';

type Found = Parameters<typeof isLockKey>[2];

export class Renewals {
  readonly #view: EvaluationView;
  readonly #time: Pick<LeaderTime, 'now'>;

  constructor(view: EvaluationView, time: Pick<LeaderTime, 'now'>) {
    this.#view = view;
    this.#time = time;
  }

  entered(job: Job): void {
    const isNotice = job.call?.command === noticeSpec;
    // Its requests must not seem younger for the time that it waits here.
    if (isNotice) job.firstRunMs ||= this.#time.now() - Math.floor(job.waitedMs);
    const isForTransaction = isNotice || job.call?.command === lockSpec;
    if (!(isForTransaction || mayRenew(job))) return;
    this.#view.leases.stop(job, this.#time.now(), isForTransaction || callsOf(job).some(isScript));
  }

  /** An evaluation of the job has ended with this need. */
  awaits(job: Job, need: Need): void {
    const { leases } = this.#view;
    // A script may renew any lock after this wait.
    if (need.kind === 'cold') return;
    // A blocked request may be waiting for this very lease to expire, so it must not keep the clock stopped.
    if (need.kind === 'change') leases.end(job);
    else if (need.kind === 'read' || need.kind === 'eviction') leases.narrow(job, () => lockedKeys(job));
    else if (need.name.namespace !== ALL_PARTICIPANTS.namespace)
      leases.narrow(job, () => [need.name.key, ...lockedKeys(job)]);
  }

  /** The job waits for an earlier request of its session, and not for the leader as a whole. */
  waitsBehind(job: Job): void {
    if (!job.isStep) this.#view.leases.narrow(job, () => []);
  }

  /** The job is about to be refused, whether or not it has waited. */
  refused(job: Job, error: ErrorReply): void {
    if (error !== PIPELINE_STOPPED && !ASKS_TO_REPEAT.test(error.text)) return;
    const { leases, participants } = this.#view;
    for (const { namespace, key } of this.#renewedBy(job, 'any')) {
      // Nobody can take the lock while one transaction holds its key, so a renewal may be repeated for that long.
      const holder = participants.locks.find(namespace, key)?.firstHolder ?? participants.locks.exclusiveHolder;
      const sinceMs = holder === null ? Number.POSITIVE_INFINITY : holder.sinceMs || holder.preparedMs;
      leases.awaitRepetition(job, key, this.#time.now(), sinceMs);
    }
  }

  /** True if the job goes before others. The leader is busy, so this does not read the disk. */
  isUrgent(job: Job): boolean {
    if (!mayRenew(job) || !this.isRenewal(job, 'resident')) return job.call !== null && isByHolder(job.call.command);
    // A lease that is past its expiry may still run because earlier writes have stopped its clock. A renewal that
    // arrives after the expiry must not overtake those writes, or it would revive the lease.
    return this.isRenewal(job, 'residentInTime');
  }

  left(job: Job): void {
    this.#view.leases.end(job);
  }

  /** It does not disturb an open evaluation. */
  isRenewal(job: Job, scope: Scope = 'any'): boolean {
    return this.#renewedBy(job, scope).next().done !== true;
  }

  /** The held locks that the job writes. */
  *#renewedBy(job: Job, scope: Scope): Generator<KeyName, void, undefined> {
    const view = this.#view;
    const nowMs = this.#time.now();
    let readsLeft = scope === 'any' ? VAIN_READS_MAX : 0;
    let count = 0;
    try {
      for (const { namespace: named, key, owner } of writesOf(job)) {
        if (++count > EXAMINED_KEYS_MAX) return;
        const namespace = named === LOCK_NAMESPACE ? named : view.ephemeral === undefined ? view.namespaceOf(named) : 0;
        const resident = view.residents.peek(namespace, key);
        const found = resident ?? (readsLeft > 0 ? view.stored.newest(namespace, key) : undefined);
        const endMs = found === undefined ? 0 : this.#leaseEndMs({ namespace, key, owner }, found);
        if (endMs === 0) readsLeft -= Number(resident === undefined);
        else if (
          endMs >
          (scope === 'residentInTime'
            ? view.leases.readForArrival(key, nowMs)
            : view.leases.readKey({ namespace, key }, nowMs))
        )
          yield { namespace, key };
      }
    } catch (thrown) {
      // The request cannot be evaluated here, so it renews nothing.
      if (!(thrown instanceof WrongPartition || thrown instanceof ReplicaDamaged || thrown instanceof ReplyError))
        throw thrown;
    }
  }

  /** The end of the last lease that the write could renew; 0 if there is none. */
  #leaseEndMs({ namespace, key, owner }: KeyName & LeaseWrite, found: Found): number {
    const { value, expiresAtMs } = found;
    if (value === undefined) return 0;
    if (value instanceof Lock)
      return owner === null ? value.grants.lastEndMs : (value.grants.of(owner)?.expiresAtMs ?? 0);
    // The holders are in pages that have not been read.
    if (namespace === LOCK_NAMESPACE) return Number.POSITIVE_INFINITY;
    return isLockKey(lockKeysOf(this.#view.encodingLimits), key, found) ? expiresAtMs : 0;
  }
}

function* writesOf(job: Job): Generator<KeyName & LeaseWrite, void, undefined> {
  for (const { namespace, key } of keysOfStep(job)) yield { namespace, key, owner: null };
  for (const { command, argv, database } of mayRenew(job) ? callsOf(job) : []) {
    const namespace = keyNamespace(command, database);
    for (const { key, owner } of leaseWrites(command, argv)) yield { namespace, key, owner };
  }
}

function mayRenew(job: Job): boolean {
  return job.mayTakeLock(false) && job.origin !== 'node';
}

function isScript({ command }: Call): boolean {
  return command.script !== null;
}

/** The keys that a step locks or writes for a cross-partition request. Throws ReplyError if it is malformed. */
function keysOfStep({ call }: Job): readonly KeyName[] {
  const payload = call?.argv[1];
  const read = <T>(step: Step<T>): T | undefined =>
    payload && call.command === step ? mustBeReadable((bytes) => decode(step.request, bytes), payload) : undefined;
  return read(lockSpec)?.keys ?? (read(prepareSpec) ?? read(commitSpec)?.intent)?.writes ?? [];
}

/** The job's evaluation has shown that it is readable. */
function lockedKeys(job: Job): readonly string[] {
  return keysOfStep(job).map(({ key }) => key);
}
