/**
 * Scripts that compute their keys: the rounds and the work that they take, and what others see of it. A key's first
 * character is its partition.
 */
import { strict as assert } from 'node:assert';
import { encode } from '../../src/base/schema.ts';
import type { DataCommand } from '../../src/commands/framework/spec.ts';
import type { RunningScript } from '../../src/commands/framework/view.ts';
import { dataCommandsByName } from '../../src/commands/index.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import { lockSpec, releaseSpec } from '../../src/partition/evaluate/steps/participant-reads.ts';
import { LOCK_REQUEST, TRANSACTION_IDS } from '../../src/partition/records/transaction-messages.ts';
import { ErrorReply, type Reply } from '../../src/resp/reply.ts';
import type { ScriptHost } from '../../src/scripting/host.ts';
import type { Library } from '../../src/scripting/library.ts';
import { AsOfReads } from '../../src/txn/past/as-of-reads.ts';
import { Evaluator } from '../../src/txn/evaluation/evaluator.ts';
import { TransactionView } from '../../src/txn/evaluation/transaction-view.ts';
import { InteractiveTransaction } from '../../src/txn/interactive/interactive.ts';
import { WRITTEN_BYTES_MAX } from '../../src/txn/limits.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { ALL_SLOTS_AT_FIRST, addSpecs, callOf, Partitions, shown } from './partitions.ts';

const OTHER = { node: 9, epoch: 1, counter: 1 };
const KEY = `local function key(i, suffix) return (i % 3 + 1) .. 'k' .. i .. (suffix or '') end `;
const key = (i: number, suffix = ''): string => `${(i % 3) + 1}k${i}${suffix}`;
const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, i) => i + 1);

/** Follows the keys from `key(1)` on, each of which holds the name of the next, and leaves the last in `k`. */
const FOLLOW = `${KEY} local k, n = key(1), 0
  while true do local next = redis.call('GET', k) if not next then break end k = next n = n + 1 end `;

const CLEAN_UP = `${KEY} local n = 0
  for _, id in ipairs(redis.call('ZRANGE', KEYS[1], 0, -1)) do
    if redis.call('EXISTS', key(id, ':lock')) == 0 and redis.call('HGET', key(id), 'done') then
      redis.call('DEL', key(id), key(id, ':logs'))
      n = n + redis.call('ZREM', KEYS[1], id)
    end
  end
  return n`;

/** What scripts have done since the world was created. `commands` includes those of speculative and undone runs. */
const seen = { runs: 0, commands: 0, counted: 0, logged: [] as string[], denied: 0 };
let host: ScriptHost;
let library: Library | undefined;
const paused = new Set<RunningScript>();

async function createWorld(): Promise<Partitions> {
  host ??= await createTestHost();
  Object.assign(seen, { runs: 0, commands: 0, counted: 0, logged: [], denied: 0 });
  const counting = (command: DataCommand | undefined): DataCommand | undefined =>
    command && {
      ...command,
      run: (view, args) => {
        seen.commands++;
        return command.run(view, args);
      },
    };
  let pending = 0;
  paused.clear();
  addSpecs(
    createScriptCommands({
      host: {
        run: (run, paused) => {
          seen.runs++;
          return host.run(run, paused);
        },
      },
      paused,
      bodyOf: () => undefined,
      functions: { revision: 0, find: () => library && { library, called: library.functions[0] } },
      commandOf: (name) => counting(dataCommandsByName.get(name)),
      log: (_level, message) => seen.logged.push(message),
      callerOf: () => ({
        may: (name) => name !== 'DEL',
        refusal: (name) => (name === 'DEL' ? new ErrorReply(`NOPERM ${++seen.denied}`) : null),
      }),
      calls: {
        nowMs: () => 0,
        isWatched: false,
        counterOf: () => ({ refused: () => pending++, ended: () => pending++ }),
        endRun: (isKept) => {
          if (isKept) seen.counted += pending;
          pending = 0;
        },
      },
    }),
  );
  return Partitions.create();
}

async function fill(world: Partitions, calls: readonly (readonly string[])[]): Promise<void> {
  await world.settled(Promise.all(calls.map((argv) => world.submit(world.groupOf(argv[1] ?? ''), argv))));
}

