/**
 * Partition time: the time that a leader reads, and the lower bound for the next leader.
 */
import { strict as assert } from 'node:assert';
import * as fc from 'fast-check';
import { PartitionTime } from '../../src/partition/partition-time.ts';

const START_MS = 1_700_000_000_000;

/** A node's clocks: a monotonic one with any origin and rate; a wall clock with an offset that may step. */
class Clocks {
  readonly rate: number;
  wallOffsetMs: number;
  readonly #world: World;
  readonly #originMs: number;

  constructor(world: World, rate = 1, wallOffsetMs = 0, originMs = 1_000) {
    this.#world = world;
    this.rate = rate;
    this.wallOffsetMs = wallOffsetMs;
    this.#originMs = originMs;
  }

  monotonicMs(): number {
    return this.#originMs + this.#world.nowMs * this.rate;
  }

  wallMs(): number {
    return START_MS + this.#world.nowMs + this.wallOffsetMs;
  }
}

class World {
  nowMs = 0;
}

describe('partition time', () => {
  it('starts at the wall clock if there was no leader before, and advances with the monotonic clock', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world));
    time.anchor();
    assert.equal(time.now(), START_MS);
    world.nowMs = 500;
    assert.equal(time.now(), START_MS + 500);
  });

  it('neither falls nor leaps when the wall clock steps', () => {
    for (const stepMs of [-3_600_000, 3_600_000]) {
      const world = new World();
      const clocks = new Clocks(world);
      const time = new PartitionTime(clocks);
      time.anchor();
      time.now();
      clocks.wallOffsetMs += stepMs;
      for (let seconds = 1; seconds <= 60; seconds++) {
        world.nowMs = seconds * 1_000;
        const elapsed = time.now() - START_MS;
        assert.ok(Math.abs(elapsed - world.nowMs) <= world.nowMs / 1_000 + 1, `${elapsed} ms in ${world.nowMs} ms`);
      }
    }
  });

  it('gains nothing on the monotonic clock when the wall clock is set forward: no lease gets shorter', () => {
    const world = new World();
    const clocks = new Clocks(world);
    const time = new PartitionTime(clocks);
    time.anchor();
    clocks.wallOffsetMs += 3_600_000;
    for (let seconds = 1; seconds <= 60; seconds++) {
      world.nowMs = seconds * 1_000;
      assert.ok(time.now() - START_MS <= world.nowMs + 1);
    }
  });

  it('never lets more whole ms pass than the wall clock of its machine shows', () => {
    const world = new World();
    const clocks = { monotonicMs: () => world.nowMs, wallMs: () => Math.floor(START_MS + world.nowMs) };
    world.nowMs = 0.75;
    const time = new PartitionTime(clocks);
    time.anchor();
    for (let i = 0; i < 50_000; i++) {
      const [began, beganWall] = [time.now(), clocks.wallMs()];
      world.nowMs += 0.3;
      assert.equal(time.now() - began, clocks.wallMs() - beganWall, `at ${world.nowMs} ms`);
    }
  });

  it('reports how far the wall clock is ahead, at a leader and at those who hear it', () => {
    const world = new World();
    const clocks = new Clocks(world);
    const leading = new PartitionTime(clocks);
    const hearing = new PartitionTime(clocks);
    assert.deepEqual([leading.wallAheadMs, hearing.wallAheadMs], [0, 0], 'nothing is known yet');
    leading.anchor();
    hearing.heard(leading.now(), 1);
    clocks.wallOffsetMs += 5_000;
    world.nowMs += 100;
    assert.deepEqual([leading.wallAheadMs, hearing.wallAheadMs], [5_000, 5_000]);
  });

  it('draws near a wall clock that is right, slowly', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world, 0.999_5));
    time.anchor();
    for (let seconds = 1; seconds <= 3_600; seconds++) {
      world.nowMs = seconds * 1_000;
      time.now();
    }
    assert.ok(Math.abs(time.now() - (START_MS + world.nowMs)) < 5);
  });

  it('goes on behind the wall clock by as much as before the start, if no other node knows the time', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world), 3_600_000);
    assert.equal(time.lagMs, 3_600_000, 'as long as nothing else is known');
    time.anchor();
    assert.deepEqual([time.now(), time.lagMs], [START_MS - 3_600_000, 3_600_000]);
    const hearing = new PartitionTime(new Clocks(world), 3_600_000);
    hearing.heard(START_MS, 1);
    hearing.anchor();
    assert.deepEqual([hearing.now(), hearing.lagMs], [START_MS, 0]);
  });

  it('is never behind the time in the log', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world, 1, -10_000));
    time.logged(START_MS + 5_000);
    time.logged(START_MS + 4_000);
    time.anchor();
    assert.equal(time.now(), START_MS + 5_000);
  });

  it('continues from the last time that the former leader sent, not from the own wall clock', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world, 1, 3_600_000));
    time.heard(START_MS, 1);
    world.nowMs = 300;
    time.anchor();
    assert.equal(time.now(), START_MS + 300);
  });

  it('goes on from the time of a leader whose machine was suspended, by which leases have counted since', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world));
    time.heard(START_MS, 1);
    world.nowMs = 1_000;
    time.heard(START_MS + 400, 1);
    world.nowMs = 1_100;
    time.anchor();
    assert.equal(time.now(), START_MS + 500);
  });

  it('drops an older reading for the entries of a later leader, of whom it has heard nothing else', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world));
    time.heard(START_MS, 1);
    world.nowMs = 5_000;
    // The leader of term 2 is three seconds behind; that of term 3 passes its entry on before it serves.
    time.appended(START_MS + 2_000, 2);
    world.nowMs = 5_100;
    time.anchor(4);
    assert.equal(time.now(), START_MS + 2_100);
    world.nowMs = 5_200;
    time.appended(START_MS + 2_100, 4);
    time.anchor(5);
    assert.equal(time.now(), START_MS + 2_200, 'its own entries set nothing back');
  });

  it('takes no reading from the entries that a start finds in the log', () => {
    const world = new World();
    world.nowMs = 60_000;
    const time = new PartitionTime(new Clocks(world));
    time.appended(START_MS, 2);
    time.anchor(3);
    assert.equal(time.now(), START_MS + 60_000);
  });

  it('does not go back to an older word of a leader', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world));
    time.heard(START_MS + 1_000, 2);
    time.heard(0, 2);
    time.heard(START_MS, 2);
    time.heard(START_MS + 2_000, 1);
    time.anchor();
    assert.equal(time.now(), START_MS + 1_000);
  });

  it('is that of the present leader, also if it is behind what others have read, or this node itself', () => {
    const world = new World();
    const time = new PartitionTime(new Clocks(world));
    time.heard(START_MS + 5_000, 1);
    time.anchor();
    assert.equal(time.now(), START_MS + 5_000);
    // The present leader had not heard from an earlier one for a second; its promises since then end by its own time.
    time.heard(START_MS + 4_000, 3);
    world.nowMs = 10;
    time.anchor();
    assert.equal(time.now(), START_MS + 4_010);
  });

  it('never falls, and does not run ahead of the former leader, over any chain of leaders that hear each other', async () => {
    const step = fc.record({
      passMs: fc.integer({ min: 0, max: 5_000 }),
      what: fc.constantFrom('read', 'hear', 'lead', 'stepWall'),
      node: fc.integer({ min: 0, max: 2 }),
      byMs: fc.integer({ min: -100_000, max: 100_000 }),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const world = new World();
        const clocks = [0, 1, 2].map((i) => new Clocks(world, 1, [0, 40_000, -40_000][i], i * 777));
        const times = clocks.map((clock) => new PartitionTime(clock));
        let leader = 0;
        let term = 1;
        times[0]?.anchor();
        const begin = times[0]?.now() ?? 0;
        let highest = begin;
        for (const { passMs, what, node, byMs } of steps) {
          // A leader sends its time before it can be replaced, and writes the times that it shows.
          times.forEach((time, i) => {
            if (i !== leader) time.heard(times[leader]?.now() ?? 0, term);
          });
          for (const time of times) time.logged(highest);
          world.nowMs += passMs;
          const clock = clocks[node];
          if (what === 'stepWall' && clock !== undefined) clock.wallOffsetMs += byMs;
          if (what === 'lead') {
            leader = node;
            term++;
            times[node]?.anchor();
          }
          const now = times[leader]?.now() ?? 0;
          assert.ok(now >= highest, `fell from ${highest} to ${now}`);
          assert.ok(now - begin <= world.nowMs * 1.001 + 2, `${now - begin} ms passed in ${world.nowMs} ms`);
          highest = now;
        }
      }),
    );
  });
});
