/** A renewal that reaches the leader while its lease runs keeps the lock, whatever it has to wait for. */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import { renewKeySpec } from '../../src/commands/keys/renewal.ts';
import { EXAMINED_KEYS_MAX } from '../../src/commands/locks/renewals.ts';
import { killSpec } from '../../src/commands/scripts/kill-spec.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import { Suspend } from '../../src/partition/evaluate/evaluation-interrupts.ts';
import { REPEAT_WITHIN_MS } from '../../src/partition/evaluate/leases/refused-renewals.ts';
import { lockSpec } from '../../src/partition/evaluate/steps/participant-reads.ts';
import { PendingAnswers } from '../../src/partition/leader/pending-answers.ts';
import { globalLockKey } from '../../src/partition/records/open-transactions.ts';
import { RENEWAL_NOTICE, TRANSACTION_IDS } from '../../src/partition/records/transaction-messages.ts';
import { LOCK_NAMESPACE, TRANSACTION_NAMESPACE } from '../../src/values/value.ts';
import { LEFT, RIGHT, Scene, THREE } from '../node/scene.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { all, getter, method } from '../simulation/planted/patch.ts';
import { specOf } from './leader.ts';
import { A, B, shown, WAITING, World } from './transaction-world.ts';
import { NOTICE_INTERVAL_MS } from '../../src/txn/batch/renewal-notices.ts';
import { BATCH_BYTES_MAX } from '../../src/txn/batch/limits.ts';

const words = (line: string): string[] => line.split(' ');
const ownerScript = (key: string): string =>
  `if redis.call('get', ${key}) == ARGV[1] then return redis.call('pexpire', ${key}, 1000) end return 0`;
const COUNT_HOLD = "redis.call('hincrby', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], 1000)";

const setNx = (owner: string): string[] => words(`SET l ${owner} NX PX 1000`);
const acquire = (owner: string): string[] => words(`KAHUNA.LOCK ACQUIRE l ${owner} PX 1000`);
const hashScript = (test: string, owner: string): string[] => [
  'EVAL',
  `if ${test} then ${COUNT_HOLD} end`,
  '1',
  'l',
  owner,
];

/** Each lease lasts a second. A renewal answers 1, and an acquisition that fails answers nil. */
const LOCKS = {
  EXTEND: { take: acquire, renew: words('KAHUNA.LOCK EXTEND l me PX 1000') },
  'EXTEND of a semaphore': {
    take: (owner: string) => words(`KAHUNA.SEMAPHORE ACQUIRE l ${owner} PX 1000 LIMIT 1`),
    renew: words('KAHUNA.SEMAPHORE EXTEND l me PX 1000'),
  },
  PEXPIRE: { take: setNx, renew: words('PEXPIRE l 1000') },
  'a script': { take: setNx, renew: ['EVAL', ownerScript('KEYS[1]'), '1', 'l', 'me'] },
  'a script on a hash': {
    take: (owner: string) => hashScript("redis.call('exists', KEYS[1]) == 0", owner),
    renew: hashScript("redis.call('hexists', KEYS[1], ARGV[1]) == 1", 'me'),
  },
};
const UNDECLARED = { take: setNx, renew: ['EVAL', ownerScript("'l'"), '0', 'me'] };

