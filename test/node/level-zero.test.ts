/** The allowed rate of writes. The database is a double; platform-store.test.ts uses the real one. */
import assert from 'node:assert/strict';
import { LevelZero } from '../../src/node/leveldb/level-zero.ts';

const BUFFER_BYTES = 1_000;

describe('the rate that level 0 allows', () => {
  it('falls with each write buffer during a manual compaction, and recovers at its end', async () => {
    let end: () => void;
    const database = { getProperty: () => '4', compactRange: () => new Promise<void>((resolve) => (end = resolve)) };
    const levelZero = new LevelZero(database, BUFFER_BYTES);
    const megabytesAfter = (buffers: number): number => {
      levelZero.written(buffers * BUFFER_BYTES);
      return levelZero.writeRateMax / 2 ** 20;
    };
    assert.equal(megabytesAfter(100), Infinity);
    const compaction = levelZero.compactRange(Buffer.of(0), Buffer.of(1));
    assert.deepEqual([1, 1, 1, 1].map(megabytesAfter), [Infinity, 32, 12.8, 5.12]);
    end();
    await compaction;
    assert.equal(megabytesAfter(100), Infinity);
  });

  it('is never lower than with a full level 0, so that a snapshot goes on', () => {
    const rateAfter = (fileCount, buffers) => {
      const database = { getProperty: () => String(fileCount), compactRange: () => new Promise(() => undefined) };
      const levelZero = new LevelZero(database, BUFFER_BYTES);
      void levelZero.compactRange(Buffer.of(0), Buffer.of(1));
      levelZero.written(buffers * BUFFER_BYTES);
      return levelZero.writeRateMax;
    };
    assert.equal(rateAfter(0, 100), rateAfter(12, 0));
  });

  it('counts anew when one of two overlapping manual compactions ends', async () => {
    const ends: (() => void)[] = [];
    const database = { getProperty: () => '4', compactRange: () => new Promise<void>((resolve) => ends.push(resolve)) };
    const levelZero = new LevelZero(database, BUFFER_BYTES);
    const [first] = [0, 1].map((start) => levelZero.compactRange(Buffer.of(start), Buffer.of(start + 1)));
    levelZero.written(100 * BUFFER_BYTES);
    ends[0]();
    await first;
    assert.equal(levelZero.writeRateMax, Infinity);
    levelZero.written(2 * BUFFER_BYTES);
    assert.equal(levelZero.writeRateMax / 2 ** 20, 32);
  });

  it('counts a file once if the manual compaction has not taken it', () => {
    const database = { getProperty: () => '6', compactRange: () => new Promise(() => undefined) };
    const levelZero = new LevelZero(database, BUFFER_BYTES);
    void levelZero.compactRange(Buffer.of(0), Buffer.of(1));
    levelZero.written(6 * BUFFER_BYTES);
    assert.equal(levelZero.writeRateMax / 2 ** 20, 32);
  });
});
