import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { objectionTo } from '../../src/bin/supported.ts';
import { Processes } from './processes.ts';

describe('supported systems', () => {
  it('are Linux and macOS with the versions of Node.js that package.json names', () => {
    const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
    const all = Array.from({ length: 30 * 40 }, (_, i) => `${Math.floor(i / 40)}.${i % 40}.0`);
    for (const system of ['linux', 'darwin']) {
      const isAccepted = (i: number): boolean => objectionTo(system, all[i] ?? '0') === null;
      const lowest = all.filter((_, i) => isAccepted(i) && !isAccepted(i - 1));
      assert.equal(lowest.map((version) => `>=${version}`).join(' || '), engines.node);
      assert.equal(objectionTo(system, '100.0.0'), null);
    }
    assert.match(objectionTo('win32', '26.1.0') ?? '', /^Windows is not supported: .*WSL/);
    assert.match(objectionTo('freebsd', '26.1.0') ?? '', /^freebsd is not supported/);
  });

  describe('are checked by each program', () => {
    const processes = new Processes();
    const posingAs = (value: string): string =>
      `Object.defineProperty(process.versions, 'node', { value: '${value}' });`;
    const version = posingAs('24.11.0');
    /** As on a system for which LevelDB is not built. */
    const broken = `${version} process.dlopen = () => { throw new Error('an obscure failure'); };`;

    for (const name of ['kahuna-server', 'kahuna-cli', 'kahuna-cluster']) {
      it(`${name} refuses another one in one line, before it loads anything, unless it is told to run`, async () => {
        const refused = processes.start(name, ['--help'], { preload: broken, env: { KAHUNA_ALLOW_UNSUPPORTED: '' } });
        const told = processes.start(name, ['--help'], { preload: version, env: { KAHUNA_ALLOW_UNSUPPORTED: 'yes' } });
        assert.deepEqual([await refused.ended(), await told.ended()], [64, 0]);
        assert.match(refused.log, new RegExp(`^${name}: Node.js 24.11.0 is not supported: .*_UNSUPPORTED=yes.*\n$`));
      });
    }

    it('the server runs on a version that is newer than the tested ones, with one warning @slow', async () => {
      const env = { KAHUNA_ALLOW_UNSUPPORTED: '' };
      const untested = processes.server([], { preload: posingAs('99.0.0'), env });
      const tested = processes.start('kahuna-cli', ['--version'], { preload: posingAs('26.1.0'), env });
      await untested.logged(/"ready"/);
      assert.equal(untested.log.match(/^kahuna-server: warning: Node.js 99.0.0 is newer than the tested/gm)?.length, 1);
      assert.equal(await tested.ended(), 0);
      assert.doesNotMatch(tested.log, /warning/);
    });

    it('the server does not take the override for an unknown setting', async () => {
      await processes.server([], { preload: version, env: { KAHUNA_ALLOW_UNSUPPORTED: 'yes' } }).logged(/"ready"/);
    });
  });
});
