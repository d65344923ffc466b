/** What requests cost in round trips between nodes. Virtual time makes the counts exact. */
import { strict as assert } from 'node:assert';
import { SLOT_COUNT } from '../../../src/base/ids.ts';
import { tagOfSlot } from '../../../src/base/slots.ts';
import { SimClient } from '../client.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';

const ROUND_TRIP_MS = 40;
const PARTITIONS = 8;
const keyIn = (partition: number): string => `{${tagOfSlot((SLOT_COUNT * partition) / PARTITIONS - 1)}}`;
const LOCK = `${keyIn(1)}lock`;
const fenced = (key: string, ...holder: unknown[]) => [
  ['MULTI'],
  ['KAHUNA.FENCE', LOCK, ...holder],
  ['SET', key, 1],
  ['EXEC'],
];

async function start() {
  const latencyMs = { min: ROUND_TRIP_MS / 2, max: ROUND_TRIP_MS / 2 };
  const cluster = await ScriptedCluster.start({ partitions: PARTITIONS, retentionMs: 0, latencyMs });
  await cluster.pass(10_000);
  const { machine } = cluster.rolesOf(1);
  const timed = async (...requests) => {
    const sent = cluster.send(machine, ...requests);
    const ms = await cluster.until('it is answered', () => sent.outcome !== null);
    assert.equal(sent.outcome.kind, 'ok');
    return ms / ROUND_TRIP_MS;
  };
  // Clients are as far away as other nodes.
  const ofClient = await timed(['PING']);
  const roundTrips = async (...requests) => (await timed(...requests)) - ofClient;
  return { cluster, machine, roundTrips };
}

/** Thirty clients write keys of their own, until their fence fails. */
function startWriters({ world }: ScriptedCluster, machines, ...holder: unknown[]) {
  const writers = { doneCount: 0, errors: [] };
  const write = async (i: number) => {
    const client = new SimClient(world, `writer${i}`, machines[i % machines.length].name);
    for (; ; writers.doneCount++) {
      const outcome = (await client.pipeline(fenced(`${keyIn(2 + (i % 7))}${i}`, ...holder))).at(-1);
      if (outcome.kind !== 'ok') return writers.errors.push(outcome.error.split(' ')[0]);
    }
  };
  for (let i = 0; i < 30; i++) void write(i);
  return writers;
}

describe('between distant nodes', () => {
  it('common requests take a fixed number of round trips', async () => {
    const { cluster, roundTrips } = await start();
    const [here, alsoHere, there] = [1, 4, 2].map((partition) => keyIn(partition));
    const table = {
      'a lock': [1, ['KAHUNA.LOCK', 'ACQUIRE', LOCK, 'o', 'PX', 600_000]],
      SET: [1, ['SET', here, 1]],
      'SET at another node': [2, ['SET', there, 1]],
      'GET at another node': [1, ['GET', there]],
      'a fenced write in one partition': [1, ...fenced(here, 'OWNER', 'o')],
      'a fenced write in two partitions of one node': [2, ...fenced(alsoHere, 'OWNER', 'o')],
      'a fenced write at two nodes': [3, ...fenced(there, 'OWNER', 'o')],
    };
    for (const [name, [expected, ...requests]] of Object.entries(table)) {
      await cluster.pass(1_000);
      assert.equal(Math.round(await roundTrips(...requests)), expected, name);
    }
  });

  for (const [kind, acquire, renew, end] of [
    ['a lock', 'KAHUNA.LOCK ACQUIRE $ o PX 600000', 'KAHUNA.LOCK EXTEND $ o PX 600000', 'KAHUNA.LOCK RELEASE $ o'],
    ['a key', 'SET $ o NX PX 600000', 'PEXPIRE $ 600000', 'KAHUNA.LOCK BREAK $'],
  ]) {
    it(`the fences of ${kind} do not wait for each other, and starve neither its renewal nor its end`, async () => {
      const { cluster, roundTrips } = await start();
      const run = (text: string) => roundTrips(text.replace('$', LOCK).split(' '));
      await run(acquire);
      const writers = startWriters(cluster, cluster.world.machines, 'OWNER', 'o');
      await cluster.pass(100 * ROUND_TRIP_MS);
      assert.ok(writers.doneCount >= 500, `${writers.doneCount} writes in 100 round trips`);
      for (const request of [renew, renew, end]) {
        await cluster.pass(500);
        assert.deepEqual(writers.errors, []);
        const count = await run(request);
        assert.ok(count < 10, `${request}: ${count} round trips`);
      }
      await cluster.until('all are fenced', () => writers.errors.length === 30, 30 * ROUND_TRIP_MS);
      assert.deepEqual([...new Set(writers.errors)], ['FENCED']);
    });
  }

  it('overlapping fences do not prolong a lease, nor keep its successor waiting', async () => {
    for (const isByToken of [false, true]) {
      const { cluster, machine } = await start();
      const token = await cluster.mustCall(machine, 'KAHUNA.LOCK', 'ACQUIRE', LOCK, 'o', 'PX', 2_000);
      const writers = startWriters(cluster, cluster.world.machines, ...(isByToken ? [token] : ['OWNER', 'o']));
      if (isByToken) cluster.send(machine, ['KAHUNA.LOCK', 'ACQUIRE', LOCK, 'next', 'PX', 60_000, 'WAIT', 60_000]);
      await cluster.until('all are fenced', () => writers.errors.length === 30, 2_000 + 30 * ROUND_TRIP_MS);
      assert.deepEqual([...new Set(writers.errors)], ['FENCED']);
    }
  });
});
