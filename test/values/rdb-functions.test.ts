/** Dumps of libraries: one that Redis 7.2.6 made, with its compression, and our own. */
import assert from 'node:assert/strict';
import { atOnce } from '../../src/base/in-steps.ts';
import { dumpLibraries, readLibraries } from '../../src/values/rdb/functions.ts';
import { footerProblemOf } from '../../src/values/rdb/reader.ts';

describe('a dump of libraries', () => {
  const code =
    '#!lua name=lib\nredis.register_function("f",function(keys,args) return "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" end)';

  it('of Redis can be read', () => {
    const dump = Buffer.from(DUMPED, 'base64');
    assert.equal(atOnce(footerProblemOf(dump)), null);
    assert.deepEqual(readLibraries(dump), [code]);
  });

  it('of ours has the version of Redis 7.0, and comes back intact', () => {
    const codes = [code, `#!lua name=b\n${'\0\xff'.repeat(10_000)}`];
    const dump = dumpLibraries(codes);
    assert.equal(dump[dump.length - 10], 10);
    assert.equal(atOnce(footerProblemOf(dump)), null);
    assert.deepEqual(readLibraries(dump), codes);
    assert.deepEqual(readLibraries(dumpLibraries([])), []);
  });

  it('says what is wrong with it', () => {
    const footer = Buffer.alloc(10);
    const problemOf = (...bytes: number[]): unknown => readLibraries(Buffer.concat([Buffer.from(bytes), footer]));
    assert.deepEqual(problemOf(0, 1, 65), { problem: 'given type is not a function' });
    assert.deepEqual(problemOf(246, 1, 65), { problem: 'Pre-GA function format not supported' });
    assert.deepEqual(problemOf(245, 9, 65), { problem: 'Failed loading library payload' });
    assert.deepEqual(problemOf(245), { problem: 'Failed loading library payload' });
  });
});

const DUMPED =
  '9cNAT0BtHyMhbHVhIG5hbWU9bGliCnJlZGlzLnJlZ2lzdGVyX2Z1Cm5jdGlvbigiZiIs4AAME2tleXMsYXJncykgcmV0dXJuICJh4BYABSIgZW5kKQsA6jBiTLczODw=';
