/** V8 reports a flag that it does not know only on standard error, and each version of Node.js has other flags. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { kahunaServer } from '../../compat/harness/kahuna.ts';
import { READY_AS_IN_REDIS } from '../../src/node/logging/ready-line.ts';
import { useFolder } from '../embed/host.ts';

describe('the V8 flags of the heap', () => {
  const folder = useFolder();

  it('are known to this version of Node.js', async () => {
    const args = [kahunaServer(), '--port', '0', '--bind', '127.0.0.1', '--dir', folder()];
    const running = promisify(execFile)(process.execPath, args, { timeout: 60_000, killSignal: 'SIGKILL' });
    const { child } = running;
    let log = '';
    child.stdout.on('data', (text) => {
      log += text;
      if (log.includes(READY_AS_IN_REDIS) && !child.killed) child.kill();
    });
    assert.equal((await running).stderr, '');
  });
});
