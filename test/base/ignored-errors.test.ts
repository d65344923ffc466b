/** The lint rule against ignored errors, and the two functions that its message recommends. */
import { strict as assert } from 'node:assert';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { AssertionFailure, rethrowIfBug } from '../../src/base/assert.ts';
import { KahunaError } from '../../src/base/errors.ts';
import { whenSettled } from '../../src/base/when-settled.ts';

const RULES = fileURLToPath(new URL('../../tools/lint-rules.js', import.meta.url));
const LINTER = fileURLToPath(new URL('../../node_modules/.bin/oxlint', import.meta.url));
const IGNORING = [
  'try { f(); } catch {}',
  'try { f(); } catch { g(); }',
  'try { f(); } catch (error) { g(); }',
  'try { f(); } catch (error) { void error; }',
  'p.catch(() => {});',
  'p?.catch(() => undefined);',
  'p.catch((error, other) => other);',
  'p.catch(function named(error) { named(); });',
  'p.then(f, () => null);',
];
const HANDLING = [
  'try { f(); } catch (error) { g(error); }',
  'try { f(); } catch ({ code }) { g(code); }',
  'try { f(); } finally { g(); }',
  'p.catch(g);',
  'p.then(() => 1, (error) => g(error));',
  'p.then(() => 1).finally(() => 2);',
];

function refusedAmong(lines: readonly string[]): string[] {
  const cwd = mkdtempSync(join(tmpdir(), 'kahuna-lint-'));
  const config = {
    jsPlugins: [RULES],
    categories: { correctness: 'off' },
    rules: { 'kahuna/no-ignored-error': 'error' },
  };
  writeFileSync(join(cwd, '.oxlintrc.json'), JSON.stringify(config));
  writeFileSync(join(cwd, 'sample.ts'), lines.join('\n'));
  const { stdout } = spawnSync(LINTER, ['--format', 'unix'], { cwd, encoding: 'utf8' });
  rmSync(cwd, { recursive: true });
  return lines.filter((_, i) => stdout.includes(`sample.ts:${i + 1}:`));
}

describe('the lint rule against ignored errors @slow', () => {
  it('refuses exactly the handlers that do not read their error', () => {
    assert.deepEqual(refusedAmong([...IGNORING, ...HANDLING]), IGNORING);
  });
});

describe('rethrowIfBug', () => {
  it('rethrows failed assertions and errors of the engine', () => {
    for (const bug of [new AssertionFailure('a'), new TypeError('b'), new ReferenceError('c')]) {
      assert.throws(() => rethrowIfBug(bug), bug);
    }
  });

  it('lets operating faults and bad input pass', () => {
    const faults = [() => readFileSync('/does/not/exist'), () => readFileSync('\0')];
    for (const fault of faults) assert.throws(fault, (error) => rethrowIfBug(error) === undefined);
    rethrowIfBug(new KahunaError('CONNECTION', 'not connected'));
  });
});

describe('whenSettled', () => {
  it('resolves after a rejection, which the owner of the promise still receives', async () => {
    const promise = Promise.reject(new Error('refused'));
    await whenSettled(promise);
    await assert.rejects(promise, /refused/);
  });
});
