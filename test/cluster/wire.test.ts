/**
 * The bytes of messages between nodes. Nodes of two builds run in one cluster during an upgrade, so a message never
 * changes its layout. `wire.txt` has an example of each kind, under a name that begins with the kind; REWRITE=1 adds
 * what is missing. Each version in src/cluster/versions.ts holds a digest of the examples of its messages.
 */
import { strict as assert } from 'node:assert';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { ByteWriter } from '../../src/base/bytes.ts';
import { encode } from '../../src/base/schema.ts';
import { writeContent, writeFence, writeReport, writeWanted } from '../../src/cluster/changes/changes-codec.ts';
import { ClusterChanges } from '../../src/cluster/changes/changes.ts';
import { holdSpecs } from '../../src/cluster/holds.ts';
import { VoterProbe } from '../../src/cluster/ephemeral/voter-probe.ts';
import { AppliedBarrier } from '../../src/cluster/members/applied-barrier.ts';
import { Bootstrap } from '../../src/cluster/members/bootstrap.ts';
import { sendGreeting } from '../../src/cluster/members/greeting.ts';
import { JOIN_OUTCOMES, writeJoinAnswer, writeJoinRequest } from '../../src/cluster/members/joining.ts';
import { Leaderships } from '../../src/cluster/members/leaderships.ts';
import { Members } from '../../src/cluster/members/members.ts';
import { Peers } from '../../src/cluster/members/peers.ts';
import { Quarantine } from '../../src/cluster/members/quarantine.ts';
import { ReplicaWait } from '../../src/cluster/members/replica-wait.ts';
import { writeQuiesced, writeAwake, writeCoalescedHeartbeat } from '../../src/cluster/members/quiescence-codec.ts';
import { WorkProgress } from '../../src/cluster/members/work-progress.ts';
import { MESSAGE_KINDS } from '../../src/cluster/message-kinds.ts';
import { internalSpecs } from '../../src/cluster/metadata/internal-specs.ts';
import { encodeMembers } from '../../src/cluster/metadata/member-list.ts';
import { writeDemand, writeNumbered, writeQuery, writeTaken } from '../../src/cluster/pubsub/pubsub-codec.ts';
import { SubscriptionQueries } from '../../src/cluster/pubsub/subscription-queries.ts';
import { REPEAT, writeReadAnswers, writeReads } from '../../src/cluster/requests/group-reads-codec.ts';
import {
  writeAnswer,
  writeRequest,
  writeUnblock,
  writeUnblockAnswer,
} from '../../src/cluster/requests/request-codec.ts';
import { writeFinding, writeScrubRequest, writeVerdict } from '../../src/cluster/scrub/scrub-codec.ts';
import { LoadMetrics } from '../../src/cluster/rebalancing/load-metrics.ts';
import { MERGE_STAGES, MergeStages } from '../../src/cluster/rebalancing/merge-stages.ts';
import { encodeEnd, encodeHeader, writeRecords } from '../../src/cluster/snapshots/snapshot-format.ts';
import { SnapshotReception } from '../../src/cluster/snapshots/snapshot-reception.ts';
import { firstMembers } from '../../src/cluster/topology.ts';
import { DiskReports } from '../../src/cluster/members/disk-reports.ts';
import { ADVISORY_MESSAGES, newestOf, VERSIONS } from '../../src/cluster/versions.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { floorSpec, holdSpec } from '../../src/partition/evaluate/hold-specs.ts';
import { asOfSpecs } from '../../src/partition/evaluate/as-of-specs.ts';
import { participantSpecs } from '../../src/partition/evaluate/steps/participant.ts';
import { CARRIED_ANSWERS } from '../../src/partition/records/carried-answers.ts';
import { emptyPartitionState, encodePartitionState } from '../../src/partition/records/partition-state.ts';
import { encodeMessage } from '../../src/raft/codec.ts';
import { encodeConfChange } from '../../src/raft/conf-codec.ts';
import { draftMessage } from '../../src/raft/messages.ts';
import { ENTRY_TYPES, MESSAGE_TYPES } from '../../src/raft/types.ts';
import { DATA_FORMAT } from '../../src/storage/data/metadata.ts';
import { Channel } from '../../src/transport/channel.ts';
import { FrameReader, LINK_KINDS } from '../../src/transport/frames.ts';
import { encodeChallenge, encodeHello, PURPOSES } from '../../src/transport/handshake.ts';
import { OutgoingMessage } from '../../src/transport/pieces.ts';
import { REFUSALS, refused } from '../../src/transport/refusals.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { LinkDouble } from './link-double.ts';

