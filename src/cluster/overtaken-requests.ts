/**
 * Finds the requests of a session that must not be evaluated again after their replies were lost.
 *
 * The log records no answer to a request that changed nothing. If `GET k; INCR k` were simply repeated, the `GET` would
 * see the increment, and in `SET k v NX; DEL k` a `SET` that had failed would succeed after the deletion. So the router
 * repeats such a pipeline in two steps. It first *looks up* each request: the leader sends the recorded answer, or
 * returns the request unevaluated. The returned ones then start again, unless they are *overtaken*, which means that a
 * later write which may share a key with them was applied. Those are refused.
 *
 * Hot path (bench: compat/bench, GET and SET): requests that are answered in order are only counted.
 */
import { mustExist } from '../base/assert.ts';
import type { GroupId } from '../base/ids.ts';
import { latin1Of } from '../base/latin1.ts';
import { keyIndices } from '../commands/framework/key-indices.ts';
import { callsOf, type Job, type JobCall } from '../partition/evaluate/job.ts';
import { ReplyError } from '../resp/reply.ts';

export interface PipelinedJob extends Job {
  /** Its position among the overlapping requests of its session; -1 for a node's own request. */
  position: number;
  /** The group to which it was routed, before any split or merge. */
  firstGroup: GroupId;
  /** True if a leader has found no recorded answer, and the job was not sent since. */
  isLookedUp: boolean;
  isOvertaken: boolean;
}

export class OvertakenRequests {
  #startedCount = 0;
  #underWay = 0;
  #firstUnanswered = 0;
  /** True if a write was sent behind another request. */
  #hasLaterWrite = false;
  /**
   * By position: the requests behind the first unanswered one that were answered, or null for those that wrote nothing.
   * Their replies wait in the session, which limits their number.
   */
  #answeredEarly: Map<number, PipelinedJob | null> | null = null;
  /** By position: the requests that were looked up and returned. */
  #returned: Map<number, PipelinedJob> | null = null;

  started(job: PipelinedJob, group: GroupId): void {
    job.position = this.#startedCount++;
    job.firstGroup = group;
    this.#underWay++;
  }

  sending(job: PipelinedJob): void {
    if (job.position > 0) this.#hasLaterWrite ||= job.mayWrite;
  }

  /** For a job whose reply was lost. */
  needsLookup(job: PipelinedJob): boolean {
    return this.#hasLaterWrite && job.position >= 0 && !job.isLookedUp;
  }

  answered(job: PipelinedJob, mayHaveApplied: boolean): void {
    if (job.position === this.#firstUnanswered) {
      this.#firstUnanswered++;
      while (this.#answeredEarly?.delete(this.#firstUnanswered) === true) this.#firstUnanswered++;
    } else {
      this.#answeredEarly ??= new Map();
      this.#answeredEarly.set(job.position, mayHaveApplied && job.mayWrite ? job : null);
    }
    this.#ended();
  }

  /** Sets `isOvertaken` by the time that the session has no request under way. */
  takenBack(job: PipelinedJob): void {
    if (job.isLookedUp) {
      this.#returned ??= new Map();
      this.#returned.set(job.position, job);
    }
    this.#ended();
  }

  #ended(): void {
    if (--this.#underWay > 0) return;
    if (this.#returned !== null) this.#markOvertaken(this.#returned);
    this.#startedCount = 0;
    this.#firstUnanswered = 0;
    this.#hasLaterWrite = false;
    this.#answeredEarly = null;
    this.#returned = null;
  }

  #markOvertaken(returned: ReadonlyMap<number, PipelinedJob>): void {
    const writtenKeys = new Map<GroupId, Set<string> | 'any'>();
    for (let position = this.#startedCount - 1; position >= this.#firstUnanswered; position--) {
      const job = returned.get(position) ?? this.#answeredEarly?.get(position) ?? null;
      if (job === null) continue;
      const written = writtenKeys.get(job.firstGroup);
      const keys = keysOf(job);
      if (returned.has(position)) {
        job.isOvertaken =
          written !== undefined && (written === 'any' || keys === 'any' || keys.some((key) => written.has(key)));
      } else if (written === 'any' || keys === 'any') writtenKeys.set(job.firstGroup, 'any');
      else {
        const all = written ?? new Set();
        for (const key of keys) all.add(key);
        writtenKeys.set(job.firstGroup, all);
      }
    }
  }
}

/** Databases are not distinguished, because `MOVE` and `COPY` use two. */
function keysOf(job: Job): readonly string[] | 'any' {
  const keys = job.transaction?.watched.map(({ key }) => latin1Of(key)) ?? [];
  try {
    for (const call of callsOf(job)) {
      if (mayUseUndeclaredKeys(call)) return 'any';
      for (const i of keyIndices(call.command, call.argv))
        keys.push(latin1Of(mustExist(call.argv[i], 'a key is an argument')));
    }
  } catch (thrown) {
    if (thrown instanceof ReplyError) return 'any';
    throw thrown;
  }
  return keys;
}

export function mayUseUndeclaredKeys({ command, argv }: JobCall): boolean {
  if (command.scriptRequests !== null) return !command.scriptRequests.usesOnlyDeclaredKeys(argv);
  return command.allKeys !== null || (command.patternDenial?.(argv) ?? null) !== null;
}
