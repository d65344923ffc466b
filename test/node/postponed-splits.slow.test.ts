/** Automatic splits and the keys that requests use together, in complete nodes and virtual time. */
import { strict as assert } from 'node:assert';
import { tagOfSlot } from '../../src/base/slots.ts';
import { ErrorReply } from '../../src/resp/reply.ts';
import { LEFT, RIGHT, Scene, THREE } from './scene.ts';

const [A, B] = [`app:${LEFT}`, `app:${RIGHT}`];
const keyIn = (slot: number): string => `app:{${tagOfSlot(slot)}}`;
/** A single request keeps its keys together for 15 seconds. */
const VALUES = { partitions: 1, 'balance-interval': 500, 'split-size': 0, 'split-load': 0 };

describe('an automatic split', () => {
  let scene: Scene;
  const pass = (ms: number) => scene.cluster.time.pass(ms);
  const partitions = () => scene.nodes.get('n1').cluster.partitions();
  const untilSplit = (ms = 5_000) => scene.cluster.time.until(() => partitions().length > 1, ms);
  const postponedAt = (name: string) => scene.nodes.get(name).cluster.rebalancing.balancePlan().postponed;
  const prefixesAt = (name: string) => postponedAt(name).flatMap(({ prefixes }) => prefixes);

  async function run(...lines: readonly string[]): Promise<void> {
    for (const line of lines) {
      const reply = await scene.client.call(...line.split(' '));
      assert.ok(!(reply instanceof ErrorReply), JSON.stringify(reply));
    }
  }

  async function start(members = ['n1'], values = {}): Promise<void> {
    scene = await Scene.start({ members, values: { ...VALUES, ...values } });
    for (let i = 0; i < 40; i++) await run(`SET data:{${tagOfSlot(200 + 400 * i)}} ${'x'.repeat(2_000)}`);
  }

  async function makeDue(bytes = 70_000): Promise<void> {
    await run(`CONFIG SET split-size ${bytes}`);
    await pass(4_000);
  }

  afterEach(() => scene.close());

  for (const [what, lines] of Object.entries({
    MSET: [`MSET ${A} 1 ${B} 2`],
    MGET: [`MGET ${A} ${B}`],
    'a script that only declares them': [`EVAL return(1) 2 ${A} ${B}`],
    'a script that computes one': [`EVAL return(redis.call('GET',ARGV[1])) 1 ${A} ${B}`],
    'a pop that its first key serves': [`RPUSH ${A} 1`, `BLPOP ${A} ${B} 0`],
    MULTI: ['MULTI', `INCR ${A}`, `INCR ${B}`, 'EXEC'],
    'a read of the history': ['MULTI', `KAHUNA.HISTORY ${A}`, `INCR ${B}`, 'EXEC'],
    'two new locks': ['MULTI', ...[A, B].map((key) => `KAHUNA.LOCK ACQUIRE ${key} me PX 100`), 'EXEC'],
    'KAHUNA.ONCE and its id': [`KAHUNA.ONCE ${B} INCR ${A}`],
    'a KAHUNA.TX that only reads': ['KAHUNA.TX BEGIN', `GET ${A}`, `GET ${B}`, 'KAHUNA.TX COMMIT'],
    WATCH: [`WATCH ${A}`, 'MULTI', `INCR ${B}`, 'EXEC'],
    'KAHUNA.TX': ['KAHUNA.TX BEGIN', `GET ${A}`, `INCR ${B}`, 'KAHUNA.TX COMMIT'],
    'a pessimistic KAHUNA.TX': ['KAHUNA.TX BEGIN PESSIMISTIC', `GET ${A}`, `INCR ${B}`, 'KAHUNA.TX COMMIT'],
  })) {
    it(`waits for the keys of ${what}, but not long for a single request`, async () => {
      await start();
      await run(...lines);
      await makeDue();
      assert.deepEqual([partitions().length, prefixesAt('n1')], [1, ['app:']]);
      await untilSplit(20_000);
      assert.deepEqual(postponedAt('n1'), []);
    });
  }

  it('does not wait for hash tags, listings, locks or expiry', async () => {
    await start();
    for (const key of [A, B]) {
      await run(`MSET ${key}1 1 ${key}2 2`, `SET ${key} 1 NX PX 100`, `KAHUNA.LOCK ACQUIRE ${key}l me PX 1000`);
      await run('KAHUNA.TX BEGIN', `INCR ${key}1`, `INCR ${key}2`, 'KAHUNA.TX COMMIT');
    }
    await run('KEYS *', 'SCAN 0 COUNT 100 TYPE string', 'DBSIZE', 'RANDOMKEY', 'KAHUNA.LOCK LIST 0');
    await makeDue();
    assert.equal(partitions().length, 2);
  });

  it('does not wait for the records that KAHUNA.FORGET deletes', async () => {
    await start();
    await run(`KAHUNA.ONCE ${A} INCR ${A}`, `KAHUNA.ONCE ${B} INCR ${B}`, 'KAHUNA.FORGET ALL');
    await makeDue();
    assert.equal(partitions().length, 2);
  });

  for (const [what, clientCount] of Object.entries({ batch: 20, pipeline: 1 })) {
    it(`does not wait for cross-partition requests that merely share a ${what}`, async () => {
      await start(['n1'], { partitions: 2 });
      const clients = [];
      while (clients.length < clientCount) clients.push(await scene.cluster.client('n1'));
      for (let i = 0; i < 20; i++) clients[i % clientCount].send('MSET', keyIn(i % 2 ? i : 8_000 + i), '1', B, '2');
      await scene.cluster.time.until(() => clients.flatMap(({ replies }) => replies).length === 20);
      await makeDue(35_000);
      assert.deepEqual([partitions().length, prefixesAt('n1')], [4, []]);
    });
  }

  it('takes another slot if that separates nothing', async () => {
    await start();
    await run(`MGET ${A} ${keyIn(10_000)}`);
    await makeDue();
    assert.equal(partitions()[1].firstSlot, 10_001);
  });

  it('respects the keys that a cross-partition transaction has in one partition', async () => {
    await start(['n1'], { partitions: 2 });
    await run('MULTI', `INCR ${A}`, `INCR ${keyIn(8_000)}`, `INCR ${B}`, 'EXEC');
    await makeDue(35_000);
    assert.deepEqual([partitions().length, partitions()[0].lastSlot], [3, 8_191]);
  });

  it('does not miss one transaction in a flood of independent writes', async () => {
    await start();
    const flood = await scene.cluster.client('n1');
    for (let i = 0; i < 4_000; i++) flood.send(...(i === 1_234 ? ['MSET', A, '1', B, '2'] : ['SET', `k${i}`, 'v']));
    await scene.cluster.time.until(() => flood.replies.length === 4_000);
    await makeDue();
    assert.deepEqual([partitions().length, prefixesAt('n1')], [1, ['app:']]);
  });

  it('waits for an idle application after a restart of all nodes and a change of leader', async () => {
    await start(THREE);
    for (let i = 0; i < 6; i++) {
      await run(`MGET ${A} ${B}`);
      await pass(1_000);
    }
    for (const name of THREE) await scene.stop(name);
    await scene.startAll();
    await pass(40_000);
    await run('KAHUNA.CLUSTER TRANSFER 1 n2', 'KAHUNA.CLUSTER BALANCE UNPIN');
    await makeDue();
    assert.deepEqual([partitions().length, ...THREE.flatMap(prefixesAt)], [1, 'app:', 'app:', 'app:']);
    await untilSplit(120_000);
  });

  it('separates the keys, after warnings, when the partition outgrows the disk of a follower', async () => {
    const MB = 1024 * 1024;
    scene = new Scene({ members: THREE, values: VALUES });
    for (const name of THREE) scene.cluster.machine(name).disk.capacityBytes = (name === 'n3' ? 50 : 500) * MB;
    await scene.startAll();
    await pass(5_000);
    let count = 0;
    const growTo = async (megabytes: number): Promise<void> => {
      for (; count < megabytes; count++) await run(`SET k${count} ${'x'.repeat(MB)}`, `MGET ${A} ${B}`);
      await makeDue(5 * MB);
    };
    const warnings = () => scene.cluster.events.filter((line) => / warn .*related keys/.test(line)).length;
    await growTo(8);
    assert.deepEqual([partitions().length, warnings(), postponedAt('n2')[0].bytesMax], [1, 1, 20 * MB]);
    await growTo(17);
    assert.deepEqual([partitions().length, warnings()], [1, 2]);
    await growTo(21);
    assert.equal(partitions().length, 2);
  });
});
