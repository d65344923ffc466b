/** The list of members stays bounded, however many merges are asked for and abandoned. */
import { strict as assert } from 'node:assert';
import { encodeMembers } from '../../src/cluster/metadata/member-list.ts';
import { NUMBERS_MAX, withNextAttempt } from '../../src/cluster/metadata/merge-list.ts';
import { requestMerge } from '../../src/cluster/rebalancing/merge-request.ts';
import { firstMembers, LiveTopology, type MemberList } from '../../src/cluster/topology.ts';
import type { ReplyError } from '../../src/resp/reply.ts';

const TWO = firstMembers({ members: [{ name: 'a', host: 'h', port: 7 }], partitions: 2, replicationFactor: 1 });

/** The list after the command. */
async function askedToMerge(list: MemberList, pair: readonly [number, number]): Promise<MemberList> {
  const topology = new LiveTopology(list, 'a', false);
  const host = {
    clock: { monotonicMs: () => 0, wallMs: () => 0 },
    topology,
    members: { change: async (next: (present: MemberList) => MemberList) => topology.adopt(next(topology.list)) },
    isUp: () => true,
    factsOf: async () => ({ nowMs: 0, databases: '' }),
  };
  await requestMerge(host, pair);
  return topology.list;
}

function isRefusal({ reply }: ReplyError): boolean {
  return reply.text === 'ERR no merge is possible after 10000 numbers of partitions were used';
}

describe('the numbers in the list of members', () => {
  it('end for attempts to merge: the last one is given up, and the command is refused', async () => {
    let list = await askedToMerge(TWO, [1, 2]);
    for (let attempts = 0; attempts < NUMBERS_MAX; attempts++) list = withNextAttempt(list);
    assert.deepEqual([list.replicas.length, list.merging], [NUMBERS_MAX, undefined]);
    await assert.rejects(askedToMerge(list, [1, 2]), isRefusal);
  });

  it('take at most 400 KB if a partition is split and merged until they end', async () => {
    // Partition 2 is split, and the two halves become partition 4. That one is split, and so on.
    const parents = Array.from({ length: (NUMBERS_MAX - 2) / 2 }, (_, i) => 2 + 2 * i);
    const list = {
      ...TWO,
      replicas: Array.from({ length: NUMBERS_MAX }, (_, i) => (i === 0 || i === NUMBERS_MAX - 1 ? [1] : [])),
      splits: parents.map((from) => ({ from, at: 16_000, to: from + 1 })),
      merges: parents.map((left) => ({ left, right: left + 1, to: left + 2 })),
      reservedCount: parents.length,
    };
    assert.ok(encodeMembers(list).length <= 400 * 1024);
    await assert.rejects(askedToMerge(list, [1, NUMBERS_MAX]), isRefusal);
  });
});
