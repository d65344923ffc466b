/**
 * The checks of `kahuna-cli doctor` and of the console: pure functions from the facts of a cluster to findings with
 * advice.
 */
import { zonesIn } from '../../cluster/leader-zones.ts';
import { isSplitImminent } from '../../cluster/rebalancing-api.ts';
import { memberList } from '../../config/kinds.ts';
import { CLUSTER_SETTING_NAMES } from '../../config/live.ts';
import { itemsOf, type Reply } from '../../resp/reply.ts';
import { shown, shownSize } from '../console/cells.ts';
import { describeLagging } from './lagging-replicas.ts';
import type { NodeFacts } from './node-facts.ts';
import { isLoopback } from '../addresses.ts';

const CLOCKS_APART_MAX_MS = 500;
/** From here on the server's log warns too. */
const PARTITION_CLOCK_MAX_MS = 2_000;
/** Eviction keeps the data below this share of `max-data-size`. */
const DATA_SHARE_MAX = 0.99;
const USED_SHARE_MAX = 0.9;
const REDLOCK_REPORTED_SECONDS = 3_600;
const SPLITS_SHOWN_MAX = 8;
/** An election takes three round trips until its winner serves, and must end well before the next one begins. */
const ELECTION_ROUND_TRIPS = 5;

const RECOVERY_ADVICE =
  'Bring the others back. If they are lost for good, stop all nodes and follow docs/operations/disaster-recovery.md: ' +
  'kahuna-cli recover DIRECTORY… NEW-DIRECTORY';

const SICKNESS_ADVICE = 'see "Sick nodes" in docs/operations/overload.md.';

/** If these differ, the cluster's behaviour depends on which node leads. */
const COMMON_SETTINGS = [...CLUSTER_SETTING_NAMES, 'read-consistency', 'election-timeout', 'command-timeout'] as const;

/** The checks also ask whether `cluster-secret` is set. */
export const CHECKED_SETTINGS = [
  ...COMMON_SETTINGS,
  'bind',
  'protected-mode',
  'cluster-host',
  'initial-cluster',
] as const;

/** One item of the reply to KAHUNA.CLUSTER NODES or PARTITIONS. */
export type Row = ReadonlyMap<string, Reply>;

interface Topology {
  readonly nodes: readonly Row[];
  readonly partitions: readonly Row[];
  /** Nodes that count as unavailable although they are connected, because they do not answer their peers. */
  readonly silent?: readonly string[];
}

interface Cluster extends Topology {
  /** By the node's name. */
  readonly answers: ReadonlyMap<string, NodeFacts>;
  /** Why the other nodes gave none. */
  readonly failures: ReadonlyMap<string, string>;
  /** The user has asked about one node, so the answers of the others are not missing. */
  readonly isLocal?: boolean;
}

export interface Finding {
  readonly check: string;
  readonly level: 'ok' | 'skipped' | 'warning' | 'fault';
  readonly text: string;
  readonly advice: string;
}

type Remark = readonly [level: Finding['level'], text: string, advice: string];
type Remarks = Iterable<Remark>;

type Check = (cluster: Cluster) => Remarks;

/** What each check looks at: the topology, the answer of each node, or facts that any node has about the cluster. */
const CHECKS: Readonly<Record<string, readonly [run: Check, source: 'topology' | 'each node' | 'any node']>> = {
  nodes: [nodes, 'topology'],
  majority: [majority, 'topology'],
  partitions: [partitions, 'topology'],
  replicas: [replicas, 'each node'],
  versions: [versions, 'each node'],
  clocks: [clocks, 'each node'],
  network: [network, 'each node'],
  settings: [settings, 'each node'],
  security: [security, 'each node'],
  capacity: [capacity, 'each node'],
  disks: [disks, 'each node'],
  splits: [splits, 'any node'],
  locks: [locks, 'each node'],
};

/** At least one finding for each check that has facts to look at. A check passes only if it had all its facts. */
export function diagnose(cluster: Cluster): Finding[] {
  return Object.entries(CHECKS).flatMap(([check, [run, source]]) => {
    if (source !== 'topology' && cluster.answers.size === 0) return [];
    const remarks = [...run(cluster), ...(source === 'each node' ? unexamined(cluster) : [])];
    if (remarks.length === 0) remarks.push(['ok', '', '']);
    return remarks.map(([level, text, advice]) => ({ check, level, text, advice }));
  });
}

