/** Answers the requests with which one backup reads the cluster, as if they had come over a connection. */
import { assert } from '../../base/assert.ts';
import type { Cluster } from '../../cluster/api.ts';
import { ReplyError } from '../../resp/reply.ts';
import type { ClusterAnswer } from './runner.ts';
import { backupFormatAt } from '../../cluster/versions.ts';

export type ReadCluster = Pick<Cluster, 'holds' | 'backups' | 'version'>;

export class ClusterReader {
  /** Size of the pages so far. */
  readBytes = 0;
  readonly #cluster: ReadCluster;
  /** Holds that the backup has acquired and not released. */
  readonly #holds = new Set<number>();
  readonly #pending = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(cluster: ReadCluster) {
    this.#cluster = cluster;
  }

  async ask(argv: readonly string[]): Promise<ClusterAnswer> {
    if (this.#isClosed) throw new Error('the backup has ended');
    const answer = this.#answer(argv);
    this.#pending.add(answer);
    try {
      return await answer;
    } catch (error) {
      throw error instanceof ReplyError ? new Error(error.reply.text) : error;
    } finally {
      this.#pending.delete(answer);
    }
  }

  /** Releases what a stopped backup still holds. If that fails, the lease expires by itself. */
  async close(): Promise<void> {
    this.#isClosed = true;
    // One of them may be acquiring a hold.
    await Promise.allSettled(this.#pending);
    await Promise.allSettled([...this.#holds].map((id) => this.#cluster.holds.release(id)));
  }

  async #answer([command = '', subcommand = '', ...args]: readonly string[]): Promise<ClusterAnswer> {
    const { backups, holds } = this.#cluster;
    const [first = '', second = ''] = args;
    const request = `${command} ${subcommand}`;
    switch (request) {
      case 'KAHUNA.BACKUP MOMENT':
        return backups.timestamp();
      case 'KAHUNA.BACKUP FORMAT':
        return backupFormatAt(this.#cluster.version);
      case 'KAHUNA.BACKUP PAGE': {
        const { next, entries } = await backups.page(Number(first), second);
        this.readBytes += entries.length;
        return [bytesOf(next), new Uint8Array(entries)];
      }
      case 'KAHUNA.HOLD ACQUIRE': {
        const { id, at } = await holds.acquire(first, { at: Number(second), leaseMs: Number(args.at(-1)) });
        this.#holds.add(id);
        return [bytesOf('id'), id, bytesOf('timestamp'), at];
      }
      case 'KAHUNA.HOLD RENEW':
        return Number(await holds.renew(Number(first), Number(args.at(-1))));
      case 'KAHUNA.HOLD RELEASE': {
        const wasHeld = await holds.release(Number(first));
        this.#holds.delete(Number(first));
        return Number(wasHeld);
      }
      default:
        assert(request === 'KAHUNA.HOLD LIST', `a backup does not send ${request}`);
        return (await holds.list()).map(({ id, holder, at }) => [
          ...[bytesOf('id'), id],
          ...[bytesOf('holder'), bytesOf(holder)],
          ...[bytesOf('timestamp'), at],
        ]);
    }
  }
}

function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'));
}
