/** The cluster is lost at each step of a transaction over two partitions. */
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { decidedAt, preparedAt as preparedIn } from '../support/open-transactions.ts';
import { A, B, type Call, contentOf, Disaster, fill } from './disaster.ts';

const changesOf = (tag: string) => [
  ['HSET', `${tag}hash200`, 'element-0', 'changed', 'new', 'field'],
  ['HDEL', `${tag}hash200`, 'element-2'],
  ['HPEXPIREAT', `${tag}hash200`, 4_100_000_000_000, 'FIELDS', 1, 'new'],
  ['LPOP', `${tag}list200`],
  ['RPUSH', `${tag}list200`, 'last'],
  ['ZADD', `${tag}zset200`, 5, 'element-7'],
  ['XADD', `${tag}stream200`, '9-9', 'field', 'value'],
  ['PERSIST', `${tag}set200`],
  ['SET', `${tag}long`, 'z'.repeat(40_000)],
  ['SADD', `${tag}set3`, 'more'],
  ['DEL', `${tag}string200`],
];

const TRANSACTIONS = {
  'changes of all types': [...changesOf(A), ...changesOf(B)],
  'a flush with a later write': [['FLUSHDB'], ['MSET', `${A}new`, 1, `${B}new`, 2]],
  'a swap of databases': [['SWAPDB', 0, 2]],
};

function begin(send: Call, commands: readonly unknown[][]): void {
  for (const command of [['MULTI'], ...commands, ['EXEC']]) void send(...command);
}

/** The first partition is the anchor of MSET, and the second one prepares. */
const preparedAt = (old: Disaster, name: string, group: number) => preparedIn(old.scene.replicaAt(name, group));
const pairOf = (call: Call) => call('MGET', `${A}key`, `${B}key`);

