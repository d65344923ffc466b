/**
 * Acquiring, renewing and releasing cost the same with 1,000 holders as with 10: in bytes of the log, and in grants that
 * are visited. `COSTS=1 npx mocha test/partition/costs/holders.test.ts` prints the counts.
 */
import { strict as assert } from 'node:assert';
import { findLock, putLock } from '../../../src/commands/locks/lock-tokens.ts';
import { QUEUE_COPY_DELAY_MS } from '../../../src/partition/limits.ts';
import { type Grant, HOLDERS_MAX, Lock } from '../../../src/values/locks/lock.ts';
import { TestLeader, told } from '../leader.ts';

const FEW = 10;
/** Each cost is the average of this many owners, because pages differ in size. */
const SAMPLES = 8;
const GROWTH_MAX = 2;

interface Scenario {
  readonly name: string;
  readonly command: string;
  readonly termsOf: (holderCount: number) => string;
  /** There are as many waiters as holders, and only renewals are measured. */
  readonly hasWaiters?: true;
}

const SCENARIOS: readonly Scenario[] = [
  { name: 'a semaphore', command: 'KAHUNA.SEMAPHORE', termsOf: (count) => `LIMIT ${count}` },
  { name: 'a shared lock', command: 'KAHUNA.LOCK', termsOf: () => 'SHARED' },
  {
    name: 'a semaphore with waiters',
    command: 'KAHUNA.SEMAPHORE',
    termsOf: (count) => `LIMIT ${count}`,
    hasWaiters: true,
  },
];

/** Makes each grant of the resource report when it is read. */
function watchGrants(leader: TestLeader, visited: Set<Grant>): void {
  const watched = (grant: Grant): Grant =>
    new Proxy(grant, {
      get(target, name: keyof Grant): unknown {
        visited.add(target);
        return target[name];
      },
    });
  leader.submitOwn('watch', (view) => {
    const { highestToken, grants, queue } = findLock(view, 'r');
    putLock(view, 'r', new Lock(highestToken, grants.map(watched), queue));
    return null;
  });
}

/** By subcommand and unit. */
async function costsOf({ command, termsOf, hasWaiters }: Scenario, count: number): Promise<Map<string, number>> {
  const leader = await TestLeader.create();
  const submit = (subcommand: string, owner: number, options: string): void =>
    void leader.submit(subcommand, `${command} ${subcommand} r worker-${1_000 + owner} ${options}`.trim().split(' '));
  const endTick = (): void => {
    leader.endTurn();
    leader.commit();
  };
  const terms = `PX 600000 ${termsOf(count)}`;
  for (let i = 0; i < (hasWaiters ? 2 * count : count); i++) submit('ACQUIRE', i, `${terms} WAIT 600000`);
  await leader.settle();
  leader.pass(2 * QUEUE_COPY_DELAY_MS);
  await leader.settle();
  const visited = new Set<Grant>();
  watchGrants(leader, visited);
  await leader.settle();

  const costs = new Map<string, number>();
  const add = (name: string, amount: number): void => void costs.set(name, (costs.get(name) ?? 0) + amount / SAMPLES);
  const requests = Object.entries({ EXTEND: 'PX 700000', RELEASE: '', ACQUIRE: terms }).slice(0, hasWaiters ? 1 : 3);
  for (let owner = 0; owner < SAMPLES; owner++) {
    for (const [subcommand, options] of requests) {
      visited.clear();
      leader.replies.clear();
      const firstEntry = leader.entries.length;
      submit(subcommand, owner, options);
      endTick();
      assert.match(told(leader.replies.get(subcommand) ?? null), /^:[1-9]/);
      add(`${subcommand} bytes`, Buffer.concat(leader.entries.slice(firstEntry)).length);
      add(`${subcommand} grants`, visited.size);
    }
  }
  return costs;
}

describe('the cost of a change of the holders', () => {
  for (const scenario of SCENARIOS) {
    it(`does not grow with the holders of ${scenario.name}`, async () => {
      const [few, many] = [await costsOf(scenario, FEW), await costsOf(scenario, HOLDERS_MAX)];
      const lines = [...few].map(([name, cost]) => `${name}: ${cost}, then ${many.get(name)}`).join('\n');
      if (process.env['COSTS'] !== undefined) console.log(lines);
      for (const [name, cost] of few) assert.ok(many.get(name) <= GROWTH_MAX * cost, lines);
    });
  }
});
