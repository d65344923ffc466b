/**
 * Receives snapshots over real channels in a network in memory, with a disk that completes one operation at a time. The
 * connection may break at any time, and may carry any bytes. The Raft core is a double that records the offered
 * snapshots.
 */
import { Pacer } from '../../src/base/pacer.ts';
import { strict as assert } from 'node:assert';
import { ByteWriter } from '../../src/base/bytes.ts';
import { type Logger, silentLogger } from '../../src/base/log.ts';
import { decode, encode } from '../../src/base/schema.ts';
import {
  SNAPSHOT_END,
  SNAPSHOT_HEADER,
  SNAPSHOT_PURPOSES,
  SNAPSHOT_RECORDS,
  type SnapshotPurpose,
} from '../../src/cluster/snapshots/snapshot-format.ts';
import { SnapshotInstaller } from '../../src/cluster/snapshots/snapshot-installer.ts';
import { SnapshotSender } from '../../src/cluster/snapshots/snapshot-sender.ts';
import { SnapshotStage } from '../../src/cluster/snapshots/snapshot-stage.ts';
import { CARRIED_ANSWERS, NO_ANSWERS } from '../../src/partition/records/carried-answers.ts';
import { emptyPartitionState, encodePartitionState } from '../../src/partition/records/partition-state.ts';
import type { Engine } from '../../src/partition/replica/engine.ts';
import type { Replica } from '../../src/partition/replica/replica.ts';
import { encodeMessage } from '../../src/raft/codec.ts';
import { draftMessage } from '../../src/raft/messages.ts';
import { ENTRY_TYPES, MESSAGE_TYPES, type Message } from '../../src/raft/types.ts';
import { encodeRecordKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import type { DataStore, RawRecord } from '../../src/storage/data/types.ts';
import type { LogCheckpoint, RaftLog } from '../../src/storage/log/types.ts';
import type { Channel } from '../../src/transport/channel.ts';
import type { Transport } from '../../src/transport/transport.ts';
import { MemoryDisk } from '../doubles/memory-disk.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { StepScheduler } from '../doubles/stepping.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { TwoNodes } from './two-nodes.ts';
import { kindNamed } from './all-messages.ts';

const GROUP = 1;
/** Size of the checksum in front of each staged file. */
const CHECKSUM_BYTES = 4;
const SLOTS = { first: 0, last: 99 };
const CONF = { voters: [1, 2], votersOutgoing: [], learners: [], learnersNext: [] };

/** Node 1 opens connections, node 2 receives; `disk` completes operations when the test says so. */
class Bench {
  readonly time = new VirtualTime();
  readonly disk = new StepScheduler();
  readonly memory = new MemoryDisk({ random: new SeededRandom(1), schedule: this.disk.schedule });
  readonly offered: Message[] = [];
  /** The files on the disk when each snapshot was offered. */
  readonly atOffer: (readonly string[])[] = [];
  readonly warnings: string[] = [];
  readonly #nodes = new TwoNodes(this.time);
  readonly installer: SnapshotInstaller;
  readonly snapshotSender: SnapshotSender;
  /** The part of the data store that an installation uses: each operation ends when the test says so. */
  readonly store = new StepScheduler();
  readonly storeLog: string[] = [];
  isStoreClosed = false;
  /** How often a snapshot that is being sent was read; each time there is another record. */
  readCount = 0;
  recordCount = Infinity;
  isIteratorClosed = false;
  /** The last entry of the group that a start finds in the data store and in the log. */
  readonly found = { inData: 0, inLog: 0, entries: [] };
  readonly resets: LogCheckpoint[] = [];
  readonly raftLog = {
    recovered: {
      get: () => ({ entries: this.found.entries, compacted: { index: this.found.inLog, term: 1 } }),
      [Symbol.iterator]: () => [].values(),
    },
    stageReset: (_: unknown, checkpoint: LogCheckpoint) => this.resets.push(checkpoint),
    flush: (done: () => void) => {
      done();
    },
  } as unknown as RaftLog;
  /** Connections from node 2 to node 1. */
  readonly opened: Channel[] = [];
  readonly #sender: Transport;
  readonly #receiver: Transport;

  constructor() {
    this.#sender = this.#nodes.transport(1, {
      snapshotConnection: (_, channel) => this.opened.push(channel),
    });
    this.#receiver = this.#nodes.transport(2, {
      snapshotConnection: (from, channel) => {
        this.installer.receive(from, channel);
      },
    });
    const platform = {
      clock: this.time,
      timers: this.time,
      random: new SeededRandom(3),
      process: new MemoryProcess(),
      network: this.#nodes.network.host('h2'),
      disk: this.memory,
    };
    const data = this.#data();
    const log: Logger = {
      ...silentLogger,
      warn: (event, fields) => this.warnings.push(`${event}: ${String(fields?.['error'])}`),
    };
    const { raftLog, memory: files } = this;
    const durable = { isDurable: true, data, raftLog, files, history: { holds: () => Promise.resolve() } };
    const replicas = this.replicas.set(GROUP, this.replica);
    const addressee = (group: number): Replica | undefined => replicas.get(group);
    const engine = { replicas, durable, addressee, storageOf: () => ({ ...durable, replicas }) } as unknown as Engine;
    this.snapshotSender = new SnapshotSender({
      peers: { isUp: () => true, lagOf: () => this.peerLag },
      pace: new Pacer(platform, 'whileBusy'),
      platform,
      engine,
      dataDirectory: '/d',
      log,
      transport: () => this.#receiver,
      bytesPerSecond: () => 0,
    });
    this.installer = new SnapshotInstaller({
      isUrgent: () => false,
      quarantineWaiting: () => Promise.resolve(),
      isFrozen: () => this.isFrozen,
      platform,
      dataDirectory: '/d',
      firstSpan: () => undefined,
      log,
      engine,
    });
  }

  isFrozen = false;
  /** Whether the core accepts a snapshot. The test begins the installation, as a Ready would. */
  isAccepting = true;
  peerLag: string | undefined;
  readonly replicas = new Map<number, Replica>();

  readonly replica = {
    group: GROUP,
    slots: SLOTS,
    isQuarantined: true,
    step: (message: Message): void => {
      this.#offer(message);
      this.replica.core.hasAcceptedSnapshot = this.isAccepting;
    },
    core: { hasAcceptedSnapshot: false },
    applier: { suspend: () => Promise.resolve() },
    replacement: {
      canRebuildFrom: () => 'later',
      installed: (_: unknown, __: unknown, done: () => void): void => {
        done();
      },
    },
  } as unknown as Replica;

  #data(): DataStore {
    const operation = (name: string): Promise<void> => {
      assert.ok(!this.isStoreClosed, `${name} on a closed store`);
      return new Promise((resolve) => {
        this.store.schedule(() => {
          assert.ok(!this.isStoreClosed, `${name} ended on a closed store`);
          this.storeLog.push(name);
          resolve();
        });
      });
    };
    const install = { write: () => operation('write'), finish: () => operation('finish') };
    return {
      recovered: { get: () => ({ index: this.found.inData }) },
      historyFloor: 0,
      sizeOf: () => Promise.resolve(0),
      writeRateMax: Number.POSITIVE_INFINITY,
      iterate: () => ({
        next: async () => {
          await new Promise<void>((resolve) => this.time.after(1, resolve));
          return this.readCount < this.recordCount ? [record(`${this.readCount++}`)] : [];
        },
        close: async () => (this.isIteratorClosed = true),
      }),
      beginInstall: () => operation('begin').then(() => install),
      apply: (_: unknown, __: unknown, ___: unknown, done: () => void) => void operation('apply').then(done),
      sync: () => operation('sync'),
    } as unknown as DataStore;
  }

  #offer(message: Message): void {
    this.offered.push(message);
    const directory = `/d/snapshots/${GROUP}`;
    const parts = this.files().filter((name) => name.startsWith('part-'));
    this.atOffer.push(
      parts.flatMap((name) =>
        decode(SNAPSHOT_RECORDS.schema, this.memory.content(`${directory}/${name}`).subarray(CHECKSUM_BYTES)).map(
          ({ sealed }) => valueOf(sealed),
        ),
      ),
    );
  }

  async start(): Promise<this> {
    await this.#receiver.start();
    await this.#sender.start();
    await this.time.pass(100);
    return this;
  }

  async connect(): Promise<Sender> {
    const opening = this.#sender.openSnapshotConnection(2);
    opening.catch(() => undefined);
    await this.time.pass(10);
    return new Sender(this, await opening);
  }

  /** Completes everything that is under way, on the disk too. */
  async settle(): Promise<void> {
    for (let rounds = 0; rounds < 5; rounds++) {
      await this.time.pass(1);
      await this.disk.drain();
    }
  }

  files(): readonly string[] {
    return this.memory.names(`/d/snapshots/${GROUP}`);
  }

  stage(): SnapshotStage {
    return new SnapshotStage(this.memory, '/d', GROUP);
  }

  async staged(): Promise<readonly string[] | undefined> {
    const staged = await this.disk.until(this.stage().open());
    if (staged === undefined) return undefined;
    const keys: string[] = [];
    for (let part = 0; part < staged.end.chunkCount; part++) {
      for (const { sealed } of await this.disk.until(staged.read(part))) keys.push(valueOf(sealed));
    }
    return keys;
  }
}

