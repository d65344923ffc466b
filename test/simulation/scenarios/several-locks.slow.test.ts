/** Requests for several busy locks neither starve nor wait for each other. */
import { Parked } from '../../../src/partition/leader/waiting/parked.ts';
import { LockPlaces } from '../../../src/txn/lock-places.ts';
import { method } from '../planted/patch.ts';
import type { ScriptedCluster } from '../scripted-cluster.ts';
import { mustHold, type ScenarioBug, testScenario } from './scenario.ts';

const SETS = ['a', 'b', 'c', 'a', 'b', 'c', 'a', 'b', 'c', 'a b', 'b a', 'b c', 'c a', 'c b a'];
const ROUNDS = 4;

/** Each client asks again as soon as it has its locks, which end with their leases. So every lock always has waiters. */
async function compete(cluster: ScriptedCluster): Promise<void> {
  const { machine, others } = cluster.rolesOf(1);
  const machines = [machine, ...others];
  const ask = (i: number, round: number) => {
    const names = SETS[i].split(' ');
    const request = ['KAHUNA.LOCK', 'MACQUIRE', names.length, ...names, `o${i}.${round}`, 'PX', 100 + 7 * i];
    return { round, sent: cluster.send(machines[i % machines.length], [...request, 'WAIT', 15_000]) };
  };
  const clients = SETS.map((_, i) => ask(i, 0));
  for (let round = 1; round <= ROUNDS; round++) {
    while (clients.some((client) => client.round < round)) {
      await cluster.pass(10);
      for (const [i, client] of clients.entries()) {
        const { outcome } = client.sent;
        if (!outcome) continue;
        mustHold(outcome.kind === 'ok' && Array.isArray(outcome.reply), `the request for ${SETS[i]} got no locks`);
        clients[i] = ask(i, client.round + 1);
      }
    }
    await cluster.lead(machines[round % machines.length], 1);
  }
}

const ONE_QUEUE: ScenarioBug = {
  name: 'a request is in one queue at a time',
  plant: () =>
    method(
      Parked.prototype,
      'park',
      (park) =>
        function (this: Parked, job, keys) {
          return park.call(this, job, keys.slice(-1));
        },
    ),
};

const NO_WITHDRAWAL: ScenarioBug = {
  name: 'a coordinator withdraws no place',
  plant: () => method(LockPlaces.prototype, 'withdrawExcept', () => () => undefined),
};

describe('a MACQUIRE of busy locks', () => {
  testScenario({ rule: 'is granted in one partition', reveals: [ONE_QUEUE], play: compete });
  testScenario({
    rule: 'is granted across partitions',
    reveals: [NO_WITHDRAWAL],
    profile: { partitions: 4 },
    play: compete,
  });
});
