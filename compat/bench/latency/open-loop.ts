/**
 * Lock cycles that arrive at a fixed rate, whether or not earlier ones were answered. A closed loop stops sending during
 * a stall, and so hides it. Here a stall counts against every request that it delays. Times count from the sending of a
 * request, so they omit the delays of this process's own timer.
 */
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import type { Endpoint } from '../../harness/deployment.ts';
import { pause, waitFor } from '../../harness/wait.ts';
import { COMPARE_AND_DELETE } from '../load.ts';
import { encoded, endOfReply } from '../load-client.ts';

type Words = readonly string[];

const SCRIPT = createHash('sha1').update(COMPARE_AND_DELETE).digest('hex');
const OWNER = '0123456789abcdef0123';
/** The acquisition and the release of each kind of lock. */
const LOCKS = {
  'SET NX PX': (name: string): readonly [Words, Words] => [
    ['SET', name, OWNER, 'NX', 'PX', '30000'],
    ['EVALSHA', SCRIPT, '1', name, OWNER],
  ],
  'KAHUNA.LOCK': (name: string): readonly [Words, Words] => [
    ['KAHUNA.LOCK', 'ACQUIRE', name, OWNER, 'PX', '30000'],
    ['KAHUNA.LOCK', 'RELEASE', name, OWNER],
  ],
};
export type LockKind = keyof typeof LOCKS;

const LOCK_CONNECTIONS = 64;
const WRITE_CONNECTIONS = 8;
const WRITTEN_KEYS = 200_000;
const VALUE_BYTES = 1_000;
const TEXTS = { uniform: 'v'.repeat(2 ** 20), random: randomBytes(2 ** 20).toString('latin1') };
/** An error, a refused acquisition, or the release of a lock that was not held. */
const FAILURE = /^(?:-|[$*]-1|:0)/;

export interface Load {
  readonly lock: LockKind;
  /** Lock cycles per second. */
  readonly rate: number;
  /** Writes of 1 KB per second, on other connections. */
  readonly writes: number;
  /** Random values cannot be compressed, so LevelDB writes much more. */
  readonly isRandom?: boolean;
  readonly seconds: number;
}

/** For each acquisition, when it was sent (`performance.now`) and how long it took, in ms. */
export interface Samples {
  readonly sentMs: number[];
  readonly tookMs: number[];
}

interface Connection {
  send(words: Words, answered: (reply: string) => void): void;
  close(): void;
}

async function open({ host, port }: Endpoint): Promise<Connection> {
  const socket = connect({ host, port, noDelay: true });
  const waiting: ((reply: string) => void)[] = [];
  let rest: Buffer = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    for (let end = endOfReply(rest, 0); end !== -1; end = endOfReply(rest, 0)) {
      waiting.shift()?.(rest.toString('latin1', 0, end));
      rest = rest.subarray(end);
    }
  });
  await once(socket, 'connect');
  return {
    send: (words, answered) => {
      waiting.push(answered);
      socket.write(encoded(words).text, 'latin1');
    },
    close: () => socket.destroy(),
  };
}

export class OpenLoop {
  readonly #connections: readonly Connection[];
  #writtenCount = 0;
  #openCount = 0;
  #failure: string | null = null;

  private constructor(connections: readonly Connection[]) {
    this.#connections = connections;
  }

  static async connect(endpoint: Endpoint): Promise<OpenLoop> {
    const length = LOCK_CONNECTIONS + WRITE_CONNECTIONS;
    const connections = await Promise.all(Array.from({ length }, () => open(endpoint)));
    await new Promise((resolve) => connections[0].send(['SCRIPT', 'LOAD', COMPARE_AND_DELETE], resolve));
    return new OpenLoop(connections);
  }

  /** Rejects if a request fails or gets no reply. */
  async run({ lock, rate, writes, seconds, isRandom = false }: Load): Promise<Samples> {
    const samples: Samples = { sentMs: [], tookMs: [] };
    const prefix = `lock:${randomBytes(4).toString('hex')}`;
    const text = isRandom ? TEXTS.random : TEXTS.uniform;
    const startMs = performance.now();
    let [cycles, written] = [0, 0];
    const timer = setInterval(() => {
      const elapsed = (performance.now() - startMs) / 1_000;
      for (; cycles < elapsed * rate; cycles++)
        this.#cycle(cycles % LOCK_CONNECTIONS, LOCKS[lock](`${prefix}:${cycles}`), samples);
      for (; written < elapsed * writes; written++) {
        const key = `data:${this.#writtenCount++ % WRITTEN_KEYS}`;
        const at = (written * VALUE_BYTES) % (text.length - VALUE_BYTES);
        this.#send(LOCK_CONNECTIONS + (written % WRITE_CONNECTIONS), ['SET', key, text.slice(at, at + VALUE_BYTES)]);
      }
    }, 1);
    await pause(seconds * 1_000);
    clearInterval(timer);
    await waitFor({ what: 'all replies', timeoutMs: 30_000, everyMs: 5 }, () => this.#openCount === 0);
    if (this.#failure !== null) throw new Error(this.#failure);
    return samples;
  }

  #cycle(connection: number, [acquire, release]: readonly [Words, Words], samples: Samples): void {
    const sentMs = performance.now();
    this.#send(connection, acquire, () => {
      samples.sentMs.push(sentMs);
      samples.tookMs.push(performance.now() - sentMs);
      this.#send(connection, release);
    });
  }

  #send(connection: number, words: Words, answered?: () => void): void {
    this.#openCount++;
    this.#connections[connection].send(words, (reply) => {
      this.#openCount--;
      if (FAILURE.test(reply)) this.#failure ??= `${words.slice(0, 2).join(' ')} was answered with ${reply}`;
      answered?.();
    });
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }
}
