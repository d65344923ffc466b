import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runWithCodeCache, saveCodeCache } from '../../src/node/code-cache.ts';

describe('the code cache', () => {
  const { execPath } = process;
  let folder = '';
  const pathOf = (name) => join(folder, name);
  const cachesOf = (name) =>
    readdirSync(folder)
      .filter((one) => one.startsWith(`${name}.`))
      .map(pathOf);

  // Program `a` gets the cache of program `b`, so its result tells whether the cache was used.
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'code-cache-'));
    for (const name of ['a', 'b']) {
      writeFileSync(pathOf(name), `return '${name}';`);
      saveCodeCache(pathOf(name));
    }
    for (const cache of cachesOf('a')) copyFileSync(cachesOf('b')[0], cache);
  });

  afterEach(() => {
    process.execPath = execPath;
    rmSync(folder, { recursive: true });
  });

  it('is used by the executable that has saved it', () => {
    assert.equal(runWithCodeCache(pathOf('a')), 'b');
  });

  it('is ignored by another executable of the same version', () => {
    process.execPath = '/bin/sh';
    assert.equal(runWithCodeCache(pathOf('a')), 'a');
  });

  it('is ignored after a change of the source that keeps its length', () => {
    writeFileSync(pathOf('a'), "return 'c';");
    assert.equal(runWithCodeCache(pathOf('a')), 'c');
  });
});
