/** A leader whose store is too large to be read on the server's thread. */
import assert from 'node:assert/strict';
import { drainPromises } from '../doubles/stepping.ts';
import { TestLeader } from './leader.ts';

describe('a cold key', () => {
  let leader: TestLeader;
  /** Each read has its result, and delivers it when it is called. */
  let reads: (() => void)[];
  let blockingCount: number;

  beforeEach(async () => {
    reads = [];
    leader = await TestLeader.create(1, (device) => {
      device.hasSlowReads = true;
      const store = device.open();
      store.mayHave = () => true;
      store.get = (key) => {
        const value = store.getSync(key);
        return new Promise((resolve) => reads.push(() => resolve(value)));
      };
      return store;
    });
    await leader.ask('MSET', 'a', '1', 'b', '2', 'c', '3');
    leader.begin();
    blockingCount = 0;
    const readKey = leader.reader.readKey.bind(leader.reader);
    leader.reader.readKey = (namespace, key) => {
      blockingCount++;
      return readKey(namespace, key);
    };
  });

  async function endReads(): Promise<string[]> {
    while (reads.length > 0) {
      for (const deliver of reads.splice(0)) deliver();
      await leader.settle();
    }
    return leader.answers.splice(0);
  }

  /** Changes a key without naming it, as a script may, and lets it leave memory. */
  async function setUnnamed(key: string): Promise<void> {
    leader.submitOwn('set', (view) => {
      view.put(0, key, 'new', 0);
      return null;
    });
    await leader.settle();
    leader.unloadAll();
    leader.answers.length = 0;
  }

  it('does not delay a cached one', async () => {
    leader.submit('first', ['GET', 'a']);
    await endReads();
    leader.submit('cold', ['GET', 'b']);
    assert.equal(await leader.ask('INCR', 'a'), ':2');
    assert.deepEqual([await endReads(), blockingCount], [['cold: $1 2'], 0]);
  });

  it('is read together with the other keys of its request and its pipeline', async () => {
    leader.submit('first', ['EXISTS', 'a', 'b', 'absent'], { sessionOrder: 100 });
    leader.submit('second', ['GET', 'c'], { sessionOrder: 100 });
    leader.submit('other', ['GET', 'a']);
    assert.equal(reads.length, 4);
    assert.deepEqual([(await endReads()).sort(), blockingCount], [['first: :2', 'other: $1 1', 'second: $1 3'], 0]);
  });

  for (const key of ['a', 'absent']) {
    it(`is read again if '${key}' has changed during the read`, async () => {
      leader.submit('get', ['GET', key]);
      await setUnnamed(key);
      assert.deepEqual(await endReads(), ['get: $3 new']);
    });
  }

  it('is remembered as absent until it is created', async () => {
    leader.submit('get', ['GET', 'absent']);
    await endReads();
    assert.equal(await leader.ask('EXISTS', 'absent'), ':0');
    await setUnnamed('absent');
    leader.submit('get', ['GET', 'absent']);
    assert.deepEqual(await endReads(), ['get: $3 new']);
  });

  it('does not make the rest of its pipeline run in one slice', async () => {
    leader.submit('first', ['GET', 'a'], { sessionOrder: 100 });
    await endReads();
    await leader.ask('SET', 'a', 'x'.repeat(1_000_000));
    const jobs = ['b', ...'a'.repeat(20)].map((key) => leader.submit(key, ['GET', key], { sessionOrder: 100 }));
    reads.pop()();
    await drainPromises();
    leader.leaderState.nextSlice();
    assert.deepEqual([jobs[0].state, jobs.at(-1).state], ['answered', 'behind']);
  });

  it('stays deleted by a flush during its read', async () => {
    leader.submit('exists', ['EXISTS', 'a']);
    await leader.ask('FLUSHALL');
    assert.deepEqual(await endReads(), ['exists: :0']);
  });

  it('takes no memory if the leadership has ended during its read', async () => {
    leader.submit('get', ['GET', 'a']);
    leader.begin();
    await endReads();
    assert.equal(leader.budget.usedBytes, 0);
  });
});
