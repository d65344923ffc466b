/**
 * As much of a Redis as a live import talks to, with strings in database 0. A test can make it do what a real one does only
 * by rare chance. compat/comparisons/migrate runs the import against real ones.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { slotOfKey } from '../../src/base/slots.ts';
import { RequestReader } from '../../src/resp/requests.ts';
import { OPCODES } from '../../src/values/rdb/format.ts';
import { logOf } from './tool.ts';

export interface StoredString {
  readonly value: string;
  readonly expiresAtMs?: number;
}

const STREAM_ID = 'stream';
const LIMITS = { bulkBytesMax: 1024, bufferBytesMax: 65_536 };
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
/** Of up to 16,383 bytes. */
const stored = (text: string): Buffer =>
  Buffer.concat([Buffer.of(0x40 | (text.length >> 8), text.length & 0xff), Buffer.from(text, 'latin1')]);

/** An RDB file without a checksum. */
export function rdbOf(keys: ReadonlyMap<string, StoredString>, libraries: readonly string[] = []): Buffer {
  const parts: Buffer[] = [Buffer.from('REDIS0010')];
  for (const code of libraries) parts.push(Buffer.of(OPCODES.library), stored(code));
  parts.push(Buffer.of(OPCODES.database, 0));
  for (const [name, { value, expiresAtMs }] of keys) {
    if (expiresAtMs !== undefined) {
      const expiry = Buffer.alloc(9, OPCODES.expiryMs);
      expiry.writeBigInt64LE(BigInt(expiresAtMs), 1);
      parts.push(expiry);
    }
    parts.push(Buffer.of(0), stored(name), stored(value));
  }
  return Buffer.concat([...parts, Buffer.of(OPCODES.end), Buffer.alloc(8)]);
}

export class RedisStandIn {
  readonly keys = new Map<string, StoredString>();
  port = 0;
  libraries: string[] = [];
  /** Is sent in place of `keys` and `libraries`. */
  snapshot: Buffer | null = null;
  /** Lines of INFO, which replace the usual ones. */
  info: string[] = [];
  offset = 0;
  /** The primaries as this node sees them, with their slots as in CLUSTER NODES. Null without cluster mode. */
  slotMap: ReadonlyMap<RedisStandIn, string> | null = null;
  /** Called around each snapshot, with its number from 1 on. `before` may return an error to reply with. */
  onSnapshot: { before?: (count: number) => string | undefined; after?: (count: number) => void } = {};
  onInfo: (() => void) | null = null;
  readonly #server = createServer((socket) => this.#serve(socket));
  readonly #sockets = new Set<Socket>();
  readonly #replicas = new Set<Socket>();
  #snapshotCount = 0;

  static async start(): Promise<RedisStandIn> {
    const redis = new RedisStandIn();
    await once(redis.#server.listen(0, '127.0.0.1'), 'listening');
    redis.port = (redis.#server.address() as AddressInfo).port;
    return redis;
  }

  get url(): string {
    return `redis://127.0.0.1:${this.port}`;
  }

  serves(key: string): boolean {
    const [first = 0, last = -1] = this.slotMap?.get(this)?.split('-').map(Number) ?? [];
    return slotOfKey(key) >= first && slotOfKey(key) <= last;
  }

  /** Sends commands to the replicas. The caller changes `keys` to match, or does not. */
  log(...lines: string[]): void {
    const text = logOf(...lines);
    this.offset += text.length;
    for (const replica of this.#replicas) replica.write(text);
  }

  set(key: string, value: string): void {
    this.keys.set(key, { value });
    this.log(`SET ${key} ${value}`);
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #serve(socket: Socket): void {
    const reader = new RequestReader(LIMITS, true);
    this.#sockets.add(socket);
    socket.on('error', () => socket.destroy()).on('close', () => this.#replicas.delete(socket));
    socket.on('data', (chunk) =>
      reader.push(chunk, (argv) => {
        socket.write(this.#reply(socket, argv.join(' ').toUpperCase()));
        return true;
      }),
    );
  }

  #reply(socket: Socket, request: string): string {
    if (request.startsWith('PSYNC')) return this.#sendSnapshot(socket);
    if (request.startsWith('REPLCONF ACK')) return '';
    if (request === 'INFO') {
      this.onInfo?.();
      return bulk(`${[...this.info, ...this.#usualInfo()].join('\r\n')}\r\n`);
    }
    const primaries = [...(this.slotMap ?? [])];
    if (request === 'CLUSTER NODES') {
      const lines = primaries.map(
        ([node, slots]) =>
          `id${node.port} 127.0.0.1:${node.port}@1 ${node === this ? 'myself,' : ''}master - 0 0 1 connected ${slots}\n`,
      );
      return bulk(lines.join(''));
    }
    if (request !== 'CLUSTER SLOTS') return '+OK\r\n';
    const ranges = primaries.map(([{ port }, slots]) => {
      const [first, last] = slots.split(/[- ]/);
      return `*3\r\n:${first}\r\n:${last}\r\n*3\r\n${bulk('127.0.0.1')}:${port}\r\n${bulk(`id${port}`)}`;
    });
    return `*${ranges.length}\r\n${ranges.join('')}`;
  }

  #usualInfo(): string[] {
    return [
      'redis_version:7.2.0',
      `master_replid:${STREAM_ID}`,
      `master_repl_offset:${this.offset}`,
      `cluster_enabled:${this.slotMap === null ? 0 : 1}`,
      `db0:keys=${this.keys.size},expires=0`,
    ];
  }

  #sendSnapshot(socket: Socket): string {
    this.#snapshotCount++;
    const refusal = this.onSnapshot.before?.(this.#snapshotCount);
    if (refusal !== undefined) return `-${refusal}\r\n`;
    const rdb = this.snapshot ?? rdbOf(this.keys, this.libraries);
    socket.write(`+FULLRESYNC ${STREAM_ID} ${this.offset}\r\n$${rdb.length}\r\n`);
    socket.write(rdb);
    this.#replicas.add(socket);
    this.onSnapshot.after?.(this.#snapshotCount);
    return '';
  }
}
