/**
 * The cluster port. Before a connection has proved that it knows the secret, its messages have no effect. After the
 * handshake, a message of a member costs its own link at most: the other nodes continue, and no data changes.
 */
import assert from 'node:assert/strict';
import { silentLogger } from '../../../src/base/log.ts';
import { encode } from '../../../src/base/schema.ts';
import { SNAPSHOT_END, SNAPSHOT_HEADER, SNAPSHOT_PURPOSES } from '../../../src/cluster/snapshots/snapshot-format.ts';
import { firstMembers } from '../../../src/cluster/topology.ts';
import { CARRIED_ANSWERS, NO_ANSWERS } from '../../../src/partition/records/carried-answers.ts';
import { emptyPartitionState, encodePartitionState } from '../../../src/partition/records/partition-state.ts';
import { decodeMessage } from '../../../src/raft/codec.ts';
import { draftMessage, isFromLeader } from '../../../src/raft/messages.ts';
import { MESSAGE_TYPES } from '../../../src/raft/types.ts';
import { Channel } from '../../../src/transport/channel.ts';
import { HELLO, PURPOSES } from '../../../src/transport/handshake.ts';
import { Transport } from '../../../src/transport/transport.ts';
import { MemoryNetwork } from '../../doubles/memory-network.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';
import { VirtualTime } from '../../doubles/virtual-time.ts';
import { CLUSTER_PORT, SECRET, SmallCluster } from '../../node/small-cluster.ts';
import type { FuzzTarget } from '../target.ts';
import { raftBytes, raftMessages, requestBytes } from './peers.ts';
import { refusedOr } from './round-trip.ts';
import { framed } from './streams.ts';
import { ALL_MESSAGES, kindNamed } from '../../cluster/all-messages.ts';

interface Part {
  readonly kind: number;
  readonly payload: Buffer;
}

/** Parts of an input: u8 kind | u16 length | payload, until the input ends. */
function partsOf(input: Buffer): readonly Part[] {
  const parts: Part[] = [];
  for (let at = 0; at + 3 <= input.length;) {
    const end = Math.min(input.length, at + 3 + input.readUInt16LE(at + 1));
    parts.push({ kind: input[at] ?? 0, payload: input.subarray(at + 3, end) });
    at = end;
  }
  return parts;
}

function part(kind: number, payload: Uint8Array): Buffer {
  const head = Buffer.alloc(3);
  head[0] = kind;
  head.writeUInt16LE(payload.length, 1);
  return Buffer.concat([head, payload]);
}

function message({ kind, payload }: Part): Buffer {
  const head = Buffer.alloc(5);
  head[0] = kind;
  head.writeUInt32LE(payload.length, 1);
  return Buffer.concat([head, payload]);
}

const RAW = 255;

/** The bytes of a part on the wire: in a valid frame, or unchanged. */
function wire(one: Part): Buffer {
  return one.kind === RAW ? Buffer.from(one.payload) : framed(message(one));
}

const hello = { clusterId: 'c', node: 2, bootEpoch: 5, purpose: PURPOSES.link, nonce: new Uint8Array(32).fill(3) };

const handshake: FuzzTarget = {
  name: 'handshake',
  cost: 40,
  about: 'connections without the secret, both ways: never a link, never a message, and closed in time',
  seeds: () => [
    Buffer.concat([part(1, encode(HELLO, hello)), part(3, Buffer.alloc(32, 1))]),
    Buffer.concat([
      part(1, encode(HELLO, { ...hello, purpose: PURPOSES.snapshot })),
      part(3, Buffer.alloc(32)),
      part(16, Buffer.alloc(5)),
    ]),
    Buffer.concat([part(2, Buffer.alloc(90, 1)), part(4, Buffer.alloc(0)), part(17, Buffer.alloc(9))]),
    part(RAW, Buffer.from('GET / HTTP/1.1\r\n\r\n')),
  ],
  words: [encode(HELLO, hello), Buffer.from([1, 0, 1, 0x63]), Buffer.alloc(32)],
  msMax: 3_000,
  open: () => ({
    run: async (input) => {
      const time = new VirtualTime();
      const network = new MemoryNetwork({ timers: time, random: new SeededRandom(1), pieceBytesMax: 40 });
      const heard: string[] = [];
      const transport = new Transport({
        platform: { clock: time, timers: time, random: new SeededRandom(2), network: network.host('h1') },
        identity: { clusterId: 'c', node: 1, bootEpoch: 1 },
        secret: 'a secret that nobody here knows',
        listen: { host: 'h1', port: 1 },
        peers: [
          { node: 1, name: 'n1', host: 'h1', port: 1 },
          { node: 2, name: 'n2', host: 'h2', port: 1 },
        ],
        log: silentLogger,
        events: {
          message: (from, kind) => heard.push(`${kind} from ${from}`),
          linkUp: (node) => heard.push(`up ${node}`),
          linkDown: (node) => heard.push(`down ${node}`),
          snapshotConnection: (from) => heard.push(`snapshot from ${from}`),
        },
      });
      const bytes = partsOf(input).map(wire);
      let open = 0;
      const say = (connection: Awaited<ReturnType<ReturnType<typeof network.host>['connect']>>): void => {
        open++;
        connection.attach({ onData: () => undefined, onDrain: () => undefined, onClose: () => open-- });
        for (const chunk of bytes) connection.write(chunk);
      };
      const listener = await network.host('h2').listen({ host: 'h2', port: 1 }, say);
      await transport.start();
      say(await settled(time, network.host('h2').connect({ host: 'h1', port: 1, timeoutMs: 100 })));
      await time.pass(100);
      // Without this listener, the node cannot connect again.
      await settled(time, listener.close());
      await time.pass(10_000);
      assert.deepEqual(heard, []);
      assert.equal(open, 0, 'a connection without a handshake is closed in time');
      await settled(time, transport.close());
    },
  }),
};

