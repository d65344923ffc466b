/**
 * Messages between nodes that must not be sent, or must be ignored by their receiver.
 */
import { strict as assert } from 'node:assert';
import { ByteWriter } from '../../src/base/bytes.ts';
import { RAFT, RaftMessages } from '../../src/cluster/members/raft-messages.ts';
import { Serving } from '../../src/cluster/members/serving.ts';
import { encodeMessage } from '../../src/raft/codec.ts';
import { draftMessage } from '../../src/raft/messages.ts';
import { MESSAGE_TYPES, type Message } from '../../src/raft/types.ts';
import { LinkDouble } from './link-double.ts';

const GROUP = 1;

describe('a Raft message from another node', () => {
  const stepped: Message[] = [];
  const engine = { step: (_: number, message: Message) => stepped.push(message) };
  const { messenger } = new LinkDouble();
  new RaftMessages({ messenger, engine } as never);

  function receive(from: number, message: Message): void {
    const raft = new ByteWriter();
    encodeMessage(message, raft);
    const writer = new ByteWriter(256);
    writer.u32(GROUP);
    writer.bytes(raft.finishCopy());
    messenger.received(from, RAFT.kind, Buffer.from(writer.finishCopy()));
  }

  it('goes to its replica', () => {
    receive(2, draftMessage(MESSAGE_TYPES.heartbeat, 2, 1, 7));
    assert.deepEqual(
      stepped.splice(0).map(({ from, term }) => [from, term]),
      [[2, 7]],
    );
  });

  it('ends the link if it names another sender, or announces a snapshot without sending it', () => {
    const snapshot = draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 7);
    const confState = { voters: [1, 2], votersOutgoing: [], learners: [], learnersNext: [] };
    snapshot.snapshot = { index: 50, term: 6, confState };
    for (const message of [draftMessage(MESSAGE_TYPES.heartbeat, 3, 1, 7), snapshot]) {
      assert.throws(
        () => {
          receive(2, message);
        },
        { code: 'MESSAGE_MALFORMED' },
      );
    }
    assert.deepEqual(stepped, []);
  });
});

describe('a node that serves', () => {
  it('announces that, but not in the term of its successor', () => {
    const link = new LinkDouble();
    const replica = { group: GROUP, term: 7, isServing: true, core: { role: 'leader' } };
    const replicas = new Map([[GROUP, replica]]);
    new Serving({ messenger: link.messenger, members: { tell: () => undefined }, replicas } as never);
    link.messenger.linkUp(2);
    assert.equal(link.taken().length, 1);
    // The replica notices the end of its leadership at the end of the tick.
    Object.assign(replica, { term: 8, core: { role: 'follower' } });
    link.messenger.linkUp(2);
    assert.deepEqual(link.taken(), []);
  });
});
