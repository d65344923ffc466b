/**
 * Objects of ended requests, connections, leaderships and processes must go away. So a cluster at rest has as many live
 * objects after 2n operations and faults as after n.
 */
import { strict as assert } from 'node:assert';
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { argumentsFor } from '../../tools/launcher.js';
import type { Residue } from './residue.ts';

const PROGRAM = fileURLToPath(new URL('residue.ts', import.meta.url));
/** The leader of each group may keep the last job that it has checked, with its session. */
const KEPT_BY_LEADERS = ['Job', 'Session', 'WriteMark', 'ReplySlot', 'TransactionView'];

describe('a long simulated run', function () {
  this.timeout(600_000);

  it('leaves no more objects behind than one of half its length', async () => {
    const { stdout } = await promisify(execFile)(process.execPath, await argumentsFor(PROGRAM));
    const [shorter, longer] = JSON.parse(stdout) as Residue[];
    assert.deepEqual([...shorter.violations, ...longer.violations], []);
    const slackOf = (kind: string): number => (KEPT_BY_LEADERS.includes(kind) ? shorter.groups : 0);
    const grown = Object.entries(longer.counts).filter(([kind, count]) => count > shorter.counts[kind] + slackOf(kind));
    assert.deepEqual(grown, [], `the shorter run has left ${JSON.stringify(shorter.counts)}`);
  });
});
