/** Each test program that package.json names explains itself, and refuses a wrong argument in one line. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { PROJECT_FOLDER } from '../../compat/harness/kahuna.ts';
import { bundleTemporarily } from '../../tools/launcher.js';
import { readProjectFile } from '../tidy/tree.ts';

const { scripts } = JSON.parse(readProjectFile('package.json')) as { readonly scripts: Record<string, string> };
const programs = new Map(
  Object.entries(scripts).flatMap(([name, command]) => {
    const [, path] = / (\S+\.ts)$/.exec(command) ?? [];
    return path === undefined ? [] : [[name, join(PROJECT_FOLDER, path)] as const];
  }),
);

let bundled: (file: string) => string;

function run(name: string, ...args: readonly string[]) {
  const argv = [bundled(programs.get(name) as string), ...args];
  return spawnSync(process.execPath, argv, { cwd: PROJECT_FOLDER, encoding: 'utf8', timeout: 100_000 });
}

function assertRefused(name: string, ...args: readonly string[]): void {
  const { status, stdout, stderr } = run(name, ...args);
  assert.deepEqual([status, stdout], [64, ''], stderr);
  assert.match(stderr, /^error: .*--help\)\n$/);
}

describe('the command line', () => {
  before(async () => {
    bundled = await bundleTemporarily([...programs.values()]);
  });

  for (const name of programs.keys()) {
    it(`of npm run ${name} has --help, and refuses an unknown option`, () => {
      const { status, stdout, stderr } = run(name, '--help');
      assert.equal(status, 0, stderr);
      assert.match(stdout, /^usage: /);
      assertRefused(name, '--no-such-option');
    });
  }

  it('refuses invalid values', () => {
    assertRefused('simulate', '--seed', 'seven');
    assertRefused('simulate', '--with', '{');
    assertRefused('raft:simulate', '--count');
    assertRefused('compat', '--only', 'no-such-step');
    assertRefused('soak', '--minutes=-1');
  });
});
