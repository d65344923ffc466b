/** A partition under the global lock of a transaction on all keys, step by step, on one real leader. */
import { strict as assert } from 'node:assert';
import { decode, encode, type Infer, type Schema } from '../../src/base/schema.ts';
import { PORTION_COUNT } from '../../src/partition/evaluate/stored/cold-reads.ts';
import { FETCH_REQUEST, GLOBAL_LOCK_ANSWER, LIST_REQUEST } from '../../src/partition/records/global-lock-codec.ts';
import {
  globalLockKey,
  type PartitionWideChange,
  partitionLockKey,
} from '../../src/partition/records/open-transactions.ts';
import { TRANSACTION_IDS } from '../../src/partition/records/transaction-messages.ts';
import type { KeyCheck, KeyWrite } from '../../src/partition/records/transaction-parts.ts';
import { TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { A, B, C, put, valuesOf, WAITING, World } from './transaction-world.ts';

const LEASE_MS = 3_000;

function checkOf({ leader: { transactionTag } }: World, id = A): KeyCheck {
  return { namespace: TRANSACTION_NAMESPACE, key: globalLockKey({ transactionTag, lastSlot: null }, id), version: 0 };
}

function writeOf({ leader: { transactionTag } }: World, change: PartitionWideChange): KeyWrite {
  return {
    namespace: TRANSACTION_NAMESPACE,
    key: partitionLockKey({ transactionTag, lastSlot: null }, change),
    object: null,
  };
}

async function step(
  world: World,
  spec: string,
  payload = encode(TRANSACTION_IDS, [A]),
): Promise<Infer<typeof GLOBAL_LOCK_ANSWER>> {
  const reply = await world.send(spec, payload)();
  return decode(GLOBAL_LOCK_ANSWER, typeof reply === 'string' ? Buffer.from(reply, 'latin1') : (reply as Uint8Array));
}

async function lockAll(world: World): Promise<void> {
  await world.lock(A, [checkOf(world).key], { namespace: TRANSACTION_NAMESPACE, leaseMs: LEASE_MS })();
}

async function lockGlobally(world: World): Promise<void> {
  await lockAll(world);
  assert.notEqual(await step(world, '%TXHALT'), null);
}

function fetch(world: World, keys: readonly string[], { neededCount = keys.length, bytes = 0 } = {}) {
  return step(
    world,
    '%TXFETCH',
    encode(FETCH_REQUEST, { id: A, keys: keys.map((key) => ({ namespace: 0, key })), neededCount, bytes }),
  );
}

describe('the global lock', () => {
  it('holds up other requests from its beginning to its release, but its lock alone does not', async () => {
    const world = await World.create();
    assert.equal(await step(world, '%TXHALT'), null, 'without the lock');
    await lockAll(world);
    assert.equal(await world.ask('SET', 'k', 'v'), 'OK');
    assert.equal((await step(world, '%TXHALT'))?.namespaces[0]?.keyCount, 1);
    const others = [world.plain('SET', 'new', 'v'), world.exec(['GET', 'k'])];
    for (const other of others) assert.equal(await other(), WAITING);
    assert.equal(await step(world, '%TXSTILL', encode(TRANSACTION_IDS, [B])), null, 'for another transaction');
    await world.release(A);
    assert.deepEqual([await others[0]?.(), await others[1]?.()], ['OK', 'v']);
  });

  it('reads all needed keys of a cold store, but only one portion ahead', async () => {
    const world = await World.create();
    await lockGlobally(world);
    Object.defineProperty(world.leader.data.prefetcher, 'isActive', { value: true });
    const keys = Array.from({ length: 2 * PORTION_COUNT }, (_, i) => `k${i}`);
    for (const neededCount of [1, PORTION_COUNT + 1]) {
      const { fetched } = await fetch(world, keys, { neededCount, bytes: 2 ** 20 });
      assert.equal(fetched.objects.length, Math.max(neededCount, PORTION_COUNT));
    }
  });

  it('does not pass to the next one before a transaction that has waited for longer', async () => {
    const world = await World.create();
    await lockGlobally(world);
    const earlier = world.lock(B, ['k'], { waits: true });
    const next = world.lock(C, [checkOf(world, C).key], { namespace: TRANSACTION_NAMESPACE, waits: true });
    await world.release(A);
    assert.deepEqual([valuesOf(await earlier()), await next()], [[null], WAITING]);
  });

  it('stops the time for its transaction, and the deletion of keys that expire', async () => {
    const world = await World.create();
    await world.ask('SET', 'k', 'v', 'PX', '100');
    await world.ask('SET', 'unloaded', 'v', 'PX', '100');
    await lockGlobally(world);
    world.leader.unloadAll();
    await fetch(world, ['k']);
    for (let i = 0; i < 10; i++) {
      world.leader.pass(LEASE_MS / 20);
      await world.leader.settle();
    }
    const listed = await step(
      world,
      '%TXLIST',
      encode(LIST_REQUEST, { id: A, namespace: 0, cursor: 0n, count: 9, filter: '*' }),
    );
    assert.deepEqual(listed?.page.keys.toSorted(), ['k', 'unloaded']);
    const answer = (await fetch(world, ['k', 'unloaded'])) ?? assert.fail();
    assert.deepEqual([valuesOf(answer.fetched), answer.namespaces[0]?.keyCount], [['v', 'v'], 2]);
    await world.release(A);
    world.leader.pass(100);
    assert.equal(await world.ask('DBSIZE'), '0');
  });

  it('hands out the keys that are needed, and more only while they fit', async () => {
    const world = await World.create();
    await world.ask('MSET', ...['a', 'b', 'c', 'd'].flatMap((key) => [key, key.repeat(1_000)]));
    await lockGlobally(world);
    const count = async (neededCount: number, bytes: number): Promise<number | undefined> =>
      (await fetch(world, ['a', 'b', 'c', 'd'], { neededCount, bytes }))?.fetched.objects.length;
    assert.deepEqual([await count(2, 0), await count(1, 2_500), await count(0, 9_000)], [2, 3, 4]);
  });

  for (const [how, lose] of [
    ['its lease has ended', (world: World): void => world.leader.pass(LEASE_MS + 100)],
    ['the leader has changed', (world: World): unknown => world.leader.takeOver()],
  ] as const) {
    it(`lets others go on when ${how}, and nothing of its transaction`, async () => {
      const world = await World.create();
      await lockGlobally(world);
      await lose(world);
      assert.equal(await world.ask('SET', 'phantom', 'v'), 'OK');
      assert.deepEqual([await step(world, '%TXSTILL'), await fetch(world, ['k'])], [null, null]);
      const intent = { checks: [checkOf(world)], writes: [put('k', 'v')] };
      assert.deepEqual(
        [(await world.prepare(A, intent)).isDone, (await world.commit(A, intent)).isDone],
        [false, false],
      );
    });
  }

  it('outlives its leader once it is prepared, also if the transaction writes nothing here', async () => {
    const world = await World.create();
    await lockGlobally(world);
    assert.ok((await world.prepare(A, { checks: [checkOf(world)] })).isDone);
    await world.leader.takeOver();
    const other = world.plain('SET', 'phantom', 'v');
    assert.equal(await other(), WAITING);
    await world.resolve(A, world.laterTimestamp);
    assert.equal(await other(), 'OK');
  });

  it('gives its flushes the commit timestamp and its other changes the next, whatever was written meanwhile', async () => {
    const world = await World.create();
    await world.ask('SET', 'old', 'v');
    await lockGlobally(world);
    const flushes = [0, 1].map((what) => writeOf(world, { kind: 'flush', what }));
    const writes = [...flushes, put('k', 'v'), writeOf(world, { kind: 'swap', first: 2, second: 3 })];
    const { timestamp } = await world.prepare(A, { checks: [checkOf(world)], writes });
    world.leader.pass(10);
    await world.status(B);
    await world.resolve(A, timestamp + 1);
    const { flushedAt, databases } = world.leader.applier.state;
    assert.deepEqual([flushedAt[0], flushedAt[1], databases.namedAt[2]], [timestamp + 1, timestamp + 1, timestamp + 2]);
    await world.leader.takeOver();
    assert.equal(await world.ask('KEYS', '*'), 'k');
  });

  it('lets no field expire while its flush is prepared, because the rest of the hash would outlive the flush', async () => {
    const world = await World.create();
    await world.ask('HSET', 'h', 'brief', '1', 'lasting', '2');
    await world.ask('HPEXPIRE', 'h', '100', 'FIELDS', '1', 'brief');
    await lockGlobally(world);
    const writes = [writeOf(world, { kind: 'flush', what: 0 })];
    const { timestamp } = await world.prepare(A, { checks: [checkOf(world)], writes });
    world.leader.pass(200);
    await world.leader.settle();
    await world.resolve(A, timestamp + 1);
    await world.ask('SET', 'other', 'v');
    await world.leader.takeOver();
    assert.equal(await world.ask('EXISTS', 'h'), '0');
  });

  it('refuses a flush behind another change', async () => {
    const world = await World.create();
    await lockGlobally(world);
    const writes = [put('k', 'v'), writeOf(world, { kind: 'flush', what: 0 })];
    await assert.rejects(world.commit(A, { checks: [checkOf(world)], writes }), /a flush follows another change/);
  });
});

describe('the messages of the global lock', () => {
  const fetched = { hasObjects: true, term: 1, closed: 2, settled: 3, nowMs: 4, wallMs: 5, objects: [] };
  const namespaces = Array.from({ length: TRANSACTION_NAMESPACE }, (_, storedAs) => ({ storedAs, keyCount: 7 }));
  const ids = '15010500000001000000000000000100000000000000';
  const census = namespaces.map(({ storedAs }) => `${storedAs.toString(16).padStart(2, '0')}0700000000000000`).join('');
  const objects = '2a010100000000000000030000000000000004000000000000000500000000000000000200000000000000';
  const cases = [
    [
      'fetch',
      FETCH_REQUEST,
      { id: A, keys: [{ namespace: 1, key: 'k' }], neededCount: 1, bytes: 9 },
      `${ids}040101016b010900000000000000`,
    ],
    [
      'list',
      LIST_REQUEST,
      { id: A, namespace: 1, cursor: 2n ** 52n, count: 3, filter: 'k*', type: 0 },
      `${ids}01000000000000100003026b2a01`,
    ],
    [
      'answer',
      GLOBAL_LOCK_ANSWER,
      { lastSlot: 9, namespaces, fetched, page: { keys: ['k'], next: 6n } },
      `010900${census}${objects}060000000000000001016b`,
    ],
  ] as const;

  for (const [name, layout, message, hex] of cases) {
    it(`keep their bytes, and are refused if they are cut: ${name}`, () => {
      const schema: Schema<unknown> = layout;
      const bytes = encode(schema, message);
      assert.equal(bytes.toString('hex'), hex);
      assert.deepEqual(decode(schema, bytes), message);
      for (let length = 0; length < bytes.length; length++)
        assert.throws(() => decode(schema, bytes.subarray(0, length)));
    });
  }
});
