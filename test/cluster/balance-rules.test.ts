/** The balancer's rules, on random clusters: sizes, loads, zones, and nodes that have joined. */
import { strict as assert } from 'node:assert';
import { withNode, withZone } from '../../src/cluster/metadata/member-list.ts';
import { holdersOf, partitionsOf, wantedOf } from '../../src/cluster/metadata/placement.ts';
import { nextImprovement, nextRepair, type Situation, withStep } from '../../src/cluster/rebalancing/balance-rules.ts';
import { firstMembers } from '../../src/cluster/topology.ts';
import { SeededRandom } from '../doubles/seeded-random.ts';
import { zoneRanks } from '../../src/cluster/leader-zones.ts';

const SEEDS = Array.from({ length: 100 }, (_, i) => i + 1);
const member = (i: number) => ({ name: `n${i}`, host: `n${i}`, port: 7101 });

function drawn(seed: number, { zones = [''], leaderZones = '', bytesMax = 2 ** 31 } = {}): Situation {
  const random = new SeededRandom(seed);
  let list = firstMembers({ members: [1, 2, 3].map(member), partitions: 1 + random.below(30), replicationFactor: 3 });
  for (let left = 1 + random.below(6); left > 0; left--) list = withNode(list, member(list.nextId));
  for (const { id } of list.nodes) list = withZone(list, id, random.pick(zones)) ?? list;
  const load = () => ({
    bytes: random.below(bytesMax),
    requestsPerSecond: random.below(20_000),
    sizeSlot: 0,
    requestSlot: 0,
  });
  const loads = new Map(partitionsOf(list).map((id) => [id, load()]));
  const rankOf = zoneRanks(leaderZones, list.nodes);
  return { list, loads, rankOf, isUp: () => true, isLost: () => false, isResting: () => false, isLongBusy: () => true };
}

/** Takes steps until there is none; fails if a placement comes again. */
function rested(start: Situation, rule = nextImprovement, seen = new Set<string>()): Situation {
  for (let situation = start; ;) {
    const step = rule(situation);
    if (step === null) return situation;
    seen.add(JSON.stringify(situation.list.replicas));
    situation = { ...situation, list: withStep(situation.list, step) };
    assert.ok(!seen.has(JSON.stringify(situation.list.replicas)), `the balancer goes back by ${JSON.stringify(step)}`);
  }
}

/** Three nodes lead one partition each, with these request rates. The first partition could be split by load. */
function withRates(...rates: readonly number[]): Situation {
  const list = firstMembers({ members: [1, 2, 3].map(member), partitions: 3, replicationFactor: 3 });
  const loads = new Map(
    rates.map((rate, i) => [i + 1, { bytes: 0, requestsPerSecond: rate, sizeSlot: 0, requestSlot: i === 0 ? 100 : 0 }]),
  );
  return { ...drawn(1), list, loads };
}

describe('the rules of the balancer', () => {
  it('split by load only if another node can take the load', () => {
    assert.equal(nextImprovement(withRates(20_000, 19_000, 4_000))?.kind, 'split');
    assert.equal(nextImprovement(withRates(20_000, 19_000, 6_000)), null);
  });

  describe('split by size', () => {
    const { list, ...rest } = withRates();
    const loadOf = (bytes: number) => ({ bytes, requestsPerSecond: 0, sizeSlot: 100, requestSlot: 0 });
    const loads = new Map([1, 2, 3].map((id) => [id, loadOf(id === 2 ? 2 ** 31 : 2 ** 30)]));
    for (const [when, more] of Object.entries({
      'of three': {},
      'that is pinned': { list: { ...list, pinned: [1, 2, 3] } },
      'while a node without replicas is away': { list: withNode(list, member(4)), isUp: (id) => id !== 4 },
    })) {
      it(`the largest partition ${when}`, () => {
        const step = nextImprovement({ ...rest, list, loads, ...more });
        assert.deepEqual([step?.kind, step?.partition], ['split', 2]);
      });
    }

    it('no partition that lacks a replica', () => {
      assert.equal(nextImprovement({ ...rest, list, loads, isUp: (id) => id !== 3 }), null);
    });
  });

  it('come to rest with each partition on distinct nodes, in as many zones as there are @slow', () => {
    for (const seed of SEEDS) {
      const before = drawn(seed, { zones: ['a', 'b', 'c', 'd'] });
      const { list } = rested(before);
      const zonesOf = (nodes) => new Set(nodes.map(({ zone }) => zone)).size;
      for (const id of partitionsOf(list)) {
        const nodes = list.nodes.filter((node) => wantedOf(list, id).includes(node.id));
        assert.deepEqual([nodes.length, zonesOf(nodes)], [3, Math.min(3, zonesOf(list.nodes))], `seed ${seed}`);
        assert.ok(wantedOf(before.list, id).every((node) => holdersOf(list, id).includes(node)));
      }
    }
  });

  it('spread small partitions by their number', () => {
    for (const seed of SEEDS) {
      const { list } = rested(drawn(seed, { bytesMax: 1_000 }));
      const counts = list.nodes.map(({ id }) => list.replicas.filter((ids) => ids.includes(id)).length);
      const most = Math.max(...counts);
      assert.ok(most - Math.min(...counts) <= 1, `seed ${seed}: ${counts.join()}`);
    }
  });

  it('take no step back while the measurements wobble by a twentieth @slow', () => {
    for (const seed of SEEDS) {
      const random = new SeededRandom(seed).fork('wobble');
      const near = (value: number): number => value * (0.95 + random.float() / 10);
      const seen = new Set<string>();
      const { loads: real } = drawn(seed);
      for (let round = 0, situation = drawn(seed); round < 30; round++) {
        const loads = new Map(
          [...real].map(([id, load]) => [
            id,
            { ...load, bytes: near(load.bytes), requestsPerSecond: near(load.requestsPerSecond) },
          ]),
        );
        situation = rested({ ...situation, loads }, nextImprovement, seen);
      }
    }
  });

  it('repair pinned partitions too, but none that has lost its majority', () => {
    const { list, ...rest } = drawn(1);
    const without = (...lost: readonly number[]): Situation => ({
      ...rest,
      list: { ...list, pinned: partitionsOf(list) },
      isUp: (id) => !lost.includes(id),
      isLost: (id) => lost.includes(id),
    });
    assert.ok(!rested(without(1), nextRepair).list.replicas.flat().includes(1));
    assert.equal(nextRepair(without(1, 2)), null);
  });
});

describe('with leader-zones, the balancer', () => {
  it('comes to rest with a replica of each partition in the best zone, and with as many zones as without', () => {
    for (const seed of SEEDS) {
      const { list, rankOf } = rested(drawn(seed, { zones: [...'abcde'], leaderZones: 'd,b' }));
      const all = list.nodes.map(({ id }) => id);
      const zoneCount = (ids) => new Set(list.nodes.filter(({ id }) => ids.includes(id)).map(({ zone }) => zone)).size;
      for (const ids of list.replicas) {
        assert.equal(Math.min(...ids.map(rankOf)), Math.min(...all.map(rankOf)), `seed ${seed}`);
        assert.equal(zoneCount(ids), Math.min(3, zoneCount(all)), `seed ${seed}`);
      }
    }
  });
});
