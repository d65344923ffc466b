/** The client with ioredis and a real node of several partitions. A relay between them loses replies. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Kahuna } from '../../src/client/index.ts';
import { until, untilWaiters, useServers } from './servers.ts';

const HOUR_MS = 3_600_000;
const many = <T>(length: number, run: (index: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, index) => run(index)));

describe('client', () => {
  const { connect } = useServers({ nodes: 1, partitions: 3 });

  /** The login of a user for whom the server is like one without KAHUNA.ONCE. */
  async function withoutOnce() {
    const { redis } = await connect();
    await redis.acl('SETUSER', 'older', 'on', '>secret', '~*', '+@all', '-kahuna.once');
    return { username: 'older', password: 'secret' };
  }

  it('keeps an ephemeral lock apart from the durable one, and fences no transaction with it', async () => {
    const { kahuna } = await connect();
    const lock = await kahuna.lock('class', { isEphemeral: true });
    assert.equal(await kahuna.tryLock('class', { isEphemeral: true }), null);
    assert.equal(await kahuna.withLock('class', ({ token }) => token, { waitMs: 0 }), 1);
    await assert.rejects(
      kahuna.transaction(() => 0, { fence: lock }),
      /durable lock/,
    );
    await lock.release();
    await kahuna.withLock('class', () => 0, { isEphemeral: true, waitMs: 0 });
  });

  for (const [kind, word, take] of [
    ['lock', 'ACQUIRE', (kahuna: Kahuna, name: string, options) => kahuna.lock(name, options)],
    [
      'permit',
      'HEXISTS',
      (kahuna: Kahuna, name: string, options) => kahuna.semaphore(name, { limit: 1 }).acquire(options),
    ],
    [
      'permit of a fair semaphore',
      'ACQUIRE',
      (kahuna: Kahuna, name: string, options) =>
        kahuna.fairSemaphore(`fair:${name}`, { limit: 3 }).acquire({ ...options, permits: 2 }),
    ],
  ] as const) {
    describe(`a ${kind}`, () => {
      it('has told a holder that is cut off before the next one gets it', async () => {
        const [first, second] = await many(2, () => connect());
        const { signal } = await take(first.kahuna, 'cut', { ttlMs: 500, waitMs: 60_000 });
        first.relay.isSilent = true;
        const next = await take(second.kahuna, 'cut', { waitMs: 60_000 });
        assert.equal(signal.reason?.code, 'LOST');
        await next.release();
      });

      it('is granted once if ioredis repeats the command', async () => {
        const { kahuna, relay } = await connect();
        relay.loseReplyTo(word);
        const lease = await take(kahuna, 'again', { waitMs: 0 });
        assert.equal(relay.lostReplies, 1);
        await assert.rejects(take(kahuna, 'again', { waitMs: 50 }), { code: 'BUSY' });
        await lease.release();
        await (await take(kahuna, 'again', { waitMs: 0 })).release();
      });

      it('is given back if the caller cancels while it is granted', async () => {
        const { kahuna } = await connect();
        const stop = new AbortController();
        const taking = take(kahuna, 'cancelled', { ttlMs: HOUR_MS, signal: stop.signal });
        stop.abort(new Error('enough'));
        await assert.rejects(taking, /enough/);
        await (await take(kahuna, 'cancelled', { waitMs: 60_000 })).release();
      });
    });
  }

  describe('locks', () => {
    it('have one holder at a time, with rising tokens, and are released when the work throws', async () => {
      const { kahuna, redis } = await connect();
      await assert.rejects(
        kahuna.withLock('count', () => assert.fail('mine'), { ttlMs: HOUR_MS }),
        /mine/,
      );
      const seen: number[] = [];
      const work = async ({ token }) => {
        seen.push(token);
        await redis.ping();
        seen.push(token);
      };
      await many(4, () => kahuna.withLock('count', work, { waitMs: 60_000 }));
      assert.deepEqual(seen, [2, 2, 3, 3, 4, 4, 5, 5]);
    });

    it('drop a cancelled waiter from the queue, and keep one whose connection broke', async () => {
      const { kahuna, redis, relay } = await connect();
      const lock = await kahuna.lock('queue');
      const stop = new AbortController();
      const cancelled = kahuna.lock('queue', { waitMs: Infinity, signal: stop.signal });
      const grace = kahuna.lock('queue', { waitMs: Infinity });
      await untilWaiters(redis, 'queue', 2);
      stop.abort();
      await assert.rejects(cancelled, { name: 'AbortError' });
      await untilWaiters(redis, 'queue', 1);
      relay.cut();
      await lock.release();
      await (await grace).release();
    });

    it('and permits end the work with LOST when they were taken away', async () => {
      const { kahuna, redis } = await connect();
      const losing =
        (takeAway: () => Promise<unknown>) =>
        async ({ signal }) => {
          await takeAway();
          await sleep(60_000, null, { signal });
        };
      const unlock = async () =>
        redis.call('KAHUNA.LOCK', 'RELEASE', 'away', (await redis.call('KAHUNA.LOCK', 'INFO', 'away'))[1]);
      const remove = () => redis.del('kahuna:semaphore:away');
      const options = { ttlMs: 5000 };
      await Promise.all([
        assert.rejects(kahuna.withLock('away', losing(unlock), options), { code: 'LOST' }),
        assert.rejects(kahuna.semaphore('away', { limit: 1 }).withPermit(losing(remove), options), { code: 'LOST' }),
      ]);
    });
  });

  it('a semaphore grants exactly its limit to rivals', async () => {
    const clients = await many(3, () => connect());
    const answers = await many(200, (i) => clients[i % 3].kahuna.semaphore('many', { limit: 150 }).tryAcquire());
    await Promise.all(answers.map(async (permit) => permit?.release()));
    assert.equal(answers.filter(Boolean).length, 150);
    assert.equal(await clients[0].redis.exists('kahuna:semaphore:many'), 0);
  });

  describe('a rate limit', () => {
    it('grants exactly its limit to rivals', async () => {
      const clients = await many(3, () => connect());
      const answers = await many(200, (i) =>
        clients[i % 3].kahuna.rateLimit('many', { limit: 301, windowMs: HOUR_MS }).take(2),
      );
      assert.equal(answers.filter(({ isAllowed }) => isAllowed).length, 150);
    });

    it('counts a repeated command once', async () => {
      const { kahuna, relay } = await connect();
      const limit = kahuna.rateLimit('again', { limit: 1001, windowMs: HOUR_MS });
      relay.loseReplyTo('HMGET');
      assert.deepEqual(await limit.take(1000), { isAllowed: true, remaining: 1, retryAfterMs: 0 });
      assert.deepEqual([relay.lostReplies, (await limit.take()).isAllowed], [1, true]);
    });

    it('tells the time until enough units have ended', async () => {
      const { kahuna, redis } = await connect();
      const limit = kahuna.rateLimit('aged', { limit: 3, windowMs: 3 * HOUR_MS });
      await limit.take(3);
      // As if the first unit had ended, and the second were two hours old.
      const key = `kahuna:rate:{${3 * HOUR_MS}:aged}:units`;
      await redis.hdel(key, '1');
      await redis.call('HPEXPIRE', key, HOUR_MS, 'FIELDS', 1, 2);
      const answers = await many(3, (i) => limit.take(3 - i));
      assert.deepEqual(
        answers.map(({ retryAfterMs }) => Math.round(retryAfterMs / HOUR_MS)),
        [3, 1, 0],
      );
    });

    it('exceeds its limit in no window, and leaves no key behind', async () => {
      const { kahuna, redis } = await connect();
      const limit = kahuna.rateLimit('slide', { limit: 3, windowMs: 150 });
      const grants: { sentMs: number; answeredMs: number }[] = [];
      await until('nine grants', async () => {
        const sentMs = performance.now();
        if ((await limit.take()).isAllowed) grants.push({ sentMs, answeredMs: performance.now() });
        return grants.length === 9;
      });
      // The server counts whole milliseconds.
      for (let i = 3; i < 9; i++) assert.ok(grants[i].answeredMs - grants[i - 3].sentMs >= 149);
      await until('no keys', async () => (await redis.keys('*slide*')).length === 0);
    });
  });

  it('a sequence has no gap after a lost reply if the call has an id, and gives no rounded value', async () => {
    const { kahuna, relay } = await connect();
    const sequence = await kahuna.sequence('high', { start: 9e15 - 2 });
    relay.loseReplyTo('NEXT');
    assert.deepEqual([await sequence.next({ id: 'a' }), await sequence.next(), relay.lostReplies], [9e15 - 1, 9e15, 1]);
    await assert.rejects(sequence.next(), RangeError);
    await assert.rejects(kahuna.sequence('high'), /SEQEXISTS/);
  });

  it('a sequence has no gap after a lost reply without an id, and works without KAHUNA.ONCE', async () => {
    const { kahuna, relay } = await connect();
    const sequence = await kahuna.sequence('plain');
    relay.loseReplyTo('NEXT');
    assert.deepEqual([await sequence.next(), await sequence.next(), relay.lostReplies], [1, 2, 1]);
    const older = await connect(await withoutOnce());
    assert.equal(await (await older.kahuna.sequence('plain')).next(), 3);
  });

  describe('once', () => {
    for (const instead of ['', '-UNCERTAIN too late\r\n']) {
      it(`applies a command or a MULTI once if the reply is ${instead.trim() || 'lost'}`, async () => {
        const { kahuna, redis, relay } = await connect({ keyPrefix: `once${instead.length}:` });
        relay.loseReplyTo('INCRBY', instead);
        assert.equal(await kahuna.once((own) => own.incrby('n', 5)), 5);
        relay.loseReplyTo('INCRBY', instead);
        const replies = await kahuna.once((own) =>
          own.multi().incrby('n', 5).hset('h', { a: 'é' }).hgetall('h').exec(),
        );
        assert.deepEqual(replies, [
          [null, 10],
          [null, 1],
          [null, { a: 'é' }],
        ]);
        assert.deepEqual([await redis.get('n'), relay.lostReplies], ['10', 2]);
      });
    }

    it('is uncertain if the node refuses a write that ioredis has repeated by itself', async () => {
      const { kahuna, redis, relay } = await connect();
      relay.loseReplyTo('INCRBY');
      redis.once('ready', () => (relay.refusal = '-NOREPLICAS Not enough good replicas to write.\r\n'));
      await assert.rejects(
        kahuna.once((own) => own.incrby('repeated', 5)),
        { code: 'UNCERTAIN' },
      );
      relay.refusal = null;
      assert.equal(await redis.get('repeated'), '5');
    });

    it('does not take the first connection of ioredis for a repetition', async () => {
      const redis = (await connect(await withoutOnce())).redis.duplicate({ lazyConnect: true });
      await assert.rejects(
        new Kahuna(redis).once((own) => own.incr('stray')).finally(() => redis.disconnect()),
        { name: 'ReplyError', message: /^NOPERM/ },
      );
    });

    it('gives a later call with the same id the same reply, and refuses other arguments', async () => {
      const [{ kahuna }, other] = await many(2, () => connect());
      assert.equal(await kahuna.once((own) => own.incr('paid'), { id: 'order-1' }), 1);
      assert.equal(await other.kahuna.once((own) => own.incr('paid'), { id: 'order-1' }), 1);
      await assert.rejects(
        kahuna.once((own) => own.decr('paid'), { id: 'order-1' }),
        /IDREUSED/,
      );
    });

    it('keeps the conversions and errors of ioredis, and its defined commands', async () => {
      const { kahuna, redis } = await connect({ enableAutoPipelining: true, keyPrefix: 'typed:' });
      const bytes = Buffer.from([0xff, 0]);
      await kahuna.once((own) => own.set('b', bytes));
      assert.deepEqual(await kahuna.once((own) => own.getsetBuffer('b', 'x')), bytes);
      await assert.rejects(
        kahuna.once((own) => own.lpush('b', 1)),
        { name: 'ReplyError', message: /^WRONGTYPE/ },
      );
      await assert.rejects(
        kahuna.once((own) => own.multi().call('incrby', 'n').exec()),
        /wrong number of arguments/,
      );
      redis.defineCommand('nameOf', { numberOfKeys: 1, lua: 'return KEYS[1]' });
      assert.equal(await kahuna.once((own: any) => own.nameOf('k')), 'typed:k');
    });

    it('does not repeat a script whose own error begins with CONFLICT', async () => {
      const { kahuna } = await connect();
      await assert.rejects(
        kahuna.once((own) => own.eval("return redis.error_reply('CONFLICT stale version')", 1, 'stale')),
        { name: 'ReplyError', message: /^CONFLICT stale version/ },
      );
    });

    it('sends nothing unless the function makes one write, and never writes without a record', async () => {
      const { kahuna, redis } = await connect(await withoutOnce());
      for (const write of [
        (own) => Promise.all([own.incr('stray'), own.incr('stray')]),
        (own) => own.pipeline().incr('stray').incr('stray').exec(),
        (own) => Promise.resolve().then(() => own.incr('stray')),
      ]) {
        await assert.rejects(kahuna.once(write), /must send one command/);
      }
      await assert.rejects(
        kahuna.once((own) => own.incr('stray')),
        /NOPERM/,
      );
      await assert.rejects(
        kahuna.once((own) => own.multi().incr('stray').exec()),
        /NOPERM/,
      );
      assert.equal(await redis.get('stray'), null);
    });
  });

  describe('a transaction', () => {
    it('begins again after a conflict, up to attemptsMax times', async () => {
      const { kahuna, redis } = await connect();
      let runs = 0;
      const copy = async (tx) => {
        await tx.set('copy', await tx.get('source'));
        if (++runs < 4) await redis.incr('source');
      };
      await assert.rejects(kahuna.transaction(copy, { attemptsMax: 2 }), /CONFLICT/);
      assert.deepEqual([runs, await redis.get('copy')], [2, null]);
      await kahuna.transaction(copy);
      assert.deepEqual([runs, await redis.get('copy')], [4, '3']);
    });

    it('begins again if its connection ends before the commit', async () => {
      const { kahuna, redis, relay } = await connect();
      let runs = 0;
      relay.loseReplyTo('incr');
      await kahuna.transaction(async (tx) => {
        runs++;
        await tx.incr('early');
        if (runs !== 2) return;
        tx.disconnect();
        await once(tx, 'end');
      });
      assert.deepEqual([runs, await redis.get('early')], [3, '1']);
    });

    for (const [what, instead] of [
      ['no reply', ''],
      ['UNCERTAIN', '-UNCERTAIN too late\r\n'],
    ]) {
      it(`asks for the outcome if its commit gets ${what}`, async () => {
        const { kahuna, redis, relay } = await connect();
        relay.loseReplyTo('COMMIT', instead);
        assert.equal(await kahuna.transaction((tx) => tx.incr(`asked ${what}`)), 1);
        assert.deepEqual([await redis.get(`asked ${what}`), relay.lostReplies], ['1', 1]);
      });

      it(`is not repeated if its commit gets ${what}, and KAHUNA.ONCE is not available`, async () => {
        const { kahuna, redis, relay } = await connect({ ...(await withoutOnce()), reconnectOnError: () => 2 });
        relay.loseReplyTo('*2\r\n$9\r\nKAHUNA.TX\r\n$6\r\nCOMMIT', instead);
        await assert.rejects(
          kahuna.transaction((tx) => tx.incr(what)),
          { code: 'UNCERTAIN' },
        );
        assert.equal(await redis.get(what), '1');
      });
    }

    it('begins again if its commit never arrived', async () => {
      const { kahuna, redis } = await connect();
      let runs = 0;
      await kahuna.transaction(async (tx) => {
        await tx.incr('unsent');
        if (++runs === 1) tx.stream.write = () => Boolean(tx.stream.destroy());
      });
      assert.deepEqual([runs, await redis.get('unsent')], [2, '1']);
    });

    it('commits, as a sequence counts, although the server has no room for records', async () => {
      const { kahuna, redis } = await connect();
      await kahuna.once((own) => own.incr('{full}'));
      const [, recordsMax] = await redis.config('GET', 'once-max-records');
      await redis.config('SET', 'once-max-records', '1');
      try {
        assert.equal(await kahuna.transaction((tx) => tx.incr('{full}'), { attemptsMax: 1 }), 2);
        assert.equal(await (await kahuna.sequence('{full}')).next(), 1);
        await assert.rejects(
          kahuna.once((own) => own.incr('{full}')),
          /ONCEFULL/,
        );
      } finally {
        await redis.config('SET', 'once-max-records', recordsMax);
      }
    });

    it('reads and deletes below the disk reserve, where nothing can be added', async () => {
      const { kahuna, redis } = await connect();
      const isWritable = () => redis.set('big', 'value').then(Boolean, () => false);
      await redis.set('big', 'value');
      await redis.config('SET', 'disk-reserve', String(2 ** 50));
      try {
        await until('the disk is low', async () => !(await isWritable()));
        assert.equal(await kahuna.transaction((tx) => tx.get('big'), { attemptsMax: 1 }), 'value');
        assert.equal(await kahuna.transaction((tx) => tx.del('big'), { attemptsMax: 1 }), 1);
        await assert.rejects(
          kahuna.transaction((tx) => tx.set('big', 'again')),
          /OOM/,
        );
      } finally {
        await redis.config('SET', 'disk-reserve', '0');
        await until('the disk has room', isWritable);
      }
    });

    it('applies nothing, and runs once, if it throws, is cancelled, fenced or read-only', async () => {
      const { kahuna, redis } = await connect();
      const stale = await kahuna.withLock('fence', (lock) => lock);
      await kahuna.withLock('fence', () => {});
      const stop = new AbortController();
      let runs = 0;
      const write = (options, then = () => {}) =>
        kahuna.transaction((tx) => tx.set('never', ++runs).then(then), options);
      await assert.rejects(
        write({}, () => assert.fail('mine')),
        /mine/,
      );
      await assert.rejects(
        write({ signal: stop.signal }, () => stop.abort()),
        { name: 'AbortError' },
      );
      for (const options of [{}, { mode: 'pessimistic' }, { isolation: 'snapshot' }]) {
        await assert.rejects(write({ ...options, fence: stale }), /FENCED/);
      }
      await assert.rejects(write({ isReadOnly: true }), { name: 'ReplyError' });
      assert.deepEqual([runs, await redis.get('never')], [6, null]);
    });

    it('refuses a command that comes after the work has returned', async () => {
      const { kahuna, redis } = await connect();
      let late: Promise<void>;
      await kahuna.transaction((tx) => {
        late = assert.rejects(new Promise(setImmediate).then(() => tx.set('late', 1)));
      });
      await late;
      assert.equal(await redis.get('late'), null);
    });
  });

  for (const options of [
    { protocol: 2, enableOfflineQueue: false },
    { replyMapping: 'resp3' },
    { stringNumbers: true, enableAutoPipelining: true },
  ] as const) {
    it(`follows keyPrefix and SELECT, with ${JSON.stringify(options)}`, async () => {
      const { kahuna, redis } = await connect({ ...options, keyPrefix: `${Object.keys(options)[0]}:` });
      await redis.select(3);
      const election = kahuna.election('e');
      assert.equal(await election.leader(), null);
      const fence = await election.campaign('a/b');
      assert.deepEqual(await election.leader(), { candidate: 'a/b', token: 1 });
      await kahuna.transaction((tx) => tx.incr('k'), { fence });
      await fence.release();
      assert.equal(await redis.get('k'), '1');
      assert.equal(await (await kahuna.sequence('s')).next(), 1);
      assert.equal((await kahuna.rateLimit('r', { limit: 1, windowMs: HOUR_MS }).take()).isAllowed, true);
      await kahuna.semaphore('s', { limit: 1 }).withPermit(() => {});
      assert.equal(await redis.type('kahuna:semaphore:s'), 'none');
    });
  }

  it('observes the leaders of an election through a lost connection, until the signal fires', async () => {
    const { kahuna, redis } = await connect();
    const election = kahuna.election('observed');
    const stop = new AbortController();
    const leaders = election.observe({ signal: stop.signal });
    const untilBlocked = () =>
      until('the observer waits', async () => /id=(\d+) .*flags=b .*observe/.exec(String(await redis.client('LIST'))));
    assert.equal((await leaders.next()).value, null);
    const first = leaders.next();
    await redis.client('KILL', 'ID', (await untilBlocked())[1]);
    const leadership = await election.campaign('a');
    assert.deepEqual((await first).value, { candidate: 'a', token: 1 });
    await leadership.release();
    assert.equal((await leaders.next()).value, null);
    const last = leaders.next();
    await untilBlocked();
    stop.abort(new Error('enough'));
    await assert.rejects(last, /enough/);
  });

  it('causes no error reply when it opens its own connections', async () => {
    const { redis } = await connect();
    await redis.config('RESETSTAT');
    const kahuna = await Kahuna.connect([{ host: '127.0.0.1', port: redis.options.port }]);
    try {
      await kahuna.transaction((transaction) => transaction.set('quiet', '1'));
    } finally {
      kahuna.close();
    }
    assert.doesNotMatch(await redis.info('errorstats'), /errorstat_/);
  });

  it('refuses wrong arguments without the server', async () => {
    const { kahuna, relay } = await connect();
    relay.isSilent = true;
    for (const wrong of [
      () => new Kahuna(undefined),
      () => new Kahuna(['127.0.0.1:1'] as any),
      () => Kahuna.connect([]),
      () => Kahuna.connect(['127.0.0.1:1,127.0.0.1:2']),
      () => Kahuna.connect(['127.0.0.1:0']),
      () => Kahuna.connect(['redis://127.0.0.1:1/1', '127.0.0.1:2']),
      () => kahuna.once((own) => own.incr('a'), { ttlMs: 1 }),
      () => kahuna.lock(''),
      () => kahuna.lock('a', { ttlMs: 30 }),
      () => kahuna.lock('a', { waitMs: NaN }),
      () => kahuna.semaphore('a', { limit: 0 }),
      () => kahuna.rateLimit('a', { limit: 2, windowMs: 0.5 }),
      () => kahuna.rateLimit('a', { limit: 2, windowMs: 1 }).take(3),
      () => kahuna.sequence('a', { start: 2 ** 60 }),
      () => kahuna.election('a').campaign(undefined),
      () => kahuna.transaction(() => {}, { attemptsMax: 0 }),
    ]) {
      await assert.rejects(async () => wrong(), /must be|needs a/);
    }
  });

  it('does not wait on after an error that will not pass', async () => {
    const { kahuna, redis } = await connect();
    await redis.set('kahuna:semaphore:text', 1);
    await assert.rejects(kahuna.semaphore('text', { limit: 1 }).acquire({ waitMs: Infinity }), /WRONGTYPE/);
    redis.disconnect();
    await assert.rejects(kahuna.election('closed').campaign('a'), /Connection is closed/);
    await assert.rejects(kahuna.election('closed').observe().next(), /Connection is closed/);
  });
});
