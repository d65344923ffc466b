/** `kahuna-cli status`: prints nodes and partitions as two tables, then lagging replicas and a pending upgrade. */
import type { Command } from 'commander';
import { describeLagging } from '../../server/health/lagging-replicas.ts';
import { addTool } from './arguments.ts';
import type { ToolContext } from './context.ts';
import { readTopology, type Topology } from './survey.ts';
import { cell, mapOf, rowOf, table } from './tables.ts';
import { describeUpgrade } from '../../server/health/checks.ts';

export function addStatusCommand(program: Command, context: ToolContext): void {
  addTool(program, 'status', 'show nodes and partitions; fails while a partition has no leader').action(async () => {
    const topology = await readTopology(context);
    const { nodes, partitions } = topology;
    context.show(mapOf(rowOf({ nodes: nodes.map(mapOf), partitions: partitions.map(mapOf) })), () =>
      asTables(topology),
    );
    const unserved = partitions.filter((row) => row.get('leader') === null).map((row) => cell(row.get('id')));
    if (unserved.length > 0) throw new Error(`no leader: partition ${unserved.join(', ')}`);
  });
}

function asTables({ nodes, partitions }: Topology): string {
  const nodeTable = table(
    ['node', 'client', 'link', 'leads'],
    nodes.map((node) => [
      `${cell(node.get('name'))}${node.get('self') === 1 ? ' (this)' : ''}`,
      cell(node.get('client')),
      node.get('connected') === 1 ? 'up' : 'down',
      cell(node.get('leads')),
    ]),
  );
  const partitionTable = table(
    ['partition', 'slots', 'leader', 'term', 'replicas'],
    partitions.map((partition) => [
      cell(partition.get('id')),
      `${cell(partition.get('first-slot'))}-${cell(partition.get('last-slot'))}`,
      cell(partition.get('leader') ?? 'none'),
      cell(partition.get('term')),
      cell(partition.get('replicas')),
    ]),
    // Scripts read this table, so its header is printed only once.
    Number.POSITIVE_INFINITY,
  );
  const notes = [...describeLagging(partitions), ...describeUpgrade({ nodes, partitions })].map((line) => `${line}\n`);
  return [nodeTable, partitionTable, notes.join('')].filter((part) => part !== '').join('\n');
}
