/**
 * The bytes that a channel writes to its connection, and the time of each write.
 */
import { strict as assert } from 'node:assert';
import { KahunaError } from '../../src/base/errors.ts';
import type { Connection, ConnectionHandler } from '../../src/base/platform.ts';
import { Channel } from '../../src/transport/channel.ts';
import { PURPOSES } from '../../src/transport/handshake.ts';
import { FLUSH_PAYLOAD_BYTES_MAX } from '../../src/storage/log/format.ts';
import { FRAME_BYTES_FULL, FRAME_BYTES_MAX } from '../../src/transport/limits.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const time = new VirtualTime();

/** One end of a connection: written bytes wait until the test delivers them to the other end. */
class End {
  readonly channel: Channel;
  #written: Uint8Array[] = [];
  #handler: ConnectionHandler | null = null;

  constructor(node: number) {
    const connection: Pick<Connection, 'attach' | 'write' | 'writeBorrowed' | 'destroy'> = {
      attach: (handler) => {
        this.#handler = handler;
      },
      write: (chunk) => void this.#written.push(chunk),
      writeBorrowed: (chunk) => void this.#written.push(Buffer.from(chunk)),
      destroy: () => undefined,
    };
    this.channel = new Channel({
      connection: connection as Connection,
      identity: { clusterId: 'c', node, bootEpoch: 1 },
      secret: 's',
      clock: time,
      timers: time,
      random: new SeededRandom(node),
    });
  }

  /** Delivers all written bytes, and the additional bytes of an attacker, in one piece. */
  deliver(to: End, more: Uint8Array = new Uint8Array(0)): void {
    to.#handler?.onData(Buffer.concat([...this.#written.splice(0), more]));
  }
}

describe('channel', () => {
  it('that broke before its owner took it tells so, and nothing else', async () => {
    const [dialler, acceptor] = [new End(1), new End(2)];
    const dialled = dialler.channel.dial(PURPOSES.snapshot, { node: 2 });
    dialled.catch(() => undefined);
    const accepted = acceptor.channel.accept();
    dialler.deliver(acceptor);
    acceptor.deliver(dialler);
    dialler.channel.begin(20).u8(1);
    dialler.channel.end();
    dialler.channel.flush();
    dialler.deliver(acceptor, new Uint8Array(8).fill(0xff));
    assert.equal((await accepted).node, 1);
    const told: string[] = [];
    acceptor.channel.attach(
      {
        heard: () => undefined,
        message: (kind) => told.push(`message ${kind}`),
        closed: (error) => told.push(error instanceof KahunaError ? 'closed for what came' : 'closed'),
        drained: () => told.push('drained'),
      },
      () => told.push('ready'),
    );
    assert.deepEqual(told, ['closed for what came']);
  });

  it('sends the messages of a tick as one frame, but not more than a frame should hold', () => {
    const frames: number[] = [];
    const connection: Pick<Connection, 'attach' | 'write' | 'writeBorrowed'> = {
      attach: () => undefined,
      write: (chunk) => void frames.push(chunk.length),
      writeBorrowed: (chunk) => void frames.push(chunk.length),
    };
    const channel = new Channel({
      connection: connection as Connection,
      identity: { clusterId: 'c', node: 1, bootEpoch: 1 },
      secret: 's',
      clock: time,
      timers: time,
      random: new SeededRandom(1),
    });
    const send = (bytes: number): void => {
      channel.begin(20).zeros(bytes);
      channel.end();
    };
    send(10);
    send(FRAME_BYTES_FULL / 2);
    assert.deepEqual(frames, []);
    send(FRAME_BYTES_FULL / 2);
    assert.equal(frames.length, 1, 'it did not wait for the end of the tick');
    send(10);
    channel.flush();
    assert.equal(frames.length, 2);
    assert.equal(channel.hasMessages, false);
  });

  it('has room in a frame for the largest entry of a log, behind what may stand there already', () => {
    assert.ok(FRAME_BYTES_MAX > FRAME_BYTES_FULL + FLUSH_PAYLOAD_BYTES_MAX);
  });
});
