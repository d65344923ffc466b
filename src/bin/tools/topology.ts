/** `nodes`, `partitions`, `balancer`, `upgrade` and `explain`: the topology of the cluster, and its changes. */
import type { Command } from 'commander';
import { fieldsOf, itemsOf } from '../../resp/reply.ts';
import { Failure } from '../cli-outcome.ts';
import { addTool, given, readDuration, readInteger } from './arguments.ts';
import type { ToolContext, Word } from './context.ts';
import { addKeepCommand } from './keep-nodes.ts';
import { readTopology, type Topology } from './survey.ts';
import { cell, mapOf, type Row, rowOf, rowsOf, rowTable } from './tables.ts';

const CLUSTER = 'KAHUNA.CLUSTER';
const POLL_MS = 200;

interface Waiting {
  readonly wait?: number | undefined;
}

interface Progress extends Waiting {
  /** Looks for the change itself: a node that has not heard of it yet also reports all partitions as steady. */
  readonly isDone: (topology: Topology) => boolean;
  /** Throws if the change will never be complete. */
  readonly check?: (topology: Topology) => void;
}

export function addTopologyCommands(program: Command, context: ToolContext): void {
  addNodeCommands(program.command('nodes').description('list, drain, remove and replace nodes'), context);
  addPartitionCommands(program.command('partitions').description('list, split, merge and move partitions'), context);
  addBalancerCommands(program.command('balancer').description('show and control the balancer'), context);
  const upgrade = program.command('upgrade').description('complete an upgrade');
  addTool(upgrade, 'finalize', 'enable the new features; no node can go back afterwards').action(async () =>
    context.show(await context.call(CLUSTER, 'FINALIZE')),
  );
  addTool(program, 'explain <command...>', 'show where a command would run, without running it')
    .passThroughOptions()
    .action(async (words: string[]) => context.showFields(await context.call('KAHUNA.EXPLAIN', ...words)));
}

function addNodeCommands(parent: Command, context: ToolContext): void {
  addTool(parent, 'list', 'list the members (default)').action(async () => {
    context.showRows(rowsOf(await context.call(CLUSTER, 'NODES')), [
      'name',
      'client',
      'connected',
      'state',
      'zone',
      'leads',
    ]);
  });
  addChange(parent, 'drain <node>', 'move all replicas off a node').action((node: string, { wait }: Waiting) =>
    change(context, ['DRAIN', node], {
      wait,
      isDone: (topology) => nodeOf(topology, node)?.get('state') === 'drained',
    }),
  );
  addChange(parent, 'remove <node>', 'empty a node, and take it out of the cluster for good').action(
    async (node: string, { wait }: Waiting) => {
      if (wait !== undefined && nodeOf(await readTopology(context), node)?.get('self') === 1) {
        throw new Failure('usage', `${node} cannot report its own removal; for --wait, connect to another node`);
      }
      await change(context, ['REMOVE', node], { wait, isDone: (topology) => nodeOf(topology, node) === undefined });
    },
  );
  addKeepCommand(parent, context);
  addTool(parent, 'replace <node>', 'let a new machine join under the name of a lost node').action(
    async (node: string) => context.show(await context.call(CLUSTER, 'REPLACE', node)),
  );
  addTool(parent, 'activate <node>', 'cancel a drain or replace').action(async (node: string) =>
    context.show(await context.call(CLUSTER, 'ACTIVATE', node)),
  );
}

