/**
 * A thread that watches the seeds reports one that never ends. The test uses a process of its own, which is killed by
 * that.
 */
import { strict as assert } from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';

const programOf = (limits: string): string => `
  import { watchSeeds } from ${JSON.stringify(new URL('watch.ts', import.meta.url).href)};
  watchSeeds(${limits})(4711);
  for (;;);`;

/** Time limit, in case nothing ends the process. */
const GRACE_MS = 60_000;

describe('a seed that never ends', function () {
  this.timeout(600_000);

  for (const [limits, reason] of [
    ['50', 'nothing else ran'],
    [`${10 * GRACE_MS}, 1`, 'it takes more than'],
  ]) {
    it(`is reported when ${reason} …, with the command that replays it`, async () => {
      const argv = ['--input-type=module', '--eval', programOf(limits)];
      const child = spawn(process.execPath, argv, { timeout: GRACE_MS });
      let told = '';
      child.stdout.on('data', (chunk: Buffer) => {
        told += chunk.toString();
      });
      const [, signal] = (await once(child, 'close')) as [number | null, NodeJS.Signals | null];
      assert.equal(signal, 'SIGKILL');
      assert.match(told, /^seed 4711 does not end: .*\nreplay: npm run simulate -- --seed 4711 --trace\n$/);
      assert.ok(told.includes(reason), told);
    });
  }
});
