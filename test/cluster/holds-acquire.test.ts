/**
 * The requests of KAHUNA.HOLD ACQUIRE to the metadata group and the partitions, their order, and the result if one
 * refuses.
 */
import { strict as assert } from 'node:assert';
import { silentLogger } from '../../src/base/log.ts';
import { Holds } from '../../src/cluster/holds.ts';
import { type Reply, ReplyError } from '../../src/resp/reply.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

/**
 * The metadata group answers with `answer` (id, timestamp, revision, floor, end of the lease, passed), partition 1 with
 * the timestamp from which on it keeps all versions.
 */
class Cluster {
  readonly asked: string[] = [];
  answer: readonly number[] = [];
  keptFrom = 0;
  latest = 0;
  retentionMs = 1_000;
  /** Called when a partition receives the list of holds. */
  told = (): void => undefined;
  readonly holds = new Holds({
    clock: new VirtualTime(),
    log: silentLogger,
    topology: { groups: [1] },
    retentionMs: () => this.retentionMs,
    calls: {
      newDeadlineMs: () => 0,
      call: (group, { name }, args): Promise<Reply> => {
        this.asked.push(`${group} ${name} ${args.map(String).join(' ')}`);
        if (group !== 0) this.told();
        return Promise.resolve(group === 0 ? this.answer : this.keptFrom);
      },
      latestTimestamp: () => {
        this.asked.push('latest');
        return Promise.resolve(this.latest);
      },
      pass: (at) => {
        this.asked.push(`pass ${at}`);
        return Promise.resolve();
      },
    },
    replicas: new Map(),
    reader: undefined as never,
  });
}

const refusal = (text: RegExp) => (error: unknown) => error instanceof ReplyError && text.test(error.reply.text);

describe('acquiring a hold', () => {
  it('of the present holds a timestamp at which every partition kept everything already', async () => {
    const cluster = new Cluster();
    cluster.latest = 70;
    cluster.answer = [55, 70, 55, 70];
    cluster.keptFrom = 70;
    cluster.told = () => {
      cluster.latest = 80;
    };
    assert.deepEqual(await cluster.holds.acquire('me', { at: 0, leaseMs: 1_000 }), { id: 55, at: 80 });
    const told = ['latest', '0 %HOLD-ACQUIRE me 70 1000', '1 %HOLD 55 70 1000'];
    assert.deepEqual(cluster.asked, [...told, 'latest', '0 %HOLD-MOVE 55 80', 'pass 80']);
  });

  it('of the present begins where history does', async () => {
    const cluster = new Cluster();
    cluster.latest = 70;
    cluster.answer = [55, 70, 55, 70];
    cluster.keptFrom = 90;
    assert.deepEqual(await cluster.holds.acquire('me', { at: 0, leaseMs: 1_000 }), { id: 55, at: 90 });
  });

  it('of the past is given up if some partition keeps only what is later', async () => {
    const cluster = new Cluster();
    cluster.answer = [55, 40, 55, 40, 900];
    cluster.keptFrom = 41;
    await assert.rejects(cluster.holds.acquire('me', { at: 40, leaseMs: 1_000 }), refusal(/HISTORYGONE 40 /));
    assert.equal(cluster.asked.at(-1), '0 %HOLD-RELEASE 55 900', 'unless somebody has acquired it too since');
  });

  it('of the past is given up if only holds keep history, and it began later in the metadata group', async () => {
    const cluster = new Cluster();
    // An earlier hold began at that timestamp: the partition, whose time was behind, answers that it keeps all
    // requested versions.
    cluster.answer = [55, 40, 55, 40, 900, 41];
    cluster.keptFrom = 40;
    assert.deepEqual(await cluster.holds.acquire('me', { at: 40, leaseMs: 1_000 }), { id: 55, at: 40 });
    cluster.retentionMs = 0;
    await assert.rejects(cluster.holds.acquire('me', { at: 40, leaseMs: 1_000 }), refusal(/HISTORYGONE 40 .* 41;/));
  });

  it('does not take away a hold that was there before', async () => {
    const cluster = new Cluster();
    // The id of a hold is the revision of the list that first contained it.
    cluster.answer = [31, 40, 55, 40];
    cluster.keptFrom = 41;
    await assert.rejects(cluster.holds.acquire('me', { at: 40, leaseMs: 1_000 }), refusal(/HISTORYGONE/));
    assert.ok(!cluster.asked.some((one) => one.includes('RELEASE')));
  });
});
