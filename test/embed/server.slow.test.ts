/** `startServer`, with real processes. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { waitFor } from '../../compat/harness/wait.ts';
import { startServer } from '../../src/embed/index.ts';
import { ask, isAlive, startHost, useFolder } from './host.ts';

describe('startServer', () => {
  const folder = useFolder();

  it('takes any setting, ignores those of the environment, and keeps the data in a given directory', async () => {
    const dir = join(folder(), 'data');
    process.env['KAHUNA_MAXCLIENTS'] = '77';
    const starting = startServer({ dir, requirepass: '--p@ss wörd/', 'latency-tracking': false, timeout: 90 });
    delete process.env['KAHUNA_MAXCLIENTS'];
    const first = await starting;
    try {
      const settings = { 'latency-tracking': 'no', timeout: '90', bind: '127.0.0.1' };
      for (const [name, value] of Object.entries(settings)) {
        assert.deepEqual(await ask(first.url, 'CONFIG', 'GET', name), [name, value]);
      }
      assert.notDeepEqual(await ask(first.url, 'CONFIG', 'GET', 'maxclients'), ['maxclients', '77']);
      await ask(first.url, 'SET', 'kept', 'yes');
    } finally {
      await first.close();
    }
    assert.equal(await first.ended, null);
    const second = await startServer({ dir, loglevel: 'nothing' });
    assert.equal(await ask(second.url, 'GET', 'kept').finally(second.close), 'yes');
    assert.deepEqual(readdirSync(folder()), ['data']);
  });

  it('rejects with the reason if the server cannot start, and leaves no file', async () => {
    await assert.rejects(startServer({ maxmemory: 'much' }), {
      code: 'NODE_ENDED',
      message: /exit code 64.*\n.*maxmemory: argument must be a memory value/,
    });
    await assert.rejects(startServer({ bind: [] as never }), /bind: a setting must be a string/);
    await assert.rejects(startServer(6379 as never), /settings must be an object/);
    await assert.rejects(startServer({ requirepass: '\0' }), TypeError);
    assert.deepEqual(readdirSync(folder()), []);
  });

  it('changes nothing in its host, needs none of its timers, and lets it outlive a failed server', async () => {
    const host = startHost(`
      import assert from 'node:assert/strict';
      import { syncBuiltinESMExports } from 'node:module';
      import timers from 'node:timers';
      import promises from 'node:timers/promises';
      import { cachedDataVersionTag } from 'node:v8';
      for (const name of ['setTimeout', 'setInterval', 'setImmediate']) {
        globalThis[name] = timers[name] = promises[name] = () => assert.fail(name);
      }
      syncBuiltinESMExports();
      const state = () => [process.eventNames(), process.title, cachedDataVersionTag(), Object.keys(globalThis)];
      const handles = () => process.getActiveResourcesInfo().filter((name) => /Process|Pipe|TCP|Timeout/.test(name));
      const [before, handlesBefore] = [state(), handles()];
      const [one, other] = await Promise.all([startServer(), startServer()]);
      assert.deepEqual(state(), before);
      assert.notEqual(one.port, other.port);
      process.kill(one.pid, 'SIGKILL');
      assert.match((await one.ended).message, /^the server was ended by SIGKILL; the end of its log:/);
      assert.equal(one.pid, undefined);
      const { pid } = other;
      await Promise.all([one.close(), other.close(), other.close()]);
      assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' });
      assert.deepEqual(handles(), handlesBefore);
      process.exitCode = 42;`);
    const [out, err, [code]] = await Promise.all([text(host.stdout), text(host.stderr), once(host, 'close')]);
    assert.deepEqual({ out, err, code }, { out: '', err: '', code: 42 });
    assert.deepEqual(readdirSync(folder()), []);
  });

  it('ends, and removes its directory, when the host is killed', async () => {
    const host = startHost('console.log(String((await startServer()).pid));');
    const pid = Number(await once(host.stdout, 'data').finally(() => host.kill('SIGKILL')));
    try {
      await waitFor({ what: 'the end of the server', timeoutMs: 60_000 }, () => !isAlive(pid));
      assert.deepEqual(readdirSync(folder()), []);
    } finally {
      if (isAlive(pid)) process.kill(pid, 'SIGKILL');
    }
  });
});
