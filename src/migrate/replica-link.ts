/** The connection of a replica to its Redis (replication.c, Redis 7.2). A lost connection is `InputEnded`. */
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { messageOf } from '../base/errors.ts';
import { Input, InputEnded } from './input.ts';
import { readSnapshot, type SnapshotRecord } from './snapshot-reader.ts';
import { printable } from './words.ts';

/** Also options for ioredis. */
export interface SourceAddress {
  readonly host: string;
  readonly port: number;
  readonly username: string;
  readonly password: string;
  readonly tls?: { readonly servername?: string };
}

/** A position in the replication stream: the id of the stream, and the offset in bytes. */
export interface ReplicationPosition {
  readonly id: string;
  readonly offset: number;
}

/** Redis's `repl-timeout`; it sends a PING every 10 s. */
const SILENCE_MS_MAX = 60_000;
const HEARTBEAT_MS = 1000;
/** Valkey sends a replica that names no version the format of Redis 7.2, and fails if hash fields expire. */
const VALKEY_VERSION = '9.1.0';

/** `password` is used if the URL has none. The error does not repeat the URL, which may have one. */
export function parseSource(text: string, password = ''): SourceAddress {
  const url = URL.canParse(text) ? new URL(text) : null;
  if (
    url === null ||
    !/^rediss?:$/.test(url.protocol) ||
    url.hostname === '' ||
    url.pathname.length > 1 ||
    url.search !== ''
  ) {
    throw new Error(
      '--from takes redis://[user:password@]host[:port] or rediss://…, without a database: all are copied.',
    );
  }
  const host = url.hostname.replace(/^\[|\]$/g, '');
  return {
    host,
    port: url.port === '' ? 6379 : Number(url.port),
    username: decodeURIComponent(url.username),
    password: url.password === '' ? password : decodeURIComponent(url.password),
    ...(url.protocol === 'rediss:' && { tls: isIP(host) === 0 ? { servername: host } : {} }),
  };
}

export class ReplicaLink {
  readonly input = new Input(() => this.#receive());
  readonly #address: SourceAddress;
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer, unknown>;
  #failure: unknown = 'it was closed';
  #heartbeat: NodeJS.Timeout | undefined;
  #acknowledged: number | null = null;

  constructor(address: SourceAddress) {
    const { host, port, tls } = address;
    this.#address = address;
    this.#socket = tls === undefined ? connect({ host, port }) : connectTls({ host, port, ...tls });
    this.#socket.on('error', (error) => (this.#failure = error));
    this.#chunks = this.#socket[Symbol.asyncIterator]();
  }

  /** Asks for a snapshot. Returns the position at which it is taken. */
  async begin(): Promise<ReplicationPosition> {
    const [word, id = '', offset = ''] = await this.#synchronize('?', -1);
    if (word !== '+FULLRESYNC' || !/^\d+$/.test(offset)) throw new Error('Redis did not offer a snapshot');
    return { id, offset: Number(offset) };
  }

  /** Asks for the changes from a position on. The stream has a new id after a failover. */
  async resume(position: ReplicationPosition): Promise<ReplicationPosition> {
    const [word, id = position.id] = await this.#synchronize(position.id, position.offset + 1);
    if (word === '+CONTINUE') return { id, offset: position.offset };
    throw new Error(
      'The connection to Redis was lost, and Redis no longer has the changes since then; ' +
        'raise its repl-backlog-size, and its client-output-buffer-limit for replicas',
    );
  }

  /** The snapshot comes after its length, or, if Redis does not write it to disk, between two equal marks. */
  async *snapshot(): AsyncGenerator<SnapshotRecord, void, void> {
    const { input } = this;
    const header = await this.#reply('PSYNC');
    const start = input.position;
    yield* readSnapshot(input);
    const mark = /^\$EOF:(.+)$/.exec(header)?.[1];
    const isWhole =
      mark === undefined
        ? header === `$${input.position - start}`
        : String(await input.read(input.bytes(mark.length))) === mark;
    if (!isWhole) throw new Error('The snapshot does not end where Redis said');
  }

  /** Tells Redis, now and with each heartbeat, up to where the changes are applied. */
  acknowledge(offset: number): void {
    this.#acknowledged = offset;
    this.#send(['REPLCONF', 'ACK', String(offset)]);
  }

  close(): void {
    clearInterval(this.#heartbeat);
    this.#socket.destroy();
  }

  async #synchronize(id: string, offset: number): Promise<string[]> {
    const { username, password } = this.#address;
    if (username !== '') await this.#call('AUTH', username, password);
    else if (password !== '') await this.#call('AUTH', password);
    // Port 0 stays, so that Sentinel cannot reach this replica, and never promotes it.
    await this.#call('REPLCONF', 'capa', 'eof', 'capa', 'psync2');
    this.#send(['REPLCONF', 'version', VALKEY_VERSION]);
    // Redis answers with an error, because only Valkey has this option.
    await this.input.read(this.input.line());
    const reply = await this.#call('PSYNC', id, String(offset));
    this.#heartbeat = setInterval(() => {
      if (this.#acknowledged === null) this.#socket.write('\n');
      else this.acknowledge(this.#acknowledged);
    }, HEARTBEAT_MS).unref();
    return reply.split(' ');
  }

  #call(name: string, ...args: string[]): Promise<string> {
    this.#send([name, ...args]);
    return this.#reply(name);
  }

  #send(words: readonly string[]): void {
    this.#socket.write(
      `*${words.length}\r\n${words.map((word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`).join('')}`,
    );
  }

  async #reply(command: string): Promise<string> {
    let line = '';
    // Redis sends empty lines while it prepares the snapshot.
    while (line === '') line = await this.input.read(this.input.line());
    if (!line.startsWith('-')) return line;
    // These errors are transient, so they count as a lost connection.
    if (/^-(LOADING|NOMASTERLINK|BUSY) /.test(line)) throw new InputEnded(printable(line.slice(1)));
    // The error for an unknown command repeats its arguments.
    throw new Error(
      command === 'AUTH' ? 'Redis refused the password' : `Redis refused ${command}: ${printable(line.slice(1))}`,
    );
  }

  async #receive(): Promise<Buffer> {
    const timer = setTimeout(() => this.#socket.destroy(new Error('Redis is silent')), SILENCE_MS_MAX);
    try {
      const next = await this.#chunks.next();
      if (next.done !== true) return next.value;
    } catch (error) {
      this.#failure = error;
    } finally {
      clearTimeout(timer);
    }
    throw new InputEnded(`The connection to Redis was lost: ${messageOf(this.#failure)}`);
  }
}
