/**
 * The bytes of messages between nodes. Nodes of two builds run in one cluster during an upgrade, so a message never
 * changes its layout. `wire.txt` has an example of each message of the table, under a title that begins with its name;
 * REWRITE=1 adds what is missing. Each version in src/cluster/versions.ts holds a digest of its messages' examples.
 */
import { strict as assert } from 'node:assert';
import { createHash } from 'node:crypto';
import { appendFileSync, readdirSync, readFileSync } from 'node:fs';
import { ByteWriter } from '../../src/base/bytes.ts';
import { encode } from '../../src/base/schema.ts';
import { ClusterChanges } from '../../src/cluster/changes/changes.ts';
import { holdSpecs } from '../../src/cluster/holds.ts';
import { VoterProbe } from '../../src/cluster/ephemeral/voter-probe.ts';
import { AppliedBarrier } from '../../src/cluster/members/applied-barrier.ts';
import { Bootstrap } from '../../src/cluster/members/bootstrap.ts';
import { sendGreeting } from '../../src/cluster/members/greeting.ts';
import { Leaderships } from '../../src/cluster/members/leaderships.ts';
import { Members } from '../../src/cluster/members/members.ts';
import { Peers } from '../../src/cluster/members/peers.ts';
import { Quarantine } from '../../src/cluster/members/quarantine.ts';
import { ReplicaWait } from '../../src/cluster/members/replica-wait.ts';
import { Serving } from '../../src/cluster/members/serving.ts';
import { WorkProgress } from '../../src/cluster/members/work-progress.ts';
import { MESSAGES, versionsByKind } from '../../src/cluster/message-table.ts';
import { internalSpecs } from '../../src/cluster/metadata/internal-specs.ts';
import { encodeMembers } from '../../src/cluster/metadata/member-list.ts';
import { SubscriptionQueries } from '../../src/cluster/pubsub/subscription-queries.ts';
import { REPEAT } from '../../src/cluster/requests/group-reads-codec.ts';
import { writeAnswer, writeRequest } from '../../src/cluster/requests/request-codec.ts';
import { LoadMetrics } from '../../src/cluster/rebalancing/load-metrics.ts';
import { MERGE_STAGES, MergeStages } from '../../src/cluster/rebalancing/merge-stages.ts';
import { SnapshotReception } from '../../src/cluster/snapshots/snapshot-reception.ts';
import { firstMembers } from '../../src/cluster/topology.ts';
import { DiskReports } from '../../src/cluster/members/health/disk-reports.ts';
import { newestOf, VERSIONS } from '../../src/cluster/versions.ts';
import { dataCommands } from '../../src/commands/index.ts';
import { floorSpec, holdSpec } from '../../src/partition/evaluate/past/hold-specs.ts';
import { asOfSpecs } from '../../src/partition/evaluate/past/as-of-specs.ts';
import { participantSpecs } from '../../src/partition/evaluate/steps/participant.ts';
import { CARRIED_ANSWERS, NO_ANSWERS } from '../../src/partition/records/carried-answers.ts';
import { emptyPartitionState, encodePartitionState } from '../../src/partition/records/partition-state.ts';
import { encodeMessage } from '../../src/raft/codec.ts';
import { encodeConfChange } from '../../src/raft/conf-codec.ts';
import { draftMessage } from '../../src/raft/messages.ts';
import { ENTRY_TYPES, MESSAGE_TYPES } from '../../src/raft/types.ts';
import { DATA_FORMAT } from '../../src/storage/data/metadata.ts';
import { Channel } from '../../src/transport/channel.ts';
import { FrameReader, LINK_KINDS } from '../../src/transport/frames.ts';
import { CHALLENGE, HELLO, PURPOSES } from '../../src/transport/handshake.ts';
import { OutgoingMessage } from '../../src/transport/pieces.ts';
import { REFUSALS, refused } from '../../src/transport/refusals.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { LinkDouble } from './link-double.ts';
import { ALL_MESSAGES, EXAMPLES_FILE, encodeAs, kindNamed, recordedExamples } from './all-messages.ts';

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