async function settled<T>(time: VirtualTime, promise: Promise<T>): Promise<T> {
  let isOver = false;
  promise.then(
    () => (isOver = true),
    () => (isOver = true),
  );
  await time.until(() => isOver);
  return promise;
}

const MEMBERS = ['n1', 'n2', 'n3'];
/** Sends the following parts over a connection for a snapshot instead of the link. */
const TO_SNAPSHOT = 254;
const LIAR = 3;
const SERVING_BYTES = 12;

/**
 * A member whose messages come from the input: node 3. As the node with the greatest number it makes no links, but
 * accepts them.
 */
class Liar {
  readonly #world: SmallCluster;
  readonly #clusterId = firstMembers({
    members: MEMBERS.map((name) => ({ name, host: name, port: CLUSTER_PORT })),
    partitions: 1,
    replicationFactor: 3,
  }).clusterId;
  readonly links: Channel[] = [];

  constructor(world: SmallCluster) {
    this.#world = world;
  }

  async listen(): Promise<void> {
    await this.#world.network.host('n3').listen({ host: 'n3', port: CLUSTER_PORT }, (connection) => {
      const channel = this.#channel(connection);
      channel.accept().then(
        () => {
          channel.attach({
            heard: () => undefined,
            message: () => undefined,
            closed: () => undefined,
            drained: () => undefined,
          });
          this.links.push(channel);
        },
        () => undefined,
      );
    });
  }

  #channel(connection: ConstructorParameters<typeof Channel>[0]['connection']): Channel {
    const { time } = this.#world;
    return new Channel({
      connection,
      identity: { clusterId: this.#clusterId, node: LIAR, bootEpoch: 7 },
      secret: SECRET,
      clock: time,
      timers: time,
      random: new SeededRandom(9),
    });
  }

  /** A connection for a snapshot to the node. */
  async snapshotTo(node: string, id: number): Promise<Channel> {
    const { network, time } = this.#world;
    const connection = await settled(
      time,
      network.host('n3').connect({ host: node, port: CLUSTER_PORT, timeoutMs: 100 }),
    );
    const channel = this.#channel(connection);
    await settled(time, channel.dial(PURPOSES.snapshot, { node: id }));
    channel.attach({
      heard: () => undefined,
      message: () => undefined,
      closed: () => undefined,
      drained: () => undefined,
    });
    return channel;
  }
}

/**
 * Nodes believe a member that claims to lead or to hold entries. Lies in such messages break Raft's assumptions, and
 * nodes that notice it stop. The target raft-message tests the decoding of these messages.
 */
function isBeyondDefence({ kind, payload }: Part): boolean {
  if (kind === kindNamed('serving')) return payload.length >= SERVING_BYTES;
  if (kind !== kindNamed('raft')) return false;
  const raft = refusedOr(() => decodeMessage(payload.subarray(4)));
  if (raft === null) return false;
  return (
    isFromLeader(raft.type) ||
    [MESSAGE_TYPES.appendResponse, MESSAGE_TYPES.heartbeatResponse].some((type) => type === raft.type)
  );
}

function raftPart(index: number): Buffer {
  const group = Buffer.alloc(4);
  group.writeUInt32LE(1);
  const given = raftMessages()[index];
  return part(
    kindNamed('raft'),
    Buffer.concat([group, given === undefined ? Buffer.alloc(0) : raftBytes({ ...given, from: LIAR })]),
  );
}