const FILE = new URL('./wire.txt', import.meta.url);

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

function written(write: (writer: ByteWriter) => void): Uint8Array {
  const writer = new ByteWriter(256);
  write(writer);
  return writer.finish();
}

const examples = new Map<string, Uint8Array>();

function example(name: string, payload: Uint8Array | ((writer: ByteWriter) => void)): void {
  assert.ok(!examples.has(name), `${name} has one example`);
  examples.set(name, Buffer.from(typeof payload === 'function' ? written(payload) : payload));
}

/** The messages that a part of a node has sent. */
function sentBy(link: LinkDouble): void {
  for (const { kind, payload } of link.taken()) {
    const [name = `kind ${kind}`] = Object.entries(MESSAGE_KINDS).find(([, number]) => number === kind) ?? [];
    // They begin with numbers that rise.
    if (kind === MESSAGE_KINDS.format || kind === MESSAGE_KINDS.protocol) payload.writeUInt32LE(0);
    example(name, payload);
  }
}

function channelOver(link: LinkDouble): Channel {
  return { begin: (kind: number) => link.begin(2, kind), end: () => link.end(), flush: () => undefined } as never;
}

function raftExamples(): void {
  const change = { changes: [{ kind: 'addVoter', node: 3 }], joint: true, context: bytes('why') } as const;
  const confState = { voters: [1, 2], votersOutgoing: [1], learners: [3], learnersNext: [2] };
  const entries = [
    { term: 4, index: 8, type: ENTRY_TYPES.normal, data: bytes('data') },
    { term: 5, index: 9, type: ENTRY_TYPES.confChange, data: encodeConfChange(change) },
  ];
  for (const [name, type] of Object.entries(MESSAGE_TYPES)) {
    const message = Object.assign(draftMessage(type, 1, 2, 5), {
      logTerm: 4,
      index: 7,
      commit: 6,
      reject: true,
      rejectHint: 3,
      context: 2,
      senderTimeMs: 1.5,
      entries: type === MESSAGE_TYPES.append ? entries : [],
      snapshot: type === MESSAGE_TYPES.snapshot ? { index: 7, term: 4, confState } : null,
    });
    example(`raft ${name}`, (writer) => {
      encodeMessage(message, writer);
    });
  }
}

function requestExamples(): void {
  const command = dataCommands.find(({ name }) => name === 'SET') ?? assert.fail('no SET');
  const call = { command, argv: [bytes('key'), bytes('value')], database: 3 };
  const watched = [{ database: 3, version: 9, key: bytes('key') }];
  const common = { counter: 7, sessionOrder: 5, protocol: 3, deadlineMs: 1_500 } as const;
  const to = { group: 2, term: 4, isSupported: true, nowMs: 500 };
  const isLate = { isRetry: true, isUnblocked: true, isNoTouch: true, waitedMs: 12 };
  const plain = { ...common, call, transaction: null, waitedMs: 0 };
  const late = { ...common, ...isLate, call: null, transaction: { calls: [call, call], watched } };
  example('request', (writer) => writeRequest(writer, plain as never, to));
  example('request that was sent before', (writer) => writeRequest(writer, late as never, to));
  const answer = { counter: 7, group: 2, term: 4, index: 9, reply: bytes('+OK\r\n') };
  example('answer', (writer) => writeAnswer(writer, { ...answer, isRepeat: false }));
  example('answer to repeat', (writer) => writeAnswer(writer, { ...answer, isRepeat: true }));
  example('unblock', (writer) => writeUnblock(writer, { counter: 7, how: 'error' }));
  example('unblockAnswer', (writer) => writeUnblockAnswer(writer, { counter: 7, wasWaiting: true }));
  const parts = [{ group: 2, term: 4, isSupported: true, payload: bytes('part') }];
  const reads = { counter: 7, remainingMs: 900, name: '%TX-STEP', led: [{ group: 1, term: 3 }], parts };
  example('reads', (writer) => writeReads(writer, reads));
  const replies = [REPEAT, bytes('bytes'), ['a', 1]] as const;
  example('readAnswers', (writer) => writeReadAnswers(writer, { counter: 7, isSupported: true, replies }));
}

