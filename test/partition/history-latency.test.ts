/** How long reads of the past wait on a busy node, counted in rounds of reads and in ticks of the event loop. */
import assert from 'node:assert/strict';
import { decode, encode } from '../../src/base/schema.ts';
import { keysAtSpec } from '../../src/partition/evaluate/past/as-of-specs.ts';
import { KEYS_AT, OBJECTS_AT } from '../../src/partition/records/past/as-of-codec.ts';
import { decodeHeader } from '../../src/partition/records/entry-format.ts';
import { BusyLeader } from './busy-leader.ts';
import { TestLeader } from './leader.ts';

const KEYS = Array.from({ length: 64 }, (_, i) => `key:${i}`);

function lastTimestamp(leader: TestLeader): number {
  return decodeHeader(leader.entries.at(-1) as Uint8Array).lastTimestamp;
}

/** Reads all keys as they were before `changed` were overwritten. */
async function readOld(busy: BusyLeader, changed: readonly string[], meanwhile?: () => void) {
  await busy.write('MSET', ...KEYS.flatMap((key) => [key, `old ${key}`]));
  const request = { at: lastTimestamp(busy.leader), keys: KEYS.map((key) => ({ namespace: 0, key })) };
  await busy.write('MSET', ...changed.flatMap((key) => [key, 'new']));
  const { reply, ...counts } = await busy.count(keysAtSpec, encode(KEYS_AT, request), meanwhile);
  assert.deepEqual(
    decode(OBJECTS_AT, reply as Uint8Array).map((object) => object?.value),
    KEYS.map((key) => `old ${key}`),
  );
  return counts;
}

describe('a read of the past on a busy node', () => {
  it('reads its keys concurrently', () =>
    BusyLeader.with(async (busy) => {
      const { ticks } = await readOld(busy, KEYS);
      assert.ok(ticks > 0 && ticks <= 16, `${ticks} ticks`);
    }));

  it('needs one round, even if its other keys change meanwhile', () =>
    BusyLeader.with(async (busy) => {
      const others = KEYS.slice(1);
      const changeNext = (): void => void busy.leader.submit('set', ['SET', others.pop() ?? 'other', 'new']);
      const { rounds } = await readOld(busy, KEYS.slice(0, 1), changeNext);
      assert.equal(rounds, 1);
    }));

  it('does not wait for the pause of the applier', async () => {
    const leader = await TestLeader.create();
    leader.data.setHistory({ retentionMs: 1, heldFloor: 0 });
    await leader.ask('SET', 'k', 'first');
    leader.isApplierPaused = true;
    await leader.ask('SET', 'k', 'second');
    const at = lastTimestamp(leader);
    await leader.ask('SET', 'k', 'third');
    assert.ok(leader.appliedIndex < leader.lastIndex - 1);
    assert.match(await leader.ask('KAHUNA.GET', 'k', 'ASOF', String(at)), /second/);
  });
});