class Sender {
  readonly #bench: Bench;
  readonly #channel: Channel;
  result: boolean | null = null;
  isClosed = false;

  constructor(bench: Bench, channel: Channel) {
    this.#bench = bench;
    this.#channel = channel;
    channel.attach({
      heard: () => undefined,
      message: (kind, payload) => {
        if (kind === kindNamed('snapshotResult')) this.result = payload[0] === 1;
      },
      closed: () => {
        this.isClosed = true;
      },
      drained: () => undefined,
    });
  }

  send(kind: number, payload: Uint8Array): void {
    this.#channel.begin(kind).bytes(payload);
    this.#channel.end();
    this.#channel.flush();
  }

  header(payload = header()): void {
    this.send(kindNamed('snapshotHeader'), payload);
  }

  records(...records: readonly RawRecord[]): void {
    const writer = new ByteWriter(64);
    SNAPSHOT_RECORDS.schema.write(writer, records);
    this.send(kindNamed('snapshotRecords'), writer.finishCopy());
  }

  end(recordCount: number, chunkCount = recordCount): void {
    this.send(kindNamed('snapshotEnd'), encode(SNAPSHOT_END.schema, { recordCount, chunkCount }));
  }

  async close(): Promise<void> {
    this.#channel.close();
    await this.#bench.time.pass(1);
  }
}

