/** A very large request causes no election. Evaluations take no time here, so the scenarios pause nodes instead. */
import { strict as assert } from 'node:assert';
import { PATIENCE_MS } from '../../../src/cluster/members/long-steps.ts';
import { Engine } from '../../../src/partition/replica/engine.ts';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { method } from '../planted/patch.ts';
import type { ScriptedCluster } from '../scripted-cluster.ts';
import type { Request } from '../workloads/stage.ts';
import { mustHold, testScenario } from './scenario.ts';

const MB = 1024 * 1024;
/** The sizes follow the election timeout, so a short one keeps the requests small. */
const TIMEOUT_MS = 50;
const profile = {
  electionTimeoutMs: TIMEOUT_MS,
  heartbeatMs: 5,
  latencyMs: { min: 0.1, max: 0.2 },
  diskMs: { min: 0.1, max: 0.2 },
};
const LARGE = ['EXISTS', 'k'.repeat(MB)];
const TOO_LARGE = ['DEL', 'k'.repeat(13 * MB)];
const IMPATIENT = {
  name: 'warnings are ignored',
  plant: () => method(Engine.prototype, 'bePatient', () => () => undefined),
};

/** True if the leader keeps its term while these machines are blocked. */
async function survives(cluster: ScriptedCluster, blocked: readonly SimMachine[]): Promise<boolean> {
  const { replica } = cluster.rolesOf(1);
  const { term } = replica;
  for (const { boot } of blocked) boot.pause();
  await cluster.pass(2.5 * TIMEOUT_MS);
  for (const { boot } of blocked) boot.resume();
  await cluster.pass(TIMEOUT_MS);
  return replica.term === term && replica.role === 'leader';
}

describe('a very large request', () => {
  for (const who of ['the leader', 'all followers']) {
    testScenario({
      rule: `may block ${who} of a busy or an idle group`,
      reveals: [IMPATIENT],
      profile,
      async play(cluster) {
        const { machine, others } = cluster.rolesOf(1);
        assert.equal(await cluster.call(others[0], ...LARGE), 0);
        for (const idleMs of [0, 10 * TIMEOUT_MS]) {
          await cluster.pass(idleMs);
          mustHold(await survives(cluster, who === 'the leader' ? [machine] : others), 'the leader has lost its term');
        }
      },
    });
  }

  testScenario({
    rule: 'may be an EXEC of small commands',
    reveals: [IMPATIENT],
    profile,
    async play(cluster) {
      const { machine } = cluster.rolesOf(1);
      await cluster.answerTo(
        cluster.send(machine, ['MULTI'], ...Array(100).fill(['DEL', 'k'.repeat(10_000)]), ['EXEC']),
      );
      mustHold(await survives(cluster, [machine]), 'the leader has lost its term');
    },
  });

  testScenario({
    rule: 'delays elections only for a while',
    reveals: [],
    profile,
    async play(cluster) {
      const { machine } = cluster.rolesOf(1);
      await cluster.call(machine, ...LARGE);
      await cluster.pass(PATIENCE_MS);
      assert.ok(!(await survives(cluster, [cluster.rolesOf(1).machine])));
    },
  });

  testScenario({
    rule: 'is refused if it would block a node for too long, also in MULTI, KAHUNA.ONCE and scripts',
    reveals: [],
    profile,
    async play(cluster) {
      const ask = (...requests: readonly Request[]) =>
        cluster.answerTo(cluster.send(cluster.world.machines[0], ...requests));
      for (const wrapper of [[], ['KAHUNA.ONCE', 'id'], ['EVAL', 'return redis.call(unpack(ARGV))', 0]])
        assert.match(String(await ask([...wrapper, ...TOO_LARGE])), /^ERR request too large/);
      assert.equal(await ask(['MULTI'], TOO_LARGE, ['EXEC']), 'failed');
    },
  });

  testScenario({
    rule: 'is served by a single node',
    reveals: [],
    profile: { ...profile, nodeCount: 1, replicationFactor: 1 },
    play: async (cluster) => assert.equal(await cluster.call(cluster.world.machines[0], ...TOO_LARGE), 0),
  });
});
