/**
 * The collector's memory. The model of history.test.ts checks the versions that it deletes.
 */
import { strict as assert } from 'node:assert';
import { Garbage } from '../../../src/storage/data/garbage.ts';
import type { KeyValueStore } from '../../../src/storage/data/key-value-store.ts';
import { usedMemory } from '../../doubles/used-memory.ts';
import { del, put } from './support.ts';

describe('versions that wait to be collected', () => {
  it('take little memory, however long their keys are @slow', () => {
    const garbage = new Garbage({} as KeyValueStore);
    garbage.setVersionsMax(100);
    const before = usedMemory();
    for (let i = 1; i <= 20_000; i++) {
      const name = `${i}`.padEnd(8_000, '.');
      garbage.add(i % 2 === 0 ? del(name, i, i - 1) : put(name, '', i, i - 1), true);
    }
    const grownMb = (usedMemory() - before) / 1024 / 1024;
    assert.ok(grownMb < 20, `${grownMb.toFixed(1)} MB`);
  });

  it('keep nothing else in memory, whatever was allocated between them @slow', () => {
    const garbage = new Garbage({} as KeyValueStore);
    const before = usedMemory();
    const count = 20_000;
    for (let i = 1; i <= count; i++) {
      garbage.add(put(`key:${i}`, '', i, i - 1), true);
      // Allocated from the memory that Node.js shares between small buffers.
      assert.equal(Buffer.from('x'.repeat(1_000)).length, 1_000);
    }
    const each = (usedMemory() - before) / count;
    assert.ok(each < 1_000, `${each.toFixed(0)} bytes each`);
    garbage.hurry();
  });
});
