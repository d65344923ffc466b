/** Changes of the topology. */
import { RespClient } from '../../../harness/client.ts';
import type { KahunaNode } from '../../../harness/kahuna.ts';
import { itemsOf } from '../../../harness/resp.ts';
import { waitFor } from '../../../harness/wait.ts';
import { DATA_GROUP } from '../status.ts';
import type { FaultRow } from './fault.ts';

const TIMEOUT_MS = 60_000;

export const TOPOLOGY_FAULTS: readonly FaultRow[] = [
  {
    name: 'split',
    doc: 'a split of the first partition',
    draw: ({ leader }) => ({ text: `split at ${leader.name}`, nodes: [], keepsQuorum: true, act: () => split(leader) }),
  },
];

async function split({ endpoint }: KahunaNode): Promise<string> {
  const client = await RespClient.connect({ ...endpoint, callTimeoutMs: TIMEOUT_MS });
  const count = async (): Promise<number> => itemsOf(await client.must('KAHUNA.CLUSTER', 'PARTITIONS')).length;
  try {
    const before = await count();
    await client.must('KAHUNA.CLUSTER', 'SPLIT', DATA_GROUP);
    await waitFor({ what: 'the end of the split', timeoutMs: TIMEOUT_MS }, async () => (await count()) > before);
    return 'one more partition';
  } finally {
    client.close();
  }
}
