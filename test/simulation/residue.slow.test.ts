/**
 * A long run leaves nothing behind. After minutes of work under faults, when all requests are answered and no new ones
 * come, the live objects of each kind are counted in the heap of the whole cluster. Objects of ended requests,
 * connections, leaderships and processes must be gone.
 */
import { strict as assert } from 'node:assert';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { argumentsFor } from '../../tools/launcher.js';
import type { Residue } from './residue.ts';

const PROGRAM = fileURLToPath(new URL('residue.ts', import.meta.url));

describe('a long simulated run', function () {
  this.timeout(600_000);

  it('leaves no objects of ended requests, connections and processes', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, await argumentsFor(PROGRAM));
    const seen = JSON.parse(stdout) as Residue;
    assert.deepEqual(seen.violations, []);
    assert.ok(seen.leaderships > seen.groups * 2, 'leaders change');
    assert.ok(seen.ok > 1_000);
    assert.deepEqual(seen.left, []);
  });
});
