import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { FOUND_KEYS } from '../../src/partition/records/past/as-of-codec.ts';
import { cursorAtSlot } from '../../src/partition/records/scanner.ts';
import { AsOfReads } from '../../src/txn/past/as-of-reads.ts';
import { ALL_SLOTS_AT_FIRST, callOf, Partitions } from './partitions.ts';

describe('a read at a point in time', () => {
  it('lists the keys of all partitions in one round trip, each key once', async () => {
    const world = await Partitions.create();
    const firstSlots = [0, 100, 200];
    const slots = {
      groupOfSlot: (slot: number) => firstSlots.findLastIndex((first) => first <= slot) + 1,
      partitions: firstSlots.map((firstSlot) => ({ firstSlot })),
    };
    world.interfere = async ({ group }) => {
      await new Promise<void>((resolve) => world.after(100, resolve));
      const next = group === 3 ? 0n : cursorAtSlot(100 * group);
      return encode(FOUND_KEYS, { keys: [`${group}`, 'x'], next });
    };
    const reply = await world.settled(new AsOfReads(world, slots).run(world.request({ calls: [['KEYS', '*']] }), 1));
    assert.deepEqual([reply, world.nowMs], ['*4 $1 1 $1 x $1 2 $1 3', 100]);
  });

  it('lists keys without waiting for a transaction that was prepared after its timestamp', async () => {
    const world = await Partitions.create();
    world.leader(1).data.setHistory({ retentionMs: 60_000, heldFloor: 0 });
    await world.ask('SET', '1old', 'a');
    const at = world.leader(1).leaderState.view.clock.last;
    world.interfere = ({ line }) => (line.includes('COMMIT') ? new Promise(() => undefined) : undefined);
    void world.start(['MSET', '2new', 'b', '1new', 'b']);
    await world.settle();
    assert.equal(world.leader(1).leaderState.locks.preparedCount, 1);
    const reading = new AsOfReads(world, ALL_SLOTS_AT_FIRST).run(world.request({ calls: [['KEYS', '*']] }), at);
    assert.equal(await world.settled(reading), '*1 $4 1old');
  });

  it('returns a complete result even if a slow leader has delivered it after the deadline', async () => {
    const world = await Partitions.create();
    const request = { ...world.request({ calls: [['KEYS', '*']] }), deadlineMs: world.nowMs + 50 };
    world.interfere = async () => {
      await new Promise<void>((resolve) => world.after(100, resolve));
      return encode(FOUND_KEYS, { keys: ['x'], next: 0n });
    };
    assert.equal(await world.settled(new AsOfReads(world, ALL_SLOTS_AT_FIRST).run(request, 1)), '*1 $1 x');
  });

  it('names the deadline as the reason if that passes between two rounds', async () => {
    const world = await Partitions.create();
    await world.run(['SET', '1key', 'a']);
    const deadlineMs = world.clock.monotonicMs() + 1_000;
    const host = { ...world, clock: { monotonicMs: () => deadlineMs } };
    const request = { call: callOf(['KEYS', '*']), transaction: null, protocol: 2, deadlineMs };
    const at = world.leader(1).leaderState.view.clock.last;
    const reply = await world.settled(new AsOfReads(host, ALL_SLOTS_AT_FIRST).run(request, at));
    assert.match(reply, /^-TRYAGAIN the read at a point in time did not finish before the deadline/);
  });
});
