/**
 * The *floor server*: the least work that Node.js must do for a replicated and synced SET. It shows which part of
 * Kahuna's cost belongs to the kernel and to Node.js. It has no elections, no recovery, no LevelDB and no checks of its
 * input, and its GET does not confirm leadership. EVALSHA stands for the release of a lock, and deletes its key.
 *
 *     floor-server.ts follower FILE PORT
 *     floor-server.ts leader FILE PORT [FOLLOWER-PORT …]
 *
 * The leader keeps values in a Map. It appends the SETs of a tick to its log in one synced write, sends the same bytes
 * to its followers, and replies when it and one follower have them on disk. A follower acknowledges the bytes that it
 * has.
 */
import { closeSync, constants, fsyncSync, openSync, write, writeSync } from 'node:fs';
import { connect, createServer, Socket } from 'node:net';

const LOG_BYTES = 64 * 1024 * 1024;
/** Longer writes would make later syncs more expensive (src/node/platform/platform-disk.ts). */
const ZEROS = Buffer.alloc(64 * 1024);
const BATCH_BYTES_MAX = 8 * 1024 * 1024;
const UNCOMMITTED_BATCHES_MAX = 2;
const OK_BYTES = 5;
const CR = 0x0d;
const LOWER_CASE = 0x20;
const INITIALS = { set: 0x73, get: 0x67, evalsha: 0x65 };
const OKS = Buffer.from('+OK\r\n'.repeat(16_384));

/** `toString` calls this method after it has processed its arguments. */
type Bytes = Buffer & { latin1Slice(start: number, end: number): string };
/** The bytes are valid during the call only. */
type OnBytes = (bytes: Bytes, length: number) => void;

/** A preallocated file that is written in a circle. Each write is synced. */
class Log {
  readonly descriptor: number;
  #end = 0;

  constructor(path: string) {
    const file = openSync(path, 'w');
    for (let at = 0; at < LOG_BYTES; at += ZEROS.length) writeSync(file, ZEROS);
    fsyncSync(file);
    closeSync(file);
    this.descriptor = openSync(path, constants.O_WRONLY | constants.O_DSYNC);
  }

  /** Returns the position for the next write. */
  reserve(length: number): number {
    const start = this.#end + length > LOG_BYTES ? 0 : this.#end;
    this.#end = start + length;
    return start;
  }
}

/** All connections read into one buffer, as in src/node/platform/platform-network.ts. */
function serve(port: number, handlerOf: (socket: Socket) => OnBytes): void {
  const buffer = Buffer.allocUnsafeSlow(64 * 1024) as Bytes;
  const accept = (accepted: Socket): void => {
    const owner = accepted as unknown as { _handle: object | null };
    const handle = owner._handle;
    owner._handle = null;
    accepted.destroy();
    const callback = (length: number): boolean => {
      onBytes(buffer, length);
      return true;
    };
    const socket = new Socket({ handle, onread: { buffer, callback } } as object);
    const onBytes = handlerOf(socket);
    socket.on('error', () => socket.destroy());
    socket.setNoDelay(true).resume();
  };
  createServer({ pauseOnConnect: true }, accept).listen(port, '127.0.0.1');
}

function follow(log: Log, port: number): void {
  serve(port, (socket) => {
    let syncedBytes = 0;
    return (bytes, length) => {
      writeSync(log.descriptor, bytes, 0, length, log.reserve(length));
      syncedBytes += length;
      const acknowledgement = Buffer.allocUnsafe(8);
      acknowledgement.writeDoubleLE(syncedBytes);
      socket.write(acknowledgement);
    };
  });
}

interface Waiter {
  readonly socket: Socket;
  readonly setCount: number;
}

class Leader {
  readonly #log: Log;
  readonly #followers: readonly Socket[];
  readonly #values = new Map<string, string>();
  readonly #batch = Buffer.allocUnsafeSlow(BATCH_BYTES_MAX);
  #batchBytes = 0;
  #waiters: Waiter[] = [];
  /** Positions count the bytes of all batches so far. */
  readonly #uncommitted: { readonly end: number; readonly waiters: readonly Waiter[] }[] = [];
  #proposedUpTo = 0;
  #syncedUpTo = 0;
  #replicatedUpTo: number;
  #isBusy = false;

