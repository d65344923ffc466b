/**
 * Requests that wait for keys of several partitions, against real leaders without a network. A key's first character is
 * its partition.
 */
import { strict as assert } from 'node:assert';
import { lockSpec } from '../../src/partition/evaluate/steps/participant-reads.ts';
import { WRONG_PARTITION } from '../../src/resp/errors.ts';
import { SENT_COLLECTION_BYTES_MAX } from '../../src/partition/limits.ts';
import type { Reply } from '../../src/resp/reply.ts';
import type { Request } from '../../src/txn/host.ts';
import { Partitions, shown } from './partitions.ts';

/** A request that waits, and its answer as soon as it has one. */
interface Waiter {
  readonly request: Request;
  reply: string;
}

describe('a request that waits for keys of several partitions', () => {
  let world: Partitions;

  beforeEach(async () => {
    world = await Partitions.create();
  });

  afterEach(async () => {
    await world.settle();
    world.twoPhase.decisions.forgetSettled();
    await world.settle();
    assert.deepEqual([world.leftovers, world.failures], [[], []]);
  });

  async function wait(...argv: readonly string[]): Promise<Waiter> {
    const request = world.request({ calls: [argv], deadlineMs: Number.POSITIVE_INFINITY });
    return track(world.coordinator.run(request), request);
  }

  /** A client that waits in one partition. */
  async function waitThere(...argv: readonly string[]): Promise<Waiter> {
    const options = { deadlineMs: Number.POSITIVE_INFINITY };
    return track(world.submit(world.groupOf(argv[1] ?? ''), argv, options), world.request({ calls: [argv] }));
  }

  async function track(reply: Promise<Reply>, request: Request): Promise<Waiter> {
    const waiter: Waiter = { request, reply: '(waits)' };
    void reply.then((answer) => {
      waiter.reply = shown(answer);
    });
    await world.settle();
    // A position in a queue has a resolution of 1 ms.
    await world.pass(1);
    return waiter;
  }

  it('stands in the queue of each, does nothing until it is called, and takes there alone', async () => {
    const waiter = await wait('BLPOP', '1a', '2b', '3c', '0');
    assert.deepEqual(world.lines.slice(-3), ['1 AWAIT a', '2 AWAIT b', '3 AWAIT c']);
    world.lines.length = 0;
    for (let hours = 0; hours < 3; hours++) await world.pass(3_600_000);
    await world.settle();
    assert.deepEqual(world.lines, []);
    assert.equal(await world.ask('RPUSH', '2b', 'x', 'y'), ':2');
    assert.equal(waiter.reply, '*2 $2 2b $1 x');
    const rest = ['1 withdrawn', '1 RELEASE 1', '3 withdrawn', '3 RELEASE 1'];
    assert.deepEqual(world.lines, [...rest, '2 run BLPOP 2b 0']);
    assert.equal(await world.ask('LRANGE', '2b', '0', '-1'), '*1 $1 y');
  });

  it('takes at once from the first key that has something, however long the list is', async () => {
    const long = 'x'.repeat(SENT_COLLECTION_BYTES_MAX / 2);
    await world.ask('RPUSH', '3c', 'first', long, long, long);
    await world.ask('RPUSH', '2b', 'other');
    assert.equal(await world.run(['BLPOP', '1a', '3c', '2b', '0']), '*2 $2 3c $5 first');
    assert.deepEqual(world.lines, ['1 FIND a', '3 FIND c', '2 FIND b', '3 run BLPOP 3c 0']);
    assert.equal(await world.run(['BRPOP', '2b', '3c', '0']), '*2 $2 2b $5 other');
    assert.equal(await world.ask('LLEN', '3c'), ':3');
  });

  it('is refused as in one partition if its arguments or a key before are wrong', async () => {
    await world.ask('SET', '2b', 'x');
    await world.ask('RPUSH', '3c', 'x');
    assert.match(await world.run(['BLPOP', '1a', '2b', '3c', '0']), /^-WRONGTYPE/);
    assert.equal(await world.run(['BLPOP', '3c', '2b', '0']), '*2 $2 3c $1 x');
    assert.match(await world.run(['BLPOP', '1a', '3c', 'soon']), /^-ERR timeout is not a float/);
    assert.match(await world.run(['BLMPOP', '0', '2', '1a', '3c', 'MIDDLE']), /^-ERR syntax error/);
  });

  it('does not overtake a client that was called', async () => {
    const first = await wait('BLPOP', '1a', '2b', '0');
    const { runIn } = world;
    let other: Promise<Waiter> | undefined;
    world.runIn = async (...asked) => {
      world.runIn = runIn;
      other = wait('BLPOP', '3c', '1a', '0');
      await world.settle();
      return runIn.apply(world, asked);
    };
    await world.ask('RPUSH', '1a', 'x');
    const second = await other;
    await world.settle();
    assert.deepEqual([first.reply, second?.reply], ['*2 $2 1a $1 x', '(waits)']);
    await world.ask('RPUSH', '1a', 'y');
    assert.equal(second?.reply, '*2 $2 1a $1 y');
  });

  it('takes one element if all have one at once, and leaves the others to those behind it', async () => {
    const first = await wait('BLPOP', '1a', '2b', '3c', '0');
    const second = await waitThere('BLPOP', '2b', '0');
    const third = await wait('BRPOP', '3c', '1a', '0');
    const pushes = ['1a', '2b', '3c'].map((key) => world.submit(world.groupOf(key), ['RPUSH', key, key]));
    for (const push of pushes) assert.equal(await world.settled(push), ':1');
    const replies = [first, second, third].map(({ reply }) => reply);
    assert.deepEqual(replies, ['*2 $2 1a $2 1a', '*2 $2 2b $2 2b', '*2 $2 3c $2 3c']);
    assert.equal(await world.run(['EXISTS', '1a', '2b', '3c']), ':0');
  });

  it('is served in the order of all who wait, in one partition or in several', async () => {
    const waiters = [
      await wait('BLPOP', '1a', '2b', '0'),
      await waitThere('BLPOP', '1a', '0'),
      await wait('BLPOP', '3c', '1a', '0'),
      await waitThere('BLPOP', '1a', '1d', '0'),
      await wait('BLMPOP', '0', '2', '2b', '1a', 'LEFT', 'COUNT', '1'),
    ];
    await world.ask('RPUSH', '1a', 'v', 'w', 'x', 'y', 'z');
    const replies = waiters.map(({ reply }) => reply.replace('*1 ', '').split(' ').at(-1));
    assert.deepEqual(replies, ['v', 'w', 'x', 'y', 'z']);
  });

  it('returns to its queue position if what it was woken for is gone', async () => {
    const first = await wait('BLPOP', '1a', '2b', '0');
    const second = await waitThere('BLPOP', '1a', '0');
    const { runIn } = world;
    // A transaction takes no notice of the queue, as in a script.
    world.runIn = async (...asked) => {
      world.runIn = runIn;
      world.leader(1).submitTransaction('other', [['DEL', '1a']]);
      return runIn.apply(world, asked);
    };
    await world.ask('RPUSH', '1a', 'x');
    assert.deepEqual([first.reply, second.reply], ['(waits)', '(waits)']);
    await world.ask('RPUSH', '1a', 'y');
    assert.deepEqual([first.reply, second.reply], ['*2 $2 1a $1 y', '(waits)']);
    await world.ask('RPUSH', '1a', 'z');
    assert.equal(second.reply, '*2 $2 1a $1 z');
  });

  it('tries a key again whose partition was split just before the pop', async () => {
    const waiter = await wait('BLPOP', '1a', '2b', '0');
    const { runIn } = world;
    world.runIn = async (group, [, release], request) => {
      world.runIn = runIn;
      await world.runIn(group, [release], request);
      return WRONG_PARTITION;
    };
    await world.ask('RPUSH', '1a', 'x');
    assert.equal(waiter.reply, '*2 $2 1a $1 x');
  });

  it('locks its keys for a limited time after a wait without a timeout', async () => {
    const waiter = await wait('BLMOVE', '1a', '2b', 'LEFT', 'RIGHT', '0');
    const leases = new Set<number>();
    const { step } = world;
    world.step = (group, spec, request, options) => {
      if (spec === lockSpec) leases.add(request.leaseMs);
      return step.call(world, group, spec, request, options);
    };
    await world.ask('RPUSH', '1a', 'x');
    assert.deepEqual([waiter.reply, [...leases]], ['$1 x', [2 * world.commandTimeoutMs]]);
  });

  it('takes members of sorted sets, and is not called for values of another type', async () => {
    const min = await wait('BZPOPMIN', '1a', '2b', '0');
    const max = await wait('BZMPOP', '0', '2', '1a', '2b', 'MAX', 'COUNT', '2');
    world.lines.length = 0;
    await world.ask('RPUSH', '2b', 'x');
    await world.ask('SET', '1a', 'x');
    assert.deepEqual(world.lines, []);
    await world.ask('DEL', '2b');
    await world.ask('ZADD', '2b', '1', 'm', '2', 'n', '3', 'o');
    assert.equal(min.reply, '*3 $2 2b $1 m $1 1');
    assert.equal(max.reply, '*2 $2 2b *2 *2 $1 o $1 3 *2 $1 n $1 2');
    await world.ask('DEL', '1a');
  });

  it('moves an element to another partition when it gets the reservation', async () => {
    const first = await wait('BLMOVE', '1a', '2b', 'LEFT', 'RIGHT', '0');
    const second = await waitThere('BLPOP', '1a', '0');
    const third = await wait('BRPOPLPUSH', '1a', '3c', '0');
    await world.ask('RPUSH', '1a', 'x', 'y', 'z');
    assert.deepEqual([first.reply, second.reply, third.reply], ['$1 x', '*2 $2 1a $1 y', '$1 z']);
    assert.deepEqual([await world.ask('LPOP', '2b'), await world.ask('LPOP', '3c')], ['$1 x', '$1 z']);
  });

  it('reads streams as soon as one has an entry, like all others that read it', async () => {
    const readers = [
      await wait('XREAD', 'BLOCK', '0', 'STREAMS', '1a', '2b', '$', '$'),
      await wait('XREAD', 'BLOCK', '0', 'STREAMS', '2b', '3c', '$', '$'),
    ];
    await world.ask('XADD', '2b', '5-1', 'f', 'v');
    for (const { reply } of readers) assert.equal(reply, '*1 *2 $2 2b *1 *2 $3 5-1 *2 $1 f $1 v');
  });

  it('gets an entry of a stream that no other consumer of its group has', async () => {
    for (const key of ['1a', '2b']) {
      await world.settled(world.submit(world.groupOf(key), ['XGROUP', 'CREATE', key, 'g', '$', 'MKSTREAM']));
    }
    const read = (name: string): Promise<Waiter> =>
      wait('XREADGROUP', 'GROUP', 'g', name, 'BLOCK', '0', 'STREAMS', '1a', '2b', '>', '>');
    const consumers = [await read('c1'), await read('c2')];
    await world.ask('XADD', '2b', '5-1', 'f', 'v');
    assert.deepEqual(
      consumers.map(({ reply }) => reply),
      ['*1 *2 $2 2b *1 *2 $3 5-1 *2 $1 f $1 v', '(waits)'],
    );
    await world.ask('XADD', '1a', '6-1', 'f', 'w');
    assert.equal(consumers[1]?.reply, '*1 *2 $2 1a *1 *2 $3 6-1 *2 $1 f $1 w');
  });

  it('gets several locks with its reservation, when they are released and when a lease ends', async () => {
    const acquire = (owner: string, ttl = '60000'): readonly string[] => ['2', '1r', '2s', owner, 'PX', ttl];
    assert.equal(await world.run(['KAHUNA.LOCK', 'MACQUIRE', ...acquire('a')]), '*2 :1 :1');
    const first = await wait('KAHUNA.LOCK', 'MACQUIRE', ...acquire('b', '1000'), 'WAIT', '900000');
    const last = await wait('KAHUNA.LOCK', 'MACQUIRE', ...acquire('c'), 'WAIT', '900000');
    world.twoPhase.decisions.forgetSettled();
    world.lines.length = 0;
    await world.pass(10_000);
    assert.deepEqual(world.lines, []);
    const release = (key: string, owner: string): Promise<string> =>
      world.settled(world.submit(world.groupOf(key), ['KAHUNA.LOCK', 'RELEASE', key, owner]));
    await release('1r', 'a');
    assert.equal(first.reply, '(waits)');
    await release('2s', 'a');
    assert.deepEqual([first.reply, last.reply], ['*2 :2 :2', '(waits)']);
    await world.pass(1_001);
    await world.settle();
    assert.equal(last.reply, '*2 :3 :3');
  });

  it('keeps the leases that it renews in one partition for as long as another is busy', async () => {
    const request = ['KAHUNA.LOCK', 'MACQUIRE', '2', '1r', '2s', 'a', 'PX', '1000'];
    await world.run(request);
    let endWork = (): void => undefined;
    const work = new Promise<void>((resolve) => (endWork = resolve));
    world.interfere = ({ group, run }) => (group === 2 ? work.then(run) : undefined);
    const renewal = await wait(...request);
    for (let i = 0; i < 30; i++) await world.pass(1_000);
    endWork();
    await world.pass(100);
    await world.settle();
    assert.match(renewal.reply, /^\*2 :1 /);
  });

  it('ends with its time, with CLIENT UNBLOCK and with its client', async () => {
    const timed = await wait('BLPOP', '1a', '2b', '0.5');
    const lock = ['KAHUNA.LOCK', 'MACQUIRE', '2', '1r', '2s'];
    await world.run([...lock, 'a', 'PX', '60000']);
    const locker = await wait(...lock, 'b', 'PX', '60000', 'WAIT', '500');
    await world.pass(400);
    assert.deepEqual([timed.reply, locker.reply], ['(waits)', '(waits)']);
    await world.pass(200);
    await world.settle();
    assert.deepEqual([timed.reply, locker.reply], ['*-1', '*-1']);
    for (const [how, told] of [
      ['timeout', '*-1'],
      ['error', '-UNBLOCKED client unblocked via CLIENT UNBLOCK'],
      ['gone', '$-1'],
    ] as const) {
      const waiter = await wait('BLPOP', '1a', '2b', '0');
      world.waiting.get(waiter.request)?.(how);
      await world.settle();
      assert.equal(waiter.reply, told);
    }
    await world.ask('RPUSH', '1a', 'x');
    assert.equal(await world.ask('LLEN', '1a'), ':1');
  });

  it('is refused, and waits nowhere, if one partition has no room for it', async () => {
    const { waits, waitTable } = world.leader(2).leaderState;
    Object.defineProperty(waits, 'isFull', { get: () => true });
    const waiter = await wait('BLPOP', '1a', '2b', '0');
    assert.match(waiter.reply, /^-TRYAGAIN .*too many requests are waiting/);
    assert.deepEqual([world.leader(1).leaderState.waitTable.isEmpty, waitTable.isEmpty], [true, true]);
  });
});
