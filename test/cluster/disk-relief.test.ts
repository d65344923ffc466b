/** When a leader sends a snapshot to a follower whose disk is full. The test plays the replica and the disks. */
import { strict as assert } from 'node:assert';
import { setImmediate } from 'node:timers/promises';
import { DiskRelief, type DiskReliefHost } from '../../src/cluster/rebalancing/disk-relief.ts';
import type { DiskLevel } from '../../src/storage/space/disk-space.ts';

const FITS_BYTES = 1_000;

interface Round {
  readonly level: DiskLevel;
  /** Of the partition at the leader. */
  readonly bytes: number;
  /** The follower takes no entries. */
  readonly isFull?: boolean;
  /** The sender postpones the snapshot. */
  readonly isBusy?: boolean;
}

/** For each round, whether a snapshot was sent in it. */
async function sentIn(...rounds: readonly Round[]): Promise<readonly boolean[]> {
  const reports = new Map<number, { level: DiskLevel; writeBytesMax: number }>();
  const replicas = new Map<number, object>();
  const sent = rounds.map(() => false);
  let round = 0;
  const relief = new DiskRelief({
    disks: { reports, tell: () => undefined, hasSpace: () => reports.get(2)?.level === 'ok' },
    replicas,
    snapshots: {
      sendRelief: (_replica, _to, onBegin) => {
        sent[round] = rounds[round].isBusy !== true;
        if (sent[round]) onBegin();
      },
    },
  } as unknown as DiskReliefHost);
  for (const { level, bytes, isFull = true } of rounds) {
    reports.set(2, { level, writeBytesMax: FITS_BYTES });
    const core = { followers: () => [{ id: 2, isFull, match: 1 }] };
    const data = { sizeOf: () => Promise.resolve(bytes) };
    replicas.set(1, { group: 1, node: 1, term: 1, leadership: { isActive: true }, appliedIndex: 9, core, data });
    relief.look();
    await setImmediate();
    round++;
  }
  return sent;
}

describe('a follower that takes no entries', () => {
  it('gets a snapshot once the partition fits, whether its disk is low or critical', async () => {
    for (const level of ['low', 'critical'] as const)
      assert.deepEqual(await sentIn({ level, bytes: FITS_BYTES + 1 }, { level, bytes: 10 }), [false, true]);
  });

  it('gets the next one only when the partition has shrunk to half, even if its level changes', async () => {
    const sent = await sentIn(
      { level: 'critical', bytes: 100 },
      { level: 'low', bytes: 100 },
      { level: 'critical', bytes: 60 },
      { level: 'low', bytes: 40 },
    );
    assert.deepEqual(sent, [true, false, false, true]);
  });

  it('gets one that was postponed, without a further deletion', async () => {
    const round = { level: 'critical', bytes: 100 } as const;
    assert.deepEqual(await sentIn({ ...round, isBusy: true }, round, round), [false, true, false]);
  });

  it('gets none if its disk is not the reason, or when it takes entries again', async () => {
    assert.deepEqual(await sentIn({ level: 'ok', bytes: 10 }, { level: 'low', bytes: 10, isFull: false }), [
      false,
      false,
    ]);
  });
});