/** A chain whose names cannot be guessed from one another. */
async function withChain(length: number): Promise<Partitions> {
  const world = await createWorld();
  await fill(
    world,
    upTo(length).map((i) => ['SET', key(i), key(i + 1)]),
  );
  return world;
}

async function withJobs(count: number, data = '1'): Promise<Partitions> {
  const world = await createWorld();
  await fill(world, [
    ...upTo(count).map((i) => ['HSET', key(i), 'done', data]),
    ['ZADD', '1jobs', ...upTo(count).flatMap((i) => [`${i}`, `${i}`])],
  ]);
  return world;
}

const steps = (world: Partitions, pattern: RegExp): number => world.lines.filter((line) => pattern.test(line)).length;

function otherLocks(world: Partitions, name: string): Promise<Reply> {
  const keys = [{ namespace: 0, key: name, mode: 'write' as const }];
  const payload = encode(LOCK_REQUEST, { id: OTHER, waits: false, isConfirmed: false, leaseMs: 60_000, keys });
  return world.submit(world.groupOf(name), [lockSpec.name, payload.toString('latin1')]);
}

function otherReleases(world: Partitions): void {
  const payload = encode(TRANSACTION_IDS, [OTHER]).toString('latin1');
  for (const group of world.groups) void world.submit(group, [releaseSpec.name, payload]);
}

function begin(world: Partitions, mode: 'optimistic' | 'pessimistic'): InteractiveTransaction {
  const options = { mode, isolation: 'serializable', timestamp: 0, isReadOnly: false, timeoutMs: 60_000 } as const;
  return new InteractiveTransaction(
    { host: world, twoPhase: world.twoPhase, asOfReads: new AsOfReads(world, ALL_SLOTS_AT_FIRST) },
    { options, mark: world.newMark() },
  );
}

function runInPast(world: Partitions, argv: readonly string[]): Promise<string> {
  const at = Math.max(...[...world.byGroup.values()].map(({ leaderState }) => leaderState.view.clock.last));
  return world.settled(new AsOfReads(world, ALL_SLOTS_AT_FIRST).run(world.request({ calls: [argv] }), at));
}

describe('a script whose keys do not depend on one another', () => {
  for (const count of [200, 2_000]) {
    it(`cleans up ${count} jobs in a few rounds`, async () => {
      const world = await withJobs(count);
      assert.equal(await world.run(['EVAL', CLEAN_UP, '1', '1jobs']), `:${count}`);
      assert.ok(steps(world, /LOCK|GET|CALL/) < 60, `${world.lines.length} steps`);
      assert.ok(seen.commands < 30 * count, `${seen.commands} commands`);
      assert.equal(await world.ask('EXISTS', key(count)), ':0');
      assert.equal(await world.ask('EXISTS', '1jobs'), ':0');
      assert.deepEqual(world.failures, []);
    });
  }

  it('reads and writes 100,000 of them @nightly', async () => {
    const world = await createWorld();
    const script = `${KEY} local n = 0 for i = 1, 100000 do n = n + redis.call('INCR', key(i)) end return n`;
    assert.equal(await world.run(['EVAL', script, '0']), ':100000');
    for (const i of [1, 50_001, 100_000]) assert.equal(await world.ask('GET', key(i)), '$1 1');
  });

  it('gets the elements of many large collections together', async () => {
    const world = await withJobs(300, 'x'.repeat(2_000));
    assert.equal(await world.run(['EVAL', CLEAN_UP, '1', '1jobs']), ':300');
    assert.ok(steps(world, /LOCK|GET|CALL/) < 80, `${world.lines.length} steps`);
  });

  it('finds the keys of all scripts of an EXEC together', async () => {
    const world = await createWorld();
    const calls = upTo(1_200).map((i) => ['EVAL', `${KEY} return redis.call('INCR', key(ARGV[1]))`, '0', `${i}`]);
    assert.equal(await world.run(...calls), `*1200${' :1'.repeat(1_200)}`);
    assert.ok(steps(world, /LOCK|PARTS/) < 20, `${world.lines.length} steps`);
  });

  it('reads them in a few rounds at a point in time', async () => {
    const world = await withChain(1_200);
    const script = `${KEY} local n = 0 for i = 1, 2000 do n = n + redis.call('EXISTS', key(i)) end return n`;
    assert.equal(await runInPast(world, ['EVAL_RO', script, '0']), ':1200');
    assert.ok(world.lines.length < 20, `${world.lines.length} steps`);
  });
});

