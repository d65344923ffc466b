/** How the list of members changes. */
import { strict as assert } from 'node:assert';
import {
  decodeMembers,
  encodeMembers,
  withState,
  withNode,
  withoutLeaving,
} from '../../src/cluster/metadata/member-list.ts';
import { firstMembers } from '../../src/cluster/topology.ts';

const member = (name: string) => ({ name, host: name, port: 7101 });
const withLeaving = (list, id: number) => withState(list, { id, state: 'leaving' }, () => true);

describe('the list of members', () => {
  it('gives a new node a replica where there are too few, and its share of the leaderships', () => {
    const one = firstMembers({ members: [member('a')], partitions: 6, replicationFactor: 3 });
    const three = withNode(withNode(one, member('b')), member('c'));
    const led = [1, 2, 3].map((id) => three.replicas.filter(([first]) => first === id).length);
    assert.deepEqual(led, [2, 2, 2]);
    assert.ok(three.replicas.every((ids) => [...ids].sort().join() === '1,2,3'));
    const four = withNode(three, member('d'));
    assert.deepEqual(four.replicas, three.replicas);
    assert.deepEqual([four.nodes.at(-1)?.id, four.nextId, four.clusterId], [4, 5, one.clusterId]);
    assert.deepEqual(decodeMembers(encodeMembers(four)), four);
  });
});

describe('a node that leaves', () => {
  it('gives its replicas to those that have few', () => {
    const members = ['a', 'b', 'c', 'd', 'e'].map(member);
    const list = withLeaving(firstMembers({ members, partitions: 10, replicationFactor: 3 }), 2);
    const counts = [1, 2, 3, 4, 5].map((id) => list.replicas.filter((ids) => ids.includes(id)).length);
    assert.equal(counts[1], 0);
    assert.ok(Math.max(...counts) <= 8, counts.join());
    assert.ok(list.replicas.every((ids) => new Set(ids).size === 3));
    assert.deepEqual(
      withoutLeaving(list).nodes.map(({ id }) => id),
      [1, 3, 4, 5],
    );
  });

  it('leaves fewer replicas where there are too few nodes', () => {
    const list = withLeaving(firstMembers({ members: ['a', 'b'].map(member), partitions: 1, replicationFactor: 3 }), 1);
    assert.deepEqual(list.replicas, [[2]]);
  });
});
