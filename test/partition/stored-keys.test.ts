/** When a leader asks LevelDB for a key that is not in memory. */
import { strict as assert } from 'node:assert';
import { WrongPartition } from '../../src/partition/evaluate/evaluation-interrupts.ts';
import { TestLeader } from './leader.ts';

describe('a key that is not in memory', () => {
  let leader: TestLeader;
  let reads: string[];

  beforeEach(async () => {
    leader = await TestLeader.create();
    reads = [];
    const readKey = leader.reader.readKey.bind(leader.reader);
    leader.reader.readKey = (namespace, key) => {
      reads.push(key);
      return readKey(namespace, key);
    };
    await leader.ask('SET', 'k', 'v');
  });

  it('is absent without a read while all keys are in memory', async () => {
    assert.equal(await leader.ask('EXISTS', 'other'), ':0');
    assert.equal(await leader.ask('SETNX', 'new', 'v'), ':1');
    assert.deepEqual(reads, []);
  });

  it('is read once a key has left memory', async () => {
    leader.unloadAll();
    assert.equal(await leader.ask('SETNX', 'k', 'w'), ':0');
  });

  it('is read by the next leader', async () => {
    leader.begin();
    assert.equal(await leader.ask('SETNX', 'k', 'w'), ':0');
  });

  it('is read after a flush or a deletion of the last key that was taken back', async () => {
    await leader.ask('SET', 'second', 'v');
    leader.begin();
    leader.submitOwn('undone', (view) => {
      const savepoint = view.savepoint();
      view.databases.flush(0);
      view.find(0, 'other');
      view.rollback(savepoint);
      return null;
    });
    assert.equal(await leader.ask('DEL', 'second'), ':1');
    leader.submitOwn('undone', (view) => {
      const savepoint = view.savepoint();
      view.remove(0, 'k');
      view.find(0, 'other');
      view.rollback(savepoint);
      return null;
    });
    assert.equal(await leader.ask('GET', 'k'), '$1 v');
    leader.unloadAll();
    assert.equal(await leader.ask('GET', 'k'), '$1 v');
  });

  it('needs no read again after the database was empty', async () => {
    leader.begin();
    await leader.ask('FLUSHDB');
    await leader.ask('SET', 'a', '1');
    assert.equal(await leader.ask('EXISTS', 'k', 'a'), ':1');
    assert.deepEqual(reads, []);
  });

  it('is not taken for absent if another partition has it', async () => {
    leader.slotOf = () => {
      throw new WrongPartition();
    };
    assert.match(await leader.ask('EXISTS', 'other'), /^-/);
  });
});
