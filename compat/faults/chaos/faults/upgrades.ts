/** Takes a cluster of the last release to this build, back and forward again, and finalizes the upgrade. */
import assert from 'node:assert/strict';
import { type KahunaNode, kahunaServer } from '../../../harness/kahuna.ts';
import { textOf } from '../../../harness/resp.ts';
import type { FaultContext, FaultPlan, FaultRow } from './fault.ts';
import { restartPolitely } from './processes.ts';
import { RespClient } from '../../../harness/client.ts';
import { waitFor } from '../../../harness/wait.ts';

const FINALIZE_TIMEOUT_MS = 30_000;

export const UPGRADE_FAULTS: readonly FaultRow[] = [
  {
    name: 'upgrade',
    doc: 'each node gets this build, the last release and this build again; then the upgrade is finalized',
    draw: (context) => {
      const held = [kahunaServer(), '--finalize-upgrades', 'no'];
      return [
        ...[held, null, held].flatMap((build) => roll(context, build)),
        finalize(context),
        ...roll(context, held),
      ];
    },
  },
];

/** One node of each round is killed, so that the next build also replays its log. */
function roll({ cluster, random }: FaultContext, build: KahunaNode['installed']): readonly FaultPlan[] {
  const killed = random.pick(cluster.nodes);
  return cluster.nodes.map((node) => ({
    text: `${node === killed ? 'kill -9' : 'SIGTERM'} ${node.name}`,
    nodes: [node],
    keepsQuorum: true,
    async act() {
      node.installed = build;
      if (node === killed) await node.kill().then(() => node.start());
      else await restartPolitely(node);
      return `it runs ${build === null ? 'the last release' : 'this build'}`;
    },
  }));
}

function finalize({ leader }: FaultContext): FaultPlan {
  return {
    text: `finalize at ${leader.name}`,
    nodes: [],
    keepsQuorum: true,
    async act() {
      const client = await RespClient.connect(leader.endpoint);
      const version = async (): Promise<number> =>
        Number(/cluster_version:(\d+)/.exec(textOf(await client.must('INFO', 'kahuna')))?.[1]);
      const before = await version();
      // The node that has restarted last may not have all its links yet.
      await waitFor({ what: 'the finalization', timeoutMs: FINALIZE_TIMEOUT_MS }, () =>
        client.must('KAHUNA.CLUSTER', 'FINALIZE'),
      );
      assert.equal(await version(), before + 1);
      client.close();
      return `the cluster version is ${before + 1}`;
    },
  };
}