function eventExamples(): void {
  const publication = { channel: bytes('news'), payload: bytes('text'), isSharded: true };
  example('publication', (writer) => writeNumbered(writer, { number: 7, publication }));
  const event = { eventClass: 2, name: 'set', database: 3, key: 'key' };
  example('publication of an event', (writer) => writeNumbered(writer, { number: 0, publication: event }));
  example('publicationTaken', (writer) => writeTaken(writer, { number: 7, receivers: 2, bytes: 8 }));
  example('eventDemand', (writer) => writeDemand(writer, { number: 7, bits: 5 }));
  example('subscriptionQuery', (writer) => writeQuery(writer, { number: 7, of: 'patterns', names: ['a*'] }));
  example('changesWanted', (writer) => writeWanted(writer, { group: 2, term: 4, number: 7, after: 9 }));
  example('changesFence', (writer) => writeFence(writer, { group: 2, number: 7, fence: 8 }));
  const contents = [
    { kind: 'began', from: 9 },
    { kind: 'ended' },
    { kind: 'fenced', fence: 8 },
    {
      kind: 'changes',
      changes: [
        { kind: 'set', database: 3, timestamp: 9, key: 'key', type: 1, by: 6 },
        { kind: 'deleted', database: 3, timestamp: 9, key: 'key' },
        { kind: 'flushed', database: null, timestamp: 9 },
        { kind: 'swapped', database: 3, timestamp: 9, other: 4 },
      ],
    },
  ];
  for (const content of contents) {
    const encoded = written((writer) => writeContent(writer, content as never));
    example(`changes ${content.kind}`, (writer) => writeReport(writer, { group: 2, number: 7, content: encoded }));
  }
}

function replicaExamples(): void {
  const name = { group: 2, comparison: 7, term: 4 };
  const range = { start: bytes('a'), end: bytes('b') };
  const found = {
    hash: '0123456789abcdef0123456789abcdef',
    count: 3,
    stateFormat: 1,
    stateChecksum: 6,
    end: range.end,
  };
  example('scrubRequest', (writer) => writeScrubRequest(writer, { ...name, ...range, index: 9, bytesMax: 1024 }));
  example('scrubFinding', (writer) => writeFinding(writer, { ...name, found }));
  example('scrubFinding of damage', (writer) => writeFinding(writer, { ...name, found: 'damaged' }));
  example('scrubVerdict', (writer) => writeVerdict(writer, { ...name, ...range, index: 9 }));
  const [message, state, answers] = [bytes('message'), bytes('state'), bytes('answers')];
  example('snapshotHeader', encodeHeader({ purpose: 1, group: 2, historyFloor: 9, message, state, answers }));
  example('snapshotRecords', (writer) => writeRecords(writer, [{ key: bytes('key'), sealed: bytes('sealed') }]));
  example('snapshotEnd', encodeEnd({ recordCount: 1, chunkCount: 2 }));
}

function linkExamples(): void {
  const identity = { clusterId: 'cluster', node: 1, bootEpoch: 7 };
  const nonce = Buffer.alloc(32, 1);
  example('hello', encodeHello({ ...identity, purpose: PURPOSES.link, nonce }));
  example('challenge', encodeChallenge({ ...identity, nonce, proof: Buffer.alloc(32, 2) }));
  const long = new OutgoingMessage(1, { kind: 16, slices: [bytes('longer')] }, 4);
  const pieces = [long.takePiece(0), long.takePiece(0)];
  pieces.forEach(({ head, chunk, tail }, i) => {
    example(`piece ${i + 1}`, Buffer.concat([head, chunk ?? bytes(''), tail ?? bytes('')]));
  });
}

