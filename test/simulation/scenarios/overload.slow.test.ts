/** Whole clusters whose clients send more than the leader can do. */
import { strict as assert } from 'node:assert';
import type { SimMachine } from '../../doubles/sim-platform.ts';
import { TEST_SEED } from '../../support/seed.ts';
import { SimClient } from '../client.ts';
import { FLOOD_SERVED } from '../faults/flood.ts';
import { runSeed } from '../run.ts';
import { ScriptedCluster } from '../scripted-cluster.ts';
import { SIZES } from '../sizes.ts';
import type { Outcome } from '../workloads/stage.ts';

const GROUP = 1;
const COMMAND_TIMEOUT_MS = 2_000;
/** The leader's time for a request. */
const COST_MS = 0.4;

describe('a flood', () => {
  let cluster: ScriptedCluster;
  let leader: SimMachine;
  let entry: SimMachine;

  /** Work takes no simulated time, so the leader's process is stopped for the cost of the requests that it has taken. */
  async function start(): Promise<void> {
    cluster = await ScriptedCluster.start({ partitions: 1, commandTimeoutMs: COMMAND_TIMEOUT_MS });
    await cluster.pass(6_000);
    const { machine, others, replica } = cluster.rolesOf(GROUP);
    [leader, entry] = [machine, others[0]];
    const { scheduler } = cluster.world;
    const submit = replica.requests.submit.bind(replica.requests);
    let owedMs = 0;
    replica.requests.submit = (job) => {
      owedMs += COST_MS;
      submit(job);
    };
    const pay = (): void => {
      if (owedMs === 0) leader.boot.resume();
      else leader.boot.pause();
      scheduler.after(owedMs || 1, pay);
      owedMs = 0;
    };
    pay();
  }

  /** Each client repeats its pipeline while `goesOn` is true. Returns the outcomes of the clients that have ended. */
  function flood(connections: number, depth: number, goesOn = () => false): Outcome[][] {
    const ended: Outcome[][] = [];
    const requests = Array.from({ length: depth }, () => ['INCR', 'count']);
    const send = async (client: SimClient): Promise<void> => {
      const outcomes: Outcome[] = [];
      do outcomes.push(...(await client.pipeline(requests)));
      while (goesOn());
      ended.push(outcomes);
    };
    for (let i = 0; i < connections; i++) void send(new SimClient(cluster.world, `flood${i}`, entry.name));
    return ended;
  }

  it('causes no error and no election, and delays no lock for long', async () => {
    await start();
    const { leaderCount } = cluster.world.ghost;
    const lock = (...words: string[]): Promise<unknown> =>
      cluster.answerTo(cluster.send(entry, ['KAHUNA.LOCK', ...words, 'me', 'PX', '1000']), 200);
    await lock('ACQUIRE', 'held');
    const ended = flood(20, 400);
    for (let i = 0; ended.length < 20; i++) {
      await cluster.pass(100);
      assert.equal(await lock('EXTEND', 'held'), 1);
      assert.equal(await lock('ACQUIRE', `new${i}`), 1);
    }
    assert.equal(
      ended.flat().find(({ kind }) => kind !== 'ok'),
      undefined,
    );
    assert.equal(await cluster.call(entry, 'GET', 'count'), '8000');
    assert.equal(cluster.world.ghost.leaderCount, leaderCount);
  });

  it('makes the background work of the other nodes pause, until it has ended', async () => {
    await start();
    const { scheduler } = cluster.world;
    const other = cluster.rolesOf(GROUP).others[1];
    const durationOf = async (...request: string[]): Promise<number> => {
      const fromMs = scheduler.nowMs;
      await cluster.mustCall(other, ...request);
      return scheduler.nowMs - fromMs;
    };
    const [, , , at] = (await cluster.mustCall(
      other,
      'KAHUNA.HOLD',
      'ACQUIRE',
      'test',
      0,
      'PX',
      '600000',
    )) as unknown[];
    // Both are reads that wait in the same queues, and they alternate because those queues vary.
    const slowdown = async (): Promise<number> => {
      let [backgroundMs, foregroundMs] = [0, 0];
      for (let i = 0; i < 5; i++) {
        backgroundMs += await durationOf('KAHUNA.BACKUP', 'PAGE', String(at), '0');
        foregroundMs += await durationOf('GET', 'count');
      }
      return backgroundMs / foregroundMs;
    };
    assert.ok(Array.isArray(await cluster.mustCall(other, 'KAHUNA.BACKUP', 'PAGE', String(at), '0')));
    let isMeasuring = true;
    const ended = flood(20, 300, () => isMeasuring);
    await cluster.pass(500);
    const meanwhile = await slowdown();
    isMeasuring = false;
    assert.ok(meanwhile > 2.5, `${meanwhile}`);
    await cluster.until('the flood has ended', () => ended.length === 20);
    await cluster.pass(1_500);
    const afterwards = await slowdown();
    assert.ok(afterwards < 2.5, `${afterwards}`);
  });

  it('is not taken for the cause of slow syncs', async () => {
    cluster = await ScriptedCluster.start({ partitions: 1 });
    [entry] = cluster.rolesOf(GROUP).others;
    for (const machine of cluster.world.machines) machine.extraSyncMs = 80;
    const ended = flood(4, 2_000);
    await cluster.until('the flood has ended', () => ended.length === 4);
    const { targetMs, weight } = cluster.world.running(entry).server.context.admission.limit;
    assert.ok(targetMs >= 120 && weight > 256, `${targetMs} ms, ${weight}`);
  });

  it('breaks no rule of a workload', async () => {
    const changes = { faults: ['flood'], plan: [{ atMs: 1_000, fault: 'flood', seed: TEST_SEED }], faultTimeMs: 3_000 };
    const report = await runSeed(TEST_SEED, { adjust: (drawn) => ({ ...drawn, ...SIZES['quiet'], ...changes }) });
    assert.deepEqual(report.violations, []);
    assert.equal(report.marks.get(FLOOD_SERVED), 1);
  });
});
