/**
 * Messages between publishers and subscribers of different nodes. Links are doubles: a message arrives when the test
 * delivers it.
 */
import { strict as assert } from 'node:assert';
import { mustExist } from '../../src/base/assert.ts';
import { ByteWriter } from '../../src/base/bytes.ts';
import { silentLogger } from '../../src/base/log.ts';
import type { Subscribed, Subscribers } from '../../src/cluster/api.ts';
import { ANSWER_MS, MessageBus, SENT_PER_TICK, UNTAKEN_BYTES_MAX } from '../../src/cluster/pubsub/message-bus.ts';
import { eventBitsOf, KEY_EVENTS } from '../../src/commands/framework/key-events.ts';
import type { Publication } from '../../src/commands/framework/publication.ts';
import { EventDemand } from '../../src/partition/evaluate/event-demand.ts';
import { hasPublications, withPublications } from '../../src/partition/records/publications.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { EncodedReply, ErrorReply, type Reply } from '../../src/resp/reply.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { LinkDouble } from './link-double.ts';
import { kindNamed } from './all-messages.ts';

const NODES = [1, 2, 3];

/** Counts each message for as many subscribers as the node has. */
class Listeners implements Subscribers {
  readonly heard: string[] = [];
  count = 1;
  subscribed: Partial<Record<Subscribed, Readonly<Record<string, number>>>> = {};

  deliver({ channel, payload, isSharded }: Publication): number {
    this.heard.push(
      `${isSharded ? 's:' : ''}${String(Buffer.from(channel))} ${String(Buffer.from(payload.subarray(0, 10)))}`,
    );
    return this.count;
  }

  names(of: Subscribed): Iterable<string> {
    return Object.keys(this.subscribed[of] ?? {});
  }

  counts(of: Subscribed, names: readonly string[]): readonly number[] {
    return names.map((name) => this.subscribed[of]?.[name] ?? 0);
  }
}

class World {
  readonly time = new VirtualTime();
  readonly demands = new Map(NODES.map((id) => [id, new EventDemand()]));
  readonly nodes = new Map(
    NODES.map((id) => {
      const link = new LinkDouble(this.time);
      const listeners = new Listeners();
      const pubsub = new MessageBus({
        messenger: link.messenger,
        log: silentLogger,
        node: id,
        eventDemand: mustExist(this.demands.get(id), 'each node has one'),
      });
      pubsub.attach(listeners);
      return [id, { link, listeners, pubsub }] as const;
    }),
  );

  constructor() {
    for (const [id, { link }] of this.nodes) for (const other of NODES) if (other !== id) link.messenger.linkUp(other);
    this.deliver();
  }

  node(id: number): { link: LinkDouble; listeners: Listeners; pubsub: MessageBus } {
    return this.nodes.get(id) ?? assert.fail();
  }

  /** Delivers everything that was sent, and what is sent in answer, except to the given nodes. */
  deliver(...except: readonly number[]): void {
    for (let isMore = true; isMore;) {
      isMore = false;
      for (const [from, { link }] of this.nodes) {
        for (const sent of link.taken()) {
          if (except.includes(sent.to)) {
            link.sent.push(sent);
            continue;
          }
          isMore = true;
          this.node(sent.to).link.receive(from, sent);
        }
      }
    }
  }

  publish(id: number, payload: string, channel = 'c'): Reply[] {
    const replies: Reply[] = [];
    this.node(id).pubsub.publish(publication(payload, channel), {
      complete: (reply) => {
        replies.push(reply);
      },
    });
    return replies;
  }

  cut(a: number, b: number): void {
    for (const [one, other] of [
      [a, b],
      [b, a],
    ] as const) {
      this.node(one).link.down.add(other);
      this.node(one).link.messenger.linkDown(other);
    }
  }
}

function publication(payload: string, channel = 'c'): Publication {
  return { channel: Buffer.from(channel), payload: Buffer.from(payload), isSharded: false };
}