/** Messages that components of a node write themselves. */
function partExamples(): void {
  const link = new LinkDouble();
  const time = new VirtualTime();
  const { transport } = link;
  const wake = (): undefined => undefined;
  const replica = {
    group: 2,
    term: 4,
    core: { isBlank: true, role: 'leader', confState: { voters: [1] }, followers: () => [] },
  };
  const peers = new Peers({
    platform: { clock: time, timers: time },
    transport,
    node: 1,
    nodes: [],
    bootEpoch: 7,
    supports: () => false,
  });
  peers.announce({ host: 'host', port: 6379, hostname: 'name' });
  peers.sendAddress(2);
  peers.sendServing(2, replica as never);
  peers.sendCancel(2, 7, 5);
  sendGreeting(channelOver(link), VERSIONS);
  const flushing = { begin: link.begin.bind(link), end: link.end.bind(link), flush: () => undefined };
  new DiskReports({ level: 'low', writeBytesMax: 70_000 } as never, flushing as never).linkUp(2);
  new Members({ text: { revision: 7, text: 'list' }, topology: {}, transport } as never).linkUp(2);
  new Bootstrap({ clock: time, transport, replicas: () => [replica] } as never).linkUp(2);
  const barrier = new AppliedBarrier({ timers: time, transport, nodes: [2], appliedIndexOf: () => 9, wake });
  void barrier.wait(2, 9);
  barrier.queried(2, link.sent.at(-1)?.payload ?? assert.fail('the barrier asks'));
  const wait = new ReplicaWait({
    clock: time,
    timers: time,
    node: 1,
    transport,
    replicaOf: () => replica as never,
    leaderOf: () => 2,
    successorOf: (group) => group,
    wake,
  });
  void wait.wait(2, 9, { count: 1, timeoutMs: 100 });
  wait.queried(2, link.sent.at(-1)?.payload ?? assert.fail('the leader is asked'));
  new MergeStages({ node: 1, clock: time, transport: Object.assign(transport, { flush: wake }) }).tell(
    [2],
    7,
    MERGE_STAGES.prepared,
  );
  const text = { revision: 7, text: 'record', told: wake };
  const voterProbe = new VoterProbe(
    { node: 1, timers: time, transport, text, electionTimeoutMs: 100, bootEpochOf: () => 7, wake },
    () => ({ hasMemory: true, hasLeader: false }),
  );
  void voterProbe.ask([2]);
  voterProbe.queried(2, link.sent.at(-1)?.payload ?? assert.fail('the voter is asked'));
  sentBy(link);
}

/** Messages that components of a node write in the course of other work. */
async function sideExamples(): Promise<void> {
  const link = new LinkDouble();
  const time = new VirtualTime();
  const wake = (): undefined => undefined;
  const transport = Object.assign(link.transport, { flush: wake });
  const platform = { clock: time, timers: time };
  const host = { ...platform, platform, node: 1, nodes: [2], transport, wake, peers: { wake } };
  const peers = new Peers({ ...host, nodes: [], bootEpoch: 7 } as never);
  peers.announce({ host: '', port: 0, hostname: '', tlsPort: 6380 });
  peers.sendAddress(2);
  link.sent.shift();
  new WorkProgress({
    ...host,
    topology: { self: { id: 1 } },
    routes: { route: () => ({ leader: 2 }) },
  } as never).noteProgress(3);
  const disk = { list: async () => ['3'], readFile: async () => bytes('why') };
  const engine = { replicas: new Map([[3, { isQuarantined: true, leader: 2 }]]) };
  const quarantine = new Quarantine({ ...host, disk, engine, isReceiving: () => false } as never);
  await quarantine.load();
  quarantine.tick();
  const leaderships = new Leaderships({ ...host, replicas: new Map() } as never);
  leaderships.linkUp(2);
  await leaderships.handOver(0);
  const requests = { takeCount: () => 40, samplesIn: ({ first, last }) => last - first + 1 };
  const replicas = new Map([[3, { group: 3, isServing: true, slots: { first: 0, last: 99 }, requests }]]);
  const limits = { splitBytes: () => 0, splitRequests: () => 1 };
  const data = { sizeOf: async () => 5_000 };
  await new LoadMetrics({ ...host, ...limits, topology: { others: [2] }, replicas, data } as never).report();
  const queries = new SubscriptionQueries(host as never);
  queries.attach({ names: () => ['news'], counts: () => [300] } as never);
  const ask = (names: readonly string[] | null): void =>
    queries.queried(2, Buffer.from(written((writer) => writeQuery(writer, { number: 7, of: 'patterns', names }))));
  ask(null);
  ask(['a*']);
  example('subscriptionAnswer with counts', link.sent.pop().payload);
  const changes = [{ kind: 'deleted', database: 3, timestamp: 9, key: 'k'.repeat(70_000) }];
  const content = written((writer) => writeContent(writer, { kind: 'changes', changes } as never));
  const report = Buffer.from(written((writer) => writeReport(writer, { group: 2, number: 7, content })));
  new ClusterChanges({ ...host, groups: [] } as never).received(2, MESSAGE_KINDS.changes, report);
  const wait = new ReplicaWait({ ...host, replicaOf: () => undefined, successorOf: (group) => group } as never);
  wait.queried(2, Buffer.from('010000000200000009000000000000000100000000000000', 'hex'));
  const snapshot = {
    index: 7,
    term: 4,
    confState: { voters: [1], votersOutgoing: [], learners: [], learnersNext: [] },
  };
  const message = Object.assign(draftMessage(MESSAGE_TYPES.snapshot, 2, 1, 5), { snapshot });
  const header = {
    purpose: 0,
    group: 2,
    historyFloor: 0,
    state: encodePartitionState(emptyPartitionState(snapshot.confState)),
    answers: encode(CARRIED_ANSWERS, []),
  } as const;
  const channel = Object.assign(channelOver(link), { resume: wake });
  new SnapshotReception(2, channel, {} as never, { claim: () => null } as never).message(
    MESSAGE_KINDS.snapshotHeader,
    Buffer.from(encodeHeader({ ...header, message: written((writer) => encodeMessage(message, writer)) })),
  );
  await time.settle();
  sentBy(link);
}

