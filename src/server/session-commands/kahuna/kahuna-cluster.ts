/** Kahuna's own commands about the cluster: its time, its map, and where a command would run. */
import type { NodeId, Slot } from '../../../base/ids.ts';
import { slotOfKey } from '../../../base/slots.ts';
import type { PartitionDescription, ReplicaLag } from '../../../cluster/status.ts';
import { slotWithoutKeys } from '../../../cluster/requests/fan-out.ts';
import type { Placement } from '../../../cluster/rebalancing-api.ts';
import { many, optional, text } from '../../../commands/framework/grammar.ts';
import { keyIndices } from '../../../commands/framework/key-indices.ts';
import { acceptsArguments } from '../../../commands/framework/spec.ts';
import { findSetting, SETTING_NAMES, shownTextOf, specOf } from '../../../config/live.ts';
import { fail, genericError, unknownCommand, wrongArity } from '../../../resp/errors.ts';
import { MapReply } from '../../../resp/reply.ts';
import type { Reply } from '../../../resp/reply.ts';
import { textAt } from '../../arguments.ts';
import { ClusterView, leaderOf } from '../../cluster-view.ts';
import type { CommandEntry } from '../../command-entry.ts';
import type { ServerContext } from '../../context.ts';
import { hasServingLeader } from '../../observe/partition-health.ts';
import { sessionCommand } from '../../session/session-command.ts';
import { sessionContainer } from '../../session/session-container.ts';
import { type Request, unwrapped } from '../../wrapped-command.ts';
import { helpCommand } from '../help.ts';
import { topologyCommands } from './kahuna-topology.ts';

const KAHUNA = { group: 'kahuna', since: '0.1.0' } as const;

const time = sessionCommand({
  ...KAHUNA,
  name: 'KAHUNA.TIME',
  summary: 'Returns a timestamp that covers all writes acknowledged before the call and none sent after it.',
  complexity: 'O(N) where N is the number of partitions: two round trips, and a small write in each',
  flags: ['noscript', 'fast'],
  args: [],
  isAfterEarlier: true,
  run: (session) => session.context.cluster.calls.timestamp(),
});

const explain = sessionCommand({
  ...KAHUNA,
  name: 'KAHUNA.EXPLAIN',
  summary: 'Shows where a command would run, without running it.',
  complexity: 'O(N) where N is the number of keys',
  flags: ['loading', 'stale'],
  args: [text('command'), optional(many(text('arg')))],
  run: ({ context }, argv, { table }) => {
    const request = argv.slice(1);
    const entry = table.resolve(request) ?? fail(unknownCommand(request));
    if (!acceptsArguments(entry.spec, request)) return fail(wrongArity(entry.fullName));
    const inner = unwrapped(table, { entry, argv: request });
    if (inner.entry === entry) return explanation(context, inner, []);
    if (!acceptsArguments(inner.entry.spec, inner.argv)) return fail(wrongArity(inner.entry.fullName));
    return explanation(context, inner, [slotOfKey(textAt(request, 1))]);
  },
});

/** `recordSlots`: that of the id of KAHUNA.ONCE, if the command is wrapped. */
function explanation(context: ServerContext, { entry, argv: request }: Request, recordSlots: readonly Slot[]): Reply {
  const { cluster } = context;
  const keys = keyIndices(entry.spec, request).flatMap((i) => request[i]?.toString('latin1') ?? []);
  const slots = [...new Set([...keys.map(slotOfKey), ...recordSlots])];
  const withoutKeys = entry.data === null ? null : slotWithoutKeys({ command: entry.data, argv: request });
  const asked = slots.length === 0 && withoutKeys !== null ? [withoutKeys] : slots;
  const partitions = [...new Set(asked.map((slot) => cluster.partitionOfSlot(slot)))];
  const first = partitions[0];
  return new MapReply([
    ['command', entry.fullName],
    ['type', typeOf(entry)],
    ['keys', keys.length],
    ['slot', slots[0] ?? null],
    ['partition', first?.id ?? null],
    ['leader', first === undefined ? null : (leaderOf(cluster, first)?.name ?? null)],
    ['path', pathOf(context, entry, partitions)],
    ['partitions', partitions.map((partition) => partition.id)],
  ]);
}

function typeOf(entry: CommandEntry): string {
  if (entry.data === null) return 'session';
  return entry.mayWrite ? 'write' : 'read';
}

/** 'local' and 'forward' as seen from this node; several partitions are 'several', all of them 'all'. */
function pathOf(context: ServerContext, entry: CommandEntry, partitions: readonly PartitionDescription[]): string {
  if (entry.data === null) return 'session';
  const [first, second] = partitions;
  if (first === undefined) return 'all';
  if (second !== undefined) return 'several';
  if (first.leader === 0) return 'unknown';
  return first.leader === context.cluster.self.id ? 'local' : 'forward';
}

