/** Bugs in the order of pipelined requests. */
import { PipelineOrder } from '../../../src/cluster/pipeline-order.ts';
import { PipelineSet } from '../../../src/partition/leader/pipeline-set.ts';
import { UnloggedReplies } from '../../../src/partition/leader/unlogged-replies.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const pipelining = { workloads: ['pipeline'] as const, clientCount: 4, thinkMs: 5, faultTimeMs: 2_000 };

export const PIPELINE_BUGS: readonly PlantedBug[] = [
  {
    name: 'a pipeline goes on in other partitions behind a script with undeclared keys',
    plant: () => method(PipelineOrder.prototype, 'admits', () => () => true),
    options: aimed({ ...pipelining, partitions: 4, faults: ['transfer'] }),
    caughtBy: 'pipeline',
  },
  {
    name: 'a leader goes on with a pipeline after a request that needs another partition',
    plant: () => method(PipelineSet.prototype, 'add', () => () => undefined),
    options: aimed({ ...pipelining, partitions: 4, faults: ['transfer'] }),
    caughtBy: 'pipeline',
  },
  {
    name: 'a write is logged without the earlier replies of its pipeline',
    plant: () => method(UnloggedReplies.prototype, 'logBefore', () => () => undefined),
    options: aimed({ ...pipelining, partitions: 1, faultTimeMs: 8_000, faults: ['reset', 'isolateLeader'] }),
    caughtBy: 'pipeline',
  },
];