describe('a script whose keys each depend on the one before', () => {
  for (const length of [120, 1_200]) {
    it(`does linear work for ${length} keys, and each of its commands counts once`, async () => {
      const world = await withChain(length);
      const script = `redis.log(redis.LOG_WARNING, 'begun') ${FOLLOW} redis.call('SET', k, 'end') return n`;
      assert.equal(await world.run(['EVAL', script, '0']), `:${length}`);
      assert.ok(seen.runs < 80, `${seen.runs} runs`);
      assert.ok(seen.commands < 2_000 + 10 * length, `${seen.commands} commands`);
      assert.equal(steps(world, /LOCK|PARTS/), length + 1);
      assert.deepEqual([seen.counted, seen.logged], [length + 2, ['begun']]);
      assert.deepEqual([world.keyspaceStats.hits, world.keyspaceStats.misses], [length, 1]);
      assert.equal(await world.ask('GET', key(length + 1)), '$3 end');
    });
  }

  it('gets the same replies and errors from a command that was suspended as from any other', async () => {
    const endings = [
      `return redis.call('LPUSH', '2text', 'x')`,
      `local x = redis.call('LPUSH', '2text', 'x')\nreturn 1`,
      `return redis.pcall('LPUSH', '2text', 'x')`,
      `return {pcall(redis.call, 'LPUSH', '2text', 'x')}`,
      `return {pcall(redis.call, 'MGET', '2text', '3none')}`,
      `return {pcall(pcall, redis.call, 'GET', '2text')}`,
      `return {pcall(function() return redis.call('INCR', '2text') end)}`,
      `return {xpcall(function() redis.call('INCR', '2text') end, function(e) return 'handled ' .. e.err end)}`,
      `return {1, redis.call('GET', '2text'), redis.call('MGET', '3none', '2text')}`,
      `return coroutine.wrap(function() return redis.call('GET', '2text') end)()`,
      `return (string.gsub('2text', '.+', function(name) return redis.call('GET', name) end))`,
      `return {redis.call('DEL', key(1), '2text', key(2)), redis.call('GET', key(1))}`,
    ];
    for (const ending of endings) {
      const replies: string[] = [];
      for (const keys of [[], [...upTo(21).map((i) => key(i)), '2text', '3none']]) {
        const world = await withChain(20);
        await world.ask('SET', '2text', 'words');
        replies.push(await world.run(['EVAL', FOLLOW + ending, `${keys.length}`, ...keys]));
        assert.deepEqual(world.failures, []);
      }
      assert.equal(replies[0], replies[1], ending);
    }
  });

  it('is stopped in an error handler that never returns', async () => {
    const before = host;
    host = await createTestHost({ instructionsMax: 5_000_000 });
    try {
      const world = await withChain(20);
      await world.ask('SET', '2text', 'words');
      const script = `${FOLLOW} xpcall(function() redis.call('INCR', '2text') end, function() while true do end end)`;
      assert.match(await world.run(['EVAL', script, '0']), /^-ERR script exceeded the limit of 5000000 instructions/);
      assert.deepEqual(world.leftovers, []);
    } finally {
      host = before;
    }
  });

  it('sees a time that stands still while it is suspended', async () => {
    const world = await withChain(40);
    await world.ask('SET', '2late', 'x');
    world.interfere = ({ line }) => {
      if (/LOCK k3\d$/.test(line)) void world.pass(100);
      return undefined;
    };
    const script = `redis.call('SET', '1brief', 'x', 'PX', 50) ${FOLLOW}
      redis.call('PEXPIRE', '2late', 70) return {redis.call('PTTL', '1brief'), redis.call('PTTL', '2late')}`;
    assert.equal(await world.run(['EVAL', script, '0']), '*2 :50 :70');
  });

  it('gets an error that is not TRYAGAIN if it cannot be suspended and restarts too often', async () => {
    const world = await withChain(2_100);
    const script = `redis.call('SET', '1a', 'x') coroutine.wrap(function() ${FOLLOW} end)()`;
    assert.match(await world.run(['EVAL', script, '0']), /^-ERR a request over several partitions may restart 2000/);
    assert.equal(await world.ask('EXISTS', '1a'), ':0');
    assert.deepEqual(world.leftovers, []);
  });

  it('is refused with TRYAGAIN if it would be suspended while 256 scripts are paused, and applies nothing', async () => {
    const world = await withChain(40);
    const script = ['EVAL', `redis.call('INCR', '1runs') ${FOLLOW} return n`, '0'];
    while (paused.size < 255) paused.add({} as RunningScript);
    assert.equal(await world.run(script), ':40');
    assert.equal(paused.size, 255);
    paused.add({} as RunningScript);
    assert.match(await world.run(script), /^-TRYAGAIN too many scripts/);
    assert.equal(await world.ask('GET', '1runs'), '$1 1');
  });

  it('gets an error that is not TRYAGAIN once it has fetched 256 MiB, and applies nothing', async () => {
    const world = await createWorld();
    // All keys share one value, which a leader would send as a copy each time.
    const found = { version: 1, object: { value: 'x'.repeat(1024 * 1024), expiresAtMs: 0 } };
    const evaluate = async (count: number): Promise<readonly [reply: string, hasChanged: boolean]> => {
      const script = `redis.call('SET', '1a', 1) for i = 1, ${count} do redis.call('EXISTS', i) end return 1`;
      const view = new TransactionView(world);
      view.source.heard(1, 1);
      const supply = ({ names }): void => {
        for (const name of names) view.source.add(name, found);
      };
      const hooks = { begin: () => view.begin(2), isWanted: () => true, supply };
      const evaluation = await new Evaluator(
        world.request({ calls: [['EVAL', script, '0']] }),
        view,
        world,
        hooks,
      ).run();
      return ['reply' in evaluation ? shown(evaluation.reply) : 'no reply', view.hasChanged];
    };
    assert.deepEqual(await evaluate(250), [':1', true]);
    const [reply, hasChanged] = await evaluate(280);
    assert.match(reply, /^-ERR a script over several partitions may read 268435456 bytes/);
    assert.equal(hasChanged, false);
  });

  it('gets an error once many restarts have taken two minutes, but not after a few slow ones', async () => {
    const world = await createWorld();
    const evaluate = async (count: number): Promise<string> => {
      const view = new TransactionView(world);
      view.source.heard(1, 1);
      const supply = ({ names }): void => {
        world.nowMs += 4 * world.commandTimeoutMs;
        for (const name of names) view.source.add(name, { version: 1, object: null });
      };
      const hooks = { begin: () => view.begin(2), isWanted: () => true, supply, mustRestart: true };
      const script = `for i = 1, ${count} do redis.call('EXISTS', i) end return 1`;
      const request = world.request({ calls: [['EVAL', script, '0']] });
      return shown((await new Evaluator(request, view, world, hooks).run()).reply);
    };
    assert.equal(await evaluate(16), ':1');
    assert.match(await evaluate(17), /^-ERR a request over several partitions may fetch data for \d+ ms/);
  });

  /** Evaluates an EXEC whose commands each lack their key, which takes `roundMs` to fetch. */
  async function evaluateExec(count: number, roundMs: number, value: string): Promise<string> {
    const world = await createWorld();
    const view = new TransactionView(world);
    view.source.heard(1, 1);
    const supply = ({ names }): void => {
      world.nowMs += roundMs;
      for (const name of names) view.source.add(name, { version: 1, object: { value, expiresAtMs: 0 } });
    };
    const hooks = { begin: () => view.begin(2), isWanted: () => true, supply };
    const request = world.request({ calls: upTo(count).map((i) => ['EXISTS', key(i)]) });
    return shown((await new Evaluator(request, view, world, hooks).run()).reply);
  }

  it('ends a suspended EXEC after two minutes', async () => {
    assert.equal(await evaluateExec(100, 1_000, 'x'), `*100${' :1'.repeat(100)}`);
    assert.match(await evaluateExec(130, 1_000, 'x'), /^-ERR a request over several partitions may fetch data for/);
  });

  it('does not count the keys of a suspended EXEC as undeclared', async () => {
    assert.equal(await evaluateExec(300, 0, 'x'.repeat(1024 * 1024)), `*300${' :1'.repeat(300)}`);
  });

  it('runs at a point in time', async () => {
    const world = await withChain(1_100);
    assert.equal(await runInPast(world, ['EVAL_RO', `${FOLLOW} return n`, '0']), ':1100');
    assert.ok(seen.commands < 12_000, `${seen.commands} commands`);
  });

  for (const mode of ['optimistic', 'pessimistic'] as const) {
    it(`runs within KAHUNA.TX (${mode}), which compares its reads once`, async () => {
      const world = await withChain(1_100);
      const transaction = begin(world, mode);
      const call = callOf(['EVAL', `${FOLLOW} redis.call('SET', k, 'end') return n`, '0']);
      assert.equal(await world.settled(transaction.run(call, 2)), ':1100');
      assert.ok(seen.commands < 3_000, `${seen.commands} commands`);
      assert.ok(steps(world, /CHECK/) < 60, `${steps(world, /CHECK/)} checks`);
      assert.match(await world.settled(transaction.commit()), /^:\d+$/);
      assert.equal(await world.ask('GET', key(1_101)), '$3 end');
    });
  }

  it('never shows a client of KAHUNA.TX values that were not current together', async () => {
    const world = await withChain(40);
    world.interfere = ({ line }) => {
      if (line.endsWith('GET k30')) void world.submit(world.groupOf(key(25)), ['SET', key(25), 'changed']);
      return undefined;
    };
    const reply = begin(world, 'optimistic').run(callOf(['EVAL', `${FOLLOW} return n`, '0']), 2);
    assert.match(await world.settled(reply), /^-CONFLICT/);
  });
});