function header(
  change: {
    readonly from?: number;
    readonly type?: Message['type'];
    readonly state?: Uint8Array;
    readonly purpose?: SnapshotPurpose;
  } = {},
): Uint8Array {
  const type = change.type ?? MESSAGE_TYPES.snapshot;
  const message = draftMessage(type, change.from ?? 1, 2, 7);
  if (type === MESSAGE_TYPES.snapshot) message.snapshot = { index: 50, term: 6, confState: CONF };
  const writer = new ByteWriter();
  encodeMessage(message, writer);
  return encode(SNAPSHOT_HEADER.schema, {
    purpose: change.purpose ?? SNAPSHOT_PURPOSES.catchUp,
    historyFloor: 0,
    group: GROUP,
    message: writer.finishCopy(),
    state: change.state ?? encodePartitionState(emptyPartitionState(CONF)),
    answers: encode(CARRIED_ANSWERS, NO_ANSWERS),
  });
}

function record(value: string, slot = 5): RawRecord {
  const key = encodeRecordKey(slot, 0, `key of ${value}`);
  return { key, sealed: sealRecord(key, 3, Buffer.from(value)) };
}

function valueOf(sealed: Uint8Array): string {
  return Buffer.from(sealed).toString('latin1', 12);
}

describe('installing a snapshot', () => {
  /** A staged snapshot of two chunks that the core has just accepted. */
  async function taken(): Promise<Bench> {
    const bench = await new Bench().start();
    const sender = await bench.connect();
    sender.header();
    sender.records(record('a'));
    sender.records(record('b'));
    sender.end(2);
    await bench.settle();
    bench.installer.install(bench.replica);
    return bench;
  }

  it('is broken off when the node closes, and nothing of it is left when that is done', async () => {
    const whole = await taken();
    for (let i = 0; i < 20; i++) {
      await whole.settle();
      await whole.store.drain();
    }
    assert.deepEqual(whole.storeLog, ['begin', 'write', 'write', 'finish', 'apply', 'sync']);
    assert.equal(await whole.staged(), undefined);
    for (let steps = 0; steps <= whole.storeLog.length; steps++) {
      const bench = await taken();
      while (bench.storeLog.length < steps) {
        await bench.settle();
        await bench.store.step();
      }
      await bench.settle();
      const closing = bench.installer.close().then(() => {
        bench.isStoreClosed = true;
      });
      for (let i = 0; i < 20; i++) {
        await bench.settle();
        await bench.store.drain();
      }
      await closing;
      await bench.settle();
    }
  });

  it('does not begin another chunk once the node closes', async () => {
    const bench = await taken();
    await bench.settle();
    const closing = bench.installer.close();
    for (let i = 0; i < 20; i++) {
      await bench.settle();
      await bench.store.drain();
    }
    await closing;
    assert.deepEqual(bench.storeLog, ['begin']);
  });
});

