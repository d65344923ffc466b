import assert from 'node:assert/strict';
import { freePorts } from '../../compat/harness/ports.ts';
import { chooseAdminPorts, VIEWER_RULES } from '../../src/bin/cluster-console.ts';
import { occupy, release } from '../../src/node/local-cluster.ts';
import { readProjectFile } from '../tidy/tree.ts';

describe('the console of kahuna-cluster', () => {
  const choose = (...ports: number[]) => chooseAdminPorts({ ports, adminPorts: null, directory: '', flags: [] });

  it('is 200 above the client port, and off where that port cannot be used', async () => {
    const [free = 0, taken = 0] = await freePorts(2);
    const server = await occupy(taken);
    assert.deepEqual(await choose(free - 200, taken - 200, 65_400).finally(() => release(server)), [free, 0, 0]);
    assert.deepEqual(await choose(free - 200, 65_400, 65_200), [free, 0, 0]);
  });

  it('gives its user the rules that the manual recommends', () => {
    const [, rules = ''] =
      /viewer on '>PASSWORD' (.+?)\n```/s.exec(readProjectFile('docs/operations/monitoring.md')) ?? [];
    assert.deepEqual(VIEWER_RULES, rules.replace(/['\\]/g, '').split(/\s+/));
  });
});