function* unexamined(cluster: Cluster): Remarks {
  const names = namesOf(cluster).filter((name) => !cluster.answers.has(name));
  if (names.length === 0 || cluster.isLocal) return;
  const text = `${names.join(', ')} ${names.length === 1 ? 'was' : 'were'} not examined`;
  yield ['skipped', text, 'The findings cover only the rest of the cluster.'];
}

function* nodes(cluster: Cluster): Remarks {
  // Without a majority the cluster can neither change its members nor refill a replica.
  const canReplace = hasMajority(cluster, namesOf(cluster)) && withoutMajority(cluster).length === 0;
  for (const node of cluster.nodes) {
    const name = shown(node.get('name'));
    const failure = cluster.failures.get(name);
    if (node.get('connected') !== 1) {
      const ifLost = canReplace
        ? `If its machine is lost: kahuna-cli nodes replace ${name}`
        : 'If it is lost, see below.';
      yield ['fault', `${name} is not connected`, `Start it. ${ifLost}`];
    } else if (failure !== undefined) {
      const isWaiting = !canReplace && failure.startsWith('LOADING');
      const advice = isWaiting
        ? 'It waits for a majority; see below.'
        : 'Run doctor --local there, as a user with +@all.';
      yield ['fault', `${name} was not examined: ${failure}`, advice];
    }
  }
}

function* majority(cluster: Cluster): Remarks {
  const stopped = withoutMajority(cluster);
  if (!hasMajority(cluster, namesOf(cluster))) {
    const text = `no majority of the nodes is connected: ${namesUp(cluster).size} of ${cluster.nodes.length}`;
    yield ['fault', text, RECOVERY_ADVICE];
  } else if (stopped.length > 0) {
    yield ['fault', `no majority of the replicas is connected: partition ${stopped.join(', ')}`, RECOVERY_ADVICE];
  }
}

function namesOf({ nodes }: Topology): readonly string[] {
  return nodes.map((node) => shown(node.get('name')));
}

function replicasOf(partition: Row): readonly string[] {
  return itemsOf(partition.get('replicas')).map((name) => shown(name));
}

export function namesUp({ nodes, silent = [] }: Topology): ReadonlySet<string> {
  const connected = nodes.filter((node) => node.get('connected') === 1).map((node) => shown(node.get('name')));
  return new Set(connected.filter((name) => !silent.includes(name)));
}

function hasMajority(cluster: Topology, names: readonly string[]): boolean {
  const up = namesUp(cluster);
  return names.filter((name) => up.has(name)).length * 2 > names.length;
}

function withoutMajority(cluster: Cluster): readonly string[] {
  return cluster.partitions
    .filter((partition) => !hasMajority(cluster, replicasOf(partition)))
    .map((partition) => shown(partition.get('id')));
}

/**
 * The partitions, without the leaders that cannot serve. A node that has no replica of a partition may still name
 * its last leader after that one has lost its majority.
 */
export function withServingLeaders(cluster: Topology): readonly Row[] {
  return cluster.partitions.map((partition) =>
    hasMajority(cluster, replicasOf(partition)) ? partition : new Map(partition).set('leader', null),
  );
}

/** True if the nodes have a majority, and each partition has a leader that can serve. */
export function isAvailable(cluster: Topology): boolean {
  const isLed = withServingLeaders(cluster).every((partition) => partition.get('leader') !== null);
  return isLed && hasMajority(cluster, namesOf(cluster));
}

