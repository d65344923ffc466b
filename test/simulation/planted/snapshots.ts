/** Bugs in how a follower gets a snapshot, and the entries that follow it. */
import { SnapshotStage } from '../../../src/cluster/snapshots/snapshot-stage.ts';
import { encodedMessage } from '../../../src/cluster/snapshots/snapshot-format.ts';
import { decodeMessage } from '../../../src/raft/codec.ts';
import { withSlowSnapshots } from '../topology.ts';
import { aimed, counting, type PlantedBug } from './bug.ts';
import { method } from './patch.ts';

const absent = {
  ...counting,
  faults: ['absent'] as const,
  faultGapMs: 4_000,
  faultTimeMs: 15_000,
  commandTimeoutMs: 500,
  logMemoryBytes: 1_500,
  checkpointIntervalMs: 200,
  thinkMs: 100,
};

export const SNAPSHOT_BUGS: readonly PlantedBug[] = [
  {
    name: 'a snapshot is installed over the old records, and leaves those that were deleted',
    options: {
      ...aimed({ ...absent, workloads: ['queue', 'expiry'] }),
      onBoot: ({ cluster }) => {
        const { data } = cluster.engine.durable;
        const beginInstall = data.beginInstall.bind(data);
        data.beginInstall = async (group, ranges, floor) => {
          const before = data.snapshot();
          const iterator = before.iterate(ranges[0]);
          const old = await iterator.next(10_000, 10_000_000);
          await iterator.close();
          before.release();
          const install = await beginInstall(group, ranges, floor);
          await install.write(old);
          return install;
        };
      },
    },
    caughtBy: 'replicas',
  },
  {
    name: 'an entry that follows a snapshot loses its changes in the files of the leader',
    plant: () =>
      method(SnapshotStage.prototype, 'addFile', (addFile) => {
        return function (this: SnapshotStage, name, payload) {
          const message = decodeMessage(payload);
          const entries = message.entries.with(0, { ...message.entries[0], data: new Uint8Array(0) });
          return addFile.call(this, name, encodedMessage({ ...message, entries }));
        };
      }),
    options: { adjust: (profile) => withSlowSnapshots(aimed({ ...absent, faults: [] }).adjust(profile)) },
    caughtBy: 'raft',
  },
];
