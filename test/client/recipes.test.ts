/**
 * Runs each example of docs/recipes.md as a program that imports the built `kahuna/client`. It must print what its
 * comments say, and end by itself.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { PROJECT_FOLDER } from '../../compat/harness/kahuna.ts';
import { readProjectFile } from '../tidy/tree.ts';
import { useServers } from './servers.ts';

describe('docs/recipes.md', () => {
  const { cluster } = useServers({ nodes: 1 });
  const [opening, ...examples] = readProjectFile('docs/recipes.md')
    .split('\n## ')
    .flatMap((section) =>
      [...section.matchAll(/```js\n(.*?)```/gs)].map(([, code]) => ({ title: section.split('\n')[0], code })),
    );

  it('has examples', () => assert.ok(examples.length >= 6));

  for (const { title, code } of examples) {
    it(title, () => {
      const connecting = opening.code.replace('6379', String(cluster().endpoints[0].port));
      assert.notEqual(connecting, opening.code);
      const printed = execFileSync(process.execPath, ['--input-type=module'], {
        input: `${connecting}${code}await redis.quit();`,
        cwd: PROJECT_FOLDER,
        env: { ...process.env, FORCE_COLOR: '0' },
        encoding: 'utf8',
        timeout: 60_000,
      });
      assert.equal(printed, [...code.matchAll(/; \/\/ (.*\n)/g)].map(([, line]) => line).join(''));
    });
  }
});