/** The messages of the link itself, as two channels exchange them. */
async function channelExamples(): Promise<void> {
  const time = new VirtualTime();
  const handlers = [];
  const named = new Map(Object.entries(LINK_KINDS).map(([name, kind]) => [kind as number, name]));
  const [dialler, acceptor] = [0, 1].map((side) => {
    const reader = new FrameReader(1 << 20);
    const write = (chunk: Uint8Array): void => {
      const copy = Buffer.from(chunk);
      reader.push(copy, (kind, payload) => {
        const name = named.get(kind);
        if (name !== undefined && name !== 'piece' && !examples.has(name)) example(name, payload);
      });
      queueMicrotask(() => handlers[1 - side].onData(copy));
    };
    const ignore = (): undefined => undefined;
    const attach = (handler: unknown): number => handlers.push(handler);
    return new Channel({
      connection: {
        attach,
        write,
        bufferedBytes: 0,
        cork: ignore,
        uncork: ignore,
        end: ignore,
        destroy: ignore,
      } as never,
      identity: { clusterId: 'cluster', node: side + 1, bootEpoch: 7 },
      secret: 'secret',
      clock: time,
      timers: time,
      random: { bytes: (length: number) => Buffer.alloc(length, 1) } as never,
      version: { current: 4, byKind: [], adopt: () => null },
    });
  });
  await Promise.all([acceptor.accept(), dialler.dial(PURPOSES.link, { node: 2 })]);
  const events = {
    heard: () => undefined,
    message: () => undefined,
    closed: () => undefined,
    drained: () => undefined,
  };
  for (const channel of [dialler, acceptor]) channel.attach(events);
  dialler.begin(MESSAGE_KINDS.raft).zeros(200_000);
  dialler.end();
  dialler.flush();
  await time.settle();
  dialler.refuse(refused('', REFUSALS.secret));
}

function joinExamples(): void {
  example('joinRequest', (writer) => {
    writeJoinRequest(writer, { name: 'b', host: 'h', port: 7, format: 3 });
  });
  example('joinAnswer', (writer) => {
    writeJoinAnswer(writer, { outcome: JOIN_OUTCOMES.refused, text: 'why' });
  });
  const members = [{ name: 'a', host: 'h', port: 7 }];
  const list = firstMembers({ members, partitions: 1, replicationFactor: 3 });
  example('members as text', Buffer.from(encodeMembers(list), 'latin1'));
}

function quiescenceExamples(): void {
  example('quiesced', (writer) => {
    writeQuiesced(writer, { group: 2, term: 3, index: 9, timeMs: 1_500, monotonicMs: 700 });
  });
  example('awake', (writer) => {
    writeAwake(writer, [2, 5]);
  });
  example('coalescedHeartbeat', (writer) => {
    writeCoalescedHeartbeat(writer, { wallMs: 1_600, monotonicMs: 800, times: [{ group: 2, timeMs: 1_500 }] });
  });
}