describe('sending a snapshot', () => {
  async function beginSending() {
    const bench = await new Bench().start();
    const reports: string[] = [];
    const replica = {
      group: GROUP,
      node: 2,
      slots: SLOTS,
      isQuarantined: false,
      appliedIndex: 50,
      applier: { index: 50, term: 6, state: emptyPartitionState(CONF) },
      window: { answersUpTo: () => NO_ANSWERS, keptInBacklog: new Map() },
      data: { sizeOf: () => Promise.resolve(0) },
      core: {
        term: 7,
        confState: CONF,
        followers: () => [{ id: 1, match: 0 }],
        reportSnapshot: (to: number, isDelivered: boolean) => reports.push(`${to} ${isDelivered}`),
      },
      wake: () => undefined,
    } as unknown as Replica;
    bench.replicas.set(GROUP, replica);
    bench.snapshotSender.send(replica, draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 7));
    await bench.time.pass(50);
    return { bench, reports, replica };
  }

  /** The follower installs the snapshot, and then has no space for the entries that follow it. */
  async function beginBacklog() {
    const { bench, reports, replica } = await beginSending();
    const follower = { id: 1, match: 50, state: 'snapshot', isFull: true, isRecentlyActive: true };
    Object.assign(replica, { appliedIndex: 51 });
    Object.assign(replica.window, { isLong: true, keepBytes: 2, configuredBytes: 1_000_000, requestWindowMs: 1 });
    const entry = (index) => ({ index, term: 7, type: ENTRY_TYPES.normal, data: Buffer.alloc(100) });
    Object.assign(replica.core, { followers: () => [follower], termAt: () => 7, entry });
    bench.recordCount = bench.readCount;
    await bench.time.pass(50);
    answer(bench.opened[0], true);
    await bench.settle();
    assert.deepEqual([reports, bench.files()], [[], ['backlog-1-51']]);
    return { bench, reports, replica };
  }

  function answer(channel, isInstalled) {
    const ignore = () => undefined;
    channel.attach({ heard: ignore, message: ignore, closed: ignore, drained: ignore });
    channel.begin(kindNamed('snapshotResult')).u8(Number(isInstalled));
    channel.end();
    channel.flush();
  }

  it('lets a copy begin while its backlog waits, and reports the end of the backlog although the copy goes on', async () => {
    const { bench, reports, replica } = await beginBacklog();
    bench.snapshotSender.sendCopy(replica, 1);
    await bench.time.pass(50);
    assert.equal(bench.opened.length, 2);
    replica.core.term++;
    await bench.settle();
    assert.deepEqual(reports, ['1 true']);
    bench.snapshotSender.sendCopy(replica, 1);
    await bench.time.pass(50);
    assert.equal(bench.opened.length, 2, 'the first copy still has the stream');
  });

  it('counts as the one that frees a full disk if the core asks for it first', async () => {
    const { bench, replica } = await beginBacklog();
    let begunCount = 0;
    bench.snapshotSender.sendRelief(replica, 1, () => begunCount++);
    await bench.settle();
    bench.snapshotSender.send(replica, draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 7));
    await bench.settle();
    assert.equal(begunCount, 1);
  });

  it('to free a full disk does not count as begun while it waits for a large one of another partition', async () => {
    const { bench, replica } = await beginSending();
    const begun = [];
    for (const group of [2, 3]) {
      const followers = [{ id: 1, match: 0 }];
      const core = { ...replica.core, followers: () => followers, confState: { ...CONF, voters: [1, 2, 3] } };
      const large = { ...replica, group, core, data: { sizeOf: () => Promise.resolve(1e9) } };
      bench.replicas.set(group, large);
      bench.snapshotSender.sendRelief(large, 1, () => begun.push(group));
      await bench.settle();
    }
    assert.deepEqual(begun, [2]);
  });

  it('to free a full disk ends the backlog that waits for that disk', async () => {
    const { bench, replica } = await beginBacklog();
    let begunCount = 0;
    for (let look = 0; look < 3; look++) {
      bench.snapshotSender.sendRelief(replica, 1, () => begunCount++);
      await bench.settle();
    }
    assert.deepEqual([begunCount, bench.opened.length], [1, 2]);
  });

  it('keeps no tables while the receiver installs it', async () => {
    const { bench, reports } = await beginSending();
    bench.recordCount = bench.readCount;
    await bench.time.pass(50);
    assert.deepEqual([bench.isIteratorClosed, reports], [true, []]);
  });

  it('ends when the receiver refuses it, however much is left', async () => {
    const { bench, reports } = await beginSending();
    const [channel] = bench.opened;
    assert.ok(channel !== undefined && bench.readCount > 0 && reports.length === 0);
    answer(channel, false);
    await bench.time.pass(50);
    assert.deepEqual(reports, ['1 false']);
    const { readCount } = bench;
    await bench.time.pass(50);
    assert.equal(bench.readCount, readCount);
  });

  for (const voters of [
    [1, 2, 3],
    [1, 2],
  ]) {
    const isNeeded = voters.length === 2;
    it(`that keeps failing is repeated ${isNeeded ? 'at once if a majority needs it' : 'after growing pauses'}`, async () => {
      const { bench, replica } = await beginSending();
      const followers = [{ id: 1, match: 0 }];
      Object.assign(replica.core, { followers: () => followers, confState: { ...CONF, voters } });
      // The core asks again at each heartbeat.
      for (let ms = 0; ms < 10_000; ms += 100) {
        bench.opened.at(-1).close();
        await bench.time.pass(50);
        bench.snapshotSender.send(replica, draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 7));
        await bench.time.pass(50);
      }
      const { length } = bench.opened;
      assert.ok(isNeeded ? length > 90 : length > 5 && length < 15, `${length} attempts`);
      // Otherwise it would count towards the majority, and the snapshots of other followers would wait too.
      if (!isNeeded) assert.ok(bench.snapshotSender.awaitsSnapshot(followers[0]));
    });
  }

  it('is not held up by the many streams of a stalled node, or of partitions that have their majority', async () => {
    const bench = await new Bench().start();
    const never = () => new Promise(() => undefined);
    const begins = (group, to, voters = [1, 2, 3]) => {
      let isRefused = false;
      const followers = voters.filter((id) => id !== 2).map((id) => ({ id, match: 0 }));
      const core = { confState: { ...CONF, voters }, followers: () => followers };
      const replica = { group, node: 2, data: { sizeOf: never }, wake: () => undefined };
      bench.snapshotSender.send(
        { ...replica, core: { ...core, reportSnapshot: () => (isRefused = true) } },
        draftMessage(MESSAGE_TYPES.snapshot, 2, to, 7),
      );
      return !isRefused;
    };
    for (let group = 1; group <= 16; group++) assert.ok(begins(group, 1));
    assert.deepEqual([begins(17, 1), begins(17, 3), begins(18, 3)], [false, true, false]);
    assert.ok(begins(19, 1, [1, 2]));
  });

  it('does not begin while the receiver installs that of an earlier leader', async () => {
    const bench = await new Bench().start();
    const reports: boolean[] = [];
    const core = { followers: () => [], reportSnapshot: (_, isDelivered) => reports.push(isDelivered) };
    const message = draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 7);
    bench.peerLag = 'installing a snapshot';
    bench.snapshotSender.send({ group: GROUP, core, wake: () => undefined }, message);
    assert.deepEqual(reports, [false]);
  });

  it('that finds another stream on its way to the same node tells the core, which would wait for its end', async () => {
    const bench = await new Bench().start();
    const reports: string[] = [];
    const replica = {
      group: GROUP,
      node: 2,
      isQuarantined: true,
      window: { keptInBacklog: new Map() },
      data: { sizeOf: () => Promise.resolve(0) },
      core: {
        term: 7,
        confState: CONF,
        followers: () => [{ id: 1, match: 0 }],
        reportSnapshot: (to: number, isDelivered: boolean) => reports.push(`${to} ${isDelivered}`),
      },
      wake: () => undefined,
    } as unknown as Replica;
    const message = draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 7);
    bench.replicas.set(GROUP, replica);
    // The sending fails, but in a later tick.
    bench.snapshotSender.sendCopy(replica, 1);
    bench.snapshotSender.send(replica, message);
    assert.deepEqual(reports, ['1 false']);
    await bench.settle();
    assert.deepEqual(reports, ['1 false'], 'nobody asked for the end of the copy');
    bench.snapshotSender.send(replica, message);
    await bench.settle();
    assert.deepEqual(reports, ['1 false', '1 false'], 'the next one was tried, and failed');
  });
});

