/**
 * Reservations for clients that wait in several partitions, at the leader of one: who gets the reservation, and who
 * must wait meanwhile. The clients' node is the test.
 */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { RESERVATION_LEASE_MS } from '../../src/partition/limits.ts';
import { AWAIT_REQUEST, type AwaitRequest, TRANSACTION_IDS } from '../../src/partition/records/transaction-messages.ts';
import type { TransactionId } from '../../src/partition/records/transaction-parts.ts';
import type { Reply } from '../../src/resp/reply.ts';
import type { JobFields } from './leader.ts';
import { A, B, put, shown, valuesOf, WAITING, World } from './transaction-world.ts';

const REQUEST = { takes: true, type: 'list', consumerGroup: '', waitMs: Number.POSITIVE_INFINITY } as const;

describe('the reservation of a client that waits in several partitions', () => {
  let world: World;

  beforeEach(async () => {
    world = await World.create();
  });

  /** The answer so far: the position of the key that has something. */
  function stand(
    id: TransactionId,
    keys: readonly string[],
    { fields = {}, ...request }: Partial<AwaitRequest> & { readonly fields?: JobFields } = {},
  ): () => Promise<Reply> {
    const payload = encode(AWAIT_REQUEST, {
      ...REQUEST,
      id,
      ...request,
      keys: keys.map((key) => ({ namespace: 0, key, version: 0 })),
    });
    const answer = world.send('%TXAWAIT', payload, { deadlineMs: Number.POSITIVE_INFINITY, ...fields });
    return async () => {
      const reply = await answer();
      return Array.isArray(reply) ? ((reply as readonly Reply[])[0] ?? null) : reply;
    };
  }

  it('keeps others from taking, in the order in which they came, but not from adding and reading', async () => {
    const called = stand(A, ['j', 'k']);
    const second = world.plain('BLPOP', 'k', '0');
    assert.deepEqual([await called(), await second()], [WAITING, WAITING]);
    assert.equal(await world.ask('RPUSH', 'k', 'x'), '1');
    assert.equal(await called(), 1);
    const third = world.plain('LPOP', 'k');
    const fourth = world.plain('BLPOP', 'j', 'k', '0');
    assert.equal(await world.ask('RPUSH', 'k', 'y', 'z'), '3');
    assert.equal(await world.ask('LRANGE', 'k', '0', '-1'), 'x,y,z');
    assert.deepEqual([await second(), await third(), await fourth()], [WAITING, WAITING, WAITING]);
    const taken = world.exec(['BLPOP', 'k', '0'], ['%TXRELEASE', encode(TRANSACTION_IDS, [A]).toString('latin1')]);
    assert.equal(await taken(), 'k,x,1');
    assert.deepEqual([await second(), await third(), await fourth()], ['k,y', 'z', WAITING]);
    assert.equal(world.leader.leaderState.locks.isEmpty, true);
    await world.ask('RPUSH', 'j', 'w');
    assert.equal(await fourth(), 'j,w');
  });

  it('passes to the next when it is given back, and is called for what is there already', async () => {
    await world.ask('RPUSH', 'k', 'x');
    assert.equal(await stand(A, ['k'])(), 0);
    const second = stand(B, ['j', 'k']);
    assert.equal(await second(), WAITING);
    await world.release(A);
    assert.equal(await second(), 1);
    await world.release(B);
  });

  it('passes to the next although the list has left memory', async () => {
    const called = stand(A, ['k']);
    const second = stand(B, ['k']);
    const third = world.plain('BLPOP', 'k', '0');
    await world.ask('RPUSH', 'k', 'x');
    assert.deepEqual([await called(), await second(), await third()], [0, WAITING, WAITING]);
    world.leader.unloadAll();
    await world.release(A);
    assert.equal(await second(), 0);
    world.leader.unloadAll();
    await world.release(B);
    assert.equal(await third(), 'k,x');
  });

  it('comes when a transaction has released the key, although the list has left memory', async () => {
    await world.ask('RPUSH', 'k', 'x');
    await world.lock(A, ['k'])();
    const called = stand(B, ['k']);
    assert.equal(await called(), WAITING);
    world.leader.unloadAll();
    await world.release(A);
    assert.equal(await called(), 0);
    await world.release(B);
  });

  it('is not looked at by all others whenever something is added', async () => {
    const called = stand(A, ['k']);
    const others = Array.from({ length: 20 }, () => world.plain('BLPOP', 'k', '0'));
    await world.ask('RPUSH', 'k', 'x');
    assert.equal(await called(), 0);
    const { waits } = world.leader.leaderState;
    const begin = waits.begin.bind(waits);
    let count = 0;
    waits.begin = (job) => {
      if (job !== null) count++;
      begin(job);
    };
    for (const value of ['1', '2', '3']) await world.ask('RPUSH', 'k', value);
    assert.equal(count, 3);
    await world.release(A);
    assert.equal(await others[3]?.(), 'k,3');
  });

  it('ends when it is not used, and when the node of the client is lost', async () => {
    await world.ask('RPUSH', 'k', 'x', 'y');
    await stand(A, ['k'])();
    const second = stand(B, ['k']);
    const third = world.plain('BLPOP', 'k', '0');
    world.leader.pass(RESERVATION_LEASE_MS - 100);
    assert.equal(await second(), WAITING);
    world.leader.pass(200);
    assert.deepEqual([await second(), await third()], [0, WAITING]);
    world.leader.leaderState.dropParticipants(({ id }) => id.node === B.node);
    assert.equal(await third(), 'k,x');
  });

  it('comes by the time since which the client waits, also at the next leader', async () => {
    world.leader.pass(1_000);
    const young = stand(A, ['k']);
    const plain = world.plain('BLPOP', 'k', '0');
    const old = stand(B, ['k'], { fields: { waitedMs: 500 } });
    await old();
    const jobs = await world.leader.takeOver();
    world.leader.pass(100);
    for (const job of jobs) {
      job.waitedMs += 100;
      job.firstRunMs = 0;
      job.waits = 0;
      world.leader.leaderState.requests.submit(job);
    }
    await world.ask('RPUSH', 'k', 'x');
    assert.deepEqual([await old(), await young(), await plain()], [0, WAITING, WAITING]);
    await world.release(B);
    assert.deepEqual([await young(), await plain()], [0, WAITING]);
    await world.release(A);
    assert.equal(await plain(), 'k,x');
  });

  it('is the same if the request is repeated', async () => {
    await world.ask('RPUSH', 'k', 'x');
    assert.deepEqual([await stand(A, ['k'])(), await stand(A, ['k'])()], [0, 0]);
    await world.release(A);
    assert.equal(world.leader.leaderState.locks.isEmpty, true);
  });

  it('waits for transactions that hold the key, and they wait for it', async () => {
    await world.lock(A, ['k'])();
    const called = stand(B, ['k']);
    const pushed = world.plain('RPUSH', 'k', 'x');
    assert.deepEqual([await called(), await pushed()], [WAITING, WAITING]);
    await world.release(A);
    assert.deepEqual([await pushed(), await called()], ['1', 0]);
    assert.equal(valuesOf(await world.lock(A, ['k'])()), '(taken)');
    assert.equal((await world.prepare(A, { writes: [put('k', 'text')] })).isDone, false);
    const own = await world.lock(B, ['k'])();
    assert.equal(typeof own !== 'string' && own.hasObjects, true);
    await world.release(B);
    assert.equal(await world.ask('FLUSHALL'), 'OK');
  });

  it('is not needed by those who only read', async () => {
    const readers = [A, B].map((id) => stand(id, ['k'], { takes: false, type: 'stream' }));
    const plain = world.plain('XREAD', 'BLOCK', '0', 'STREAMS', 'k', '$');
    const consumer = stand({ ...A, counter: 9 }, ['k'], { type: null, consumerGroup: 'g' });
    // It learns that there is no such group.
    assert.equal(await consumer(), 0);
    await world.ask('XADD', 'k', '1-1', 'f', 'v');
    for (const reader of readers) assert.equal(await reader(), 0);
    assert.equal(await plain(), 'k,1-1,f,v');
    await world.release({ ...A, counter: 9 });
  });

  it('does not come after the end of the time', async () => {
    const timed = stand(A, ['k'], { waitMs: 300, fields: { waitedMs: 100 } });
    world.leader.pass(150);
    assert.equal(await timed(), WAITING);
    world.leader.pass(100);
    assert.equal(await timed(), null);
    await world.ask('RPUSH', 'k', 'x');
    assert.equal(shown(await world.ask('LPOP', 'k')), 'x');
  });
});