describe('a run that predicts keys', () => {
  /** Only a run that takes `key(6)` for absent executes `code`. */
  const misled = (code: string): string =>
    `${KEY} for i = 1, 5 do redis.call('GET', key(i)) end
    if not redis.call('GET', key(6)) then ${code} end return 'real'`;

  it('ends although guessed values send it into a loop', async () => {
    for (const loop of [
      'while true do end',
      `while true do redis.pcall('GET', key(6)) end`,
      `for i = 7, 1e9 do pcall(redis.call, 'GET', key(i)) end`,
      'coroutine.wrap(function() while true do end end)()',
    ]) {
      const world = await withChain(6);
      assert.equal(await world.run(['EVAL', misled(loop), '0']), '$4 real');
      assert.ok(seen.commands < 10_000, `${seen.commands} commands`);
      assert.deepEqual([world.failures, world.leftovers], [[], []]);
    }
  });

  it('leaves no write, log line, statistic or denial, draws no random number, and decides no reply', async () => {
    const world = await withChain(6);
    const code = `redis.log(redis.LOG_WARNING, 'guessed') redis.call('SET', '1wrong', math.random())
      redis.pcall('DEL', key(1)) redis.call('GET', '1marker') error('guessed')`;
    const { random } = world;
    const u32 = random.u32.bind(random);
    let draws = 0;
    random.u32 = () => u32() + 0 * draws++;
    assert.equal(await world.run(['%EVAL', misled(code), '0']), '$4 real');
    assert.equal(steps(world, /PARTS.* marker/), 1, 'the run was misled');
    assert.deepEqual([seen.logged, seen.denied, seen.counted, draws], [[], 0, 6, 0]);
    assert.deepEqual([world.keyspaceStats.hits, world.keyspaceStats.misses], [6, 0]);
    assert.equal(await world.ask('EXISTS', '1wrong'), ':0');
  });

  it('leaves no guessed value in the variables of a library', async () => {
    const world = await withChain(6);
    const loaded = host.loadLibrary(
      `#!lua name=remembers
      local isMisled = false
      redis.register_function('f', function() if isMisled then return 'misled' end ${misled('isMisled = true')} end)`,
      () => undefined,
    );
    assert.ok(!(loaded instanceof ErrorReply));
    library = loaded;
    assert.equal(await world.run(['FCALL', 'f', '0']), '$4 real');
  });

  it('does not make the script wait for a key that it does not need, or fail with it', async () => {
    const script = misled(`redis.call('GET', '1held')`);
    const world = await withChain(6);
    await world.settled(otherLocks(world, '1held'));
    assert.equal(await world.run(['EVAL', script, '0']), '$4 real');
    assert.equal(steps(world, /LOCK.* held/), 0);
    world.interfere = ({ line }) => (/PARTS.* held/.test(line) ? new ErrorReply('CLUSTERDOWN') : undefined);
    assert.equal(await world.run(['EVAL', script, '0']), '$4 real');
  });
});