describe('a replica that is opened while a snapshot arrives', () => {
  it('is not offered that snapshot, which was staged in the files of its predecessor', async () => {
    const bench = await new Bench().start();
    const sender = await bench.connect();
    sender.header();
    sender.records(record('a'));
    await bench.settle();
    bench.replicas.set(GROUP, { ...bench.replica } as Replica);
    sender.end(1);
    await bench.settle();
    assert.deepEqual(bench.offered, []);
  });
});

describe('a node that closes', () => {
  it('opens no connections for snapshots any more, and takes none: its store and its port are about to go', async () => {
    const bench = await new Bench().start();
    const state = emptyPartitionState(CONF);
    const replica = {
      ...bench.replica,
      node: 2,
      isQuarantined: false,
      core: {
        term: 7,
        confState: CONF,
        followers: () => [{ id: 1, match: 0 }],
        reportSnapshot: () => assert.fail('the core is at its end'),
      },
      applier: { index: 50, term: 6, state },
      window: { answersUpTo: () => NO_ANSWERS, keptInBacklog: new Map() },
      data: { sizeOf: () => Promise.resolve(0) },
    } as unknown as Replica;
    bench.replicas.set(GROUP, replica);
    bench.snapshotSender.send(replica, draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 7));
    // The sender gets the size, and begins to connect.
    await Promise.resolve();
    bench.snapshotSender.close();
    await bench.installer.close();
    const sender = await bench.connect();
    sender.header();
    await bench.settle();
    assert.deepEqual([bench.opened.map(({ isClosed }) => isClosed), sender.isClosed], [[true], true]);
  });
});

