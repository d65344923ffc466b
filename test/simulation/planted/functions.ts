/** Bugs of functions whose library is replaced. */
import { ReplicatedFunctions } from '../../../src/cluster/metadata/function-catalog.ts';
import { aimed, type PlantedBug } from './bug.ts';
import { getter, method } from './patch.ts';

const calling = {
  workloads: ['functions'] as const,
  partitions: 4,
  clientCount: 4,
  thinkMs: 20,
};

export const FUNCTION_BUGS: readonly PlantedBug[] = [
  {
    name: 'a node goes on with the version of a library that it has found first',
    plant: () =>
      method(ReplicatedFunctions.prototype, 'find', (find) => {
        const nodes = new WeakMap<ReplicatedFunctions, Map<string, ReturnType<typeof find>>>();
        return function (this: ReplicatedFunctions, name) {
          const first = nodes.get(this) ?? new Map<string, ReturnType<typeof find>>();
          nodes.set(this, first);
          const found = first.get(name) ?? find.call(this, name);
          if (found !== undefined) first.set(name, found);
          return found;
        };
      }),
    options: aimed({ ...calling, faults: ['transfer'] }),
    caughtBy: 'functions',
  },
  {
    name: 'calls do not say which version of the libraries their node knows',
    plant: () => getter(ReplicatedFunctions.prototype, 'revision', () => () => 0),
    options: aimed({ ...calling, thinkMs: 10, commandTimeoutMs: 2_000, faults: ['bridge'] }),
    caughtBy: 'functions',
  },
];
