/** Links between nodes over a network in memory: made, replaced, kept alive, taken down, and never mixed up. */
import { strict as assert } from 'node:assert';
import { KahunaError } from '../../src/base/errors.ts';
import { silentLogger } from '../../src/base/log.ts';
import type { Channel } from '../../src/transport/channel.ts';
import {
  HELD_MS,
  OPEN_MESSAGES_MAX,
  REFUSAL_REPEAT_MS,
  SILENCE_MAX_MS,
  UNREACHABLE_MS,
} from '../../src/transport/limits.ts';
import { Transport } from '../../src/transport/transport.ts';
import { MemoryNetwork } from '../doubles/memory-network.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const KIND = 20;
/** A message that no receiver can decode. */
const MALFORMED = 'malformed';

class World {
  readonly time = new VirtualTime();
  readonly random = new SeededRandom(3);
  readonly network: MemoryNetwork;
  readonly nodes = new Map<number, Node>();

  /** `windowBytes` may be under way at once, for 1 ms. */
  constructor(windowBytes = 64 * 1024) {
    this.network = new MemoryNetwork({ timers: this.time, random: this.random, latencyMs: () => 1, windowBytes });
  }

  async start(id: number, members: readonly number[] = [1, 2], secret = 's', host = `h${id}`): Promise<Node> {
    const node = new Node(this, id, { members, secret, host });
    this.nodes.set(id, node);
    await node.transport.start();
    return node;
  }
}

class Node {
  readonly id: number;
  readonly events: string[] = [];
  readonly warnings: string[] = [];
  readonly channels: Channel[] = [];
  /** Nodes with which a long message has progressed. */
  readonly progressed: number[] = [];
  readonly transport: Transport;
  /** Sent as soon as a link is up. */
  greeting = '';

  constructor(
    world: World,
    id: number,
    { members, secret, host }: { readonly members: readonly number[]; readonly secret: string; readonly host: string },
  ) {
    this.id = id;
    const { time, network } = world;
    this.transport = new Transport({
      platform: { clock: time, timers: time, random: world.random.fork(`${id}`), network: network.host(host) },
      identity: { clusterId: 'c', node: id, bootEpoch: world.random.u32() },
      secret,
      listen: { host, port: 1 },
      peers: members.map((node) => ({ node, name: `n${node}`, host: `h${node}`, port: 1 })),
      log: {
        ...silentLogger,
        warn: (event, fields) =>
          this.warnings.push(`${event}: ${String(fields?.['name'])}: ${String(fields?.['reason'])}`),
      },
      events: {
        message: (from, kind, payload) => {
          if (payload.toString() === MALFORMED) throw new KahunaError('MALFORMED', 'it makes no sense');
          if (kind === KIND) this.events.push(`${from}: ${payload.toString()}`);
        },
        progressed: (node) => this.progressed.push(node),
        linkUp: (node) => {
          this.events.push(`up ${node}`);
          if (this.greeting !== '' && this.send(node, this.greeting)) this.transport.flush();
        },
        linkDown: (node) => this.events.push(`down ${node}`),
        snapshotConnection: (from, channel) => {
          this.events.push(`snapshot from ${from}`);
          this.channels.push(channel);
        },
      },
    });
  }

  send(to: number, text: string, stream = 0, mayWait = false): boolean {
    const writer = this.transport.begin(to, KIND, false, stream);
    if (writer === null) return false;
    writer.bytes(Buffer.from(text));
    this.transport.end(to, mayWait);
    return true;
  }

  taken(): readonly string[] {
    return this.events.splice(0);
  }
}

async function pair(world = new World()): Promise<readonly [World, Node, Node]> {
  const [a, b] = [await world.start(1), await world.start(2)];
  await world.time.pass(1_000);
  assert.deepEqual([a.taken(), b.taken()], [['up 2'], ['up 1']]);
  return [world, a, b];
}

