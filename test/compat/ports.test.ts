/** Test processes that run in parallel get different ports. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { freePorts } from '../../compat/harness/ports.ts';

describe('free ports', () => {
  it('are not given to another process, although no server listens on them yet', async () => {
    const own = await freePorts(3);
    // The other process searches from the same block, because the start depends on the process id.
    const program = `
      Object.defineProperty(process, 'pid', { value: ${Math.floor((own[0] - 17_000) / 100)} });
      const { freePorts } = await import(${JSON.stringify(new URL('../../compat/harness/ports.ts', import.meta.url))});
      console.log(JSON.stringify(await freePorts(120)));`;
    const argv = ['--input-type=module', '--eval', program];
    const others = JSON.parse(execFileSync(process.execPath, argv, { encoding: 'utf8' })) as number[];
    assert.equal(new Set([...own, ...others]).size, own.length + others.length);
  });
});