describe('receiving a copy for damaged data', () => {
  it('offers it to a core whose log does not reach it: what is missing may be gone from all logs', async () => {
    const bench = await new Bench().start();
    const sender = await bench.connect();
    sender.header(header({ purpose: SNAPSHOT_PURPOSES.rebuild }));
    sender.records(record('a'));
    sender.end(1);
    await bench.settle();
    assert.equal(bench.offered.length, 1);
    bench.installer.install(bench.replica);
    for (let i = 0; i < 20; i++) {
      await bench.settle();
      await bench.store.drain();
    }
    assert.equal(sender.result, true);
    assert.deepEqual(bench.storeLog, ['begin', 'write', 'finish', 'apply', 'sync']);
  });
});

describe('a start that finds a staged snapshot', () => {
  /** The snapshot is as of entry 50 of term 6. Without `entries`, the log ends before it. */
  async function resumed(purpose: SnapshotPurpose, inData: number, entries = []): Promise<readonly unknown[]> {
    const bench = await new Bench().start();
    const sender = await bench.connect();
    sender.header(header({ purpose }));
    sender.records(record('a'));
    sender.end(1);
    await bench.settle();
    Object.assign(bench.found, { inData, inLog: 9, entries });
    const resuming = bench.installer.resume(GROUP, SLOTS);
    for (let i = 0; i < 20; i++) {
      await bench.settle();
      await bench.store.drain();
    }
    assert.equal(await bench.staged(), undefined);
    return [(await resuming)?.index, bench.resets.map(({ index }) => index)];
  }

  it('finishes its installation if that was cut off before the log followed, whatever it was sent for', async () => {
    for (const purpose of Object.values(SNAPSHOT_PURPOSES)) assert.deepEqual(await resumed(purpose, 50), [50, [50]]);
  });

  it('finishes it if the data was cut off in the middle; a copy for damaged data is asked for anew', async () => {
    assert.deepEqual(await resumed(SNAPSHOT_PURPOSES.catchUp, 0), [50, [50]]);
    assert.deepEqual(await resumed(SNAPSHOT_PURPOSES.rebuild, 0), [undefined, []]);
  });

  it('finishes it over a longer log of another term, but not over one that has its entry', async () => {
    const logOf = (term) => Array.from({ length: 50 }, (_, i) => ({ index: 10 + i, term }));
    for (const inData of [0, 50])
      assert.deepEqual(await resumed(SNAPSHOT_PURPOSES.catchUp, inData, logOf(5)), [50, [50]]);
    assert.deepEqual(await resumed(SNAPSHOT_PURPOSES.catchUp, 50, logOf(6)), [undefined, []]);
  });

  it('throws it away if the core had not taken it', async () => {
    for (const purpose of Object.values(SNAPSHOT_PURPOSES))
      assert.deepEqual(await resumed(purpose, 9), [undefined, []]);
  });
});