const nodes = sessionCommand({
  ...KAHUNA,
  name: 'KAHUNA.CLUSTER|NODES',
  summary: 'Returns the members of the cluster, one map for each.',
  complexity: 'O(N) where N is the number of nodes',
  flags: ['loading', 'stale'],
  args: [],
  run: (session) =>
    new ClusterView(session).nodes.map(
      (node) =>
        new MapReply([
          ['name', node.name],
          ['id', node.id],
          ['hex-id', node.hexId],
          ['client', `${node.clientHost}:${node.clientPort}`],
          ['cluster-port', node.clusterPort],
          ['self', node.isSelf ? 1 : 0],
          ['connected', node.isSelf || node.isConnected ? 1 : 0],
          [
            'leads',
            session.context.cluster
              .partitions()
              .flatMap((partition) => (partition.leader === node.id ? [partition.id] : [])),
          ],
          ['state', node.state],
          ['zone', node.zone === '' ? null : node.zone],
          ['newest-version', node.newestVersion === 0 ? null : node.newestVersion],
          ['awaits-finalize', node.awaitsFinalize ? 1 : 0],
        ]),
    ),
});

const partitions = sessionCommand({
  ...KAHUNA,
  name: 'KAHUNA.CLUSTER|PARTITIONS',
  summary: 'Returns the partitions with their slots, replicas and leaders, one map for each.',
  complexity: 'O(N) where N is the number of partitions',
  flags: ['loading', 'stale'],
  args: [],
  run: ({ context: { cluster } }) => {
    const members = cluster.nodes();
    const names = new Map(members.map((node) => [node.id, node.name]));
    const { lags } = cluster;
    return cluster
      .partitions()
      .map(
        (partition) =>
          new MapReply([
            ['id', partition.id],
            ['first-slot', partition.firstSlot],
            ['last-slot', partition.lastSlot],
            ['replicas', partition.replicas.map((id) => names.get(id) ?? String(id))],
            ['leader', partition.leader === 0 ? null : (names.get(partition.leader) ?? String(partition.leader))],
            ['term', partition.term],
            ...placementFields(cluster.rebalancing.placementOf(partition.id), hasServingLeader(partition, members)),
            ['behind', lags.filter(({ group }) => group === partition.id).map((lag) => lagReply(lag, names))],
          ]),
      );
  },
});

function lagReply({ node, phase, percent, secondsLeft }: ReplicaLag, names: ReadonlyMap<NodeId, string>): Reply {
  return new MapReply([
    ['node', names.get(node) ?? String(node)],
    ['phase', phase],
    ['percent', percent],
    ['seconds-left', secondsLeft],
  ]);
}

/** The last rate that a leader has reported says nothing about a partition that has lost its leader. */
function placementFields(
  { state, factor, isPinned, load }: Placement,
  hasLeader: boolean,
): readonly (readonly [string, Reply])[] {
  return [
    ['state', state],
    ['replication-factor', factor],
    ['pinned', isPinned ? 1 : 0],
    ['bytes', load?.bytes ?? null],
    ['requests-per-second', hasLeader ? (load?.requestsPerSecond ?? null) : null],
  ];
}

const settingOrigins = sessionCommand({
  ...KAHUNA,
  name: 'KAHUNA.CLUSTER|SETTINGS',
  since: '0.4.0',
  summary: 'Shows where the value of a setting comes from. Without a name, it shows all settings that were chosen.',
  complexity: 'O(N) where N is the number of settings',
  flags: ['admin', 'noscript', 'stale'],
  arity: -2,
  args: [optional(text('setting'))],
  isAudited: false,
  run: ({ context: { settings } }, argv) => {
    if (argv.length > 3) return fail(wrongArity('kahuna.cluster|settings'));
    const names =
      argv.length === 2
        ? SETTING_NAMES.filter((name) => settings.originOf(name) !== undefined)
        : [findSetting(textAt(argv, 2)) ?? fail(NO_SUCH_SETTING)];
    return names.map((name) => {
      const { source = 'default', node = null, atMs = null } = settings.originOf(name) ?? {};
      return new MapReply([
        ['name', name],
        ['value', Buffer.from(shownTextOf(settings.values, name), 'utf8')],
        ['scope', specOf(name).scope],
        ['source', source],
        ['node', node],
        ['time', atMs],
      ]);
    });
  },
});

const NO_SUCH_SETTING = genericError('no such setting; CONFIG GET * lists all of them');

const help = helpCommand('KAHUNA.CLUSTER', KAHUNA);

export const kahunaClusterCommands = [
  explain,
  time,
  sessionContainer(
    {
      ...KAHUNA,
      name: 'KAHUNA.CLUSTER',
      summary: 'A container for commands that inspect and change the cluster.',
      shared: { isByOperator: true },
    },
    [help, nodes, partitions, settingOrigins, ...topologyCommands],
  ),
] as const;