describe('a message', () => {
  it('reaches the subscribers of all nodes, and its publisher learns how many they are', () => {
    const world = new World();
    world.node(3).listeners.count = 5;
    const replies = world.publish(1, 'm');
    assert.deepEqual(replies, []);
    world.deliver();
    assert.deepEqual(replies, [7]);
    for (const id of NODES) assert.deepEqual(world.node(id).listeners.heard, ['c m']);
  });

  it('is not missed if the node of its subscriber is known to be gone, only not counted', () => {
    const world = new World();
    world.cut(1, 2);
    const replies = world.publish(1, 'm');
    world.deliver();
    assert.deepEqual(replies, [2]);
    assert.deepEqual(world.node(2).listeners.heard, []);
  });

  it('is answered when the link to a silent node ends', () => {
    const world = new World();
    const replies = world.publish(1, 'm');
    world.deliver(2);
    assert.deepEqual(replies, []);
    world.cut(1, 2);
    assert.deepEqual(replies, [2]);
  });

  it('waits for a frozen node once, until that answers again', async () => {
    const world = new World();
    const first = world.publish(1, 'a');
    world.deliver(2);
    await world.time.pass(ANSWER_MS - 1);
    const second = world.publish(1, 'b');
    world.deliver(2);
    assert.deepEqual([first, second], [[], []]);
    await world.time.pass(1);
    assert.deepEqual([first, second], [[2], [2]]);
    const third = world.publish(1, 'c');
    world.deliver(2);
    assert.deepEqual(third, [2]);
    // The node was sent everything, in order.
    world.deliver();
    assert.deepEqual(world.node(2).listeners.heard, ['c a', 'c b', 'c c']);
    const fourth = world.publish(1, 'd');
    assert.deepEqual(fourth, []);
    world.deliver();
    assert.deepEqual(fourth, [3]);
  });

  it('does not wait again for a node that answers, but stays behind', async () => {
    const world = new World();
    const { link } = world.node(1);
    for (let second = 0; second < 12; second++) {
      const replies = world.publish(1, 'm');
      world.deliver(2);
      assert.deepEqual(replies, second < 2 ? [] : [2]);
      if (second >= 3) world.node(2).link.receive(1, link.sent.shift());
      world.deliver(2);
      await world.time.pass(1_000);
    }
  });

  it('does not wait for a node whose version does not answer', () => {
    const world = new World();
    // On the new link, node 2 does not announce that it answers.
    world.node(1).link.messenger.linkDown(2);
    world.node(1).link.messenger.linkUp(2);
    const replies = world.publish(1, 'm');
    world.deliver(2);
    assert.deepEqual(replies, [2]);
  });

  it('is refused while a node takes its messages too slowly, and nobody gets it @slow', () => {
    const world = new World();
    const large = 'x'.repeat(UNTAKEN_BYTES_MAX / 2);
    for (let i = 0; i < 2; i++) {
      world.publish(1, large);
      world.deliver(2);
    }
    world.node(3).listeners.heard.length = 0;
    const [refusal] = world.publish(1, 'm');
    assert.ok(refusal instanceof ErrorReply && refusal.text.startsWith('TRYAGAIN '));
    world.deliver(2);
    assert.deepEqual(world.node(3).listeners.heard, []);
    // What was committed with a transaction cannot be refused.
    world.node(1).pubsub.publish(publication('m'), { complete: () => undefined }, true);
    world.deliver(2);
    assert.deepEqual(world.node(3).listeners.heard, ['c m']);
    world.node(1).pubsub.publishAll([publication(large), publication(large), publication('n')]);
    assert.equal(world.node(1).pubsub.dropped, 1);
    world.deliver();
    assert.deepEqual(
      world
        .node(2)
        .listeners.heard.slice(2)
        .map((text) => text.slice(0, 3)),
      ['c m', 'c x', 'c x'],
    );
    const replies = world.publish(1, 'm');
    world.deliver();
    assert.deepEqual(replies, [3]);
  });

  it('that cannot be read ends the link', () => {
    const world = new World();
    const writer = new ByteWriter();
    writer.u64(1);
    writer.u8(3);
    const payload = Buffer.from(writer.finishCopy());
    assert.throws(() => world.node(1).link.messenger.received(2, kindNamed('publication'), payload, false), {
      code: 'PUBLICATION_MALFORMED',
    });
  });
});

describe('the answer to a script', () => {
  it('carries the messages, which leave when it arrives', () => {
    const world = new World();
    const { pubsub, listeners } = world.node(1);
    const answer = withPublications([publication('a'), publication('b', 'd')], encodeReply(['ok'], 3));
    const reply = pubsub.released(answer);
    assert.ok(reply instanceof EncodedReply);
    assert.equal(Buffer.from(reply.bytes).toString(), '*1\r\n$2\r\nok\r\n');
    assert.deepEqual(listeners.heard, ['c a', 'd b']);
    world.deliver();
    assert.deepEqual(world.node(2).listeners.heard, ['c a', 'd b']);
    for (const plain of ['ok', null, 1, new EncodedReply(encodeReply(['ok'], 3))]) assert.ok(!hasPublications(plain));
  });

  it('that cannot be read is an error for the client', () => {
    const { pubsub } = new World().node(1);
    const broken = withPublications([publication('a')], encodeReply('ok', 2)).bytes.subarray(0, 5);
    assert.match(String((pubsub.released(new EncodedReply(broken)) as ErrorReply).text), /^UNCERTAIN /);
  });
});

