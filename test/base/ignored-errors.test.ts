/** The lint rule against ignored errors, and the two functions that its message recommends. */
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { Linter, type Rule } from 'eslint';
import { AssertionFailure, rethrowIfBug } from '../../src/base/assert.ts';
import { KahunaError } from '../../src/base/errors.ts';
import { whenSettled } from '../../src/base/when-settled.ts';

const RULES = new URL('../../tools/eslint-rules.js', import.meta.url).href;

async function complaints(code: string): Promise<readonly (string | null)[]> {
  const { noIgnoredError } = (await import(RULES)) as { noIgnoredError: Rule.RuleModule };
  const config: Linter.Config = { plugins: { own: { rules: { rule: noIgnoredError } } }, rules: { 'own/rule': 2 } };
  return new Linter().verify(code, config).map(({ ruleId }) => ruleId);
}

describe('the lint rule against ignored errors', () => {
  for (const code of [
    'try { f(); } catch {}',
    'try { f(); } catch { g(); }',
    'try { f(); } catch (error) { g(); }',
    'try { f(); } catch (error) { void error; }',
    'p.catch(() => {});',
    'p?.catch(() => undefined);',
    'p.catch((error, other) => other);',
    'p.catch(function named(error) { named(); });',
    'p.then(f, () => null);',
  ]) {
    it(`refuses ${code}`, async () => {
      assert.deepEqual(await complaints(code), ['own/rule']);
    });
  }

  for (const code of [
    'try { f(); } catch (error) { g(error); }',
    'try { f(); } catch ({ code }) { g(code); }',
    'try { f(); } finally { g(); }',
    'p.catch(g);',
    'p.then(() => 1, (error) => g(error));',
    'p.then(() => 1).finally(() => 2);',
  ]) {
    it(`accepts ${code}`, async () => {
      assert.deepEqual(await complaints(code), []);
    });
  }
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
