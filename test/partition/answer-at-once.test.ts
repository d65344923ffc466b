/**
 * Steps that read, answered without a job of their own. If an answer cannot leave at once, the leader returns none and
 * changes nothing. The step is then submitted, and gets the same answer as without the attempt.
 */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import { readSpec } from '../../src/partition/evaluate/steps/participant-reads.ts';
import { SLICE_MS } from '../../src/base/pause.ts';
import { partitionLockKey } from '../../src/partition/records/open-transactions.ts';
import { KEY_NAMES } from '../../src/partition/records/transaction-messages.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { specOf, type TestLeader } from './leader.ts';
import { A, fetchedOf, put, valuesOf, World } from './transaction-world.ts';

const SUPPORTER = 2;

function atOnce(leader: TestLeader, key: string, supporter = SUPPORTER): Reply | undefined {
  const argv = [Buffer.from('%'), encode(KEY_NAMES, [{ namespace: 0, key }])];
  return leader.leaderState.requests.answerAtOnce({ command: readSpec, argv, database: 0 }, supporter);
}

async function holding(value: string, ...options: readonly string[]): Promise<World> {
  const world = await World.create();
  await world.ask('SET', 'k', value, ...options);
  return world;
}

describe('a read is answered at once', () => {
  it('if leadership is confirmed, with the same bytes as a job would be', async () => {
    const { leader } = await holding('v');
    const reply = atOnce(leader, 'k') ?? assert.fail('it is answered');
    leader.submit('job', ['%TXGET', encode(KEY_NAMES, [{ namespace: 0, key: 'k' }]).toString('latin1')], {
      supporter: SUPPORTER,
    });
    assert.deepEqual(reply, leader.replies.get('job'));
    assert.deepEqual(valuesOf(fetchedOf(reply)), ['v']);
    assert.equal(atOnce(leader, 'k', 0), undefined, 'nobody supports the leader');
    leader.voterCount = 5;
    assert.equal(atOnce(leader, 'k'), undefined, 'two are no majority');
    leader.isLeaseValid = true;
    assert.deepEqual(atOnce(leader, 'k', 0), reply);
  });

  it('not before what it sees has committed', async () => {
    const { leader } = await holding('old');
    leader.submit('set', ['SET', 'k', 'new']);
    assert.equal(atOnce(leader, 'k'), undefined);
    assert.notEqual(atOnce(leader, 'other'), undefined);
    leader.endTurn();
    assert.equal(atOnce(leader, 'k'), undefined);
    leader.commit();
    assert.deepEqual(valuesOf(fetchedOf(atOnce(leader, 'k') ?? null)), ['new']);
  });

  it('not while a transaction that may have been acknowledged holds the key', async () => {
    const world = await holding('old');
    const { timestamp } = await world.prepare(A, { writes: [put('k', 'new')] });
    assert.equal(atOnce(world.leader, 'k'), undefined);
    await world.resolve(A, timestamp);
    assert.deepEqual(valuesOf(fetchedOf(atOnce(world.leader, 'k') ?? null)), ['new']);
  });

  it('not if the key has expired: its deletion is logged by the job, and by it alone', async () => {
    const { leader } = await holding('v', 'PX', '100');
    const { length } = leader.entries;
    leader.nowMs += 101;
    leader.leaderState.nextSlice();
    assert.equal(atOnce(leader, 'k'), undefined);
    leader.endTurn();
    assert.equal(leader.entries.length, length);
    assert.equal(leader.keyspaceStats.expiredKeys, 0);
    assert.equal(await leader.ask('GET', 'k'), '$-1');
    assert.equal(leader.keyspaceStats.expiredKeys, 1);
  });

  it('not if evaluations have used up the tick', async () => {
    const { leader } = await holding('v');
    let readings = 0;
    Object.assign(leader.clock, { monotonicMs: () => readings++ * SLICE_MS });
    assert.notEqual(atOnce(leader, 'k'), undefined);
    assert.equal(atOnce(leader, 'k'), undefined);
  });
});

describe("a client's quick read is answered at once", () => {
  const get = ({ leaderState }: TestLeader, isNoTouch = false): Reply | undefined =>
    leaderState.requests.readAtOnce({
      command: specOf(['GET']),
      argv: [Buffer.from('GET'), Buffer.from('k')],
      database: 0,
      protocol: 2,
      isNoTouch,
    });

  it('if a lease confirms leadership, and what it sees has committed', async () => {
    const { leader } = await holding('old');
    assert.equal(get(leader), undefined, 'nothing confirms the leader');
    leader.isLeaseValid = true;
    assert.equal(get(leader), 'old');
    leader.submit('set', ['SET', 'k', 'new']);
    assert.equal(get(leader), undefined);
    leader.endTurn();
    assert.equal(get(leader), undefined);
    leader.commit();
    assert.equal(get(leader), 'new');
  });

  it('unless it would have to pause: a job builds the order of a sorted set, and later ranks come at once', async () => {
    const { leader } = await World.create();
    const members = Array.from({ length: 2_000 }, (_, i) => [String(i), `m${i}`]).flat();
    await leader.ask('ZADD', 'z', ...members);
    leader.isLeaseValid = true;
    const words = ['ZRANK', 'z', 'm1500'];
    const command = specOf(words);
    assert.ok(command.isQuickRead);
    const argv = words.map((word) => Buffer.from(word));
    const rank = () =>
      leader.leaderState.requests.readAtOnce({ command, argv, database: 0, protocol: 2, isNoTouch: false });
    assert.equal(rank(), undefined);
    assert.equal(await leader.ask(...words), ':1500');
    assert.equal(rank(), 1_500);
  });

  it('and counts as an access unless the client wants none', async () => {
    const { leader } = await holding('v');
    leader.isLeaseValid = true;
    const { hits } = leader.keyspaceStats;
    leader.nowMs += 5_000;
    leader.leaderState.nextSlice();
    get(leader, true);
    assert.equal(leader.keyspaceStats.hits, hits + 1);
    assert.equal(await leader.ask('OBJECT', 'IDLETIME', 'k'), ':5');
    get(leader);
    assert.equal(await leader.ask('OBJECT', 'IDLETIME', 'k'), ':0');
  });

  it('not while a flush is prepared, which locks no key of its own', async () => {
    const world = await holding('v');
    const { leader } = world;
    leader.isLeaseValid = true;
    const flush = {
      namespace: TRANSACTION_NAMESPACE,
      key: partitionLockKey({ transactionTag: leader.transactionTag, lastSlot: null }, { kind: 'flush', what: 0 }),
      object: null,
    };
    assert.ok((await world.prepare(A, { writes: [flush] })).isDone);
    assert.equal(get(leader), undefined);
    await world.resolve(A, world.laterTimestamp);
    assert.equal(get(leader), null);
  });
});
