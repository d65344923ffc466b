/** Every command has a golden scenario, and every file of scenarios has a test that compares its replies. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { parseScenarios, replay } from './golden.ts';
import { ClientTarget } from './golden-suite.ts';

const families = readdirSync(new URL('golden/', import.meta.url)).map((file) => file.replace('.txt', ''));

describe('the specs of all commands', () => {
  it('have a scenario file each, and a test that runs it', () => {
    const tests = readdirSync(new URL('.', import.meta.url));
    for (const family of families) assert.ok(tests.includes(`${family}.test.ts`), `golden/${family}.txt has no test`);
  });

  it('are each run by a scenario', async () => {
    const unrun = new Set(dataCommandsByName.keys());
    const target = new ClientTarget((name) => unrun.delete(name));
    for (const family of families) {
      const text = readFileSync(new URL(`golden/${family}.txt`, import.meta.url), 'latin1');
      for (const scenario of parseScenarios(text)) await replay(scenario, target);
    }
    assert.deepEqual([...unrun], [], 'these commands run in no scenario');
  });
});
