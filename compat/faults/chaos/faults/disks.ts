/**
 * Faults of disks: a full disk, and a disk that was replaced by an empty one.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';

import { msOfTimestamp } from '../../../../src/base/hlc.ts';
import { INSTALLED_PER_STAGED } from '../../../../src/storage/space/disk-space.ts';
import { RespClient } from '../../../harness/client.ts';
import type { KahunaNode } from '../../../harness/kahuna.ts';
import { folderSize } from '../../../harness/process.ts';
import { textOf } from '../../../harness/resp.ts';
import { waitFor } from '../../../harness/wait.ts';
import type { SmallDisk } from '../small-disk.ts';
import { DATA_GROUP, replicasOf } from '../status.ts';
import { type FaultContext, type FaultPlan, type FaultRow, followers } from './fault.ts';

/** Data that is written while the disk is full goes to a database of its own, which no workload reads. */
const FILL_DATABASE = 7;
const FILL_BYTES = 200_000;
const FILL_COUNT = 100;
const FILL_TIMEOUT_MS = 20_000;
const RESTORE_TIMEOUT_MS = 30_000;
/** Time for a start on a slow machine. */
const START_TIMEOUT_MS = 30_000;

/** The wall time at which each full-disk fault finished writing. */
const fillTimesMs = new WeakMap<SmallDisk, readonly number[]>();

export const DISK_FAULTS: readonly FaultRow[] = [
  {
    name: 'full-disk',
    doc: 'the disk of one node has no free byte; later it has; needs root for a small file system',
    draw: fullDisk,
  },
  {
    name: 'wipe-follower',
    doc: 'a follower loses its disk and is restored as docs/operations/troubleshooting.md says',
    draw: (context) => wipe(context, followers(context)[0]),
  },
  {
    name: 'wipe-leader',
    doc: 'the same for the leader',
    draw: (context) => wipe(context, context.leader),
  },
];

/**
 * The node must start with the space of its ballast, stay up while the others take writes, and recover once there is
 * space.
 */
function fullDisk({ cluster, disk }: FaultContext): FaultPlan {
  const node = cluster.nodes.find((candidate) => disk?.isOf(candidate) === true);
  if (disk === null || node === undefined) throw new Error('a scenario with full disks needs a small one');
  return {
    text: `the disk of ${node.name} is full`,
    nodes: [node],
    keepsQuorum: true,
    async act() {
      await node.untilReady(START_TIMEOUT_MS);
      await untilDisk(node, 'space and its ballast', (info) => /disk_status:ok/.test(info) && hasBallast(node));
      // A write that has begun when the last byte goes would fail, and end the node as any failed write does.
      await node.kill();
      const taken = disk.fill();
      node.start();
      await node.untilReady(START_TIMEOUT_MS);
      await untilDisk(node, 'a full disk', (info) => !/disk_status:ok/.test(info));
      await writeThrough(node);
      fillTimesMs.set(disk, [...(fillTimesMs.get(disk) ?? []), Date.now()]);
      if (!node.isRunning) throw new Error(`${node.name} ended on a full disk\n${node.process.logTail()}`);
      disk.free();
      await makeRoomForOldVersions(node, disk);
      return `${taken} bytes taken; it started and served; ${disk.freeBytes} bytes free again`;
    },
  };
}

/** The smaller file is written first. */
function hasBallast(node: KahunaNode): boolean {
  return existsSync(join(node.dataFolder, 'ballast-1'));
}

async function untilDisk(node: KahunaNode, what: string, holds: (info: string) => boolean): Promise<void> {
  const client = await RespClient.connect(node.endpoint);
  try {
    await waitFor({ what: `${node.name} to have ${what}`, timeoutMs: FILL_TIMEOUT_MS, everyMs: 50 }, async () =>
      holds(textOf(await client.must('INFO', 'persistence'))),
    );
  } finally {
    client.close();
  }
}

/** Clients of the full node can still write, because the other nodes have space. */
async function writeThrough(node: KahunaNode): Promise<void> {
  const client = await RespClient.connect(node.endpoint);
  try {
    await client.must('SELECT', FILL_DATABASE);
    const bytes = Buffer.alloc(FILL_BYTES, 'b');
    for (let i = 0; i < FILL_COUNT; i++) {
      await waitFor({ what: 'the majority to take a write', timeoutMs: FILL_TIMEOUT_MS, everyMs: 50 }, async () => {
        return (await client.outcome('SET', 'chaos:fill', bytes)).class === 'ok';
      });
    }
    await client.outcome('DEL', 'chaos:fill');
  } finally {
    client.close();
  }
}

/**
 * Holds and `version-retention` keep what the faults have written. That enlarges the snapshot which the node needs, so
 * after two faults it would not fit.
 */
async function makeRoomForOldVersions(node: KahunaNode, disk: SmallDisk): Promise<void> {
  const client = await RespClient.connect(node.endpoint);
  const floor = await waitFor({ what: 'the oldest retained timestamp', timeoutMs: FILL_TIMEOUT_MS, everyMs: 50 }, () =>
    client.must('KAHUNA.HOLD', 'FLOOR'),
  ).finally(() => client.close());
  const retained = (fillTimesMs.get(disk) ?? []).filter((ms) => ms > msOfTimestamp(Number(textOf(floor))));
  // The staged snapshot stays on the disk until it is installed.
  disk.allowExtra((1 + INSTALLED_PER_STAGED) * retained.length * FILL_COUNT * FILL_BYTES);
}

/**
 * The procedure of docs/operations/troubleshooting.md ("A damaged or lost replica"), under full load: the node is
 * stopped, its directory deleted, and the node started again. It must serve its clients, and vote again once its
 * leaders have restored it.
 */
function wipe({ cluster }: FaultContext, node: KahunaNode | undefined): FaultPlan {
  if (node === undefined) throw new Error('a cluster without followers');
  return {
    text: `the data of ${node.name} is gone`,
    nodes: [node],
    keepsQuorum: true,
    async act() {
      await node.kill();
      const bytes = folderSize(node.dataFolder);
      node.wipe();
      node.start();
      await node.untilReady();
      const [other] = cluster.nodes.filter((candidate) => candidate !== node);
      const wanted = other === undefined ? 0 : (await replicasOf(other.endpoint)).length;
      const applied = await waitFor(
        { what: `${node.name} to vote again`, timeoutMs: RESTORE_TIMEOUT_MS, everyMs: 50 },
        () => votingSince(node, wanted),
      );
      return `${bytes} bytes gone; restored up to entry ${applied}, and votes`;
    },
  };
}

/** The applied index of the data's partition, once all replicas of the node vote; else null. */
async function votingSince(node: KahunaNode, replicaCount: number): Promise<number | null> {
  const replicas = await replicasOf(node.endpoint);
  const areVoting = replicas.every(({ role, leader, applied }) => role !== 'learner' && leader > 0 && applied > 0);
  if (!areVoting || replicas.length < replicaCount) return null;
  return replicas.find(({ group }) => group === DATA_GROUP)?.applied ?? null;
}
