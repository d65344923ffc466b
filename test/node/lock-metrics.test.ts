/** The metrics of locks and the event of an expired lease, on complete nodes. */
import { strict as assert } from 'node:assert';
import { renderMetrics } from '../../src/server/observe/metrics.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const R = `${RIGHT}r`;

describe('the metrics of locks', () => {
  let scene: Scene;
  beforeEach(async () => {
    scene = await Scene.start({ members: THREE, values: { 'notify-keyspace-events': 'Ex' } });
    await scene.lead('n2', 2);
  });
  afterEach(() => scene.close());

  const pass = (ms: number): Promise<void> => scene.cluster.time.pass(ms);

  /** The sum over all nodes. */
  function total(series: string): number {
    const lines = [...scene.nodes.values()].flatMap(({ server }) => renderMetrics(server.context).split('\n'));
    const found = lines.filter((line) => line.startsWith(`kahuna_lock_${series} `));
    assert.equal(found.length, scene.nodes.size, series);
    return found.reduce((sum, line) => sum + Number(line.split(' ')[1]), 0);
  }

  const countsOf = (kind: string): number[] =>
    ['acquisitions_total', 'refusals_total', 'expirations_total', 'hold_seconds_count'].map((name) =>
      total(`${name}{kind="${kind}"}`),
    );

  /** Returns a function that gives the events so far, as `database name`. */
  async function subscribe(): Promise<() => string[]> {
    const client = await scene.cluster.client('n3');
    await client.call('PSUBSCRIBE', '__keyevent@*__:lease_expired');
    await pass(500);
    const messages = (): string[][] => (client.replies as string[][]).filter(([type]) => type === 'pmessage');
    return () => messages().map(([, , channel, name]) => `${/\d+/.exec(channel)} ${name}`);
  }

  it('count holders, refusals, waits and holding times, but no renewals', async () => {
    const events = await subscribe();
    for (const owner of ['ann', 'ann', 'bob']) await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} ${owner} PX 9000`);
    await scene.ask(`KAHUNA.LOCK EXTEND ${R} ann PX 9000`);
    assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} bob PX 9000 WAIT 2000`), null);
    await scene.ask(`KAHUNA.LOCK RELEASE ${R} ann`);
    await pass(10_000);
    assert.deepEqual([countsOf('lock'), countsOf('key'), events()], [[1, 2, 0, 1], [0, 0, 0, 0], []]);
    for (const name of ['wait', 'hold']) {
      const upTo = (le: number): number => total(`${name}_seconds_bucket{kind="lock",le="${le}"}`);
      assert.deepEqual([upTo(1), upTo(3), Math.round(total(`${name}_seconds_sum{kind="lock"}`))], [0, 1, 2]);
    }
  });

  it('count what commits across partitions, and nothing of a fenced transaction', async () => {
    await scene.ask(`KAHUNA.LOCK MACQUIRE 2 ${R} ${LEFT}r ann PX 9000`);
    await scene.ask(`KAHUNA.LOCK MACQUIRE 2 ${R} ${LEFT}r bob PX 9000`);
    for (const words of ['MULTI', `KAHUNA.LOCK ACQUIRE ${R}2 ann PX 9000`, `KAHUNA.FENCE ${R} OWNER bob`, 'EXEC'])
      await scene.ask(words);
    await pass(500);
    assert.deepEqual([countsOf('lock'), total('fenced_total')], [[2, 1, 0, 0], 1]);
  });

  for (const [inClass, database] of [
    ['', 0],
    [' EPHEMERAL', 255],
  ] as const) {
    it(`report a lease when it expires, once, although nobody asks for the lock${inClass}`, async () => {
      const events = await subscribe();
      await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} ann PX 1000${inClass}`);
      await scene.ask(`KAHUNA.LOCK EXTEND ${R} ann PX 3000${inClass}`);
      await pass(2_500);
      assert.deepEqual(events(), []);
      await pass(1_000);
      assert.deepEqual(events(), [`${database} ${R}`]);
      await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} bob PX 9000${inClass}`);
      await pass(500);
      assert.deepEqual([countsOf('lock'), events().length], [[2, 0, 1, 1], 1]);
    });
  }

  it('report a lease that a waiter takes over, or that an earlier leader has granted', async () => {
    const events = await subscribe();
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} ann PX 1000`);
    assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${R} bob PX 3000 WAIT 2000`), 2);
    await scene.lead('n3', 2);
    await pass(4_000);
    await scene.ask(`KAHUNA.LOCK INFO ${R}`);
    await pass(500);
    assert.deepEqual([countsOf('lock'), events().length], [[2, 0, 2, 2], 2]);
    // No later token was granted.
    assert.equal(typeof (await scene.ask(`KAHUNA.FENCE ${R} 2`)), 'object');
  });

  it('report each holder of a large semaphore', async () => {
    const events = await subscribe();
    for (let i = 1; i <= 40; i++) await scene.ask(`KAHUNA.SEMAPHORE ACQUIRE ${R} o${i} PX ${5_000 + 100 * i} LIMIT 40`);
    for (let i = 1; i <= 5; i++) await scene.ask(`KAHUNA.SEMAPHORE RELEASE ${R} o${i}`);
    await pass(12_000);
    assert.deepEqual([countsOf('semaphore'), events().length], [[40, 0, 35, 40], 35]);
  });

  for (const lockKeys of ['', `${R}*`]) {
    it(`count the locks of libraries, and no other keys, if lock-keys is '${lockKeys}'`, async () => {
      await scene.client.call('CONFIG', 'SET', 'lock-keys', lockKeys);
      for (const owner of ['ann', 'bob']) await scene.ask(`SET ${R} ${owner} NX PX 9000`);
      await scene.ask(`PEXPIRE ${R} 9000`);
      await scene.ask(`SET ${RIGHT}data v PX 1000`);
      await scene.ask(`SET ${RIGHT}data v NX PX 1000`);
      await pass(2_000);
      await scene.ask(`DEL ${R}`);
      await scene.ask(`SET ${R} bob NX PX 1000`);
      await pass(5_000);
      assert.deepEqual(
        [countsOf('key'), countsOf('lock')],
        [
          [2, 1, 1, 2],
          [0, 0, 0, 0],
        ],
      );
      assert.equal(Math.round(total('hold_seconds_sum{kind="key"}')), 3);
    });
  }
});
