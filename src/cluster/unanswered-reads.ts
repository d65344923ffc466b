/**
 * The unanswered reads of a session, and their keys. They decide Job.followsRead.
 *
 * Hot path (bench: compat/bench, pipelined GET): keys are examined only once reads and writes overlap.
 */
import { mustExist } from '../base/assert.ts';
import { latin1Of } from '../base/latin1.ts';
import { keyIndicesIfValid } from '../commands/framework/key-indices.ts';
import { callsOf, type Job, type JobCall } from '../partition/evaluate/job.ts';

export interface ReadJob extends Job {
  /** Its position among the requests whose keys were not examined yet; -1 if it is not among them. */
  unexaminedAt: number;
}

/** Stands for the keys of a request that does not name them all. */
const ANY = null;
type Key = string | typeof ANY;

export class UnansweredReads {
  readonly #unexamined: ReadJob[] = [];
  /** By key, the number of examined requests that use it. */
  #uses: Map<Key, number> | null = null;
  #keysByJob: Map<ReadJob, readonly Key[]> | null = null;
  #count = 0;

  add(job: ReadJob): void {
    job.unexaminedAt = this.#unexamined.push(job) - 1;
    this.#count++;
  }

  delete(job: ReadJob): void {
    this.#count--;
    if (job.unexaminedAt === -1) {
      this.#countUses(mustExist(this.#keysByJob?.get(job), 'the job was added'), -1);
      this.#keysByJob?.delete(job);
      return;
    }
    const last = mustExist(this.#unexamined.pop(), 'the job was added');
    if (last !== job) this.#unexamined[job.unexaminedAt] = last;
    last.unexaminedAt = job.unexaminedAt;
    job.unexaminedAt = -1;
  }

  /** True if the request may share a key with one of them. */
  conflictsWith(request: Job): boolean {
    if (this.#count === 0) return false;
    this.#keysByJob ??= new Map();
    for (let job = this.#unexamined.pop(); job !== undefined; job = this.#unexamined.pop()) {
      const keys = keysOf(job);
      job.unexaminedAt = -1;
      this.#keysByJob.set(job, keys);
      this.#countUses(keys, 1);
    }
    const uses = mustExist(this.#uses, 'a request was examined');
    return uses.has(ANY) || keysOf(request).some((key) => key === ANY || uses.has(key));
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

export function mayUseUndeclaredKeys({ command, argv }: JobCall): boolean {
  if (command.scriptRequests !== null) return !command.scriptRequests.usesOnlyDeclaredKeys(argv);
  return command.allKeys !== null || (command.patternDenial?.(argv) ?? null) !== null;
}
