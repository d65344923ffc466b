/**
 * ACL LOG: refused commands and failed log-ins of this node's clients, newest first, in memory (acl.c addACLLogEntry).
 */
import { DoubleReply, MapReply, type Reply } from '../../resp/reply.ts';
import { ACL_LOG_ENTRIES_MAX, ACL_LOG_MERGE_MS, ACL_LOG_OBJECT_BYTES_MAX } from '../limits.ts';

export interface Refusal {
  readonly reason: 'command' | 'key' | 'channel' | 'auth';
  readonly context: 'toplevel' | 'multi' | 'lua';
  /** The command, key or channel; AUTH or hello for a log-in, as Redis writes them. */
  readonly object: string;
  readonly user: string;
  /** The client as CLIENT INFO shows it; empty if it is connected to another node. */
  readonly clientInfo: string;
  readonly wallMs: number;
}

interface Entry extends Refusal {
  readonly id: number;
  count: number;
  updatedWallMs: number;
}

const SAME = ['reason', 'context', 'object', 'user'] as const;

export class AclLog {
  /** `acllog-max-len`. */
  readonly #lengthMax: () => number;
  /** Newest first. */
  #entries: Entry[] = [];
  #nextId = 0;

  constructor(lengthMax: () => number) {
    this.#lengthMax = lengthMax;
  }

  /** Equal refusals within a minute share one entry with a count. */
  record(refusal: Refusal): void {
    const { wallMs } = refusal;
    const same = this.#entries.find(
      (entry) =>
        SAME.every((field) => entry[field] === refusal[field]) && wallMs - entry.updatedWallMs <= ACL_LOG_MERGE_MS,
    );
    if (same !== undefined) {
      same.count++;
      same.updatedWallMs = wallMs;
      this.#entries = [same, ...this.#entries.filter((entry) => entry !== same)];
      return;
    }
    const object = refusal.object.slice(0, ACL_LOG_OBJECT_BYTES_MAX);
    this.#entries.unshift({ ...refusal, object, id: this.#nextId++, count: 1, updatedWallMs: wallMs });
    this.#entries = this.#entries.slice(0, Math.min(this.#lengthMax(), ACL_LOG_ENTRIES_MAX));
  }

  reset(): void {
    this.#entries = [];
  }

  /** The newest `count` entries. */
  reply(count: number, wallMs: number): Reply {
    return this.#entries.slice(0, count).map(
      (entry) =>
        new MapReply([
          ['count', entry.count],
          ['reason', entry.reason],
          ['context', entry.context],
          ['object', entry.object],
          ['username', entry.user],
          ['age-seconds', new DoubleReply(Math.max(0, wallMs - entry.updatedWallMs) / 1000)],
          ['client-info', entry.clientInfo],
          ['entry-id', entry.id],
          ['timestamp-created', entry.wallMs],
          ['timestamp-last-updated', entry.updatedWallMs],
        ]),
    );
  }
}
