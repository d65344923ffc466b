/** The bundler changes declarations back to constants, which must not affect variables. */
import { strict as assert } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundle } from '../../tools/bundle.js';

describe('a bundle', () => {
  it('declares constants and classes with const, and keeps variables, even if their names collide', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'kahuna-bundle-'));
    try {
      const [entry, outfile] = [join(folder, 'main.ts'), join(folder, 'out.mjs')];
      writeFileSync(join(folder, 'other.ts'), 'let count = 0;\nexport class Counter { next() { return ++count; } }');
      const main = [
        'import { Counter } from "./other.ts";',
        'const STEP = [10];',
        'let count = 5;',
        'count += STEP[0];',
      ];
      writeFileSync(entry, [...main, 'console.log(count + new Counter().next());'].join('\n'));
      await bundle({ entryPoints: [entry], outfile });
      const constants = readFileSync(outfile, 'utf8').match(/^const \w+/gm);
      assert.deepEqual(constants, ['const Counter', 'const STEP']);
      assert.equal(execFileSync(process.execPath, [outfile], { encoding: 'utf8' }), '16\n');
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});
