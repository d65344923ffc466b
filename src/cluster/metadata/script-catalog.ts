/**
 * This folder holds data of the metadata group, which all nodes replicate. The server and node/ use it through
 * cluster/api.ts. Here: the script cache of the cluster, stored as ordinary keys. A script is durable on a majority
 * when its load is acknowledged, and every node has all scripts in its own data store.
 *
 * A node may lag behind, so a node that lacks a script asks the leader of the group before it reports an error.
 */
import { createHash } from 'node:crypto';
import type { LogIndex, Timestamp } from '../../base/ids.ts';
import { defineCommand } from '../../commands/framework/define.ts';
import type { DataCommand } from '../../commands/framework/spec.ts';
import { ReplicaDamaged } from '../../partition/damage.ts';
import { callsOf, type Job } from '../../partition/evaluate/job.ts';
import type { PartitionState } from '../../partition/records/partition-state.ts';
import type { LoadedKey, RecordReader } from '../../partition/records/record-reader.ts';
import { ErrorReply, OK, type Reply, ReplyError } from '../../resp/reply.ts';
import type { ScriptCatalog, ScriptCatalogReport } from '../api.ts';
import { mustItems } from '../internal-replies.ts';
import { bytesOf, type TextGroup } from './shared-text.ts';

const SCRIPTS_FULL = new ErrorReply(
  'OOM the cluster has reached its limit of stored scripts; SCRIPT FLUSH removes them',
);

/** Maximum number of scripts in the cluster. */
const SCRIPTS_MAX = 100_000;
/** An application that generates the bodies of EVAL must not keep others from loading scripts. */
const NEARLY_FULL_COUNT = 90_000;
/** Maximum number of scripts in a node's memory, and their total size in bytes; others are read from disk. */
const CACHED_BODIES_MAX = 1_000;
const CACHED_BYTES_MAX = 32 * 1024 * 1024;
const NAMESPACE = 0;

const internal = {
  group: 'scripting',
  since: '0.1.0',
  complexity: 'O(1)',
  args: [],
  arity: -1,
} as const;

export const scriptSpecs = {
  load: defineCommand({
    ...internal,
    name: '%SCRIPT-LOAD',
    summary: 'Stores a script; internal',
    flags: ['write', 'no_mandatory_keys'],
    run: (view, args): Reply => {
      const sha = args.text();
      const body = args.value();
      const isNew = view.peek(NAMESPACE, sha) === undefined;
      if (isNew && view.keyspace.keyCount(NAMESPACE) >= SCRIPTS_MAX) throw new ReplyError(SCRIPTS_FULL);
      // Written even if the script exists: every node that has applied this entry certainly has the script.
      view.put(NAMESPACE, sha, body, 0);
      return OK;
    },
  }),
  find: defineCommand({
    ...internal,
    name: '%SCRIPT-FIND',
    summary: 'Returns scripts by their SHA1, null where there is none; internal',
    flags: ['readonly', 'no_mandatory_keys'],
    run: (view, args): Reply => {
      const found: Reply[] = [];
      while (args.remaining > 0) {
        const key = view.find(NAMESPACE, args.text());
        found.push(key === undefined ? null : bytesOf(key.value));
      }
      return found;
    },
  }),
  flush: defineCommand({
    ...internal,
    name: '%SCRIPT-FLUSH',
    summary: 'Forgets all scripts; internal',
    flags: ['write', 'no_mandatory_keys'],
    run: (view): Reply => {
      view.databases.flush(NAMESPACE);
      return OK;
    },
  }),
} satisfies Record<string, DataCommand>;

/** The metadata group, as the catalogue uses it. */
export interface MetadataGroup extends Omit<TextGroup, 'timers'> {
  /** The state of the group on this node; undefined if it has no replica. */
  state(): Pick<PartitionState, 'flushedAt' | 'keyCounts'> | undefined;
}

export class ReplicatedScripts implements ScriptCatalog {
  readonly #group: MetadataGroup;
  readonly #reader: RecordReader;
  readonly #bodies = new Map<string, Buffer>();
  #bodiesBytes = 0;
  /** Timestamp of the last flush that `#bodies` reflects. */
  #flushedAt: Timestamp = 0;

  constructor(reader: RecordReader, group: MetadataGroup) {
    this.#reader = reader;
    this.#group = group;
  }

