/** The subcommands of KAHUNA.CLUSTER that change the cluster. */
import { after, integer, oneOf, optional, text, token } from '../../../commands/framework/grammar.ts';
import { SYNTAX_ERROR } from '../../../resp/errors.ts';
import { MapReply, OK, type Reply } from '../../../resp/reply.ts';
import { mustIntegerAt, textAt, upperAt } from '../../arguments.ts';
import { splitToReply, visibleSplits } from '../../health/postponed-splits.ts';
import { sessionCommand } from '../../session/session-command.ts';

const CHANGE = {
  group: 'kahuna',
  since: '0.2.0',
  complexity: 'O(N) where N is the number of partitions',
  flags: ['admin', 'noscript', 'no_multi'],
} as const;

const NODE_CHANGES = [
  ['remove', 'Moves all leaders and replicas off a node, and removes it from the cluster.'],
  ['drain', 'Moves all leaders and replicas off a node. The node remains a member.'],
  ['replace', 'Lets a new machine join under the name of a lost node and take over its replicas.'],
  ['activate', 'Cancels DRAIN or REPLACE, so that the node can host replicas again.'],
] as const;

const nodeCommands = NODE_CHANGES.map(([change, summary]) =>
  sessionCommand({
    ...CHANGE,
    name: `KAHUNA.CLUSTER|${change.toUpperCase()}`,
    summary,
    args: [text('node')],
    run: ({ context: { cluster } }, argv) => okAfter(cluster.rebalancing[change](textAt(argv, 2))),
  }),
);

const move = sessionCommand({
  ...CHANGE,
  name: 'KAHUNA.CLUSTER|MOVE',
  summary: 'Moves a replica of a partition to another node and pins it there, so the balancer does not move it.',
  args: [integer('partition'), after('FROM', text('source')), after('TO', text('target'))],
  run: ({ context: { cluster } }, argv) => {
    if (upperAt(argv, 3) !== 'FROM' || upperAt(argv, 5) !== 'TO') return SYNTAX_ERROR;
    return okAfter(cluster.rebalancing.move(mustIntegerAt(argv, 2), { from: textAt(argv, 4), to: textAt(argv, 6) }));
  },
});

const replication = sessionCommand({
  ...CHANGE,
  name: 'KAHUNA.CLUSTER|REPLICATION',
  summary: 'Sets the replication factor of all partitions, or of one.',
  args: [integer('factor'), optional(after('PARTITION', integer('partition')))],
  run: ({ context: { cluster } }, argv) => {
    const isOfOne = argv.length === 5 && upperAt(argv, 3) === 'PARTITION';
    if (argv.length > 3 && !isOfOne) return SYNTAX_ERROR;
    return okAfter(cluster.rebalancing.replicate(mustIntegerAt(argv, 2), isOfOne ? mustIntegerAt(argv, 4) : null));
  },
});

const split = sessionCommand({
  ...CHANGE,
  name: 'KAHUNA.CLUSTER|SPLIT',
  summary: 'Splits a partition in two, before the given slot or in the middle of its slot range.',
  complexity: 'O(N) where N is the number of keys that get a new partition',
  args: [integer('partition'), optional(integer('slot'))],
  run: ({ context: { cluster } }, argv) => {
    if (argv.length > 4) return SYNTAX_ERROR;
    return okAfter(
      cluster.rebalancing.split(mustIntegerAt(argv, 2), argv.length === 4 ? mustIntegerAt(argv, 3) : null),
    );
  },
});

const merge = sessionCommand({
  ...CHANGE,
  name: 'KAHUNA.CLUSTER|MERGE',
  summary: 'Merges two partitions with adjacent slots into a new one, on the nodes of the first.',
  complexity: 'O(1), plus a move of the other partition if it is on other nodes',
  args: [integer('partition'), integer('other')],
  run: ({ context: { cluster } }, argv) =>
    okAfter(cluster.rebalancing.merge(mustIntegerAt(argv, 2), mustIntegerAt(argv, 3))),
});

const transfer = sessionCommand({
  ...CHANGE,
  name: 'KAHUNA.CLUSTER|TRANSFER',
  summary: 'Transfers the leadership of a partition to a node, which remains the preferred leader after restarts.',
  args: [integer('partition'), text('node')],
  run: ({ context: { cluster }, commandTimeoutMs }, argv) =>
    okAfter(cluster.rebalancing.transfer(mustIntegerAt(argv, 2), textAt(argv, 3), commandTimeoutMs)),
});

const balance = sessionCommand({
  ...CHANGE,
  name: 'KAHUNA.CLUSTER|BALANCE',
  summary: 'Shows the plan of the balancer, pauses or resumes it, or removes the pins set by MOVE and TRANSFER.',
  args: [oneOf('action', token('PLAN'), token('PAUSE'), token('RESUME'), token('UNPIN'))],
  run: ({ context: { cluster }, user }, argv, { table }) => {
    const action = upperAt(argv, 2);
    if (action === 'PAUSE' || action === 'RESUME')
      return okAfter(cluster.rebalancing.pauseBalancer(action === 'PAUSE'));
    if (action === 'UNPIN') return okAfter(cluster.rebalancing.unpin());
    if (action !== 'PLAN') return SYNTAX_ERROR;
    const { state, steps, postponed } = cluster.rebalancing.balancePlan();
    const splits = visibleSplits(postponed, user.rights, table).map(splitToReply);
    return new MapReply([
      ['state', state],
      ['steps', steps.map((step) => new MapReply(Object.entries(step)))],
      ...(splits.length === 0 ? [] : [['postponed-splits', splits] as const]),
    ]);
  },
});

const finalize = sessionCommand({
  ...CHANGE,
  name: 'KAHUNA.CLUSTER|FINALIZE',
  since: '0.5.0',
  summary: 'Makes an upgrade final. No node can return to the previous release afterwards.',
  complexity: 'O(N) where N is the number of nodes',
  args: [],
  run: (session) => okAfter(session.context.cluster.finalizeUpgrade(session.nowMs + session.commandTimeoutMs)),
});

export const topologyCommands = [
  ...nodeCommands,
  move,
  replication,
  transfer,
  split,
  merge,
  balance,
  finalize,
] as const;

async function okAfter(change: Promise<void>): Promise<Reply> {
  await change;
  return OK;
}
