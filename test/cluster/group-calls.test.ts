/**
 * A node's own calls to partitions. The test plays the leaders and chooses their answers.
 */
import { strict as assert } from 'node:assert';
import { EPHEMERAL_GROUP, type GroupId } from '../../src/base/ids.ts';
import { decode } from '../../src/base/schema.ts';
import type { Work } from '../../src/cluster/work.ts';
import { timestampSpec } from '../../src/cluster/metadata/internal-specs.ts';
import { GroupCalls } from '../../src/cluster/requests/group-calls.ts';
import { Route } from '../../src/cluster/route.ts';
import { KEYS_AT } from '../../src/partition/records/past/as-of-codec.ts';
import { encodeReply } from '../../src/resp/encode.ts';
import { EncodedReply, ErrorReply, type Reply } from '../../src/resp/reply.ts';

const NOW_MS = 1_000;
const GROUPS = [1, 2, 3];

function callsTo(answer: (group: GroupId, work: Work) => Reply, isEphemeralServed = false): GroupCalls {
  return new GroupCalls({
    clock: { monotonicMs: () => NOW_MS, wallMs: () => 0 },
    commandTimeoutMs: () => 5_000,
    topology: { groups: GROUPS },
    routes: { ephemeral: Object.assign(new Route(EPHEMERAL_GROUP), { leader: isEphemeralServed ? 1 : 0 }) },
    router: { submitToGroup: (group, work) => work.complete(answer(group, work)) },
  });
}

/** The reply in the form in which another node sends it. */
function encoded(reply: Reply): EncodedReply {
  return new EncodedReply(encodeReply(reply, 3));
}

describe('SCRIPT KILL', () => {
  it('goes to the ephemeral class too, but only while that is served', async () => {
    for (const isServed of [false, true]) {
      const databases: number[] = [];
      const note = (_: GroupId, { call }: Work): Reply => databases.push(call.database);
      await callsTo(note, isServed).killScripts('SCRIPT', NOW_MS + 1);
      assert.deepEqual(databases, isServed ? [0, 0, 0, 255] : [0, 0, 0]);
    }
  });
});

describe('a call of a partition', () => {
  it('is answered with the same value from here and from another node', async () => {
    for (const reply of [7, null, 'text', new ErrorReply('ERR no'), [1, [2, null]]]) {
      assert.deepEqual(await callsTo(() => reply).call(1, timestampSpec, []), reply);
      assert.deepEqual(await callsTo(() => encoded(reply)).call(1, timestampSpec, []), reply);
    }
  });

  it('ends with an error if the answer of another node is not exactly one reply', async () => {
    for (const text of ['', ':1', ':1\r\n:2\r\n', '?\r\n']) {
      const reply = await callsTo(() => new EncodedReply(Buffer.from(text))).call(1, timestampSpec, []);
      assert.deepEqual(reply, new ErrorReply('UNCERTAIN what another node answered cannot be read'), text);
    }
  });

  it('has the time of a command, if it is not told how much', async () => {
    const deadlines: number[] = [];
    const calls = callsTo((_group, { deadlineMs }) => deadlines.push(deadlineMs));
    await calls.call(1, timestampSpec, []);
    await calls.call(1, timestampSpec, [], { deadlineMs: 3 });
    assert.deepEqual(deadlines, [NOW_MS + 5_000, 3]);
  });
});

describe('a request to all partitions', () => {
  it('is answered with the latest of what they say', async () => {
    const calls = callsTo((group) => (group === 2 ? encoded(30) : group));
    assert.deepEqual([await calls.latestTimestamp(), await calls.historyFloor()], [30, 30]);
  });

  it('fails if one of them does', async () => {
    const error = new ErrorReply('TRYAGAIN later');
    const calls = callsTo((group) => (group === 3 ? error : [group, 0, 0]));
    for (const ask of [
      () => calls.latestTimestamp(),
      () => calls.historyFloor(),
      () => calls.keyspaceCounts({ database: 0, deadlineMs: 1 }),
      () => calls.pass(5, 1),
    ]) {
      await assert.rejects(ask(), { reply: error });
    }
  });

  it('counts the keys of a database everywhere', async () => {
    const calls = callsTo((group, { call }) => [group, call?.database ?? 0, 10]);
    const asked = { database: 2, deadlineMs: 1 };
    assert.deepEqual(await calls.keyspaceCounts(asked), { keys: 6, expiring: 6, averageTtlMs: 10, expiringHashes: 0 });
    assert.deepEqual(await calls.keyspaceCounts({ ...asked, groups: [3] }), {
      keys: 3,
      expiring: 2,
      averageTtlMs: 10,
      expiringHashes: 0,
    });
    assert.deepEqual(await calls.keyspaceCounts({ ...asked, groups: [] }), {
      keys: 0,
      expiring: 0,
      averageTtlMs: 0,
      expiringHashes: 0,
    });
  });

  it('for a moment makes all of them pass it', async () => {
    const passed: string[] = [];
    const calls = callsTo((group, { call }) => {
      const [, payload] = call?.argv ?? [];
      if (payload === undefined) return group * 10;
      return passed.push(`${group}: ${decode(KEYS_AT, payload).at}`);
    });
    assert.equal(await calls.timestamp(), 30);
    assert.deepEqual(passed, ['1: 30', '2: 30', '3: 30']);
  });
});
