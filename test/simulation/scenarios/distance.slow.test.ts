/** What requests cost in round trips between nodes. Virtual time makes the counts exact. */
import { strict as assert } from 'node:assert';
import { SLOT_COUNT } from '../../../src/base/ids.ts';
import { tagOfSlot } from '../../../src/base/slots.ts';
import { SimClient } from '../client.ts';
import { ScriptedCluster, type Sent } from '../scripted-cluster.ts';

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

/** Sends a fenced write every 30 ms without waiting for replies, so that some fence always holds the lock's record. */
async function fenceUntil(
  cluster: ScriptedCluster,
  holder: unknown[],
  isDone: (sent: Sent[]) => boolean,
  withinMs: number,
) {
  const sent = [];
  while (!isDone(sent)) {
    assert.ok(sent.length * 30 < withinMs, `not within ${withinMs} ms`);
    const key = `${keyIn(2 + (sent.length % 7))}${cluster.world.scheduler.nowMs}`;
    sent.push(cluster.send(cluster.world.machines[sent.length % 3], ...fenced(key, ...holder)));
    await cluster.pass(30);
  }
}

const isFenced = (sent: Sent[]): boolean => sent.some(({ outcome }) => outcome?.error?.startsWith('FENCED'));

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

  it('thirty writers under one lock make five writes in each round trip', async () => {
    const { cluster, machine } = await start();
    const token = await cluster.mustCall(machine, 'KAHUNA.LOCK', 'ACQUIRE', LOCK, 'o', 'PX', 600_000);
    const kinds = [];
    const write = async (i: number) => {
      const client = new SimClient(cluster.world, `writer${i}`, cluster.world.machines[i % 3].name);
      for (;;) kinds.push((await client.pipeline(fenced(`${keyIn(2 + (i % 7))}${i}`, token))).at(-1).kind);
    };
    for (let i = 0; i < 30; i++) void write(i);
    await cluster.until('500 are answered', () => kinds.length >= 500, 100 * ROUND_TRIP_MS);
    assert.deepEqual([...new Set(kinds)], ['ok']);
  });

  for (const [kind, acquire, renew, end] of [
    ['a lock', 'KAHUNA.LOCK ACQUIRE $ o PX 600000', 'KAHUNA.LOCK EXTEND $ o PX 600000', 'KAHUNA.LOCK RELEASE $ o'],
    ['a key', 'SET $ o NX PX 600000', 'PEXPIRE $ 600000', 'KAHUNA.LOCK BREAK $'],
  ]) {
    it(`the fences of ${kind} starve neither its renewal nor its end`, async () => {
      const { cluster, machine } = await start();
      const send = (text: string) => cluster.send(machine, text.replace('$', LOCK).split(' '));
      await cluster.answerTo(send(acquire));
      for (const text of [renew, end]) {
        await fenceUntil(cluster, ['OWNER', 'o'], (sent) => sent.length === 20, 1_000);
        const request = send(text);
        await fenceUntil(cluster, ['OWNER', 'o'], () => request.outcome?.kind === 'ok', 10 * ROUND_TRIP_MS);
      }
      await fenceUntil(cluster, ['OWNER', 'o'], isFenced, 20 * ROUND_TRIP_MS);
    });
  }

  it('a local fence can read the members of a large collection', async () => {
    const { cluster, machine } = await start();
    await cluster.mustCall(machine, 'HSET', LOCK, ...Array.from({ length: 2_000 }, (_, i) => i));
    assert.deepEqual(await cluster.answerTo(cluster.send(machine, ...fenced(keyIn(2), 'OWNER', 10))), ['OK', 'OK']);
  });

  it('overlapping fences do not prolong a lease, nor keep its successor waiting', async () => {
    for (const isByToken of [false, true]) {
      const { cluster, machine } = await start();
      const token = await cluster.mustCall(machine, 'KAHUNA.LOCK', 'ACQUIRE', LOCK, 'o', 'PX', 2_000);
      if (isByToken) cluster.send(machine, ['KAHUNA.LOCK', 'ACQUIRE', LOCK, 'next', 'PX', 60_000, 'WAIT', 60_000]);
      await fenceUntil(cluster, isByToken ? [token] : ['OWNER', 'o'], isFenced, 2_000 + 20 * ROUND_TRIP_MS);
    }
  });
});
