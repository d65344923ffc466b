/** Revisions, old versions and the slow log in cross-partition transactions. `a` and `b` are in different partitions. */
import { strict as assert } from 'node:assert';
import { Scene, THREE } from './scene.ts';

describe('a cross-partition transaction', () => {
  let scene: Scene;

  beforeEach(async () => {
    scene = await Scene.start({ members: THREE, values: { 'version-retention': 60_000 } });
    await scene.untilLogged('the cluster has a new version');
  });

  afterEach(() => scene.close());

  async function exec(...commands: readonly string[]) {
    for (const command of ['MULTI', ...commands]) await scene.ask(command);
    return scene.ask('EXEC');
  }
  const revisionOf = async (key: string) => (await scene.ask(`KAHUNA.GET ${key}`))[3];

  for (const first of ['INCR b', 'DBSIZE', 'FLUSHDB'])
    it(`returns the revision that it commits, after ${first}`, async () => {
      const [, a, b, read] = await exec(first, 'KAHUNA.SET a 1', 'KAHUNA.SET b 1', 'KAHUNA.GET a');
      assert.ok(a > 0);
      assert.deepEqual([b, read[3], await revisionOf('a'), await revisionOf('b')], [a, a, a, a]);
    });

  it('lets a script store its revision', async () => {
    await scene.ask(`EVAL return(redis.call('SET','b',string.format('%.0f',redis.call('KAHUNA.SET','a',1)))) 0`);
    assert.equal(Number(await scene.ask('GET b')), await revisionOf('a'));
  });

  it('reads old versions in EXEC, under the global lock and in KAHUNA.TX', async () => {
    const old = await scene.ask('KAHUNA.SET a old');
    await scene.ask('SET a new');
    for (const read of ['KAHUNA.HISTORY a', `KAHUNA.GET a ASOF ${old}`, `KAHUNA.GET a REVISION ${old}`]) {
      const expected = await scene.ask(read);
      assert.ok(expected.flat().map(String).includes('old'), `${read}: ${expected}`);
      for (const other of ['GET b', 'INCR b', 'DBSIZE'])
        assert.deepEqual((await exec(other, read))[1], expected, other);
      for (const options of ['OPTIMISTIC', 'PESSIMISTIC', 'SNAPSHOT', 'SNAPSHOT READONLY', `READONLY ASOF ${old}`]) {
        await scene.ask(`KAHUNA.TX BEGIN ${options}`);
        await scene.ask('SET a uncommitted');
        assert.deepEqual(await scene.ask(read), expected, options);
        assert.deepEqual(await scene.ask(`EVAL_RO return(redis.call(unpack(ARGV))) 0 ${read}`), expected, options);
        assert.deepEqual(await scene.ask(`EVAL_RO return{redis.pcall(unpack(ARGV))} 0 ${read}`), [expected], options);
        await scene.ask('KAHUNA.TX ROLLBACK');
      }
    }
  });

  it('reads an old version of a key that others change, without a conflict', async () => {
    const old = await scene.ask('KAHUNA.SET a old');
    const other = await scene.cluster.client('n2');
    for (const isolation of ['SNAPSHOT', 'SERIALIZABLE']) {
      await scene.ask(`KAHUNA.TX BEGIN ${isolation}`);
      await scene.ask('SET a new', other);
      assert.equal((await scene.ask(`KAHUNA.GET a ASOF ${old}`))[1], 'old');
      await scene.ask('SET a newer', other);
      await scene.ask('INCR b');
      assert.ok((await scene.ask('KAHUNA.TX COMMIT')) > old);
    }
  });

  it('locks nothing in a read-only snapshot, even for a script that lists revisions', async () => {
    const other = await scene.cluster.client('n2');
    for (const command of ['SET a old', 'KAHUNA.TX BEGIN PESSIMISTIC SNAPSHOT READONLY']) await scene.ask(command);
    await scene.ask('SET a new', other);
    assert.equal(await scene.ask("EVAL_RO redis.call('KAHUNA.HISTORY','a')return(redis.call('GET','a')) 0"), 'old');
  });

  it('lists the revisions of a deleted or changed key in a snapshot, without a conflict', async () => {
    const other = await scene.cluster.client('n2');
    for (const command of ['SET a 1', 'DEL a', 'SET b 1', 'KAHUNA.TX BEGIN SNAPSHOT']) await scene.ask(command);
    await scene.ask('SET b 2', other);
    for (const read of ['KAHUNA.HISTORY a', 'KAHUNA.REVISIONS b'])
      assert.deepEqual(await scene.ask(read), await scene.ask(read, other));
    assert.equal(await scene.ask('GET b'), '1');
    await scene.ask('INCR c');
    assert.ok((await scene.ask('KAHUNA.TX COMMIT')) > 0);
  });

  it('scans all partitions as of a timestamp', async () => {
    await scene.ask('SET a 1');
    const old = await scene.ask('KAHUNA.SET b 1');
    await scene.ask('DEL a b');
    await scene.ask('SET c 1');
    const found = [];
    for (let cursor = '0', isFirst = true; isFirst || cursor !== '0'; isFirst = false) {
      const reply = await exec('INCR d', `KAHUNA.SCAN ${cursor} PREFIX  ASOF ${old}`);
      const page = reply[1];
      assert.ok(Array.isArray(page), JSON.stringify(reply));
      cursor = String(page[0]);
      found.push(...page[1].map(String));
    }
    assert.deepEqual(found.sort(), ['a', 'b']);
  });

  it('reads the past of a swapped database as one partition does', async () => {
    const old = await scene.ask('KAHUNA.SET a 1');
    const [, read] = await exec('SWAPDB 0 1', `KAHUNA.GET a ASOF ${old}`);
    assert.equal(read[1], '1');
    assert.deepEqual(read, await scene.ask(`KAHUNA.GET a ASOF ${old}`));
  });

  it('sees the waiters of a lock', async () => {
    await scene.ask('KAHUNA.LOCK ACQUIRE a holder PX 600000');
    void scene.ask('KAHUNA.LOCK ACQUIRE a next PX 1000 WAIT 600000', await scene.cluster.client('n2'));
    while ((await scene.ask('KAHUNA.LOCK WAITERS a')).length === 0);
    const [, info, waiters] = await exec('INCR b', 'KAHUNA.LOCK INFO a', 'KAHUNA.LOCK WAITERS a');
    assert.equal(info[info.indexOf('waiters') + 1], 1);
    assert.deepEqual(waiters[0].slice(0, 2), ['owner', 'next']);
  });

  it('cannot read as of its own revision, as in one partition', async () => {
    const script = `return(redis.pcall('KAHUNA.GET','a','ASOF',string.format('%.0f',redis.call('KAHUNA.SET','a',1))))`;
    const expected = await scene.ask(`EVAL ${script} 1 a`);
    assert.match(expected, /^ERR/);
    assert.equal(await scene.ask(`EVAL ${script} 2 a b`), expected);
  });

  it('shows its steps in the slow log', async () => {
    await scene.ask('CONFIG SET slowlog-log-slower-than 0');
    await exec('INCR a', 'INCR b');
    await scene.ask('GET a');
    const entries = await scene.ask('SLOWLOG GET 2');
    assert.deepEqual(
      entries.map((entry) => entry[3].join(' ').replace(/ [\d.]+ ms/g, '')),
      ['GET a', 'EXEC ... (transaction, attempt 1, batch of 1: queue, evaluate, lock, prepare, commit)'],
    );
  });

  for (const [commands, steps] of [
    [['KAHUNA.TX BEGIN', 'INCR a', 'INCR b', 'KAHUNA.TX COMMIT'], /transaction: prepare, commit/],
    [['KAHUNA.TX BEGIN SNAPSHOT', 'INCR a', 'INCR b', 'KAHUNA.TX COMMIT'], /transaction: lock, prepare, commit/],
    [[`EVAL return(redis.call('MSET','a',1,'b',1)) 2 a b`], /batch of 1: .*prepare, commit/],
  ])
    it(`shows the steps of the commit after ${commands[0]}`, async () => {
      await scene.ask('CONFIG SET slowlog-log-slower-than 0');
      for (const command of [...commands, 'INFO keyspace']) await scene.ask(command);
      const [next, commit] = await scene.ask('SLOWLOG GET 2');
      assert.match(commit[3].at(-1).replace(/ [\d.]+ ms/g, ''), steps);
      assert.deepEqual(next[3], ['INFO', 'keyspace']);
    });

  it('shows the steps at the coordinator to which it was forwarded', async () => {
    await scene.lead('n2', 1, 2);
    await scene.ask('CONFIG SET slowlog-log-slower-than 0');
    const clients = [await scene.cluster.client('n1'), await scene.cluster.client('n1')];
    await Promise.all(clients.map((client) => scene.ask('MSETNX a 1 b 1', client)));
    const steps = (await scene.ask('SLOWLOG GET 2')).map((entry) => entry[3].at(-1).replace(/ [\d.]+ ms/g, ''));
    assert.match(steps.join('\n'), /forward to partition 1; coordinator, attempt \d+, batch of 1: queue, lock, /);
  });
});
