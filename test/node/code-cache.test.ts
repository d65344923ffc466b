import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { compileBundle, saveCodeCache } from '../../src/node/code-cache.ts';

describe('the code cache', () => {
  const { execPath } = process;
  let bundle = '';

  beforeEach(() => {
    bundle = join(mkdtempSync(join(tmpdir(), 'code-cache-')), 'program.cjs');
    writeFileSync(bundle, "return 'a';");
    saveCodeCache(bundle);
  });

  afterEach(() => {
    process.execPath = execPath;
    rmSync(dirname(bundle), { recursive: true });
  });

  it('is used by the executable that has saved it', () => {
    assert.equal(compileBundle(bundle).cachedDataRejected, false);
  });

  it('is not offered to another executable of the same version', () => {
    process.execPath = '/bin/sh';
    assert.equal(compileBundle(bundle).cachedDataRejected, undefined);
  });

  it('is ignored after a change of the source that keeps its length', () => {
    writeFileSync(bundle, "return 'b';");
    assert.equal(compileBundle(bundle).runInThisContext()(), 'b');
  });
});