describe('events of keys', () => {
  const set = { eventClass: KEY_EVENTS.set, name: 'set', database: 3, key: 'k\xff' };
  const del = { eventClass: KEY_EVENTS.del, name: 'del', database: 0, key: 'k' };

  function want(world: World, id: number, letters: string): Promise<void> {
    const isKnown = world.node(id).pubsub.wantEvents(eventBitsOf(letters));
    world.deliver();
    return isKnown;
  }

  it('are heard at each node by its own setting, whichever node tells them', async () => {
    const world = new World();
    await want(world, 1, 'KEg');
    await want(world, 2, 'E$');
    world.node(3).pubsub.publishAll([set, del]);
    world.deliver();
    assert.deepEqual(
      NODES.map((id) => world.node(id).listeners.heard),
      [['__keyspace@0__:k del', '__keyevent@0__:del k'], ['__keyevent@3__:set k\ufffd'], []],
    );
  });

  it('are sent over several ticks if they are very many, and later messages behind them', async () => {
    const world = new World();
    await want(world, 1, 'Kg');
    const { pubsub, listeners } = world.node(1);
    const count = 2 * SENT_PER_TICK + 1;
    pubsub.publishAll(Array.from({ length: count }, (_, i) => ({ ...del, key: String(i) })));
    pubsub.publishAll([publication('behind')]);
    assert.equal(listeners.heard.length, 0);
    await world.time.pass(1);
    assert.equal(listeners.heard.length, count + 1);
    assert.deepEqual(listeners.heard.slice(-2), [`__keyspace@0__:${count - 1} del`, 'c behind']);
    pubsub.publishAll(Array.from({ length: count }, () => del));
    world.publish(1, 'last');
    assert.equal(listeners.heard.length, 2 * count + 2);
    assert.equal(listeners.heard.at(-1), 'c last');
  });

  it('are sent only to nodes that want them', async () => {
    const world = new World();
    await want(world, 1, 'Kg');
    await want(world, 2, 'g');
    world.node(3).pubsub.publishAll([set, del]);
    const sent = world.node(3).link.taken();
    assert.deepEqual(
      sent.map(({ to }) => to),
      [1],
    );
  });

  it('are wanted as soon as all connected nodes know it', async () => {
    const world = new World();
    let isKnown = false;
    const known = world
      .node(1)
      .pubsub.wantEvents(eventBitsOf('Kg'))
      .then(() => {
        isKnown = true;
      });
    world.deliver(2);
    await world.time.pass(1);
    assert.equal(isKnown, false);
    world.deliver();
    await known;
    assert.ok(world.demands.get(2)?.isWantedBy(1, KEY_EVENTS.del));
  });

  it('are told to a node that was started later', async () => {
    const world = new World();
    world.cut(1, 2);
    await want(world, 1, 'Kg');
    assert.equal(world.demands.get(2)?.classes, 0);
    for (const [one, other] of [
      [1, 2],
      [2, 1],
    ] as const) {
      world.node(one).link.down.delete(other);
      world.node(one).link.messenger.linkUp(other);
    }
    world.deliver();
    assert.equal(world.demands.get(2)?.classes, KEY_EVENTS.del);
  });
});

describe('subscriptions', () => {
  it('of all connected nodes are named once and counted together', async () => {
    const world = new World();
    world.node(1).listeners.subscribed = { channels: { a: 1, b: 2 }, patterns: { 'a*': 1 } };
    world.node(2).listeners.subscribed = { channels: { a: 300 }, shardChannels: { s: 1 } };
    world.node(3).listeners.subscribed = { channels: { c: 1 }, patterns: { 'a*': 1 } };
    const { pubsub } = world.node(1);
    const asked = Promise.all([
      pubsub.names('channels'),
      pubsub.names('patterns'),
      pubsub.names('shardChannels'),
      pubsub.counts('channels', ['a', 'c', 'x', 'a']),
    ]);
    world.deliver();
    assert.deepEqual(await asked, [new Set(['a', 'b', 'c']), new Set(['a*']), new Set(['s']), [301, 1, 0, 301]]);
  });

  it('are those of the others if a node is silent or gone', async () => {
    const world = new World();
    for (const id of NODES) world.node(id).listeners.subscribed = { channels: { a: 1 } };
    const { pubsub } = world.node(1);
    const first = pubsub.counts('channels', ['a']);
    world.deliver(2);
    await world.time.pass(2_000);
    assert.deepEqual(await first, [2]);
    const second = pubsub.counts('channels', ['a']);
    world.deliver(2);
    world.cut(1, 2);
    assert.deepEqual(await second, [2]);
    assert.deepEqual(await pubsub.counts('channels', []), []);
  });
});