describe('transport', () => {
  it('holds messages that may wait until an urgent one follows or time is up, except on an idle link', async () => {
    const [world, a, b] = await pair();
    const arrivalsAfter = async (text: string, mayWait: boolean): Promise<readonly string[]> => {
      a.send(2, text, 0, mayWait);
      a.transport.flush();
      await world.time.pass(1);
      return b.taken();
    };
    await world.time.pass(HELD_MS);
    assert.deepEqual(await arrivalsAfter('idle', true), ['1: idle']);
    assert.deepEqual(await arrivalsAfter('held', true), []);
    assert.deepEqual(await arrivalsAfter('urgent', false), ['1: held', '1: urgent']);
    assert.deepEqual(await arrivalsAfter('last', true), []);
    await world.time.pass(HELD_MS);
    assert.deepEqual(b.taken(), ['1: last']);
  });

  it('makes one link a pair, and delivers messages in order', async () => {
    const [world, a, b] = await pair();
    for (const text of ['one', '', 'two']) assert.ok(a.send(2, text));
    a.transport.flush();
    b.send(1, 'three');
    b.transport.flush();
    await world.time.pass(10);
    assert.deepEqual([a.taken(), b.taken()], [['2: three'], ['1: one', '1: ', '1: two']]);
    assert.equal(world.network.size, 2, 'two ends of one connection');
  });

  it('reports a link before it delivers messages that came with the welcome', async () => {
    const world = new World();
    const b = await world.start(2);
    b.greeting = 'at once';
    const a = await world.start(1);
    await world.time.pass(1_000);
    assert.deepEqual(a.taken(), ['up 2', '2: at once']);
  });

  it('closes the link if a message that came with the welcome is malformed, and makes another', async () => {
    const world = new World();
    const b = await world.start(2);
    b.greeting = MALFORMED;
    const a = await world.start(1);
    while (!b.events.includes('up 1')) await world.time.pass(1);
    b.greeting = 'at once';
    await world.time.pass(1_000);
    assert.deepEqual(a.taken(), ['up 2', 'down 2', 'up 2', '2: at once']);
  });

  it('keeps trying until the other node is there', async () => {
    const world = new World();
    const a = await world.start(1);
    await world.time.pass(5_000);
    assert.equal(a.send(2, 'x'), false);
    await world.start(2);
    await world.time.pass(2_000);
    assert.deepEqual(a.taken(), ['up 2']);
    assert.ok(a.transport.isUp(2));
    assert.equal(a.transport.upCount, 1);
  });

  it('tells both sides of a broken link once, and makes a new one', async () => {
    const [world, a, b] = await pair();
    world.network.reset('h1', 'h2');
    await world.time.pass(2_000);
    assert.deepEqual(
      [a.taken(), b.taken()],
      [
        ['down 2', 'up 2'],
        ['down 1', 'up 1'],
      ],
    );
  });

  it('replaces the old link of a restarted peer with the new one, once the old one is silent', async () => {
    const [world, a, b] = await pair();
    // The peer loses its power: the old connection stays open here.
    world.network.resetHost('h1', true);
    await a.transport.close();
    const again = await world.start(1);
    await world.time.pass(SILENCE_MAX_MS + 2_000);
    assert.deepEqual(b.taken(), ['down 1', 'up 1']);
    again.send(2, 'new');
    again.transport.flush();
    await world.time.pass(10);
    assert.deepEqual(b.taken(), ['1: new']);
    assert.deepEqual([again.warnings, b.warnings], [[], []]);
  });

  it('takes down a link on which nothing is heard, in either direction, and keeps a quiet one', async () => {
    const [world, a, b] = await pair();
    await world.time.pass(SILENCE_MAX_MS * 3);
    assert.deepEqual([a.taken(), b.taken()], [[], []]);
    world.network.cut('h1', 'h2');
    await world.time.pass(SILENCE_MAX_MS * 2);
    assert.ok(b.taken().includes('down 1'));
    assert.ok(a.taken().includes('down 2'));
    world.network.healAll();
    await world.time.pass(SILENCE_MAX_MS * 2);
    assert.ok(a.transport.isUp(2) && b.transport.isUp(1));
  });

  it('does not take data that has waited through a long pause for a sign of life', async () => {
    const [world, a, b] = await pair();
    b.send(1, 'old');
    b.transport.flush();
    const monotonicMs = world.time.monotonicMs.bind(world.time);
    world.time.monotonicMs = () => monotonicMs() + 2 * SILENCE_MAX_MS;
    await world.time.until(() => a.events.includes('2: old'));
    assert.ok(a.transport.silenceMs(2) > SILENCE_MAX_MS);
  });

  it('keeps a link on which one message takes longer than any silence @slow', async () => {
    const [world, a, b] = await pair(new World(512));
    const long = 'x'.repeat(512 * SILENCE_MAX_MS * 2);
    assert.ok(a.send(2, long));
    a.transport.flush();
    await world.time.pass(SILENCE_MAX_MS);
    assert.deepEqual(b.taken(), []);
    while (b.events.length === 0 && world.time.monotonicMs() < SILENCE_MAX_MS * 20) await world.time.pass(1_000);
    assert.deepEqual([a.taken(), b.taken()], [[], [`1: ${long}`]]);
    assert.ok(world.time.monotonicMs() > SILENCE_MAX_MS * 2);
  });

  it('lets short messages overtake a long one, but not those of its stream', async () => {
    const [world, a, b] = await pair(new World(4_096));
    const long = 'x'.repeat(400_000);
    assert.ok(a.send(2, long, 5) && a.send(2, 'behind', 5) && a.send(2, 'other lane', 6) && a.send(2, 'none'));
    a.transport.flush();
    await world.time.pass(20);
    assert.deepEqual(b.taken(), ['1: other lane', '1: none']);
    assert.ok(a.send(2, 'later'));
    a.transport.flush();
    await world.time.pass(20);
    assert.deepEqual(b.taken(), ['1: later']);
    await world.time.pass(1_000);
    assert.deepEqual(b.taken(), [`1: ${long}`, '1: behind']);
  });

  it('lets no long message overtake a short one of its stream that waits for the flush', async () => {
    const [world, a, b] = await pair(new World(4_096));
    assert.ok(a.send(2, 'x'.repeat(400_000), 4));
    a.transport.flush();
    assert.ok(a.send(2, 'first', 5) && a.send(2, 'y'.repeat(100_000), 5));
    await world.time.pass(900);
    a.transport.flush();
    await world.time.pass(100);
    assert.deepEqual(
      b.taken().flatMap((event) => /first|y/.exec(event) ?? []),
      ['first', 'y'],
    );
  });

  it('queues messages of Raft not behind the replies that congest a link, but behind a flood of their own', async () => {
    const [, a] = await pair(new World(4_096));
    for (let stream = 1; stream <= 20; stream++) assert.ok(a.send(2, 'x'.repeat(50_000), stream));
    a.transport.begin(2, KIND, true, 99).bytes(Buffer.alloc(50_000));
    a.transport.end(2);
    assert.deepEqual(
      [20, 99].map((stream) => a.transport.isBusy(2, stream)),
      [true, false],
    );
    for (let i = 0; i < 40; i++) {
      a.transport.begin(2, KIND, true, 99).bytes(Buffer.alloc(50_000));
      a.transport.end(2);
    }
    assert.ok(a.transport.isBusy(2, 99));
  });

  it('delivers a long message although short ones fill the link', async () => {
    const [world, a, b] = await pair(new World(4_096));
    const long = 'y'.repeat(300_000);
    for (let step = 0; step < 100 && !b.taken().includes(`1: ${long}`); step++) {
      for (let i = 0; i < (step === 0 ? 500 : 25); i++) assert.ok(a.send(2, 'x'.repeat(2_000), 1));
      if (step === 0) assert.ok(a.send(2, long, 2));
      a.transport.flush();
      await world.time.pass(10);
    }
    assert.ok(!a.transport.isBusy(2, 2));
  });

  it('gives a queued stream of short messages the same share as one of long messages', async () => {
    const [world, a, b] = await pair(new World(4_096));
    assert.ok(a.send(2, 'x'.repeat(2_000_000), 1) && a.send(2, 'y'.repeat(100_000), 2));
    for (let i = 0; i < 200; i++) assert.ok(a.send(2, 'z'.repeat(2_000), 2));
    a.transport.flush();
    await world.time.until(() => b.events.length === 202);
    assert.match(b.events.at(-1), /^1: x/);
  });

  it('gives a stream its turn while the others use all places for open messages', async () => {
    const [world, a, b] = await pair(new World(64 * 1024));
    for (let i = 0; i < 4 * OPEN_MESSAGES_MAX; i++)
      assert.ok(a.send(2, 'x'.repeat(140_000), 1 + (i % OPEN_MESSAGES_MAX)));
    assert.ok(a.send(2, 'y'.repeat(70_000), 999));
    a.transport.flush();
    await world.time.until(() => b.events.some((event) => event.startsWith('1: y')));
    assert.ok(b.events.length < 2 * OPEN_MESSAGES_MAX);
  });

  it('lets short messages overtake many replies of some kilobytes on a slow link', async () => {
    const [world, a, b] = await pair(new World(4_096));
    for (let stream = 1; stream <= 200; stream++) assert.ok(a.send(2, 'x'.repeat(50_000), stream));
    a.transport.flush();
    await world.time.pass(300);
    assert.ok(a.send(2, 'heartbeat'));
    a.transport.flush();
    await world.time.pass(200);
    assert.ok(b.events.includes('1: heartbeat'));
    await world.time.until(() => b.events.length === 201);
  });

  it('tells both sides that a long message progresses, for deadlines to wait', async () => {
    const [world, a, b] = await pair(new World(4_096));
    const sides = [
      { node: a, peer: 2 },
      { node: b, peer: 1 },
    ];
    for (const { node, peer } of sides) assert.equal(node.transport.lastProgressMs(peer), Number.NEGATIVE_INFINITY);
    const startedMs = world.time.monotonicMs();
    assert.ok(a.send(2, 'x'.repeat(400_000), 5));
    a.transport.flush();
    await world.time.pass(1_000);
    for (const { node, peer } of sides) {
      assert.ok(node.transport.lastProgressMs(peer) > startedMs);
      assert.ok(node.progressed.includes(peer));
    }
  });

  it('forgets a long message with the link that broke under it', async () => {
    const [world, a, b] = await pair(new World(4_096));
    assert.ok(a.send(2, 'x'.repeat(400_000), 5));
    a.transport.flush();
    await world.time.pass(20);
    assert.ok(a.transport.isBusy(2, 5));
    world.network.reset('h1', 'h2');
    await world.time.pass(1_000);
    assert.ok(!a.transport.isBusy(2, 5));
    const again = 'y'.repeat(100_000);
    assert.ok(a.send(2, again, 5));
    a.transport.flush();
    await world.time.pass(1_000);
    assert.deepEqual(
      [a.taken(), b.taken()],
      [
        ['down 2', 'up 2'],
        ['down 1', 'up 1', `1: ${again}`],
      ],
    );
  });

  it('closes a link on damage, and only that link', async () => {
    const world = new World();
    const [a, b, c] = [
      await world.start(1, [1, 2, 3]),
      await world.start(2, [1, 2, 3]),
      await world.start(3, [1, 2, 3]),
    ];
    await world.time.pass(1_000);
    for (const node of [a, b, c]) node.taken();
    const writer = a.transport.begin(2, KIND, false);
    writer?.bytes(Buffer.from('x'));
    // The length is not patched: the frame's checksum fits, its message does not.
    a.transport.flush();
    await world.time.pass(2_000);
    assert.ok(b.taken().length <= 3);
    assert.deepEqual(c.taken(), []);
    assert.ok(a.transport.isUp(2));
  });

  it('keeps out a second process that has the name of a connected one, and both sides say why', async () => {
    for (const id of [1, 2]) {
      const [world, a, b] = await pair();
      const second = await world.start(id, [1, 2], 's', 'h9');
      await world.time.pass(60_000);
      assert.deepEqual([a.taken(), b.taken(), second.taken()], [[], [], []]);
      const other = id === 1 ? b : a;
      const event = 'a member of the cluster cannot be connected';
      assert.deepEqual(
        [second.warnings, other.warnings],
        [
          [`${event}: n${3 - id}: another running node has the node-id of this one, which therefore does not join`],
          [`${event}: n${id}: another running node with this node-id is connected: the second one is kept out`],
        ],
      );
    }
  });

  it('names another secret on both sides, once and then rarely, and again after it was right @slow', async () => {
    const world = new World();
    const a = await world.start(1, [1, 2], 'one');
    const b = await world.start(2, [1, 2], 'other');
    const line = (name: string): string =>
      `a member of the cluster cannot be connected: ${name}: cluster-secret is not the same on both nodes`;
    await world.time.pass(60_000);
    assert.deepEqual([a.warnings, b.warnings], [[line('n2')], [line('n1')]]);
    await world.time.pass(REFUSAL_REPEAT_MS);
    assert.deepEqual([a.warnings.length, b.warnings.length], [2, 2]);
    await b.transport.close();
    const mended = await world.start(2, [1, 2], 'one');
    await world.time.pass(2_000);
    assert.deepEqual(a.taken(), ['up 2']);
    await mended.transport.close();
    await world.start(2, [1, 2], 'other');
    await world.time.pass(2_000);
    assert.equal(a.warnings.length, 3);
  });

  it('warns once why a link stays down, on either side, and again after it was up', async () => {
    for (const [own, other] of [
      [1, 2],
      [2, 1],
    ] as const) {
      const world = new World();
      const node = await world.start(own);
      await world.time.pass(UNREACHABLE_MS - 100);
      assert.equal(node.warnings.length, 0);
      await world.time.pass(2 * REFUSAL_REPEAT_MS);
      assert.equal(node.warnings.length, 1);
      assert.match(
        node.warnings.join(),
        new RegExp(`^a member of the cluster cannot be reached: n${other}: .*REFUSED`),
      );
      const late = await world.start(other);
      await world.time.pass(2_000);
      await late.transport.close();
      await world.time.pass(UNREACHABLE_MS - 100);
      assert.equal(node.warnings.length, 1);
      await world.time.pass(60_000);
      assert.equal(node.warnings.length, 2);
    }
  });

  it('accepts no node that is no member, and none with another secret', async () => {
    const world = new World();
    const b = await world.start(2);
    const stranger = await world.start(1, [1, 2], 'other');
    await world.time.pass(3_000);
    assert.deepEqual([b.taken(), stranger.taken()], [[], []]);
    const noMember = new World();
    const lonely = await noMember.start(2, [2]);
    await noMember.start(1, [1, 2]);
    await noMember.time.pass(3_000);
    assert.deepEqual(lonely.taken(), []);
  });

  it('gives snapshots connections of their own', async () => {
    const [world, a, b] = await pair();
    const opening = b.transport.openSnapshotConnection(1);
    await world.time.pass(100);
    const channel = await opening;
    const received: string[] = [];
    a.channels[0]?.attach({
      heard: () => undefined,
      message: (_, payload) => received.push(payload.toString()),
      closed: () => received.push('closed'),
      drained: () => undefined,
    });
    channel.begin(KIND).bytes(Buffer.from('part'));
    channel.end();
    channel.flush();
    await world.time.pass(10);
    channel.close();
    await world.time.pass(10);
    assert.deepEqual(received, ['part', 'closed']);
    assert.deepEqual([a.taken(), b.taken()], [['snapshot from 2'], []]);
  });

  it('leaves nothing behind when it is closed', async () => {
    const [world, a, b] = await pair();
    await a.transport.close();
    await world.time.pass(100);
    assert.deepEqual(b.taken(), ['down 1']);
    await b.transport.close();
    await world.time.pass(SILENCE_MAX_MS);
    assert.equal(world.network.size, 0);
    assert.equal(world.time.size, 0);
  });
});