/** The commands that nodes of the last release send to each other's leaders. */
const RELEASED_COMMANDS = [
  '%KEYSPACE %TIMESTAMP %KILL %SCRIPT-LOAD %SCRIPT-FIND %SCRIPT-FLUSH %USERS-REPLACE %USERS-READ %FUNCTIONS-REPLACE',
  '%FUNCTIONS-READ %MEMBERS-REPLACE %MEMBERS-READ %HOLD-ACQUIRE %HOLD-RENEW %HOLD-MOVE %HOLD-RELEASE %HOLD-EXPIRE',
  '%HOLD-LIST %TXLOCK %TXGET %TXCALL %TXCOPY %TXDRAFT %TXCHECK %TXRENEW %TXRELEASE %TXPREPARE %TXCOMMIT %TXRESOLVE',
  '%TXSTATUS %TXFORGET %TXAWAIT %TXFIND %PASTKEYS %PASTPAGE %CLOSE %CHANGES %REVISIONS %HOLD %PASTFLOOR',
]
  .join(' ')
  .split(' ');

describe('messages between nodes', () => {
  const kindOf = (name: string): string => name.split(' ')[0];

  before(async () => {
    const all = [
      raftExamples,
      requestExamples,
      eventExamples,
      replicaExamples,
      linkExamples,
      joinExamples,
      partExamples,
      quiescenceExamples,
      sideExamples,
      channelExamples,
    ];
    for (const add of all) await Promise.resolve(add());
  });

  it('have the bytes that released nodes know', () => {
    const lines = readFileSync(FILE, 'utf8')
      .split('\n')
      .filter((line) => line !== '');
    const known = new Map(lines.map((line) => line.split(': ') as [string, string]));
    if (process.env['REWRITE'] === '1') {
      for (const [name, payload] of examples) {
        if (!known.has(name)) lines.push(`${name}: ${Buffer.from(payload).toString('hex')}`);
      }
      writeFileSync(FILE, `${lines.join('\n')}\n`);
      return;
    }
    const today = new Map([...examples].map(([name, payload]) => [name, Buffer.from(payload).toString('hex')]));
    assert.deepEqual(Object.fromEntries(today), Object.fromEntries(known));
  });

  it('have an example of each kind', () => {
    const kinds = new Set([...examples.keys()].map(kindOf));
    assert.deepEqual([...kinds].sort(), Object.keys({ ...LINK_KINDS, ...MESSAGE_KINDS }).sort());
  });

  it('belong to one version of the cluster each', () => {
    assert.deepEqual(
      [...VERSIONS.flatMap(({ messages }) => messages), ...ADVISORY_MESSAGES].sort(),
      Object.keys(MESSAGE_KINDS).sort(),
    );
  });

  it('have the layouts with which their version was defined', () => {
    for (const { number, messages, layouts } of VERSIONS) {
      // The messages of the link are the same at all versions.
      const kinds: readonly string[] =
        number === VERSIONS[0].number ? [...messages, ...Object.keys(LINK_KINDS)] : messages;
      const hash = createHash('sha256');
      for (const name of [...examples.keys()].sort())
        if (kinds.includes(kindOf(name))) hash.update(`${name}: ${Buffer.from(examples.get(name)).toString('hex')}\n`);
      const advice = `the messages of version ${number} have changed; if it is released, add a new kind to a new version`;
      const digest = hash.digest('hex').slice(0, 16);
      assert.equal(digest, layouts, `${advice} (digest: ${digest})`);
    }
  });

  it('belong to versions that rise by one, up to the data format of this build', () => {
    VERSIONS.slice(1).forEach(({ number, dataFormat }, i) => {
      assert.ok(number === VERSIONS[i].number + 1 && dataFormat >= VERSIONS[i].dataFormat, `version ${number}`);
    });
    assert.equal(newestOf(VERSIONS).dataFormat, DATA_FORMAT);
  });

  it('may be each internal command that released nodes know', () => {
    const own = [...internalSpecs, ...holdSpecs, ...participantSpecs, ...asOfSpecs, holdSpec, floorSpec];
    const names = new Set(own.map(({ name }) => name));
    assert.deepEqual(
      RELEASED_COMMANDS.filter((name) => !names.has(name)),
      [],
    );
  });
});