describe('a script that discovers contended keys', () => {
  it('repeats with locks if a predicted key changes before the commit', async () => {
    const world = await createWorld();
    const script = `${KEY} for i = 1, 9 do redis.call('INCR', key(i)) end return redis.call('GET', key(9))`;
    let changes = 0;
    world.interfere = ({ line }) => {
      if (line.includes('COMMIT') || !line.startsWith('1 PREPARE')) return undefined;
      changes++;
      void world.submit(1, ['INCRBY', key(9), '10']);
      return undefined;
    };
    assert.equal(await world.run(['EVAL', script, '0']), '$2 11');
    assert.equal(changes, 2);
    assert.equal(await world.ask('GET', key(9)), '$2 21');
  });

  it('needs two attempts however many keys are locked, even if the first outlasts the deadline', async () => {
    const world = await withChain(60);
    for (const i of [20, 31, 42, 53]) await world.settled(otherLocks(world, key(i)));
    world.interfere = ({ line }) => {
      if (/PARTS k\d+$/.test(line)) void world.pass(200);
      if (line.includes('LOCK-WAIT')) otherReleases(world);
      return undefined;
    };
    const script = `${FOLLOW} for i = 1, n do redis.call('APPEND', key(i), '!') end return n`;
    assert.equal(await world.run(['EVAL', script, '0']), ':60');
    assert.ok(world.nowMs > world.commandTimeoutMs);
    assert.equal(steps(world, /LOCK-WAIT/), 3);
  });

  it('queues for a key that it only sets', async () => {
    const world = await createWorld();
    await world.settled(otherLocks(world, '2set'));
    world.interfere = ({ line }) => {
      if (line === '2 LOCK-WAIT set') otherReleases(world);
      return undefined;
    };
    assert.equal(
      await world.run(['EVAL', `redis.call('INCR', KEYS[1]) return redis.call('SET', '2set', 'x')`, '1', '1a']),
      '+OK',
    );
  });
});