  constructor(log: Log, followerPorts: readonly number[]) {
    this.#log = log;
    this.#replicatedUpTo = followerPorts.length === 0 ? Number.POSITIVE_INFINITY : 0;
    this.#followers = followerPorts.map((port) =>
      connect({ port, host: '127.0.0.1', noDelay: true }).on('data', (bytes: Buffer) => {
        this.#replicatedUpTo = Math.max(this.#replicatedUpTo, bytes.readDoubleLE(bytes.length - 8));
        this.#commit();
      }),
    );
  }

  handlerOf(socket: Socket): OnBytes {
    let incomplete: Buffer | null = null;
    return (chunk, length) => {
      const bytes = incomplete === null ? chunk : (Buffer.concat([incomplete, chunk.subarray(0, length)]) as Bytes);
      const end = incomplete === null ? length : bytes.length;
      const handled = this.#handle(socket, bytes, end);
      incomplete = handled === end ? null : Buffer.from(bytes.subarray(handled, end));
    };
  }

  /** Returns the end of the last complete request. */
  #handle(socket: Socket, bytes: Bytes, end: number): number {
    const bounds = [0, 0, 0, 0, 0, 0, 0, 0];
    let replies = '';
    let setCount = 0;
    let start = 0;
    for (let next = parse(bytes, 0, end, bounds); next <= end; next = parse(bytes, start, end, bounds)) {
      const initial = (bytes[bounds[0] ?? 0] ?? 0) | LOWER_CASE;
      const key = bytes.latin1Slice(bounds[2] ?? 0, bounds[3] ?? 0);
      if (initial === INITIALS.set) {
        this.#values.set(key, bytes.latin1Slice(bounds[4] ?? 0, bounds[5] ?? 0));
        this.#batchBytes += bytes.copy(this.#batch, this.#batchBytes, start, next);
        setCount++;
      } else if (initial === INITIALS.evalsha) {
        this.#values.delete(bytes.latin1Slice(bounds[6] ?? 0, bounds[7] ?? 0));
        this.#batchBytes += bytes.copy(this.#batch, this.#batchBytes, start, next);
        setCount++;
      } else if (initial === INITIALS.get) {
        const value = this.#values.get(key);
        replies += value === undefined ? '$-1\r\n' : `$${value.length}\r\n${value}\r\n`;
      } else {
        replies += '-ERR the floor server knows only SET, GET and EVALSHA\r\n';
      }
      start = next;
    }
    if (replies !== '') socket.write(replies, 'latin1');
    if (setCount > 0) this.#waiters.push({ socket, setCount });
    this.#maybePropose();
    return start;
  }

  #maybePropose(): void {
    if (this.#batchBytes === 0 || this.#isBusy || this.#uncommitted.length >= UNCOMMITTED_BATCHES_MAX) return;
    this.#isBusy = true;
    setImmediate(() => this.#propose());
  }

  #propose(): void {
    const entry = Buffer.from(this.#batch.subarray(0, this.#batchBytes));
    const end = (this.#proposedUpTo += entry.length);
    this.#uncommitted.push({ end, waiters: this.#waiters });
    this.#waiters = [];
    this.#batchBytes = 0;
    for (const follower of this.#followers) follower.write(entry);
    write(this.#log.descriptor, entry, 0, entry.length, this.#log.reserve(entry.length), (error) => {
      if (error !== null) throw error;
      this.#syncedUpTo = end;
      this.#isBusy = false;
      this.#commit();
    });
  }

  #commit(): void {
    const committed = Math.min(this.#syncedUpTo, this.#replicatedUpTo);
    while ((this.#uncommitted[0]?.end ?? Number.POSITIVE_INFINITY) <= committed) {
      for (const { socket, setCount } of this.#uncommitted.shift()?.waiters ?? [])
        socket.write(OKS.subarray(0, setCount * OK_BYTES));
    }
    this.#maybePropose();
  }
}

/** Stores the start and end of each word in `bounds`. Returns where the request ends: after `end` if incomplete. */
function parse(bytes: Bytes, start: number, end: number, bounds: number[]): number {
  let at = start;
  // Word -1 is the header with the number of words.
  for (let word = -1, count = 0; word < count; word++) {
    let number = 0;
    for (at++; at < end && bytes[at] !== CR; at++) number = number * 10 + (bytes[at] ?? 0) - 0x30;
    at += 2;
    if (at > end) return at;
    if (word === -1) {
      count = number;
      continue;
    }
    bounds[2 * word] = at;
    bounds[2 * word + 1] = at + number;
    at += number + 2;
  }
  return at;
}

const [role, path = '', ...ports] = process.argv.slice(2);
const [port = 0, ...followerPorts] = ports.map(Number);
if (role === 'follower') follow(new Log(path), port);
else {
  const leader = new Leader(new Log(path), followerPorts);
  serve(port, (socket) => leader.handlerOf(socket));
}
