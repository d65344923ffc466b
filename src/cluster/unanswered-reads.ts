/**
 * The unanswered reads of a session, and their keys. They decide Job.followsRead.
 *
 * Hot path (bench: compat/bench, pipelined GET): keys are examined only once reads and writes overlap.
 */
import { mustExist } from '../base/assert.ts';
import { latin1Of } from '../base/latin1.ts';
import type { Call } from '../commands/framework/call.ts';
import { keyIndicesIfValid } from '../commands/framework/key-indices.ts';
import { callsOf, type Job } from '../partition/evaluate/job.ts';

/** The requests under way form a list, in order of their counters. */
export interface PipelinedJob extends Job {
  earlier: PipelinedJob | null;
  later: PipelinedJob | null;
  /** The keys of a read that a write has followed; null for any other request. */
  readKeys: readonly Key[] | null;
}

/** Stands for the keys of a request that does not name them all. */
const ANY = null;
type Key = string | typeof ANY;

export class UnansweredReads {
  /** By key, the number of examined reads that use it. */
  #uses: Map<Key, number> | null = null;

  delete(job: PipelinedJob): void {
    if (job.readKeys === null) return;
    this.#countUses(job.readKeys, -1);
    job.readKeys = null;
  }

  /**
   * True if the write may share a key with an unanswered read. It must be called for each write that joins the list.
   */
  conflictsWith(write: PipelinedJob): boolean {
    // The reads before an earlier write have been examined already.
    for (let job = write.earlier; job?.readKeys === null && !job.mayWrite; job = job.earlier) {
      job.readKeys = keysOf(job);
      this.#countUses(job.readKeys, 1);
    }
    const uses = this.#uses;
    if (uses === null || uses.size === 0) return false;
    return uses.has(ANY) || keysOf(write).some((key) => key === ANY || uses.has(key));
  }

  #countUses(keys: readonly Key[], change: number): void {
    this.#uses ??= new Map();
    for (const key of keys) {
      const count = (this.#uses.get(key) ?? 0) + change;
      if (count === 0) this.#uses.delete(key);
      else this.#uses.set(key, count);
    }
  }
}

/** Beyond these limits, assuming a conflict is cheaper than comparing keys. */
const KEYS_MAX = 1_024;
const KEY_BYTES_MAX = 4_096;

/** Databases are not distinguished, because `MOVE` and `COPY` use two. */
function keysOf(request: Job): readonly Key[] {
  const keys = request.transaction?.watched.map(({ key }) => key) ?? [];
  for (const call of callsOf(request)) {
    if (mayUseUndeclaredKeys(call)) return [ANY];
    for (const i of keyIndicesIfValid(call.command, call.argv))
      keys.push(mustExist(call.argv[i], 'a key is an argument'));
  }
  if (keys.length === 0 || keys.length > KEYS_MAX) return [ANY];
  return keys.map((key) => (key.length > KEY_BYTES_MAX ? ANY : latin1Of(key)));
}

export function mayUseUndeclaredKeys({ command, argv }: Call): boolean {
  if (command.scriptRequests !== null) return !command.scriptRequests.usesOnlyDeclaredKeys(argv);
  return command.allKeys !== null || (command.patternDenial?.(argv) ?? null) !== null;
}
