/** Runs an embedded server and cluster under Jest and Vitest, with fake timers, and the first example of the guide. */
import assert from 'node:assert/strict';
import { npmInstall, run, writeFiles } from './project.ts';
import { readRecipes } from './recipes.ts';

const RUNNERS = ['jest@30.5.2', 'vitest@5.1.2'];

/** `runner` is the object that controls the timers. */
function testsFor(runner: string): string {
  return `
test('starts and closes under fake timers', async () => {
  ${runner}.useFakeTimers();
  const starting = Promise.all([startServer(), startCluster({ nodes: 1 })]);
  ${runner}.advanceTimersByTime(3600000);
  const [server, cluster] = await starting;
  await cluster.nodes[0].restart();
  await Promise.all([server.close(), cluster.close()]);
  ${runner}.useRealTimers();
}, 120000);

test('takes a lock', async () => {
  const server = await startServer();
  const redis = new Redis(server.url);
  expect(await new Kahuna(redis).withLock('invoices', (lock) => lock.token)).toBe(1);
  await redis.quit();
  await server.close();
  await expect(startServer({ maxmemory: 'much' })).rejects.toThrow('maxmemory');
}, 120000);
`;
}

export async function checkTestRunners(folder: string, tarball: string): Promise<void> {
  const imports = { kahuna: 'startCluster, startServer', 'kahuna/client': 'Kahuna', ioredis: 'Redis' };
  const required = Object.entries(imports).map(([from, names]) => `const { ${names} } = require('${from}');`);
  const imported = Object.entries({ ...imports, vitest: 'expect, test, vi' }).map(
    ([from, names]) => `import { ${names} } from '${from}';`,
  );
  writeFiles(folder, {
    'package.json': { private: true },
    'jest.test.js': [...required, testsFor('jest')].join('\n'),
    'vitest.test.mjs': [...imported, testsFor('vi')].join('\n'),
    'guide.test.ts': readRecipes()[0]
      .lines.join('\n')
      .replace('node:test', 'vitest')
      .replace('t.after', 't.onTestFinished'),
  });
  await npmInstall(folder, tarball, ...RUNNERS);
  const jest = await run(folder, 'node_modules/.bin/jest', '--json', '--detectOpenHandles', 'jest.test.js');
  const { numPassedTests, openHandles } = JSON.parse(jest);
  assert.deepEqual({ numPassedTests, openHandles }, { numPassedTests: 2, openHandles: [] });
  const vitest = ['run', '--no-color', '--testTimeout=120000', 'vitest.test.mjs', 'guide.test.ts'];
  assert.match(await run(folder, 'node_modules/.bin/vitest', ...vitest), /3 passed/);
}