function* partitions(cluster: Cluster): Remarks {
  const up = namesUp(cluster);
  const leaderless: string[] = [];
  const fragile: string[] = [];
  for (const partition of withServingLeaders(cluster)) {
    const all = replicasOf(partition);
    const upCount = all.filter((name) => up.has(name)).length;
    if (partition.get('leader') === null) leaderless.push(shown(partition.get('id')));
    else if ((upCount - 1) * 2 <= all.length) fragile.push(shown(partition.get('id')));
  }
  if (leaderless.length > 0) {
    const advice =
      withoutMajority(cluster).length > 0
        ? 'Bring back a majority of the replicas. If their data is lost, follow docs/operations/disaster-recovery.md.'
        : 'Wait a few seconds for the election, then see "Commands fail with CLUSTERDOWN" in ' +
          'docs/operations/troubleshooting.md.';
    yield ['fault', `no leader: partition ${leaderless.join(', ')}`, advice];
  }
  if (fragile.length > 0) {
    const advice = 'Keep three replicas running: start or --join nodes; see kahuna-cli partitions replication --help.';
    const loss = up.size < cluster.nodes.length ? 'another node' : 'one node';
    yield ['warning', `the loss of ${loss} would stop partition ${fragile.join(', ')}`, advice];
  }
}

function* replicas(cluster: Cluster): Remarks {
  for (const text of describeLagging(cluster.partitions))
    yield ['warning', text, 'Stop no other node meanwhile. If it makes no progress, check its disk and its link.'];
  for (const [name, { fields }] of cluster.answers) {
    if (Number(fields.get('replicas_quarantined')) > 0) {
      yield ['fault', `${name} has a damaged replica`, "Read the node's log, and check its disk."];
    }
    if (Number(fields.get('scrub_undecided')) > 0) {
      yield [
        'fault',
        `${name} has found replicas that differ`,
        'Follow "Comparing replicas" in docs/operations/monitoring.md.',
      ];
    }
  }
}

/** One line if an upgrade waits for an operator, and otherwise none. */
export function describeUpgrade({ nodes }: Topology): readonly string[] {
  const isHeld = nodes.some((node) => node.get('awaits-finalize') === 1);
  return isHeld ? ['the upgrade is not finalized: nodes can go back, and new features are off'] : [];
}

function* versions(cluster: Cluster): Remarks {
  for (const text of describeUpgrade(cluster))
    yield ['warning', text, 'To keep the new release, upgrade all nodes and run: kahuna-cli upgrade finalize'];
  const found = differences(cluster, ({ fields }) => fields.get('kahuna_version'));
  if (found !== null)
    yield ['warning', `versions differ: ${found}`, 'Finish the upgrade: docs/operations/upgrades.md.'];
  const known = cluster.nodes.filter((node) => typeof node.get('newest-version') === 'number');
  const newest = Math.max(...known.map((node) => Number(node.get('newest-version'))));
  const behind = known.filter((node) => node.get('newest-version') !== newest).map((node) => shown(node.get('name')));
  if (behind.length > 0) {
    const text = `the cluster cannot reach version ${newest} with the build of ${behind.join(', ')}`;
    yield ['warning', text, 'Finish the upgrade: docs/operations/upgrades.md.'];
  }
}

function* clocks({ answers }: Cluster): Remarks {
  const [slowest] = [...answers].sort(([, a], [, b]) => a.clockAheadMs.max - b.clockAheadMs.max);
  if (slowest === undefined) return;
  for (const [name, { clockAheadMs, fields }] of answers) {
    // Counts only the difference that slow replies cannot explain.
    const apartMs = Math.round(clockAheadMs.min - slowest[1].clockAheadMs.max);
    if (apartMs > CLOCKS_APART_MAX_MS) {
      yield ['warning', `${name} is at least ${apartMs} ms ahead of ${slowest[0]}`, 'Let NTP set all clocks.'];
    }
    const offMs = Math.abs(Number(fields.get('clock_difference_ms')));
    if (offMs > PARTITION_CLOCK_MAX_MS) {
      yield [
        'warning',
        `${name} is ${offMs} ms off the time of a partition`,
        'Follow "Clocks differ" in docs/operations/troubleshooting.md.',
      ];
    }
  }
}

