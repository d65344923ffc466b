/** Requests without a common key share commits at a busy node. A key's first character is its partition. */
import { strict as assert } from 'node:assert';
import type { Reply } from '../../src/resp/reply.ts';
import { tryAgain } from '../../src/resp/errors.ts';
import { INDEPENDENT_PREPARE_MS, INDEPENDENT_RUNNING_MAX, QUEUE_WAIT_MS } from '../../src/txn/batch/limits.ts';
import { Partitions, shown } from './partitions.ts';

/** The last of this many requests opens the common queue, in which the following ones wait. */
const BUSY_COUNT = INDEPENDENT_RUNNING_MAX + 1;

describe('independent requests', () => {
  let world: Partitions;
  let next: number;

  beforeEach(async () => {
    world = await Partitions.create();
    next = 0;
  });

  afterEach(() => {
    assert.deepEqual(world.failures, []);
  });

  const count = (pattern: RegExp): number => world.lines.filter((line) => pattern.test(line)).length;
  const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make);
  const set = (): Promise<Reply> => world.start(['MSET', `1a${++next}`, 'x', `2b${next}`, 'y']);
  const increment = (other = 2): Promise<Reply> => world.start(['INCR', `1a${++next}`], ['INCR', `${other}b${next}`]);
  const makeBusy = (): unknown => times(BUSY_COUNT, set);

  /** The replies that have arrived when nothing more happens without time passing. */
  async function repliesSoFar(started: readonly Promise<Reply>[]): Promise<readonly string[]> {
    const replies = started.map(() => '(waits)');
    for (const [i, reply] of started.entries()) void reply.then((answer) => (replies[i] = shown(answer)));
    await world.settle();
    return replies;
  }

  it('share one commit, without locks if they only set keys', async () => {
    makeBusy();
    assert.deepEqual(
      await repliesSoFar(times(10, set)),
      times(10, () => '+OK'),
    );
    assert.deepEqual([count(/COMMIT/), count(/LOCK/)], [BUSY_COUNT + 1, 0]);
    assert.equal(await world.run(['MGET', `1a${next}`, `2b${next}`]), '*2 $1 x $1 y');
  });

  it('share commits between distant nodes too, but do not wait for the round trips of earlier ones', async () => {
    world.distances.nearestMs = 40;
    world.interfere = () => new Promise<Reply>(() => undefined);
    await repliesSoFar(times(30, set));
    assert.equal(count(/PREPARE/), 17);
    await world.pass(10);
    assert.equal(count(/PREPARE/), 18);
  });

  it('are decided in a partition that this node leads, if several others are remote', async () => {
    const anchors = [];
    world.interfere = ({ group, line }) => void (line.includes('COMMIT') && anchors.push(group));
    for (const local of [1, 2]) {
      world.leaderOf = (group) => (group === local ? world.node : 9);
      await repliesSoFar([world.start(['MSET', '1a', 'x', '2b', 'y', '3c', 'z'])]);
    }
    assert.deepEqual(anchors, [1, 2]);
  });

  it('lock all their keys in one round if one needs a value', async () => {
    makeBusy();
    assert.deepEqual(await repliesSoFar([set(), increment(), increment()]), ['+OK', '*2 :1 :1', '*2 :1 :1']);
    assert.equal(count(/LOCK/), 2);
  });

  it('share none with requests whose partitions are on other nodes', async () => {
    world.replicasOf = (group) => (group === 3 ? [4, 5, 6] : [1, 2, 3]);
    makeBusy();
    await repliesSoFar([increment(3), increment(2), increment(3), increment(2), increment(3)]);
    assert.equal(count(/COMMIT/), BUSY_COUNT + 3);
  });

  it('run by themselves after a conflict, and so do the next ones', async () => {
    world.interfere = ({ line }) => (/PREPARE write \S+ \S+/.test(line) ? tryAgain('later') : undefined);
    for (const round of [1, 2]) {
      makeBusy();
      assert.deepEqual(await repliesSoFar([set(), set()]), ['+OK', '+OK'], `round ${round}`);
    }
    assert.equal(count(/PREPARE write \S+ \S+/), 1);
  });

  it('do not depend on the key from which their batch has learned the time', async () => {
    world.interfere = ({ group }) => (group === 3 ? new Promise<Reply>(() => undefined) : undefined);
    makeBusy();
    void world.start(['MSET', '3x', '1', '2x', '1']);
    assert.equal(await world.run(['SET', '1y', '1', 'EX', '9'], ['SET', '2y', '1']), '*2 +OK +OK');
  });

  it('do not wait long for requests that are stuck', async () => {
    world.interfere = ({ group }) => (group === 3 ? new Promise<Reply>(() => undefined) : undefined);
    void times(BUSY_COUNT, () => increment(3));
    assert.equal(await world.settled(set()), '+OK');
    assert.equal(world.nowMs, QUEUE_WAIT_MS);
  });

  for (const step of ['LOCK', 'PREPARE'])
    it(`leave a batch whose ${step} one partition does not answer, and are applied once`, async () => {
      let answer = (): void => undefined;
      const held = new Promise<void>((resolve) => (answer = resolve));
      world.interfere = ({ line, run }) => (line.startsWith(`3 ${step}`) ? held.then(run) : undefined);
      makeBusy();
      const [free, stuck] = [increment(2), increment(3)];
      assert.equal(await world.settled(free), '*2 :1 :1');
      assert.equal(world.nowMs, INDEPENDENT_PREPARE_MS);
      answer();
      assert.equal(await world.settled(stuck), '*2 :1 :1');
      assert.equal(await world.run(['MGET', `1a${next - 1}`, `1a${next}`, `3b${next}`]), '*3 $1 1 $1 1 $1 1');
      world.twoPhase.decisions.forgetSettled();
      await world.settle();
      assert.deepEqual(world.leftovers, []);
    });

  for (const [kind, start] of [
    ['them', set],
    ['contending requests', () => world.start(['INCR', '1a'], ['INCR', '2b'])],
  ] as const)
    it(`delay the commit after a large batch of ${kind} until as many have arrived, but not for long`, async () => {
      world.interfere = ({ line, run }) =>
        /COMMIT (read|write \S+ a)/.test(line) ? world.pass(6).then(run) : undefined;
      const commitsOf = async (started: readonly Promise<Reply>[]): Promise<number> => {
        const before = count(/COMMIT/);
        await repliesSoFar(started);
        return count(/COMMIT/) - before;
      };
      await commitsOf(times(kind === 'them' ? BUSY_COUNT + 6 : 1 + 6, start));
      assert.deepEqual([await commitsOf(times(5, start)), await commitsOf([start()])], [0, 1]);
      assert.equal(await commitsOf([start()]), 0);
      const passing = world.pass(2 * 6);
      assert.equal(await commitsOf([passing.then(() => null)]), 1);
    });
});
