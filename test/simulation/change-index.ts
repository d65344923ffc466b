/** Checks on every node that the change index lists each stored version of its replicas, if it claims to. */
import { isHistoryStart, recordKeyLength, slotOfRecord, versionOf } from '../../src/storage/data/keys.ts';
import type { SimMachine } from '../doubles/sim-platform.ts';
import type { World } from './world.ts';

/** Call it when no client writes. The result tells whether the check has ended. */
export function checkChangeIndexes(world: World): () => boolean {
  let runningCount = 0;
  for (const machine of world.machines) {
    machine.boot?.enter(() => {
      runningCount++;
      checkNode(world, machine)
        .catch((error: unknown) =>
          world.violation('indexes', `${machine.name}: its change index cannot be read: ${String(error)}`),
        )
        .finally(() => runningCount--);
    });
  }
  return () => runningCount === 0;
}

async function checkNode(world: World, machine: SimMachine): Promise<void> {
  const storage = world.running(machine)?.cluster.engine.durable;
  if (storage?.data.keepsHistory !== true) return;
  const keys = machine.device.keys();
  const { data } = storage;
  const resting = [...storage.replicas.values()].filter(
    ({ applier, core, isQuarantined }) => !isQuarantined && applier.index === core.lastIndex,
  );
  const checks = resting.map(async (replica) => {
    // A split may take slots from the replica during the check.
    const slots = { ...replica.slots };
    const versions = keys
      .filter((key) => slotOfRecord(key) >= slots.first && slotOfRecord(key) <= slots.last)
      .flatMap(versionIn)
      .filter(({ timestamp }) => timestamp > data.historyFloor);
    const timestamps = [data.historyFloor, ...versions.map(({ timestamp }) => timestamp).sort((a, b) => a - b)];
    // In quarters, because a key that changes all the time would hide a gap.
    const bounds = [0, 1, 2, 3, 4].map((i) => timestamps[Math.floor((i * (timestamps.length - 1)) / 4)] ?? 0);
    for (const [i, upTo] of bounds.slice(1).entries()) {
      const after = bounds[i] ?? 0;
      let listedCount = 0;
      const listed = new Set<string>();
      const visit = (key: Uint8Array): void => {
        listedCount++;
        listed.add(Buffer.from(key).toString('hex'));
      };
      if (after === upTo || !(await data.changeIndex.read({ after, upTo, slots, visit, isStopped: () => false })))
        continue;
      world.mark('change indexes checked');
      const stored = versions.filter(({ timestamp }) => timestamp > after && timestamp <= upTo);
      if (listedCount < stored.length || stored.some(({ record }) => !listed.has(record)))
        world.violation('indexes', `${machine.name}: the change index lacks versions between ${after} and ${upTo}`);
    }
  });
  await Promise.all(checks);
}

function versionIn(key: Buffer): readonly { readonly record: string; readonly timestamp: number }[] {
  const length = recordKeyLength(key);
  if (length === key.length || isHistoryStart(versionOf(key, length))) return [];
  return [{ record: key.toString('hex', 0, length), timestamp: versionOf(key, length) }];
}