function snapshotParts(): Buffer {
  const conf = { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [] };
  const raft = draftMessage(MESSAGE_TYPES.snapshot, LIAR, 1, 1);
  raft.snapshot = { index: 2, term: 1, confState: conf };
  const header = encode(SNAPSHOT_HEADER.schema, {
    purpose: SNAPSHOT_PURPOSES.catchUp,
    group: 1,
    historyFloor: 0,
    message: raftBytes(raft),
    state: encodePartitionState(emptyPartitionState(conf)),
    answers: encode(CARRIED_ANSWERS, NO_ANSWERS),
  });
  return Buffer.concat([
    part(TO_SNAPSHOT, Buffer.alloc(0)),
    part(kindNamed('snapshotHeader'), header),
    part(kindNamed('snapshotRecords'), Buffer.from([1, 0, 0, 0, 3, 0, 0, 0, 5, 0, 0, 0, 1, 2, 3, 1, 2, 3, 4, 5])),
    part(kindNamed('snapshotEnd'), encode(SNAPSHOT_END.schema, { recordCount: 1, chunkCount: 1 })),
  ]);
}

const member: FuzzTarget = {
  name: 'member',
  cost: 400,
  about: 'messages of a member that lies: its link at most is closed; the others serve, and hold what they held',
  // A run takes long, so each seed has several messages.
  seeds: () => [
    Buffer.concat([
      part(kindNamed('request'), requestBytes({ argvs: [['GET', 'k']], term: 2 })),
      part(kindNamed('request'), requestBytes({ argvs: [['EVALSHA', 'f'.repeat(40), '0']], term: 2 })),
      part(
        kindNamed('request'),
        requestBytes({
          argvs: [
            ['GET', 'a'],
            ['GET', 'b'],
          ],
          isTransaction: true,
          term: 1,
        }),
      ),
    ]),
    Buffer.concat([
      part(kindNamed('answer'), Buffer.alloc(33)),
      part(kindNamed('cancel'), Buffer.alloc(8)),
      part(kindNamed('serving'), Buffer.from([1, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0])),
      part(kindNamed('waitQuery'), Buffer.alloc(24)),
      part(kindNamed('waitAnswer'), Buffer.alloc(8)),
      part(kindNamed('address'), Buffer.from([1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0x68])),
      part(kindNamed('appliedQuery'), Buffer.alloc(16)),
      part(kindNamed('appliedAnswer'), Buffer.alloc(4)),
    ]),
    Buffer.concat(raftMessages().map((_, i) => raftPart(i))),
    snapshotParts(),
    part(RAW, Buffer.from('no frame')),
  ],
  words: ALL_MESSAGES.map(({ kind }) => part(kind, Buffer.alloc(0))),
  bytesMax: 1_024,
  msMax: 20_000,
  memoryBytesMax: 512 * 1024 * 1024,
  open: () => ({
    run: async (input) => {
      const world = new SmallCluster({ members: MEMBERS, values: { 'replication-factor': 3 } });
      // A first start needs every member once; then the third one ends, and the lying member takes its place.
      const nodes = [await world.start('n1'), await world.start('n2')];
      const third = await world.start('n3');
      await world.ready(...nodes, third);
      await world.finished(third.close(1_000));
      const liar = new Liar(world);
      await liar.listen();
      await world.time.pass(1_000);
      await world.ready(...nodes);
      const client = await world.client('n1');
      await client.call('SET', 'k', 'v');
      await world.time.until(() => liar.links.length >= 2);
      await speak(liar, partsOf(input));
      await world.time.pass(3_000);
      assert.deepEqual(world.failures, []);
      for (const node of ['n1', 'n2']) {
        const other = await world.client(node, `client of ${node}`);
        assert.equal(await other.call('GET', 'k'), 'v', `${node} serves, and holds what it held`);
        assert.equal(await other.call('DBSIZE'), 1);
      }
      for (const node of nodes) await world.finished(node.close(0));
      assert.deepEqual(world.failures, []);
    },
  }),
};

/** Sends the parts to both nodes, until they close the connection. */
async function speak(liar: Liar, parts: readonly Part[]): Promise<void> {
  let channels: readonly Channel[] = [...liar.links];
  for (const one of parts) {
    if (isBeyondDefence(one) || mayWrite(one)) continue;
    if (one.kind === TO_SNAPSHOT) {
      channels = [await liar.snapshotTo('n1', 1), await liar.snapshotTo('n2', 2)];
      continue;
    }
    for (const channel of channels) {
      if (channel.isClosed) continue;
      channel.begin(one.kind).bytes(one.payload);
      channel.end();
      channel.flush();
    }
  }
}

/** Requests that write may change data, so only those that read are sent here. */
function mayWrite({ kind, payload }: Part): boolean {
  return (
    kind === kindNamed('request') &&
    /SET|INCR|DEL|FLUSH|APPEND|EXPIRE|PERSIST|COPY|RENAME|LOCK|SEQ|BITOP|BITFIELD|MOVE|LOAD|UNLINK|RESTORE|EVAL/i.test(
      payload.toString('latin1'),
    ) &&
    !payload.includes('EVALSHA')
  );
}

export const linkTargets: readonly FuzzTarget[] = [handshake, member];