describe('receiving a snapshot', () => {
  it('takes none for a replica that is frozen for a merge', async () => {
    const bench = await new Bench().start();
    bench.isFrozen = true;
    const sender = await bench.connect();
    sender.header();
    await bench.settle();
    assert.equal(sender.result, false);
  });

  it('leaves the space for other snapshots that are not installed yet', async () => {
    const bench = new Bench();
    const ignore = () => undefined;
    const space = { refresh: ignore, spend: ignore, fitsSnapshot: (size) => size.stagedBytes + size.chunkBytes <= 100 };
    for (const group of [1, 2]) bench.replicas.set(group, { group, disks: { space, pause: ignore } });
    const size = { stagedBytes: 50, chunkBytes: 10 };
    await bench.installer.mustHaveSpace(1, size);
    await assert.rejects(bench.installer.mustHaveSpace(2, size), /too little free space/);
    await bench.installer.mustHaveSpace(1, size);
    bench.installer.release(1, bench.stage());
    await bench.installer.mustHaveSpace(2, size);
  });

  it('stages it completely, deletes it if the core refuses it, and takes the next one', async () => {
    const bench = await new Bench().start();
    bench.isAccepting = false;
    for (const round of [1, 2]) {
      const sender = await bench.connect();
      sender.header();
      sender.records(record(`a${round}`));
      sender.records(record(`b${round}`));
      sender.end(2);
      await bench.settle();
      assert.equal(bench.offered.length, round);
      assert.deepEqual(bench.atOffer.at(-1), [`a${round}`, `b${round}`]);
      assert.deepEqual([sender.result, bench.files()], [false, []]);
      await sender.close();
    }
    assert.deepEqual(bench.warnings, []);
  });

  it('deletes nothing after the node has closed', async () => {
    const bench = await new Bench().start();
    const sender = await bench.connect();
    sender.header();
    sender.records(record('a'));
    await bench.settle();
    await bench.disk.until(bench.installer.close());
    await bench.settle();
    assert.deepEqual(bench.files(), ['part-0']);
  });

  it('keeps the files of a backlog', async () => {
    const bench = await new Bench().start();
    await bench.disk.until(bench.stage().addFile('backlog-3-77', Buffer.of(1)));
    const sender = await bench.connect();
    sender.header();
    sender.records(record('a'));
    await bench.settle();
    await sender.close();
    await bench.settle();
    assert.deepEqual(bench.files(), ['backlog-3-77']);
  });

  it('deletes its files and takes the next one, whenever its connection breaks', async () => {
    for (let steps = 0; steps < 14; steps++) {
      const bench = await new Bench().start();
      const first = await bench.connect();
      first.header();
      first.records(record('old'));
      await bench.time.pass(1);
      for (let step = 0; step < steps; step++) {
        await bench.disk.step();
        await bench.time.pass(0);
      }
      await first.close();
      await bench.settle();
      assert.deepEqual(bench.files(), [], `broken after ${steps} steps of the disk`);
      const second = await bench.connect();
      second.header();
      second.records(record('new'));
      second.end(1);
      await bench.settle();
      assert.deepEqual(await bench.staged(), ['new'], `broken after ${steps} steps of the disk`);
      assert.equal(bench.offered.length, 1);
    }
  });

  it('never mixes two streams: what a broken connection left waiting is not staged beside its successor', async () => {
    for (let steps = 0; steps < 14; steps++) {
      const bench = await new Bench().start();
      const first = await bench.connect();
      first.header();
      for (const name of ['old 1', 'old 2', 'old 3']) first.records(record(name));
      first.end(3);
      await bench.time.pass(1);
      for (let step = 0; step < steps; step++) {
        await bench.disk.step();
        await bench.time.pass(0);
      }
      await first.close();
      const second = await bench.connect();
      second.header();
      for (const name of ['new 1', 'new 2', 'new 3']) second.records(record(name));
      second.end(3);
      await bench.settle();
      for (const staged of bench.atOffer) {
        assert.equal(
          new Set(staged.map((name) => name.slice(0, 3))).size,
          1,
          `after ${steps} steps: ${String(staged)}`,
        );
        assert.equal(staged.length, 3);
      }
    }
  });

  it('keeps one that the core has accepted, however late the installation begins, until its replica is removed', async () => {
    const bench = await new Bench().start();
    const first = await bench.connect();
    first.header();
    first.records(record('old'));
    first.end(1);
    await bench.settle();
    await first.close();
    await bench.time.pass(60_000);
    const second = await bench.connect();
    second.header();
    await bench.settle();
    assert.equal(second.result, false);
    assert.deepEqual(await bench.staged(), ['old']);
    bench.replicas.set(GROUP, { ...bench.replica });
    await bench.time.pass(1_000);
    await bench.settle();
    const third = await bench.connect();
    third.header();
    third.end(0);
    await bench.settle();
    assert.deepEqual(await bench.staged(), []);
  });

  it('marks nothing as complete that could not be installed', async () => {
    const damaged = record('x');
    const flipped = Uint8Array.from(damaged.sealed, (byte, i) => (i === 12 ? byte ^ 1 : byte));
    const streams: readonly (readonly [what: string, send: (sender: Sender) => void])[] = [
      ['a header cut short', (sender) => sender.header(header().slice(0, -1))],
      ['a header of another message', (sender) => sender.header(header({ type: MESSAGE_TYPES.heartbeat }))],
      ['a header of another node', (sender) => sender.header(header({ from: 9 }))],
      ['a state that cannot be read', (sender) => sender.header(header({ state: Buffer.from([9, 9]) }))],
      ['a damaged record', (sender) => sender.records({ key: damaged.key, sealed: flipped })],
      ['a record under another key', (sender) => sender.records({ key: record('y').key, sealed: damaged.sealed })],
      ['a record of another partition', (sender) => sender.records(record('x', 100))],
      ['no records', (sender) => sender.send(kindNamed('snapshotRecords'), Buffer.from([1, 0]))],
      ['a second header', (sender) => sender.header()],
      ['fewer records than announced', (sender) => sender.end(3, 1)],
      ['fewer chunks than announced', (sender) => sender.end(1, 2)],
      ['something else', (sender) => sender.send(kindNamed('raft'), Buffer.from('x'))],
    ];
    for (const [what, send] of streams) {
      const bench = await new Bench().start();
      const sender = await bench.connect();
      if (!what.includes('header') && !what.includes('state')) {
        sender.header();
        sender.records(record('good'));
      } else if (what === 'a second header') sender.header();
      send(sender);
      sender.end(2);
      await bench.settle();
      assert.deepEqual([bench.offered.length, bench.files(), sender.isClosed], [0, [], true], what);
      assert.equal(bench.warnings.length, 1, what);
      const next = await bench.connect();
      next.header();
      next.end(0);
      await bench.settle();
      assert.deepEqual(await bench.staged(), [], `${what}: the next one is taken`);
    }
  });

  it('refuses a second one while one comes in', async () => {
    const bench = await new Bench().start();
    const first = await bench.connect();
    first.header();
    const second = await bench.connect();
    second.header();
    await bench.settle();
    assert.equal(second.result, false);
    first.records(record('one'));
    first.end(1);
    await bench.settle();
    assert.deepEqual(await bench.staged(), ['one']);
  });
});
