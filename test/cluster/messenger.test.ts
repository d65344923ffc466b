/** How messages of the table are sent and dispatched. */
import { strict as assert } from 'node:assert';
import { ByteWriter } from '../../src/base/bytes.ts';
import * as s from '../../src/base/schema.ts';
import { defineMessage, type MessageSpec, versionsByKind } from '../../src/cluster/message-table.ts';
import { Messenger } from '../../src/cluster/messenger.ts';
import { BUILD_5 } from '../doubles/builds.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { kindNamed } from './all-messages.ts';
import { LinkDouble } from './link-double.ts';

const PLAIN: MessageSpec<number> = { name: 'plain', kind: 200, since: 'advisory', schema: s.u8 };

describe('the messenger', () => {
  it('sends by the spec, and flushes once at the end of the tick', async () => {
    const time = new VirtualTime();
    const calls: string[] = [];
    const messenger = new Messenger(
      { clock: time, timers: time },
      {
        begin: (...args) => {
          calls.push(args.join(' '));
          return new ByteWriter();
        },
        end: () => undefined,
        flush: () => calls.push('flush'),
      },
    );
    messenger.send(2, PLAIN, 1, 5);
    messenger.send(3, { ...PLAIN, mayBeLost: true, stream: (key) => 100 + key }, 1, 5);
    assert.deepEqual(calls, ['2 200 false 0', '3 200 true 105']);
    await time.pass(1);
    assert.deepEqual(calls.slice(2), ['flush']);
  });

  it('knows the connected nodes by the time that it tells its listeners', () => {
    const { messenger } = new LinkDouble();
    const seen: string[] = [];
    messenger.onLinkUp((node) => seen.push(`up ${node}: ${messenger.connected.join()}`));
    messenger.onLinkDown((node) => seen.push(`down ${node}: ${messenger.connected.join()}`));
    messenger.linkUp(2);
    messenger.linkUp(3);
    messenger.linkDown(2);
    assert.deepEqual(seen, ['up 2: 2', 'up 3: 2,3', 'down 2: 3']);
    assert.deepEqual([messenger.isUp(2), messenger.isUp(3)], [false, true]);
  });

  it('gives a message to its one handler, refuses a malformed one, and ignores an unknown one', () => {
    const { messenger } = new LinkDouble();
    const heard: number[][] = [];
    messenger.on(PLAIN, (from, number) => heard.push([from, number]));
    assert.throws(() => messenger.on(PLAIN, () => undefined), /two handlers/);
    messenger.received(2, PLAIN.kind, Buffer.of(7));
    messenger.received(2, PLAIN.kind + 1, Buffer.of(8));
    assert.throws(() => messenger.received(2, PLAIN.kind, Buffer.of(9, 9)), { code: 'BYTES_MALFORMED' });
    assert.deepEqual(heard, [[2, 7]]);
  });
});

describe('the table of messages', () => {
  it('refuses a kind that is taken', () => {
    assert.throws(() => defineMessage({ ...PLAIN, kind: kindNamed('raft') }), /two messages/);
  });

  it('gives each message its version, or the oldest one that the build knows', () => {
    const kinds = ['raft', 'mergeStage', 'quiesced', 'diskSpace'].map((name) => kindNamed(name));
    assert.deepEqual(
      kinds.map((kind) => versionsByKind(BUILD_5)[kind]),
      [5, 5, 5, 0],
    );
  });
});
