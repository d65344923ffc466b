/** Describes the replicas that are behind, for `kahuna-cli status`, `doctor` and the console. */
import { fieldsOf, itemsOf, type Reply } from '../../resp/reply.ts';
import { shown } from '../console/cells.ts';

/** `partitions`: the reply to KAHUNA.CLUSTER PARTITIONS. Returns one sentence for each replica. */
export function describeLagging(partitions: readonly ReadonlyMap<string, Reply>[]): readonly string[] {
  return partitions.flatMap((partition) =>
    itemsOf(partition.get('behind'))
      .map(fieldsOf)
      .map((lag) => {
        const seconds = lag.get('seconds-left');
        const estimate = typeof seconds === 'number' ? `about ${seconds} s left` : 'no estimate yet';
        const progress = `${shown(lag.get('phase'))}, ${shown(lag.get('percent'))}% done, ${estimate}`;
        return `${shown(lag.get('node'))} is behind in partition ${shown(partition.get('id'))}: ${progress}`;
      }),
  );
}