function addPartitionCommands(parent: Command, context: ToolContext): void {
  addTool(parent, 'list', 'list the partitions (default)').action(async () => {
    const columns = ['id', 'first-slot', 'last-slot', 'state', 'leader', 'replicas', 'pinned'];
    context.showRows(rowsOf(await context.call(CLUSTER, 'PARTITIONS')), [...columns, 'bytes', 'requests-per-second']);
  });
  addChange(parent, 'split', 'split a partition in two')
    .argument('<partition>', 'its id', readInteger)
    .option('--at <slot>', 'first slot of the new partition (default: the middle)', readInteger)
    .action(async (id: string, { at, wait }: Waiting & { at?: string }) => {
      const countBefore = wait === undefined ? 0 : (await readTopology(context)).partitions.length;
      const isDone = ({ partitions }: Topology): boolean => partitions.length > countBefore;
      let hasBegun = false;
      const check = (topology: Topology): void => {
        if (chosen(topology, id).some((row) => row.get('state') === 'splitting')) hasBegun = true;
        else if (hasBegun && !isDone(topology))
          throw new Failure('declined', `the split of partition ${id} was given up; its leader has logged the reason`);
      };
      await change(context, ['SPLIT', id, ...(at === undefined ? [] : [at])], { wait, isDone, check });
    });
  addChange(parent, 'merge', 'merge two adjacent partitions into a new one')
    .argument('<partition>', 'its id; the new one gets its nodes', readInteger)
    .argument('<other>', 'the id of its neighbour', readInteger)
    .action((id: string, other: string, { wait }: Waiting) => {
      const isDone = ({ partitions }: Topology): boolean => partitions.every((row) => cell(row.get('id')) !== id);
      return change(context, ['MERGE', id, other], { wait, isDone });
    });
  addChange(parent, 'move', 'move a replica, and pin the partition')
    .argument('<partition>', 'its id', readInteger)
    .requiredOption('--from <node>', 'the node that has the replica')
    .requiredOption('--to <node>', 'the node that gets it')
    .action((id: string, { from, to, wait }: Waiting & { from: string; to: string }) => {
      const isDone = (topology: Topology): boolean =>
        chosen(topology, id).every((row) => itemsOf(row.get('replicas')).includes(to));
      return change(context, ['MOVE', id, 'FROM', from, 'TO', to], { wait, isDone });
    });
  addTool(parent, 'transfer', 'choose the leader, and pin the partition')
    .argument('<partition>', 'its id', readInteger)
    .requiredOption('--to <node>', 'the new leader')
    .action(async (id: string, { to }: { to: string }) =>
      context.show(await context.call(CLUSTER, 'TRANSFER', id, to)),
    );
  addChange(parent, 'replication', 'set the number of replicas')
    .argument('<factor>', 'replicas of each partition', readInteger)
    .option('--partition <id>', 'of this partition only', readInteger)
    .action((factor: string, { partition, wait }: Waiting & { partition?: string }) => {
      const isDone = (topology: Topology): boolean =>
        chosen(topology, partition).every((row) => cell(row.get('replication-factor')) === factor);
      return change(context, ['REPLICATION', factor, ...given({ PARTITION: partition })], { wait, isDone });
    });
}

function addBalancerCommands(parent: Command, context: ToolContext): void {
  addTool(parent, 'plan', 'show its state, and its next steps with their reasons').action(async () => {
    const plan = fieldsOf(await context.call(CLUSTER, 'BALANCE', 'PLAN'));
    const state = plan.get('state') ?? null;
    const steps = rowsOf(plan.get('steps'));
    const splits = rowsOf(plan.get('postponed-splits') ?? []);
    const postponed =
      splits.length === 0 ? '' : `postponed splits:\n${rowTable(splits, ['partition', 'setting', 'prefixes'])}`;
    const forPeople = (): string =>
      `${cell(state)}\n${steps.length === 0 ? 'no step is due\n' : rowTable(steps, ['action', 'reason'])}${postponed}`;
    const more = splits.length === 0 ? {} : { 'postponed-splits': splits.map(mapOf) };
    context.show(mapOf(rowOf({ state, steps: steps.map(mapOf), ...more })), forPeople);
  });
  const actions = {
    pause: 'stop it, repairs included',
    resume: 'resume the balancer',
    unpin: 'unpin the partitions that move and transfer have pinned',
  };
  for (const [name, description] of Object.entries(actions)) {
    addTool(parent, name, description).action(async () => context.show(await context.call(CLUSTER, 'BALANCE', name)));
  }
}

function addChange(parent: Command, usage: string, description: string): Command {
  return addTool(parent, usage, description).option(
    '--wait <duration>',
    'wait at most this long for the change to complete',
    readDuration,
  );
}

async function change(context: ToolContext, words: readonly Word[], { wait, isDone, check }: Progress): Promise<void> {
  const reply = await context.call(CLUSTER, ...words);
  const startMs = performance.now();
  context.host.expect?.('the change has begun; waiting for it to complete');
  while (wait !== undefined) {
    const topology = await readTopology(context);
    check?.(topology);
    if (
      isDone(topology) &&
      topology.partitions.every((row) => row.get('state') === 'steady' && row.get('leader') !== null)
    )
      break;
    if (performance.now() - startMs >= wait) {
      throw new Failure('declined', 'the change is not complete yet, and goes on; see kahuna-cli partitions');
    }
    await context.pause(POLL_MS);
  }
  context.show(reply);
}

function nodeOf({ nodes }: Topology, name: string): Row | undefined {
  return nodes.find((node) => node.get('name') === name);
}

/** All partitions, or the one with this id. */
function chosen({ partitions }: Topology, id: string | undefined): readonly Row[] {
  return partitions.filter((row) => id === undefined || cell(row.get('id')) === id);
}
