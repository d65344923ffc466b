/**
 * Reads keys from the store in the background while other events happen.
 */
import { strict as assert } from 'node:assert';
import { RecordReader } from '../../src/partition/records/record-reader.ts';
import { encodePageKey } from '../../src/storage/data/keys.ts';
import { sealRecord } from '../../src/storage/data/records.ts';
import type { RecordChange } from '../../src/storage/data/types.ts';
import { changedPages } from '../../src/values/codec.ts';
import { byteLength, isStringValue, stringFromBytes } from '../../src/values/string.ts';
import { MemoryProcess } from '../doubles/memory-process.ts';
import { StepScheduler } from '../doubles/stepping.ts';
import { apply, key, Node, SLOT } from '../storage/data/support.ts';
import { encodeKeyRecord } from '../support/key-records.ts';

const BYTES = 200 * 16_384;

describe('a long value that is read in steps', () => {
  async function reading(isOver = () => false) {
    const data = await new Node(1).open();
    const value = stringFromBytes(Buffer.alloc(BYTES, 'x'));
    const recordKey = key('long');
    const put = (at: Uint8Array, payload: Uint8Array): RecordChange => {
      return { key: at, sealed: sealRecord(at, 10, payload), timestamp: 10, replaces: 0 };
    };
    const pages = changedPages(undefined, value).map(({ index, payload }) =>
      put(encodePageKey(recordKey, index), payload ?? Buffer.alloc(0)),
    );
    await apply(data, 1, [put(recordKey, encodeKeyRecord(value, 0)), ...pages], 1);
    const turns = new StepScheduler();
    const platform = {
      process: new MemoryProcess(),
      timers: { after: () => assert.fail('nothing waits'), endOfTick: turns.schedule },
    };
    const reader = new RecordReader(data, platform, () => SLOT);
    const read = reader.readLongKey(0, 'long', isOver);
    read.catch(() => undefined);
    await turns.step();
    assert.equal(turns.size, 1, 'it goes on in another tick');
    return { data, turns, reader, read };
  }

  it('is fully loaded in the end', async () => {
    const { turns, read } = await reading();
    const found = await turns.until(read);
    assert.ok(found !== undefined && isStringValue(found.value));
    assert.equal(byteLength(found.value), BYTES);
  });

  it('is given up when its leader steps down: the data may be about to be replaced, and pages be missing', async () => {
    let isOver = false;
    const { data, turns, read } = await reading(() => isOver);
    isOver = true;
    const page = encodePageKey(key('long'), 190);
    await apply(data, 1, [{ key: page, sealed: null, timestamp: 10, replaces: 10 }], 2);
    assert.equal(await turns.until(read), undefined);
  });

  it('is given up when the node closes, which is no damage', async () => {
    const { data, turns, reader, read } = await reading();
    reader.close();
    await data.close();
    await assert.rejects(turns.until(read), { name: 'ReplicaDamaged' });
  });
});
