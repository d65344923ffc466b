import assert from 'node:assert/strict';
import { checkVersions } from './checkers/versions.ts';
import { Actor } from './workload.ts';
import type { Stage } from './workloads/stage.ts';

describe('an actor that has loaded a library while a node was cut off', () => {
  it('may miss it only after its own node has closed the connection', async () => {
    const client = {
      isConnected: false,
      pipeline: async () => {
        client.isConnected = true;
        return [{ kind: 'ok', reply: null }];
      },
    };
    const random = { fork: () => ({ chance: () => false }) };
    const stage = { nowMs: 0, random, createClient: () => client, ended: () => stage.nowMs++ };
    const actor = new Actor(stage as unknown as Stage, 'actor');
    const loads = [{ ...(await actor.call('FUNCTION', 'LOAD')), version: 0, outcome: 'ok' as const, wasApart: true }];
    const miss = async () =>
      checkVersions({ loads, calls: [{ ...(await actor.call('FCALL')), version: null }], mayMiss: true });
    assert.equal((await miss()).length, 1);
    client.isConnected = false;
    assert.deepEqual(await miss(), []);
  });
});
