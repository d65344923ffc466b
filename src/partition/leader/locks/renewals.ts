/**
 * Decides which waiting requests stop the clocks of locks (evaluate/lease-clocks.ts): all writes that can set a time.
 *
 * A request that is refused waits no longer, so its lease would end after all. Renewals that can be recognized without
 * an evaluation are therefore not refused with BUSY, and the clock of one that gets TRYAGAIN, or is returned to its
 * entry node, waits for its repetition.
 */
import { latin1Of } from '../../../base/latin1.ts';
import { decode } from '../../../base/schema.ts';
import { keyNamespace } from '../../../commands/framework/key-indices.ts';
import { isByHolder } from '../../../commands/locks/keepalive.ts';
import { isLockKey, lockKeysOf } from '../../../commands/locks/lock-keys.ts';
import { PIPELINE_STOPPED } from '../../../resp/errors.ts';
import type { ErrorReply } from '../../../resp/reply.ts';
import { PackedCollection } from '../../../values/collections/packed.ts';
import { Lock } from '../../../values/locks/lock.ts';
import { LOCK_NAMESPACE } from '../../../values/value.ts';
import { ReplicaDamaged } from '../../damage.ts';
import { type Need, WrongPartition } from '../../evaluate/evaluation-interrupts.ts';
import type { EvaluationView } from '../../evaluate/evaluation-view.ts';
import { callsOf, type Job, type JobCall } from '../../evaluate/job.ts';
import { namedKeys } from '../../evaluate/lease-clocks.ts';
import { lockSpec } from '../../evaluate/steps/participant.ts';
import { ALL_PARTICIPANTS } from '../../records/key-locks.ts';
import type { LeaderTime } from '../leader-time.ts';
import type { WaitObserver } from '../waiting/wait-table.ts';

const ASKS_TO_REPEAT = /^(TRYAGAIN|UNCERTAIN) /;
/** Recognizing a renewal may read the disk for each key, so only the first keys and last words of a request count. */
const RECOGNIZED_MAX = 16;
const OWNER_BYTES_MAX = 1_024;

/** The locks to consider: all, only those in memory, or only those in memory that a new request could still renew. */
type Scope = 'any' | 'resident' | 'residentInTime';

export class Renewals implements WaitObserver {
  readonly #view: EvaluationView;
  readonly #time: Pick<LeaderTime, 'now'>;

  constructor(view: EvaluationView, time: Pick<LeaderTime, 'now'>) {
    this.#view = view;
    this.#time = time;
  }

  entered(job: Job): void {
    const isLockStep = job.call?.command === lockSpec;
    // Clocks are stopped only once all nodes are upgraded. An older coordinator would still treat the lease as expired.
    if (!(isLockStep || mayRenew(job)) || !this.#view.hasFeature('leaseClocks')) return;
    this.#view.leases.stop(job, this.#time.now(), isLockStep || callsOf(job).some(isScript));
  }

  /** An evaluation of the job has ended with this need. */
  awaits(job: Job, need: Need): void {
    const { leases } = this.#view;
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

  refused(job: Job, error: ErrorReply): void {
    if (error !== PIPELINE_STOPPED && !ASKS_TO_REPEAT.test(error.text)) return;
    for (const name of this.renewedBy(job)) this.#view.leases.awaitRepetition(name, this.#time.now());
  }

  /** True if the job appears to renew or release a lock. The leader is busy, so this does not read the disk. */
  isUrgent(job: Job): boolean {
    if (this.renewedBy(job, 'resident').length === 0) return job.call !== null && isByHolder(job.call.command);
    // A lease that is past its expiry may still run because earlier writes have stopped its clock. A renewal that
    // arrives after the expiry must not overtake those writes, or it would revive the lease.
    return this.renewedBy(job, 'residentInTime').length > 0;
  }

  left(job: Job): void {
    this.#view.leases.end(job);
  }

  /** The locks whose running leases the job appears to renew. It does not disturb an open evaluation. */
  renewedBy(job: Job, scope: Scope = 'any'): readonly string[] {
    if (!mayRenew(job) || !this.#view.hasFeature('leaseClocks')) return [];
    const names: string[] = [];
    let count = 0;
    try {
      for (const { name, call } of namedKeys(job)) {
        if (this.#renews(call, name, scope)) names.push(name);
        if (++count === RECOGNIZED_MAX) break;
      }
    } catch (thrown) {
      // The request cannot be evaluated here, so it renews nothing.
      if (thrown instanceof WrongPartition || thrown instanceof ReplicaDamaged) return [];
      throw thrown;
    }
    return names;
  }

  #renews({ command, argv, database }: JobCall, name: string, scope: Scope): boolean {
    const view = this.#view;
    const namespace = keyNamespace(command, view.ephemeral === undefined ? view.namespaceOf(database) : 0);
    const found =
      view.residents.peek(namespace, name) ?? (scope === 'any' ? view.stored.newest(namespace, name) : undefined);
    if (found?.value === undefined) return false;
    if (namespace !== LOCK_NAMESPACE && !isLockKey(lockKeysOf(view.encodingLimits), name, found)) return false;
    const { value, expiresAtMs } = found;
    const nowMs = this.#time.now();
    const clockMs =
      scope === 'residentInTime' ? view.leases.readForArrival(name, nowMs) : view.leases.read(name, nowMs);
    const words = argv
      .slice(-RECOGNIZED_MAX)
      .filter(({ length }) => length <= OWNER_BYTES_MAX)
      .map((word) => latin1Of(word));
    if (namespace === LOCK_NAMESPACE)
      return !(value instanceof Lock) || words.some((word) => (value.grants.of(word)?.expiresAtMs ?? 0) > clockMs);
    const isOwner = (word: string): boolean =>
      value instanceof PackedCollection ? value.get(word) !== undefined : word === value;
    return expiresAtMs > clockMs && (command.libraryLockUse === 'renew' || words.some(isOwner));
  }
}

function mayRenew(job: Job): boolean {
  return job.mayTakeLock(false) && job.origin !== 'node';
}

function isScript({ command }: JobCall): boolean {
  return command.script !== null;
}

/** The keys of a step that locks them for a cross-partition request. Its evaluation has shown that it is readable. */
function lockedKeys({ call }: Job): readonly string[] {
  const payload = call?.command === lockSpec ? call.argv[1] : undefined;
  return payload === undefined ? [] : decode(lockSpec.request, payload).keys.map(({ key }) => key);
}
