import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger } from '../../src/base/log.ts';
import { openAuditFile } from '../../src/node/logging/audit-file.ts';

describe('the file of the audit log', () => {
  let folder: string;
  const errors: unknown[] = [];
  const open = (path: string) =>
    openAuditFile(
      { 'audit-log': path, 'node-id': 'n1' },
      { ...silentLogger, error: (_, fields) => errors.push(fields?.['record']) },
    )!;

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'kahuna-audit-'));
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  it('has one line a record, is private, and begins again when it is renamed', () => {
    const path = join(folder, 'audit');
    const write = open(path);
    write({ user: 'first' });
    renameSync(path, `${path}.1`);
    write({ user: 'a\nb' });
    assert.match(readFileSync(path, 'utf8'), /^\{"time":"[^"]+","node":"n1","user":"a\\nb"\}\n$/);
    assert.equal(statSync(path).mode & 0o077, 0);
  });

  it('must be writable at the start; later the log of the server gets its records', () => {
    assert.throws(() => open(folder), { code: 'AUDIT' });
    const write = open(join(folder, 'audit'));
    rmSync(folder, { recursive: true });
    write({ user: 'app' });
    assert.deepEqual(errors, [{ user: 'app' }]);
  });
});