describe('a script that keeps writing to several partitions', () => {
  async function run(body: string): Promise<[reply: string, stored: string]> {
    const world = await createWorld();
    world.readBytesMax = WRITTEN_BYTES_MAX;
    const reply = await world.run(['EVAL', `redis.call('SET', KEYS[2], 'v') ${body} return 1`, '2', '1a', '2b']);
    await world.settle();
    world.twoPhase.decisions.forgetSettled();
    await world.settle();
    assert.deepEqual(world.leftovers, []);
    return [reply, await world.ask('GET', '2b')];
  }

  // Each would succeed if only the final changes counted.
  for (const [what, body] of Object.entries({
    'long values': "local s = ('x'):rep(1e6) for i = 1, 100 do redis.call('SET', KEYS[1], s) end",
    'equal short values': "local s = ('x'):rep(1e4) for i = 1, 1e4 do redis.call('SET', KEYS[1], s) end",
    'small changes': "for i = 1, 5e5 do redis.call('INCR', KEYS[1]) end",
  })) {
    it(`ends before its undo log outgrows the memory: ${what}`, async () => {
      const [reply, stored] = await run(body);
      assert.deepEqual([/^-ERR the writes of a request over several/.test(reply), stored], [true, '$-1']);
    });
  }

  it('counts only the changed pages of a long string', async () => {
    const body = "for i = 1, 200 do redis.call('SETBIT', KEYS[1], 8e6 - i, 1) redis.call('EXPIRE', KEYS[1], 99) end";
    assert.deepEqual(await run(body), [':1', '$1 v']);
  });
});
