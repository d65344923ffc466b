/** A renewal that reaches the leader while its lease runs keeps the lock, and the lease still ends without one. */
import { strict as assert } from 'node:assert';
import { LeaseClocks } from '../../../src/partition/evaluate/leases/lease-clocks.ts';
import { InputDelay } from '../../../src/partition/replica/input-delay.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { SimClient } from '../client.ts';
import { getter, method } from '../planted/patch.ts';
import type { ScriptedCluster } from '../scripted-cluster.ts';
import type { Request } from '../workloads/stage.ts';
import { mustHold, type ScenarioBug, testScenario } from './scenario.ts';

const LEASE_MS = 1_000;
const PX = ['PX', LEASE_MS];
const RENEW = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ${LEASE_MS}) end`;

/** Each renewal answers 1. */
const LOCKS: readonly { take(owner: string): Request; renew: Request; release: Request }[] = [
  {
    take: (owner) => ['KAHUNA.LOCK', 'ACQUIRE', 'a', owner, ...PX],
    renew: ['KAHUNA.LOCK', 'EXTEND', 'a', 'me', ...PX],
    release: ['KAHUNA.LOCK', 'RELEASE', 'a', 'me'],
  },
  {
    take: (owner) => ['KAHUNA.SEMAPHORE', 'ACQUIRE', 'b', owner, ...PX, 'LIMIT', 1],
    renew: ['KAHUNA.SEMAPHORE', 'EXTEND', 'b', 'me', ...PX],
    release: ['KAHUNA.SEMAPHORE', 'RELEASE', 'b', 'me'],
  },
  { take: (owner) => ['SET', 'c', owner, 'NX', ...PX], renew: ['PEXPIRE', 'c', LEASE_MS], release: ['DEL', 'c'] },
  { take: (owner) => ['SET', 'd', owner, 'NX', ...PX], renew: ['EVAL', RENEW, 1, 'd', 'me'], release: ['DEL', 'd'] },
];

/** Makes requests for the locks wait. The result ends that. */
type Obstacle = (cluster: ScriptedCluster, leader: SimMachine) => () => void;

const transaction: Obstacle = ({ world }, leader) => {
  const client = new SimClient(world, 'obstacle', leader.name);
  void client.pipeline([['KAHUNA.TX', 'BEGIN', 'PESSIMISTIC'], ...LOCKS.map(({ release }) => release)]);
  return () => void client.pipeline([['KAHUNA.TX', 'ROLLBACK']]);
};

const blockedThread: Obstacle = (_, { boot }) => {
  boot.pause();
  return () => boot.resume();
};

function renewBehind(obstacle: Obstacle, forMs: number) {
  return async (cluster: ScriptedCluster): Promise<void> => {
    const { machine: leader, others } = cluster.rolesOf(1);
    for (const { take } of LOCKS) assert.notEqual(await cluster.mustCall(leader, ...take('me')), null);
    const end = obstacle(cluster, leader);
    await cluster.pass(LEASE_MS / 2);
    const renewals = LOCKS.map(({ renew }) => cluster.send(others[0], renew));
    await cluster.pass(forMs);
    end();
    for (const [i, { take, renew }] of LOCKS.entries()) {
      let answer = await cluster.answerTo(renewals[i]);
      mustHold((await cluster.mustCall(leader, ...take('rival'))) === null, `a rival has passed ${renew[0]}`);
      if (renewals[i].outcome.kind !== 'ok') answer = await cluster.mustCall(others[1], ...renew);
      mustHold(answer === 1, `${renew[0]} has answered ${String(answer)}`);
    }
    await cluster.pass(2 * LEASE_MS);
    for (const { take, renew } of LOCKS)
      mustHold((await cluster.mustCall(leader, ...take('rival'))) !== null, `the lease of ${renew[0]} does not end`);
  };
}

function without(step: 'stop' | 'end' | 'awaitRepetition', name: string): ScenarioBug {
  return { name, plant: () => method(LeaseClocks.prototype, step, () => () => undefined) };
}

describe('a lease that is renewed in time', () => {
  testScenario({
    rule: 'lasts while the renewal waits for a transaction, and then ends as stated',
    reveals: [without('stop', 'a waiting write stops no clock'), without('end', 'a stopped clock never runs again')],
    play: renewBehind(transaction, 2_000),
  });

  testScenario({
    rule: 'lasts until a renewal that has timed out is repeated',
    reveals: [without('awaitRepetition', 'a refused renewal keeps nothing')],
    play: renewBehind(transaction, 5_500),
  });

  testScenario({
    rule: 'lasts while the renewal waits in a socket of a blocked leader',
    reveals: [
      { name: 'a request arrives when it is read', plant: () => getter(InputDelay.prototype, 'ms', () => () => 0) },
    ],
    profile: { electionTimeoutMs: 4_000 },
    play: renewBehind(blockedThread, 1_000),
  });
});