describe('a recovery with prepared transactions', () => {
  for (const [name, commands] of Object.entries(TRANSACTIONS)) {
    it(`makes all or nothing of ${name}`, async () => {
      const filled = async (): Promise<Disaster> => {
        const old = await Disaster.start();
        await old.call('SELECT', 1);
        for (const tag of [A, B]) await old.call('SET', `${tag}other`, 1);
        await old.call('SWAPDB', 0, 1);
        await old.call('SELECT', 0);
        for (const tag of [A, B]) await fill(old.call, tag);
        await old.pass(100);
        return old;
      };
      const model = await filled();
      const before = await contentOf(model.call);
      begin(model.send, commands);
      const after = await contentOf(model.call);
      assert.notDeepEqual(after, before);

      const seen = new Set<string>();
      for (let delayMs = 0; !seen.has('settled'); delayMs++) {
        const old = await filled();
        begin(old.send, commands);
        await old.pass(delayMs);
        const { report, call } = await old.recover(['n1', 'n2'], { skipsFloors: true });
        const { committed, aborted, undecided, partial } = report.transactions;
        const content = await contentOf(call);
        const isDone = committed > 0 || (aborted === 0 && !isDeepStrictEqual(content, before));
        assert.deepEqual(content, isDone ? after : before, `after ${delayMs} ms`);
        assert.equal(undecided.count + partial.count, 0);
        seen.add(committed > 0 ? 'committed' : aborted > 0 ? 'aborted' : isDone ? 'settled' : 'not begun');
      }
      assert.deepEqual([...seen], ['not begun', 'aborted', 'committed', 'settled']);
    });
  }

  it('completes or reports a transaction whichever partition the only survivor has stopped hearing of', async () => {
    const seen = new Set<string>();
    for (const leader of ['n1', 'n2']) {
      for (let delayMs = 0; delayMs < 12; delayMs++) {
        const old = await Disaster.start();
        const written = old.send('MSET', `${A}key`, 1, `${B}key`, 1);
        await old.pass(delayMs);
        old.scene.cluster.network.cut(leader, 'n3');
        await old.scene.cluster.finished(written);
        // The anchor forgets the decision meanwhile.
        await old.scene.cluster.time.until(() => decidedAt(old.scene.replicaAt('n1', 1)).length === 0);
        await old.pass(50);
        const { report, call } = await old.recover(['n3'], { skipsFloors: true });
        const { committed, partial } = report.transactions;
        const [a, b] = await pairOf(call);
        assert.equal(partial.count, a === b ? 0 : 1, `${leader} after ${delayMs} ms`);
        if (a !== b) assert.deepEqual(partial.first[0].partitions, [a === null ? 1 : 2]);
        seen.add(`${a} ${b}, ${committed} committed`);
      }
    }
    const expected = ['null 1, 0 committed', '1 1, 0 committed', '1 null, 0 committed', '1 1, 1 committed'];
    assert.deepEqual([...seen], expected);
  });

  for (const length of [40_000, 400_000]) {
    it(`reports a transaction of which only a participant's ${length} bytes have survived`, async () => {
      const old = await Disaster.start();
      old.scene.cluster.network.cut('n1', 'n3');
      await old.call('MSET', `${A}key`, 'a'.repeat(length), `${B}key`, 'b'.repeat(length));
      await old.pass(200);
      const { report, call } = await old.recover(['n3'], { skipsFloors: true });
      assert.deepEqual(await pairOf(call), [null, 'b'.repeat(length)]);
      assert.equal(report.transactions.partial.count, 1);
    });
  }

  it('completes or reports transactions that share a commit and have revisions of their own', async () => {
    let committedCount = 0;
    for (const leader of ['n1', 'n2']) {
      for (let delayMs = 0; delayMs < 30; delayMs += 2) {
        const old = await Disaster.start({ values: { partitions: 2, 'version-retention': 3_600_000 } });
        const { cluster } = old.scene;
        for (const tag of [A, B]) await old.call('RPUSH', `${tag}list`, ...'e'.repeat(200));
        await old.pass(200);
        const clients = await Promise.all([1, 2, 3, 4].map(() => cluster.client('n1')));
        const pushes = [A, B].map((tag) => ['RPUSH', `${tag}list`, 'new']);
        // The last one writes nothing to the second partition.
        const last = [
          ['SET', `${A}key`, '1'],
          ['LLEN', `${B}list`],
        ];
        clients.forEach((client, i) => begin(client.send.bind(client), i < 3 ? pushes : last));
        await old.pass(delayMs);
        cluster.network.cut(leader, 'n3');
        await old.pass(200);
        const { report, call } = await old.recover(['n3'], { skipsFloors: true });
        const [a, b] = [await call('LRANGE', `${A}list`, 0, -1), await call('LRANGE', `${B}list`, 0, -1)];
        assert.equal(report.transactions.partial.count === 0, isDeepStrictEqual(a, b), `${leader} after ${delayMs} ms`);
        committedCount += report.transactions.committed;
      }
    }
    assert.ok(committedCount > 0);
  });

  it('reports a record of KAHUNA.ONCE that has survived without its write', async () => {
    let reportedCount = 0;
    for (let delayMs = 0; delayMs < 12; delayMs++) {
      const old = await Disaster.start();
      const request = ['KAHUNA.ONCE', `${B}id`, 'INCR', `${A}key`];
      const written = old.send(...request);
      await old.pass(delayMs);
      old.scene.cluster.network.cut('n1', 'n3');
      await old.scene.cluster.finished(written);
      await old.scene.cluster.time.until(() => decidedAt(old.scene.replicaAt('n1', 1)).length === 0);
      await old.pass(50);
      const { report, call } = await old.recover(['n3'], { skipsFloors: true });
      await call(...request);
      const isLost = (await call('GET', `${A}key`)) === null;
      assert.equal(report.transactions.partial.count, isLost ? 1 : 0, `after ${delayMs} ms`);
      if (isLost) reportedCount++;
    }
    assert.ok(reportedCount > 0);
  });

  it('rolls back and reports a transaction whose decision may be lost', async () => {
    const old = await Disaster.start();
    old.scene.cluster.network.cut('n1', 'n3');
    const { lastIndex } = old.scene.replicaAt('n2', 2).core;
    void old.send('MSET', `${A}key`, 1, `${B}key`, 1);
    await old.scene.cluster.time.until(() => preparedAt(old, 'n2', 2).length > 0);
    // No decision may follow the preparation to the survivor.
    old.scene.isolate('n1');
    await old.scene.cluster.time.until(() => old.scene.replicaAt('n3', 2).core.durableIndex > lastIndex);
    const { report, call } = await old.recover(['n3'], { skipsFloors: true });
    assert.deepEqual(await pairOf(call), [null, null]);
    const [{ partitions, keys }] = report.transactions.undecided.first;
    assert.deepEqual({ partitions, keys }, { partitions: [1], keys: [`${B}key`] });
  });

  it('rolls back without a doubt what the anchor has aborted', async () => {
    const old = await Disaster.start();
    void old.send('MSET', `${A}key`, 1, `${B}key`, 1);
    await old.scene.cluster.time.until(() => preparedAt(old, 'n2', 2).length > 0);
    // The participant loses the coordinator, and asks the next leader of the anchor, which aborts.
    old.scene.isolate('n1');
    await old.scene.cluster.time.until(() => old.scene.cluster.events.some((line) => line.includes('settled a trans')));
    const { report, call } = await old.recover(['n3'], { skipsFloors: true });
    assert.deepEqual(await pairOf(call), [null, null]);
    assert.deepEqual([report.transactions.aborted, report.transactions.undecided.count], [1, 0]);
  });

  it('reports the staged value of a committed transaction that the anchor has only prepared', async () => {
    const old = await Disaster.start();
    const { time, network } = old.scene.cluster;
    await old.call('SADD', `${B}set`, ...Array.from({ length: 5_000 }, (_, i) => `member-${i}`));
    await old.call('SADD', `${A}copy`, 'replaced');
    // The anchor prepares because KAHUNA.SET returns the revision.
    begin(old.send, [
      ['SUNIONSTORE', `${A}copy`, `${B}set`],
      ['KAHUNA.SET', `${A}key`, 1],
      ['SET', `${B}key`, 1],
    ]);
    const anchor = old.scene.replicaAt('n1', 1);
    // The survivor gets the preparation of each attempt, but not the commit.
    while (decidedAt(anchor).length === 0) {
      network.heal('n1', 'n3');
      await time.until(() => preparedIn(anchor).length > 0);
      const { lastIndex } = anchor.core;
      await time.until(() => old.scene.replicaAt('n3', 1).core.lastIndex >= lastIndex);
      network.cut('n1', 'n3');
      await time.until(() => preparedIn(anchor).length === 0);
    }
    assert.equal(await old.call('SCARD', `${A}copy`), 5_000);
    await old.pass(50);
    const { report, call } = await old.recover(['n3'], { skipsFloors: true });
    assert.deepEqual(await pairOf(call), ['1', '1']);
    assert.deepEqual(
      report.damaged.first.map(({ key }) => key),
      [`${A}copy`],
    );
    assert.equal(await call('EXISTS', `${A}copy`), 0);
  });
});