/** An example that the schema of its message encodes. */
function exampleOf(title: string, message: unknown): void {
  example(title, encodeAs(kindOf(title), message));
}

function kindOf(title: string): string {
  return title.split(' ')[0];
}

/** The messages that a part of a node has sent. */
function sentBy(link: LinkDouble): void {
  for (const { kind, payload } of link.taken()) {
    const name = MESSAGES.get(kind)?.name ?? `kind ${kind}`;
    // They begin with numbers that rise.
    if (kind === kindNamed('format') || kind === kindNamed('protocol')) payload.writeUInt32LE(0);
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
  const common = { counter: 7, sessionOrder: 5, protocol: 3, deadlineMs: 1_500, client: '' } as const;
  const to = { group: 2, term: 4, isSupported: true, nowMs: 500 };
  const isLate = { isRetry: true, isUnblocked: true, isNoTouch: true, waitedMs: 12 };
  const plain = { ...common, call, transaction: null, waitedMs: 0 };
  const late = { ...common, ...isLate, call: null, transaction: { calls: [call, call], watched } };
  example('request', (writer) => writeRequest(writer, plain as never, to));
  example('request that was sent before', (writer) => writeRequest(writer, late as never, to));
  const answer = { counter: 7, group: 2, term: 4, index: 9, reply: bytes('+OK\r\n') };
  example('answer', (writer) => writeAnswer(writer, { ...answer, outcome: 'reply' }));
  example('answer to repeat', (writer) => writeAnswer(writer, { ...answer, outcome: 'repeat' }));
  exampleOf('cancel', 7);
  const split = { partition: 3, setting: 'split-size', bytes: 600, bytesMax: 4_000, prefixes: ['bull:'] };
  exampleOf('splitStatus', { diskBytes: 10_000, postponed: [split] });
  exampleOf('unblock', { id: 7, how: 'error' });
  exampleOf('unblockAnswer', { id: 7, wasWaiting: true });
  const parts = [{ group: 2, term: 4, isSupported: true, payload: bytes('part') }];
  const reads = { id: 7, remainingMs: 900, name: '%TX-STEP', led: [{ group: 1, term: 3 }], parts };
  exampleOf('reads', reads);
  const replies = [REPEAT, bytes('bytes'), ['a', 1]] as const;
  exampleOf('readAnswers', { id: 7, isSupported: true, replies });
}

function eventExamples(): void {
  const publication = { channel: bytes('news'), payload: bytes('text'), isSharded: true };
  exampleOf('publication', { id: 7, publication });
  const event = { eventClass: 2, name: 'set', database: 3, key: 'key' };
  exampleOf('publication of an event', { id: 0, publication: event });
  exampleOf('publicationTaken', { id: 7, receivers: 2, bytes: 8 });
  exampleOf('eventDemand', { id: 7, bits: 5 });
  exampleOf('subscriptionQuery', { id: 7, of: 'patterns', names: ['a*'] });
  exampleOf('changesWanted', { group: 2, term: 4, number: 7, after: 9 });
  exampleOf('changesFence', { group: 2, number: 7, fence: 8 });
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
  for (const content of contents) exampleOf(`changes ${content.kind}`, { group: 2, number: 7, content });
}

function replicaExamples(): void {
  const name = { group: 2, id: 7, term: 4 };
  const range = { start: bytes('a'), end: bytes('b') };
  const found = {
    hash: '0123456789abcdef0123456789abcdef',
    count: 3,
    stateFormat: 1,
    stateChecksum: 6,
    end: range.end,
  };
  exampleOf('contendedRate', { group: 2, perSecond: 300 });
  exampleOf('scrubRequest', { ...name, ...range, index: 9, bytesMax: 1024 });
  exampleOf('scrubFinding', { ...name, found });
  exampleOf('scrubFinding of damage', { ...name, found: 'damaged' });
  exampleOf('scrubVerdict', { ...name, ...range, index: 9 });
  const [message, state, answers] = [bytes('message'), bytes('state'), bytes('answers')];
  exampleOf('snapshotHeader', { purpose: 1, group: 2, historyFloor: 9, message, state, answers });
  exampleOf('snapshotRecords', [{ key: bytes('key'), sealed: bytes('sealed') }]);
  exampleOf('snapshotEnd', { recordCount: 1, chunkCount: 2 });
}

function linkExamples(): void {
  const identity = { clusterId: 'cluster', node: 1, bootEpoch: 7 };
  const nonce = Buffer.alloc(32, 1);
  example('hello', encode(HELLO, { ...identity, purpose: PURPOSES.link, nonce }));
  example('challenge', encode(CHALLENGE, { ...identity, nonce, proof: Buffer.alloc(32, 2) }));
  const long = new OutgoingMessage(1, { kind: 16, slices: [bytes('longer')] }, 4);
  const pieces = [long.takePiece(0), long.takePiece(0)];
  pieces.forEach(({ head, chunk, tail }, i) => {
    example(`piece ${i + 1}`, Buffer.concat([head, chunk ?? bytes(''), tail ?? bytes('')]));
  });
}

/** Messages that components of a node write themselves. */
function partExamples(): void {
  const time = new VirtualTime();
  const link = new LinkDouble(time);
  const { messenger } = link;
  const answerLast = (): void => link.receive(2, link.sent.at(-1) ?? assert.fail('nothing was asked'));
  const replica = {
    group: 2,
    term: 4,
    isServing: true,
    core: { isBlank: true, role: 'leader', confState: { voters: [1] }, followers: () => [] },
  };
  const peers = new Peers({ messenger, node: 1, bootEpoch: 7 });
  peers.announce({ host: 'host', port: 6379, hostname: 'name' });
  sendGreeting(channelOver(link), VERSIONS);
  // These send when a link comes up.
  new DiskReports({ level: 'low', writeBytesMax: 70_000 } as never, messenger);
  const members = new Members({ text: { revision: 7, text: 'list' }, topology: {}, messenger } as never);
  new Serving({ members, messenger, replicas: new Map([[2, replica]]) } as never);
  new Bootstrap({ clock: time, messenger, replicas: [replica] } as never);
  messenger.linkUp(2);
  void new AppliedBarrier({
    timers: time,
    messenger,
    replicas: { get: () => ({ appliedIndex: 9 }) },
  }).wait(2, 9);
  answerLast();
  const wait = new ReplicaWait({
    clock: time,
    timers: time,
    node: 1,
    messenger,
    replicas: { get: () => replica as never },
    routes: { route: (group) => ({ group, leader: 2 }) },
  });
  void wait.wait(2, 9, { count: 1, timeoutMs: 100 });
  answerLast();
  new MergeStages({ node: 1, clock: time, messenger }).tell([2], 7, MERGE_STAGES.prepared);
  const text = { revision: 7, text: 'record', adopt: () => undefined };
  const voterProbe = new VoterProbe(
    { node: 1, messenger, text, settings: { values: { 'election-timeout': 100 } }, bootEpochOf: () => 7 },
    () => ({
      hasMemory: true,
      hasLeader: false,
    }),
  );
  void voterProbe.ask([2]);
  answerLast();
  sentBy(link);
}

/** Messages that components of a node write in the course of other work. */
async function sideExamples(): Promise<void> {
  const time = new VirtualTime();
  const link = new LinkDouble(time);
  const { messenger } = link;
  const platform = { clock: time, timers: time };
  const host = { ...platform, platform, node: 1, nodes: [2], messenger };
  const topology = { self: { id: 1 }, others: [2] };
  new Peers({ messenger, node: 1, bootEpoch: 7 }).announce({
    host: '',
    port: 0,
    hostname: '',
    tlsPort: 6380,
  });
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
  messenger.linkUp(2);
  // The address has its example already; the TLS port follows it.
  link.sent.splice(-2, 1);
  await leaderships.handOver(0);
  const requests = {
    sample: { takeCount: () => 40, samplesIn: ({ first, last }) => last - first + 1 },
  };
  const replicas = new Map([[3, { group: 3, isServing: true, slots: { first: 0, last: 99 }, requests }]]);
  const limits = { settings: { values: { 'split-size': 0, 'split-load': 1 } } };
  const data = { sizeOf: async () => 5_000 };
  const splits = { hasGivenUp: () => false };
  const relations = { add: () => undefined, store: () => undefined, active: () => [] };
  const postponed = { report: () => undefined };
  await new LoadMetrics({
    ...host,
    ...limits,
    topology,
    replicas,
    data,
    splits,
    coordinatedKeys: { take: () => [] },
    relations,
    postponed,
  } as never).report();
  const queries = new SubscriptionQueries(messenger);
  queries.attach({ names: () => ['news'], counts: () => [300] } as never);
  const ask = (names: readonly string[] | null): void =>
    messenger.received(
      2,
      kindNamed('subscriptionQuery'),
      encodeAs('subscriptionQuery', { id: 7, of: 'patterns', names }),
    );
  ask(null);
  ask(['a*']);
  example('subscriptionAnswer with counts', link.sent.pop().payload);
  const changes = [{ kind: 'deleted', database: 3, timestamp: 9, key: 'k'.repeat(70_000) }];
  new ClusterChanges({ ...host, groups: [] } as never);
  const report = { group: 2, number: 7, content: { kind: 'changes', changes } };
  messenger.received(2, kindNamed('changes'), encodeAs('changes', report));
  new ReplicaWait({ ...host, replicas: new Map(), routes: { route: (group) => ({ group }) } } as never);
  messenger.received(2, kindNamed('waitQuery'), Buffer.from('010000000200000009000000000000000100000000000000', 'hex'));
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
    answers: encode(CARRIED_ANSWERS, NO_ANSWERS),
  } as const;
  const channel = Object.assign(channelOver(link), { resume: () => undefined });
  new SnapshotReception(2, channel, {} as never, { admit: () => null } as never).message(
    kindNamed('snapshotHeader'),
    encodeAs('snapshotHeader', { ...header, message: written((writer) => encodeMessage(message, writer)) }),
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
        writeBorrowed: write,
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
  dialler.begin(kindNamed('raft')).zeros(200_000);
  dialler.end();
  dialler.flush();
  await time.settle();
  dialler.refuse(refused('', REFUSALS.secret));
}

function joinExamples(): void {
  exampleOf('joinRequest', { name: 'b', host: 'h', port: 7, format: 3 });
  exampleOf('joinAnswer', { outcome: 'refused', text: 'why' });
  const members = [{ name: 'a', host: 'h', port: 7 }];
  const list = firstMembers({ members, partitions: 1, replicationFactor: 3 });
  example('members as text', Buffer.from(encodeMembers(list), 'latin1'));
}

function quiescenceExamples(): void {
  exampleOf('quiesced', { group: 2, term: 3, index: 9, timeMs: 1_500, monotonicMs: 700 });
  exampleOf('awake', [2, 5]);
  exampleOf('reportQuery', { id: 7 });
  exampleOf('reportAnswer', { id: 7, fields: [{ name: 'node_name', value: 'n1' }] });
  exampleOf('dataSizes', {
    limitBytes: 4_096,
    rank: 300,
    partitions: [{ group: 2, term: 3, first: 0, last: 99, bytes: 512 }],
  });
  exampleOf('coalescedHeartbeat', { wallMs: 1_600, monotonicMs: 800, times: [{ group: 2, timeMs: 1_500 }] });
}

/** The commands that nodes of a release send to each other's leaders. */
const RELEASED_COMMANDS = [
  '%KEYSPACE %TIMESTAMP %KILL %SCRIPT-LOAD %SCRIPT-FIND %SCRIPT-FLUSH %USERS-REPLACE %USERS-READ %FUNCTIONS-REPLACE',
  '%FUNCTIONS-READ %MEMBERS-REPLACE %MEMBERS-READ %HOLD-ACQUIRE %HOLD-RENEW %HOLD-MOVE %HOLD-RELEASE %HOLD-EXPIRE',
  '%HOLD-LIST %TXLOCK %TXGET %TXCALL %TXCOPY %TXDRAFT %TXCHECK %TXRENEW %TXRELEASE %TXPREPARE %TXCOMMIT %TXRESOLVE',
  '%TXSTATUS %TXFORGET %TXAWAIT %TXFIND %PASTKEYS %PASTPAGE %CLOSE %CHANGES %REVISIONS %HOLD %PASTFLOOR',
]
  .join(' ')
  .split(' ');

function sentinelExamples(): void {
  const ports = { port: 6379, tlsPort: 6390, rolePort: 6380, isRolePortLocal: false };
  exampleOf('sentinelStatus', { isAccepting: true, isInUse: true, ...ports });
  exampleOf('loadProbe', { id: 7, isBusy: true });
  exampleOf('loadEcho', { id: 7 });
  exampleOf('retryWindow', 5_000);
  exampleOf('nodeHealth', {
    health: 'stalled-disk',
    isAsking: true,
    syncMs: 1_600,
    worstSyncMs: 1_700,
    timerDelayMs: 3,
  });
  exampleOf('sentinelMaster', { epoch: 1_800_000_000_000, node: 2 });
  exampleOf('finalizeConsent', 'if new');
  exampleOf('orderRound', { round: 3, highest: 7 });
  exampleOf('orderAnswer', { round: 3, highest: 9, conf: { voters: [1, 2], votersOutgoing: [3] }, hasRecovered: true });
  exampleOf('started', 1_800_000_000_000);
  exampleOf('longSteps', 30_000);
  exampleOf('storeRate', { bytesPerSecond: 1_000_000, state: 'behind' });
  exampleOf('replicaLags', [{ group: 1, node: 3, phase: 'receiving the log', percent: 40, secondsLeft: 12 }]);
  exampleOf('slowScript', 'FUNCTION');
  exampleOf('clientQuery', { id: 7, verb: 'kill', words: ['CLIENT', 'KILL', 'ID', '5'] });
  exampleOf('clientAnswer', { id: 7, count: 1, text: 'id=5\n' });
  exampleOf('invalidation', { client: 100_000_000_005, keys: ['price'] });
  exampleOf('targetLost', 100_000_000_005);
}

describe('messages between nodes', () => {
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
      sentinelExamples,
      channelExamples,
    ];
    for (const add of all) await Promise.resolve(add());
  });

  it('have the bytes that released nodes know', () => {
    const known = recordedExamples();
    if (process.env['REWRITE'] === '1') {
      for (const [name, payload] of examples) {
        if (!known.has(name)) appendFileSync(EXAMPLES_FILE, `${name}: ${Buffer.from(payload).toString('hex')}\n`);
      }
      return;
    }
    const today = new Map([...examples].map(([name, payload]) => [name, Buffer.from(payload).toString('hex')]));
    assert.deepEqual(Object.fromEntries(today), Object.fromEntries(known));
  });

  it('have an example of each kind', () => {
    const kinds = new Set([...examples.keys()].map(kindOf));
    assert.deepEqual([...kinds].sort(), [...Object.keys(LINK_KINDS), ...ALL_MESSAGES.map(({ name }) => name)].sort());
  });

  it('are all in the table that the tests enumerate', () => {
    const source = new URL('../../src/', import.meta.url);
    const definitions = readdirSync(source, { recursive: true, encoding: 'utf8' })
      .filter((file) => file.endsWith('.ts'))
      .flatMap((file) => readFileSync(new URL(file, source), 'utf8').match(/= defineMessage\(/g) ?? []);
    assert.equal(definitions.length, ALL_MESSAGES.length);
  });

  it('belong to one version of the cluster each, or are advisory', () => {
    const byKind = versionsByKind(VERSIONS);
    for (const { name, kind, since } of ALL_MESSAGES) {
      assert.ok(since === 'advisory' || VERSIONS.some(({ number }) => number === byKind[kind]), name);
      assert.ok(!Object.values<number>(LINK_KINDS).includes(kind), `${name} has a kind of the link itself`);
    }
  });

  it('have the layouts with which their version was defined', () => {
    const byKind = versionsByKind(VERSIONS);
    for (const { number, layouts } of VERSIONS) {
      const messages = ALL_MESSAGES.filter(({ kind }) => byKind[kind] === number).map(({ name }) => name);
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