function* network({ answers }: Cluster): Remarks {
  for (const [name, { fields, settings }] of answers) {
    const peers = [...(fields.get('round_trip_ms') ?? '').matchAll(/([\w.-]+)=([\d.]+)/g)];
    if (peers.length === 0) continue;
    const text = `round trips from ${name}: ${peers.map(([, peer = '', ms = '']) => `${ms} ms to ${peer}`).join(', ')}`;
    const neededMs = Math.ceil(ELECTION_ROUND_TRIPS * Math.max(...peers.map(([, , ms]) => Number(ms))));
    yield Number(settings.get('election-timeout')) < neededMs
      ? ['warning', text, `These are too long for election-timeout. Set it to at least ${neededMs}ms on all nodes.`]
      : ['ok', text, ''];
  }
}

function* settings(cluster: Cluster): Remarks {
  for (const setting of COMMON_SETTINGS) {
    // The report of an earlier release lacks some of them.
    const answers = new Map([...cluster.answers].filter(([, node]) => node.settings.has(setting)));
    const found = differences({ ...cluster, answers }, (node) => node.settings.get(setting));
    if (found !== null) yield ['warning', `${setting} differs: ${found}`, 'Give all nodes the same value.'];
  }
  if (namesWhere(cluster, ({ balancer }) => balancer.startsWith('paused')) !== '') {
    yield ['warning', 'the balancer is paused, so lost replicas are not replaced', 'kahuna-cli balancer resume'];
  }
  const zones = cluster.nodes.map((node) => node.get('zone'));
  const preferred = [...cluster.answers.values()].flatMap((node) => zonesIn(node.settings.get('leader-zones') ?? ''));
  for (const zone of new Set(preferred.filter((one) => !zones.includes(one))))
    yield ['warning', `leader-zones names ${zone}, but no node is in that zone`, 'kahuna-cli nodes shows the zones.'];
  const unscrubbed = namesWhere(cluster, (node) => node.settings.get('scrub-rate') === '0');
  if (unscrubbed !== '') yield ['warning', `replicas are not compared by ${unscrubbed}`, 'Set scrub-rate above 0.'];
}

/** True if only its own machine can reach its cluster port, as with kahuna-cluster. */
function isLocalMember({ settings }: NodeFacts): boolean {
  const members = memberList.read(settings.get('initial-cluster') ?? '', []);
  return settings.get('cluster-host') === '' && members.length > 0 && members.every(({ host }) => isLoopback(host));
}

function* security(cluster: Cluster): Remarks {
  const open = namesWhere(cluster, (node) => {
    const isLocal = node.settings
      .get('bind')
      ?.split(' ')
      .every((address) => isLoopback(address.replace(/^-/, '')));
    return node.needsNoPassword && node.settings.get('protected-mode') === 'no' && !isLocal;
  });
  if (open !== '') yield ['warning', `other machines need no password for ${open}`, 'Set requirepass.'];
  const trusting = namesWhere(
    cluster,
    (node) => !node.settings.get('cluster-secret') && !node.settings.get('cluster-secret-file') && !isLocalMember(node),
  );
  if (trusting !== '' && cluster.nodes.length > 1) {
    yield ['warning', `there is no cluster secret on ${trusting}`, 'Set cluster-secret-file on all nodes.'];
  }
}

function* capacity({ answers }: Cluster): Remarks {
  const isFull = ({ fields }: NodeFacts): boolean => {
    const limitBytes = Number(fields.get('max_data_size'));
    return limitBytes > 0 && Number(fields.get('data_size')) > DATA_SHARE_MAX * limitBytes;
  };
  if ([...answers.values()].some(isFull)) {
    yield [
      'warning',
      'the data has reached max-data-size',
      'Raise it, or choose a maxmemory-policy that evicts. If KAHUNA.LOCK LIST shows cache entries, set lock-keys.',
    ];
  }
  for (const [name, { fields }] of answers) {
    const value = (field: string): number => Number(fields.get(field));
    if (fields.get('node_health') === 'starved')
      yield ['warning', `${name} is starved of CPU time`, `Check its machine and its CPU limit: ${SICKNESS_ADVICE}`];
    if (value('connected_clients') > USED_SHARE_MAX * value('maxclients')) {
      const text = `${name} has ${value('connected_clients')} of at most ${value('maxclients')} clients`;
      yield ['warning', text, 'Raise maxclients and ulimit -n, or look for leaks with CLIENT LIST.'];
    }
    if (Math.max(value('maxmemory'), value('used_memory_rss')) > USED_SHARE_MAX * value('total_system_memory')) {
      yield [
        'warning',
        `${name} may use up its ${shownSize(value('total_system_memory'))} of memory`,
        'Lower maxmemory.',
      ];
    }
  }
}

