/**
 * `nodes keep`: shrinks the cluster to the named nodes. Each step follows from the present topology and has a
 * connection of its own, so the command can be repeated after an interruption, and works through a load balancer that
 * may lead to a node that is being removed.
 */
import type { Command } from 'commander';
import { KahunaError, messageOf } from '../../base/errors.ts';
import { Failure } from '../cli-outcome.ts';
import { addTool, readDuration } from './arguments.ts';
import type { ToolContext } from './context.ts';
import { type Caller, readTopology, type Topology, visit } from './survey.ts';
import { cell } from './tables.ts';

const POLL_MS = 200;
const WAIT_MS = 3_600_000;
/** A load balancer leads to another node within this time. An address that stays silent was that of a removed node. */
const SILENCE_MS_MAX = 20_000;
/** Errors after which the same step may succeed. */
const PASSING = /^(TRYAGAIN|NOQUORUM|LOADING|UNCERTAIN|CLUSTERDOWN) |^no answer within /;

type Step =
  | { readonly kind: 'done' }
  | { readonly kind: 'wait'; readonly reason: string }
  | { readonly kind: 'DRAIN' | 'REMOVE'; readonly node: string };

export function addKeepCommand(nodes: Command, context: ToolContext): void {
  addTool(nodes, 'keep <node...>', 'drain and remove all nodes except these')
    .option('--wait <duration>', 'give up after this long (default: 1h)', readDuration)
    .action((kept: string[], { wait = WAIT_MS }: { readonly wait?: number }) => keep(context, kept, wait));
}

async function keep(context: ToolContext, kept: readonly string[], waitMs: number): Promise<void> {
  const options = context.host.options();
  const signal = context.host.signal();
  const endMs = performance.now() + waitMs;
  const surplus = surplusOf(await visit(options, signal, readTopology), kept).map(({ name }) => name);
  let answeredMs = performance.now();
  const attempt = (node: Caller): Promise<string | null> => {
    answeredMs = performance.now();
    return advance(context, node, kept);
  };
  while (surplus.length > 0) {
    const obstacle = await visit(options, signal, attempt).catch(passingReason);
    if (obstacle === null) break;
    if (performance.now() - answeredMs >= SILENCE_MS_MAX)
      throw new Failure('disconnected', `${obstacle}; to continue, run the command again through a node that is kept`);
    if (performance.now() >= endMs)
      throw new Failure('declined', `not all nodes are removed yet: ${obstacle}; run the command again to continue`);
    await context.pause(POLL_MS);
  }
  context.show(surplus, () => (surplus.length === 0 ? 'No node was removed.\n' : `Removed ${surplus.join(', ')}.\n`));
}

/** Takes one step. Returns what remains to be waited for, or null if only the kept nodes are left. */
async function advance(context: ToolContext, node: Caller, kept: readonly string[]): Promise<string | null> {
  const step = nextStep(await readTopology(node), kept);
  if (step.kind === 'done') return null;
  if (step.kind === 'wait') return step.reason;
  const progress = `${step.kind === 'DRAIN' ? 'draining' : 'removing'} ${step.node}`;
  try {
    await node.call('KAHUNA.CLUSTER', step.kind, step.node);
    context.host.output.warn(progress);
  } catch (error) {
    // The node that answered had not yet heard that the removal is complete.
    if (!/^ERR (there is no member |\S+ is leaving)/.test(messageOf(error))) throw error;
  }
  return progress;
}

/** All nodes are drained before one is removed, so that no replica moves to a node that is about to leave. */
function nextStep(topology: Topology, kept: readonly string[]): Step {
  const surplus = surplusOf(topology, kept);
  const [first] = surplus;
  if (first === undefined) return { kind: 'done' };
  const active = surplus.find(({ state }) => state === 'active' || state === 'replacing');
  if (active !== undefined) return { kind: 'DRAIN', node: active.name };
  const busy = surplus.find(({ state }) => state !== 'drained');
  if (busy !== undefined) return { kind: 'wait', reason: `${busy.name} is ${busy.state}` };
  // A node that is down goes first, because the metadata needs a majority of those that remain.
  return { kind: 'REMOVE', node: (surplus.find(({ isConnected }) => !isConnected) ?? first).name };
}

/** The members that are not kept. Throws if there are some, and the kept nodes cannot take their place. */
function surplusOf(
  { nodes, partitions }: Topology,
  kept: readonly string[],
): { readonly name: string; readonly state: string; readonly isConnected: boolean }[] {
  const members = nodes.map((row) => ({
    name: cell(row.get('name')),
    state: cell(row.get('state')),
    isConnected: row.get('connected') === 1,
  }));
  const surplus = members.filter(({ name }) => !kept.includes(name));
  if (surplus.length === 0) return [];
  // A misspelt name would otherwise remove the node that was meant.
  const unknown = kept.find((name) => !members.some((member) => member.name === name));
  if (unknown !== undefined) throw new Failure('declined', `there is no member ${unknown}`);
  const activeCount = members.filter(({ name, state }) => kept.includes(name) && state === 'active').length;
  const factors = partitions.map((row) => Math.min(Number(row.get('replication-factor')), members.length));
  const needed = Math.max(...factors);
  if (activeCount < needed) {
    const advice = 'keep more nodes, or lower the replication factor';
    throw new Failure('declined', `${needed} replicas do not fit on ${activeCount} active nodes; ${advice}`);
  }
  return surplus;
}

function passingReason(error: unknown): string {
  const isLost = error instanceof KahunaError && error.code === 'CONNECTION';
  if (isLost || PASSING.test(messageOf(error))) return messageOf(error);
  throw error;
}
