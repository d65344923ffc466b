/**
 * Transactions over so many keys that each step of a partition takes several ticks of the event loop. Here it pauses
 * wherever it may.
 */
import { strict as assert } from 'node:assert';
import type { Reply } from '../../src/resp/reply.ts';
import { Partitions } from './partitions.ts';

const KEYS = Array.from({ length: 2_000 }, (_, i) => `${(i % 2) + 1}key${i}`);
const PAIRS = KEYS.flatMap((key) => [key, 'v']);

/** `pausing`: is called at each pause of the second partition. */
async function withPauses(pausing: () => void = () => undefined): Promise<{ world: Partitions; pauses: () => number }> {
  const world = await Partitions.create(2);
  let count = 0;
  world.leader(1).pauses = () => true;
  world.leader(2).pauses = () => {
    count++;
    pausing();
    return true;
  };
  return { world, pauses: () => count };
}

async function all(world: Partitions, reply: Reply): Promise<void> {
  for (const leader of world.byGroup.values()) leader.pauses = () => false;
  for (const key of ['1key0', '2key1', '1key1998', '2key1999']) {
    assert.equal(await world.ask('GET', key), reply, key);
  }
  world.twoPhase.decisions.forgetSettled();
  await world.settle();
  assert.deepEqual(world.leftovers, []);
}

describe('a transaction over thousands of keys', () => {
  it('yields to other requests between the pieces of each step', async () => {
    const { world, pauses } = await withPauses();
    assert.equal(await world.run(['MSETNX', ...PAIRS]), ':1');
    assert.ok(pauses() > 12, `${pauses()} pauses`);
    await all(world, '$1 v');
  });

  it('is retried if a partition drops its participant while the keys are locked', async () => {
    let lossesLeft = 3;
    const { world } = await withPauses(() => {
      if (lossesLeft-- > 0) world.leader(2).leaderState.dropParticipants(() => true);
    });
    assert.equal(await world.run(['MSET', ...PAIRS], ['GET', '2key1']), '*2 +OK $1 v');
    await all(world, '$1 v');
  });

  it('is applied once if leadership is to be handed over in the middle of each step', async () => {
    let interruptionsLeft = 12;
    let interruptedCount = 0;
    const { world } = await withPauses(() => {
      if (interruptionsLeft-- > 0 && interruptionsLeft % 3 === 0) {
        setImmediate(() => {
          if (world.leader(2).leaderState.isOpen) interruptedCount++;
          world.leader(2).leaderState.interrupt();
        });
      }
    });
    assert.equal(await world.run(['MSET', ...PAIRS], ['APPEND', '2key1', '']), '*2 +OK :1');
    assert.equal(interruptedCount, 4);
    await all(world, '$1 v');
  });

  it('waits for a key that another holds, behind thousands that are free @slow', async () => {
    const { world } = await withPauses();
    const first = world.start(['MSET', ...PAIRS]);
    const second = world.start(['MSET', '1key0', 'w', '2key1999', 'w']);
    await world.settled(Promise.all([first, second]).then(() => null));
    const values = [await world.ask('GET', '1key0'), await world.ask('GET', '2key1999')];
    assert.equal(values[0], values[1]);
    assert.equal(await world.ask('GET', '2key1'), '$1 v');
  });
});