function* disks(cluster: Cluster): Remarks {
  for (const [name, { disk, fields }] of cluster.answers) {
    const health = fields.get('node_health');
    const advice = `Check or replace the disk: ${SICKNESS_ADVICE}`;
    if (health === 'stalled-disk') yield ['fault', `the disk of ${name} has stalled`, advice];
    if (health === 'slow-disk') yield ['warning', `the disk of ${name} is much slower than the others`, advice];
    if (disk === null) continue;
    const { freeBytes, totalBytes, reserveBytes, isLow } = disk;
    const free = `${shownSize(freeBytes)} free of ${shownSize(totalBytes)}`;
    const text = `${name} has ${free}, and its reserve is ${shownSize(reserveBytes)}`;
    if (isLow)
      yield ['fault', text, 'Delete keys or add space: see "A full disk" in docs/operations/troubleshooting.md.'];
    else if (freeBytes - reserveBytes < (1 - USED_SHARE_MAX) * totalBytes) {
      yield ['warning', text, 'Delete keys, shorten version-retention, release holds, or add space.'];
    }
  }
  const unseen = namesWhere(cluster, ({ disk }) => disk === null);
  if (unseen !== '') {
    yield ['skipped', `${unseen} did not report free space`, 'Check it with df on that machine.'];
  }
}

function* splits({ answers }: Cluster): Remarks {
  const reported = [...answers.values()].flatMap(({ postponedSplits }) => postponedSplits);
  const all = [...new Map(reported.map((split) => [split.partition, split])).values()];
  all.sort((a, b) => Number(isSplitImminent(b)) - Number(isSplitImminent(a)) || b.bytes - a.bytes);
  for (const split of all.slice(0, SPLITS_SHOWN_MAX)) {
    const { partition, setting, bytes, bytesMax, prefixes } = split;
    const keys = prefixes.map((prefix) => shown(`${prefix}*`)).join(', ') || '(hidden from this user)';
    const limit = bytesMax === 0 ? '' : ` until it has ${shownSize(bytesMax)}`;
    yield [
      isSplitImminent(split) ? 'fault' : 'warning',
      `partition ${partition} (${shownSize(bytes)}) exceeds ${setting}, but its split is postponed${limit}, ` +
        `because requests use these keys together: ${keys}`,
      'Give the keys of each request the same hash tag: see "Postponed splits" in docs/operations/partitions.md.',
    ];
  }
  if (all.length > SPLITS_SHOWN_MAX)
    yield ['warning', `${all.length} splits are postponed in all`, 'kahuna-cli balancer plan lists them.'];
}

function* locks(cluster: Cluster): Remarks {
  const seeing = namesWhere(cluster, ({ fields }) => {
    const agoSeconds = Number(fields.get('server_time_usec')) / 1e6 - Number(fields.get('redlock_last_failure_time'));
    return agoSeconds < REDLOCK_REPORTED_SECONDS;
  });
  if (seeing === '') return;
  yield [
    'warning',
    `a Redlock client uses the nodes as independent servers, and cannot get its lock; the log of ${seeing} names the key`,
    'Give the lock library a single client: see "Redlock never gets its lock" in docs/operations/troubleshooting.md.',
  ];
}

function namesWhere({ answers }: Cluster, holds: (node: NodeFacts) => boolean): string {
  return [...answers].flatMap(([name, node]) => (holds(node) ? [name] : [])).join(', ');
}

/** `1 on n1, n2; 2 on n3`, or null if all nodes agree. */
function differences(cluster: Cluster, read: (node: NodeFacts) => string | undefined): string | null {
  const values = [...new Set([...cluster.answers.values()].map(read))];
  if (values.length < 2) return null;
  return values
    .map((value) => `${value ?? 'none'} on ${namesWhere(cluster, (node) => read(node) === value)}`)
    .join('; ');
}