describe('a renewal that waits at the leader', () => {
  let world: World;
  let evalSpec: DataCommand;
  let slowFromMs: number;
  let sentCount = 0;

  before(async () => {
    [evalSpec] = createScriptCommands({
      host: await createTestHost({ instructionsPerCheck: 100 }),
      bodyOf: () => undefined,
      commandOf: (name) => specOf([name]),
      slow: { clock: { monotonicMs: () => world.leader.nowMs }, limitMs: () => slowFromMs },
    });
  });

  beforeEach(async () => {
    world = await World.create();
    slowFromMs = 5_000;
  });

  function send(argv: readonly string[], spec = argv[0] === 'EVAL' ? evalSpec : specOf(argv)): () => Promise<string> {
    const { leader } = world;
    const name = `request ${sentCount++}`;
    leader.submitSpec(name, spec, argv);
    return async () => {
      await leader.settle();
      return leader.replies.has(name) ? shown(leader.replies.get(name)) : WAITING;
    };
  }

  function pass(ms: number): void {
    world.leader.pass(ms);
    world.leader.leaderState.nextSlice();
  }

  function runScript(): () => unknown {
    world.leader.pauses = () => true;
    send(['EVAL', 'while true do end', '0']);
    return () => world.leader.submitSpec('kill', killSpec, ['%KILL']);
  }

  async function lockKey(): Promise<() => unknown> {
    for (const namespace of [0, LOCK_NAMESPACE])
      await world.lock(A, ['l'], { namespace, isConfirmed: true, leaseMs: 60_000 })();
    return () => world.release(A);
  }

  /** Each returns the function that ends it. */
  const OBSTACLES = {
    'a script': runScript,
    EXEC: () => {
      world.leader.pauses = () => true;
      world.exec(...Array.from({ length: 100 }, () => ['INCR', 'n']));
      return () => (world.leader.pauses = () => false);
    },
    'a transaction that holds its key': lockKey,
    'the global lock': async () => {
      const key = globalLockKey({ transactionTag: world.leader.transactionTag, lastSlot: null }, A);
      await world.lock(A, [key], { namespace: TRANSACTION_NAMESPACE })();
      await world.send('%TXHALT', encode(TRANSACTION_IDS, [A]))();
      return () => world.release(A);
    },
  };

  for (const [how, { take, renew }] of Object.entries({ ...LOCKS, 'a script without KEYS': UNDECLARED })) {
    for (const [what, begin] of Object.entries(OBSTACLES)) {
      it(`keeps the lock for a whole new lease: by ${how}, behind ${what}`, async () => {
        await send(take('me'))();
        const end = await begin();
        pass(900);
        const [earlyRival, renewal] = [send(take('early')), send(renew)];
        pass(3_000);
        const lateRival = send(take('late'));
        await end();
        assert.deepEqual([await earlyRival(), await renewal(), await lateRival()], ['null', '1', 'null']);
        pass(999);
        assert.equal(await send(take('rival'))(), 'null');
        pass(1);
        assert.notEqual(await send(take('rival'))(), 'null');
      });
    }
  }

  for (const [what, begin] of Object.entries(OBSTACLES)) {
    it(`keeps a key that KEEPALIVE has renewed before, behind ${what}`, async () => {
      const token = await send(words('KAHUNA.SET l me NX PX 1000'))();
      const renew = () => send(['%RENEW', 'l', '1000', token], renewKeySpec);
      assert.equal(await renew()(), token);
      const end = await begin();
      pass(900);
      const renewal = renew();
      pass(3_000);
      await end();
      assert.equal(await renewal(), token);
    });
  }

  for (const [how, { take, renew }] of Object.entries(LOCKS)) {
    it(`fails if it arrives too late, even behind a rival that was in time: by ${how}`, async () => {
      await send(take('me'))();
      const end = runScript();
      send(take('early'));
      pass(1_000);
      const [renewal, rival] = [send(renew), send(take('late'))];
      end();
      assert.notEqual(await renewal(), '1');
      assert.notEqual(await rival(), 'null');
    });

    it(`does not get BUSY, even if its lock is not in memory: by ${how}`, async () => {
      await send(take('me'))();
      await world.leader.takeOver();
      slowFromMs = 100;
      const end = runScript();
      const first = send(renew);
      pass(500);
      const second = send(renew);
      for (const other of [words('SET free rival NX PX 1000'), acquire('rival'), words('PEXPIRE other 1')])
        assert.match(await send(other)(), /^BUSY/);
      pass(3_000);
      end();
      assert.deepEqual([await first(), await second()], ['1', '1']);
    });

    it(`keeps the lock while the log has no room for it: by ${how}`, async () => {
      await send(take('me'))();
      pass(900);
      const undo = all(
        getter(PendingAnswers.prototype, 'isLogFull', () => () => true),
        getter(PendingAnswers.prototype, 'fullnessForShort', () => () => 10),
      );
      const renewal = send(renew);
      pass(3_000);
      assert.equal(await renewal().finally(undo), WAITING);
      const rival = send(take('rival'));
      pass(100);
      assert.deepEqual([await rival(), await renewal()], ['null', '1']);
    });

    for (const isRepeated of [true, false]) {
      it(`${isRepeated ? 'can be repeated' : 'ends unless it is repeated'} after its timeout: by ${how}`, async () => {
        await send(take('me'))();
        const end = await lockKey();
        const first = send(renew);
        pass(5_000);
        assert.match(await first(), /^TRYAGAIN/);
        pass(REPEAT_WITHIN_MS - (isRepeated ? 1 : 0));
        const second = send(renew);
        pass(3_000);
        await end();
        assert.equal((await second()) === '1', isRepeated);
      });
    }
  }

  it('can be repeated for as long as one transaction holds its key', async () => {
    await send(setNx('me'))();
    const end = await lockKey();
    for (let i = 0; i < 4; i++) {
      const renewal = send(LOCKS['a script'].renew);
      pass(5_000);
      assert.match(await renewal(), /^TRYAGAIN/);
    }
    await end();
    assert.equal(await send(LOCKS['a script'].renew)(), '1');
  });

  it('does not let rivals whose scripts keep timing out prolong the lease of a dead holder', async () => {
    await send(words('SET dead me NX PX 1000'))();
    await lockKey();
    const seen = [];
    for (let i = 0; i < 2; i++) {
      const rival = send(['EVAL', COUNT_HOLD, '2', 'l', 'dead', 'me']);
      pass(5_000);
      assert.match(await rival(), /^TRYAGAIN/);
      seen.push(await send(words('GET dead'))());
    }
    assert.deepEqual(seen, ['me', 'null']);
  });

  it('does not get BUSY for a batch of locks, however it spells their owners', async () => {
    const keys = Array.from({ length: 100 }, (_, i) => `l${i}`);
    for (const key of keys) await send(words(`SET ${key} me NX PX 1000`))();
    slowFromMs = 100;
    const end = runScript();
    pass(500);
    const script = "local n = 0 for _, key in ipairs(KEYS) do n = n + redis.call('pexpire', key, 1000) end return n";
    const renewal = send(['EVAL', script, '100', ...keys]);
    pass(3_000);
    world.leader.pauses = () => false;
    end();
    assert.equal(await renewal(), '100');
  });

  it('does not get BUSY for the step that locks its key for a cross-partition request', async () => {
    await send(setNx('me'))();
    slowFromMs = 100;
    const end = runScript();
    pass(500);
    world.lock(A, ['l'], { leaseMs: 60_000 });
    pass(3_000);
    end();
    await world.leader.settle();
    assert.equal(await send(words('GET l'))(), 'me');
  });

  it('keeps a lock that it names after more keys than the leader examines', async () => {
    await send(words('SET last me NX PX 1000'))();
    await lockKey();
    const keys = [...Array<string>(EXAMINED_KEYS_MAX).fill('l'), 'last'];
    await send(['EVAL', COUNT_HOLD, String(keys.length), ...keys, 'me'])();
    pass(3_000);
    assert.equal(await send(words('GET last'))(), 'me');
  });

  it('is not an unrelated script that waits for an earlier request of its session', async () => {
    await send(words('SET other me NX PX 1000'))();
    await lockKey();
    world.leader.submit('held up', words('SET l v'), { sessionOrder: 9_999 });
    world.leader.submitSpec('behind', evalSpec, ['EVAL', 'return 1', '0'], { sessionOrder: 9_999 });
    pass(1_000);
    assert.equal(await send(words('GET other'))(), 'null');
  });

  /** Sends a request whose first evaluation needs the disk. Returns the function that ends the read. */
  function sendWithRead(argv: readonly string[], kind = 'read'): () => Promise<string> {
    const spec = argv[0] === 'EVAL' ? evalSpec : specOf(argv);
    let endRead: (() => void) | undefined;
    const run: DataCommand['run'] = (view, args) => {
      if (endRead !== undefined) return spec.run(view, args);
      throw new Suspend({ kind, read: () => new Promise((resolve) => (endRead = resolve)) });
    };
    const reply = send(argv, { ...spec, run });
    return () => {
      endRead();
      return reply();
    };
  }

  it('shows the lock as held to all requests that pass it during a disk read, and delays no other expiry', async () => {
    for (const argv of [setNx('me'), words('SET other me NX PX 1000'), words('SET data v PX 1000')]) await send(argv)();
    const [renewal, ofData] = [sendWithRead(LOCKS.PEXPIRE.renew), sendWithRead(words('PEXPIRE data 1000'))];
    pass(3_000);
    const seen = [];
    for (const argv of [words('KEYS *'), words('PTTL l'), setNx('rival')]) seen.push(await send(argv)());
    assert.deepEqual([...seen, await renewal(), await ofData()], ['l', '0', 'null', '1', '0']);
    assert.equal(world.leader.keyspaceStats.locks.key.expirations, 1);
  });

  it('keeps the lock while the step that locks it for a cross-partition request waits for the disk', async () => {
    await send(setNx('me'))();
    const undo = method(lockSpec, 'run', () => () => {
      throw new Suspend({ kind: 'read', read: () => new Promise(() => undefined) });
    });
    await world.lock(A, ['l'])().finally(undo);
    pass(3_000);
    assert.equal(await send(setNx('rival'))(), 'null');
  });

  it('keeps a lock that its script has not declared while it waits for a cold record', async () => {
    await send(setNx('me'))();
    const renewal = sendWithRead(['EVAL', ownerScript("'l'"), '0', 'me'], 'cold');
    pass(3_000);
    assert.deepEqual([await send(setNx('rival'))(), await renewal()], ['null', '1']);
  });

  describe('that its coordinator reports', () => {
    const notify = (counter: number, ...requests: readonly (readonly [request: number, ageMs: number])[]) => {
      const keys = requests.map(([request, ageMs]) => ({ namespace: 0, key: 'l', request, ageMs }));
      world.send('%TXNOTICE', encode(RENEWAL_NOTICE, { id: { ...A, counter }, keys }));
    };
    const isHeld = async () => (await send(words('EXISTS l'))()) === '1';
    beforeEach(() => send(setNx('me'))());

    for (const isFirst of [true, false]) {
      it(`keeps the lock if ${isFirst ? 'the first' : 'a later'} notice waits behind a script`, async () => {
        if (!isFirst) notify(1, [1, 0]);
        const end = runScript();
        pass(isFirst ? 900 : 1_500);
        notify(2, [1, 0]);
        pass(3_000);
        end();
        assert.ok(await isHeld());
      });
    }

    it('counts from its arrival even if the first notice was delayed', async () => {
      await world.lock(A, ['l'], { leaseMs: 60_000 })();
      pass(1_500);
      notify(1, [1, 100]);
      notify(2, [1, 1_000]);
      await world.release(A);
      assert.ok(await isHeld());
    });

    it('ignores a notice that was overtaken, and ends when the coordinator is silent', async () => {
      notify(2, [1, 0]);
      notify(1);
      pass(REPEAT_WITHIN_MS - 100);
      assert.ok(await isHeld());
      pass(200);
      assert.ok(!(await isHeld()));
    });

    it('does not pass its time on to a later request', async () => {
      notify(1, [1, 0]);
      pass(1_500);
      notify(2, [1, 1_500], [2, 100]);
      assert.ok(await isHeld());
      notify(3, [2, 100]);
      assert.ok(!(await isHeld()));
    });

    it('does not revive a lease that has ended', async () => {
      await send(acquire('me'))();
      // Nothing removes the lease meanwhile.
      world.leader.nowMs += 1_500;
      const keys = [{ namespace: LOCK_NAMESPACE, key: 'l', request: 1, ageMs: 1_000 }];
      world.send('%TXNOTICE', encode(RENEWAL_NOTICE, { id: A, keys }));
      assert.equal(await send(words('KAHUNA.LOCK EXTEND l me PX 1000'))(), 'null');
    });
  });

  it('lets a waiter have the lock once the request has proved to be no renewal', async () => {
    await send(acquire('me'))();
    const waiter = send([...acquire('next'), 'WAIT', '60000']);
    const stranger = sendWithRead(words('KAHUNA.LOCK EXTEND l stranger PX 1000'));
    pass(3_000);
    assert.deepEqual([await waiter(), await stranger()], [WAITING, 'null']);
    pass(50);
    assert.equal(await waiter(), '2');
  });

  it('fails an interactive transaction that may have seen the lease end meanwhile', async () => {
    await send(setNx('me'))();
    const checks = await world.checksOf('l');
    sendWithRead(LOCKS.PEXPIRE.renew);
    pass(3_000);
    assert.equal((await world.commit(B, { checks })).isDone, false);
  });
});

