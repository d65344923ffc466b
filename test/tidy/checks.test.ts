/** The rules that make the checks repeatable, and that divide the tests by their speed. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { Suite, Test } from 'mocha';
import { TEST_SEED } from '../support/seed.ts';
import { selectTests } from '../support/selection.ts';
import { filesUnder } from './tree.ts';

function selected(speed: string): string[] {
  const root = new Suite('');
  for (const [file, suiteTitle, title] of [
    ['a.test.ts', 'plain', 'one'],
    ['a.test.ts', 'plain', 'two @slow'],
    ['a.test.ts', 'marked @slow', 'three'],
    ['a.slow.test.ts', 'plain', 'four'],
    ['a.slow.test.ts', 'plain', 'five @nightly'],
    ['a.nightly.test.ts', 'plain', 'six'],
  ]) {
    Suite.create(root, suiteTitle).addTest(Object.assign(new Test(title, () => undefined), { file }));
  }
  selectTests(root, speed);
  return root.suites.flatMap((suite) => suite.tests.map(({ title }) => title));
}

describe('the checks', () => {
  it('count each test as fast, slow or nightly', () => {
    assert.deepEqual(selected('fast'), ['one']);
    assert.deepEqual(selected('slow'), ['two @slow', 'three', 'four']);
    assert.deepEqual(selected('nightly'), ['five @nightly', 'six']);
  });

  it('give fast-check a fixed seed, however it is loaded', async () => {
    for (const copy of [fc, await import('fast-check')]) assert.equal(copy.readConfigureGlobal().seed, TEST_SEED);
  });

  it('draw no seed from the clock or from an unseeded generator', () => {
    const drawn = /Math\.random\(|\brandomInt\(|\bfreshSeed\(|\b(?:seed|SEED)\b.*Date\.now\(/;
    const files = filesUnder('test', ['.test.ts']).filter(({ text }) => drawn.test(text));
    assert.deepEqual(
      files.map(({ path }) => path),
      [],
    );
  });
});