  get report(): ScriptCatalogReport {
    return { count: this.#group.state()?.keyCounts[NAMESPACE] ?? 0, memoryBytes: this.#bodiesBytes };
  }

  get isNearlyFull(): boolean {
    return this.report.count >= NEARLY_FULL_COUNT;
  }

  /** Commit timestamp of the last flush that this node has applied. */
  #appliedFlush(): Timestamp {
    return this.#group.state()?.flushedAt[NAMESPACE] ?? 0;
  }

  /** Called when this node has applied more of the metadata log: a flush clears `#bodies`. */
  applied(): void {
    const flushedAt = this.#appliedFlush();
    if (flushedAt === this.#flushedAt) return;
    this.#flushedAt = flushedAt;
    this.#forget();
  }

  /** Damage is reported by the reader. The leader is then asked, as for a script that has not arrived yet. */
  #read(sha: string): LoadedKey | undefined {
    try {
      return this.#reader.readKey(NAMESPACE, sha);
    } catch (error) {
      if (error instanceof ReplicaDamaged) return undefined;
      throw error;
    }
  }

  get(sha: string): Buffer | undefined {
    const known = this.#bodies.get(sha);
    if (known !== undefined) return known;
    const stored = this.#read(sha);
    if (stored === undefined || stored.value === null || stored.timestamp <= this.#appliedFlush()) return undefined;
    return this.#remember(sha, bytesOf(stored.value));
  }

  /**
   * The entry node of a request knows its scripts, but this node's copy may lag. Fetches missing scripts before the
   * request is evaluated. Returns false if none is missing; otherwise calls `then` after the attempt, successful or
   * not.
   */
  mustFetch(request: Pick<Job, 'call' | 'transaction'>, then: () => void): boolean {
    const missing = callsOf(request)
      .filter(({ command }) => command.script === 'digest')
      .map(({ argv }) => (argv[1]?.toString('latin1') ?? '').toLowerCase())
      .filter((sha) => this.get(sha) === undefined);
    if (missing.length === 0) return false;
    Promise.all(missing.map((sha) => this.find(sha))).then(then, then);
    return true;
  }

  async find(sha: string): Promise<Buffer | undefined> {
    const here = this.get(sha);
    if (here !== undefined) return here;
    const flushedAt = this.#flushedAt;
    const { replies } = await this.#ask(scriptSpecs.find, [Buffer.from(sha)]);
    const [found] = replies;
    // A reply from another node is decoded, with one character per byte.
    const body = typeof found === 'string' ? Buffer.from(found, 'latin1') : found;
    if (!(body instanceof Uint8Array)) return undefined;
    // If a flush came during the request, the script is valid for this request, but not for later ones.
    return flushedAt === this.#flushedAt ? this.#remember(sha, Buffer.from(body)) : Buffer.from(body);
  }

  async load(body: Buffer): Promise<string> {
    return (await this.#load(body)).sha;
  }

  async loadEverywhere(body: Buffer): Promise<string> {
    const { sha, index } = await this.#load(body);
    await this.#group.appliedEverywhere(index);
    return sha;
  }

  async #load(body: Buffer): Promise<{ readonly sha: string; readonly index: LogIndex }> {
    const own = Buffer.from(body);
    const sha = createHash('sha1').update(own).digest('hex');
    const flushedAt = this.#flushedAt;
    const { index } = await this.#ask(scriptSpecs.load, [Buffer.from(sha), own]);
    // A flush may have come after the script was read.
    if (flushedAt === this.#flushedAt) this.#remember(sha, own);
    return { sha, index };
  }

  async exists(shas: readonly string[]): Promise<readonly boolean[]> {
    const { replies } = await this.#ask(
      scriptSpecs.find,
      shas.map((sha) => Buffer.from(sha.toLowerCase(), 'latin1')),
    );
    return replies.map((body) => body !== null);
  }

  async flush(): Promise<void> {
    const { index } = await this.#ask(scriptSpecs.flush, []);
    this.#forget();
    await this.#group.appliedEverywhere(index);
  }

  async #ask(
    command: DataCommand,
    args: readonly Buffer[],
  ): Promise<{ readonly replies: readonly Reply[]; readonly index: LogIndex }> {
    const { reply, index } = await this.#group.call(command, args);
    return { replies: mustItems(reply), index };
  }

  #remember(sha: string, body: Buffer): Buffer {
    if (this.#bodies.size >= CACHED_BODIES_MAX || this.#bodiesBytes + body.length > CACHED_BYTES_MAX) this.#forget();
    if (!this.#bodies.has(sha)) this.#bodiesBytes += body.length;
    this.#bodies.set(sha, body);
    return body;
  }

  #forget(): void {
    this.#bodies.clear();
    this.#bodiesBytes = 0;
  }
}