describe('a renewal in a cluster', () => {
  const [left, right] = [`${LEFT}l`, `${RIGHT}l`];
  let scene: Scene;

  beforeEach(async () => {
    scene = await Scene.start({ members: THREE, latencyMs: 1 });
    // Each partition first goes to its preferred leader.
    await scene.cluster.time.pass(5_000);
  });
  afterEach(() => scene.close());

  /** Sends the requests while a transaction has run `command`, which it ends after `forMs`. */
  async function behind(command: string, forMs: number, requests: readonly string[]): Promise<string> {
    const client = await scene.cluster.client('n3');
    await scene.ask('KAHUNA.TX BEGIN PESSIMISTIC');
    assert.equal(await scene.ask(command), 1);
    for (const request of requests) client.send(...words(request));
    await scene.cluster.time.pass(forMs);
    await scene.ask('KAHUNA.TX ROLLBACK');
    await scene.cluster.time.until(() => client.replies.length === requests.length);
    return shown(client.replies.at(-1));
  }

  it('keeps a key as part of a cross-partition transaction', async () => {
    await scene.ask(`SET ${left} me NX PX 1000`);
    assert.equal(await behind(`DEL ${left}`, 3_000, ['MULTI', `PEXPIRE ${left} 1000`, `INCR ${right}`, 'EXEC']), '1,1');
    assert.equal(await scene.ask(`SET ${left} rival NX PX 1000`), null);
  });

  it('keeps a key as a cross-partition script', async () => {
    await scene.ask(`SET ${left} me NX PX 1000`);
    const script = "return{redis.call('PEXPIRE',KEYS[1],1000),redis.call('INCR',KEYS[2])}";
    assert.equal(await behind(`DEL ${left}`, 3_000, [`EVAL ${script} 2 ${left} ${right}`]), '1,1');
  });

  for (const [which, lock, other] of [
    ['an earlier', right, left],
    ['a later', left, right],
  ]) {
    it(`keeps its lock while it waits for a key in ${which} partition`, async () => {
      await scene.ask(`SET ${other} 1`);
      await scene.ask(`SET ${lock} me NX PX 1000`);
      assert.equal(
        await behind(`DEL ${other}`, 4_000, ['MULTI', `PEXPIRE ${lock} 9000`, `INCR ${other}`, 'EXEC']),
        '1,2',
      );
    });
  }

  it('keeps a lock while MACQUIRE waits for another one in an earlier partition', async () => {
    await scene.ask(`KAHUNA.LOCK ACQUIRE ${right} me PX 1000`);
    const taking = `KAHUNA.LOCK ACQUIRE ${left} me PX 1000`;
    assert.equal(await behind(taking, 4_000, [`KAHUNA.LOCK MACQUIRE 2 ${left} ${right} me PX 1000`]), '1,1');
  });

  describe('in a batch', () => {
    const script = "return{redis.call('PEXPIRE',KEYS[1],60000),redis.call('INCR',KEYS[2])}";
    const renewal = `EVAL ${script} 2 ${left} ${right}`;

    /** The requests queue behind another one, and then wait together for a held key. Resolves with the last reply. */
    async function inBatch(held: string, forMs: number, requests: readonly string[]): Promise<string> {
      const { time } = scene.cluster;
      const all = [`EVAL ${script} 2 ${LEFT}first ${right}`, ...requests];
      const clients = [];
      while (clients.length < all.length) clients.push(await scene.cluster.client('n3'));
      await scene.ask(`SET ${left} me NX PX 1000`);
      await scene.ask('KAHUNA.TX BEGIN PESSIMISTIC');
      await scene.ask(`DEL ${held}`);
      for (const [i, request] of all.entries()) clients[i].send(...words(request));
      await time.pass(forMs);
      await scene.ask('KAHUNA.TX ROLLBACK');
      await time.until(() => clients.at(-1).replies.length === 1);
      return shown(clients.at(-1).replies[0]);
    }

    const other = `EVAL ${script} 3 ${LEFT}other ${right} ${RIGHT}other`;
    for (const [what, held] of [
      ['the lock', left],
      ["another member's key", `${RIGHT}other`],
    ]) {
      it(`keeps its lock if the batch is dissolved while it waits for ${what}`, async () => {
        assert.match(await inBatch(held, 4_000, [other, renewal]), /^1,/);
      });
    }

    it('keeps its lock if it is left for the next batch', async () => {
      const large = `EVAL redis.call('SETRANGE',KEYS[1],${BATCH_BYTES_MAX},'x') 2 ${LEFT}large ${right}`;
      assert.match(await inBatch(left, 1_100, [large, renewal]), /^1,/);
    });

    it('lets the lease end if the request proves to be no renewal', async () => {
      await inBatch(left, 1_500, [other, `EVAL return(1) 2 ${left} ${right}`]);
      await scene.cluster.time.pass(2 * NOTICE_INTERVAL_MS);
      assert.equal(await scene.ask(`EXISTS ${left}`), 0);
    });
  });

  it('keeps the tokens of locks in several partitions', async () => {
    const request = `KAHUNA.LOCK MACQUIRE 2 ${left} ${right} me PX 1000`;
    await scene.ask(request);
    assert.equal(await behind(`KAHUNA.LOCK RELEASE ${right} me`, 3_000, [request]), '1,1');
    assert.equal(await scene.ask(`KAHUNA.LOCK ACQUIRE ${left} rival PX 1000`), null);
  });

  it('can be repeated through another node after its timeout', async () => {
    await scene.ask(`SET ${left} me NX PX 1000`);
    assert.match(await behind(`DEL ${left}`, 6_000, [`PEXPIRE ${left} 1000`]), /^TRYAGAIN/);
    assert.equal(await scene.ask(`PEXPIRE ${left} 1000`), 1);
  });
});
