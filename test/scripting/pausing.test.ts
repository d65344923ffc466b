/**
 * Scripts that pause wherever they can. Neither their own results nor the scripts that run meanwhile show any trace of
 * that.
 */
import assert from 'node:assert/strict';

import { createTestHost, encode, ScriptClient, SteppingClock } from './script-client.ts';

describe('a script that pauses', () => {
  const pausing = async (): Promise<ScriptClient> => {
    const client = new ScriptClient(await createTestHost({ instructionsPerCheck: 10 }));
    client.pauseOften();
    return client;
  };

  it('does so within functions and protected calls, and goes on as if nothing had been', async () => {
    const client = await pausing();
    const loop = "for i = 1, 50 do n = n + redis.call('incr', 'k') end";
    const scripts = {
      plain: `local n = 0 ${loop} return n`,
      nested: `local function f(d) if d == 0 then local n = 0 ${loop} return n end return f(d - 1) + 0 end return f(20)`,
      pcall: `return select(2, pcall(function() local n = 0 ${loop} return n end))`,
      deep: `local function f(d) if d == 0 then local n = 0 ${loop} return n end return select(2, pcall(f, d - 1)) end return f(90)`,
      failing: `local ok, e = pcall(function() local n = 0 ${loop} error({err = 'MY ' .. n}) end) return e`,
      xpcall: `return select(2, xpcall(function() local n = 0 ${loop} error(n) end, function(e) return 'handled' end))`,
    };
    for (const [name, script] of Object.entries(scripts)) {
      client.view.remove(0, 'k');
      client.pauseCount = 0;
      const expected = { failing: '$7\r\nMY 1275\r\n', xpcall: '$7\r\nhandled\r\n' }[name] ?? ':1275\r\n';
      assert.equal(encode(client.eval(script)), expected, name);
      assert.ok(client.pauseCount >= 20, `${name} paused ${client.pauseCount} times`);
    }
  });

  it('leaves the node to other scripts, which have keys, arguments and settings of their own', async () => {
    const client = await pausing();
    const results: string[] = [];
    let depth = 0;
    client.onPause = () => {
      if (depth >= 3 || results.length > 20) return;
      depth++;
      results.push(
        encode(
          client.eval(
            'redis.setresp(3) local s = 0 for i = 1, 30 do s = s + 1 end return {KEYS[1], ARGV[1], s}',
            ['b'],
            ['x'],
          ),
        ),
      );
      depth--;
    };
    const reply = client.eval('local s = 0 for i = 1, 100 do s = s + 1 end return {KEYS[1], ARGV[1], s}', ['a'], ['y']);
    assert.equal(encode(reply), '*3\r\n$1\r\na\r\n$1\r\ny\r\n:100\r\n');
    assert.ok(results.length > 3);
    assert.deepEqual([...new Set(results)], ['*3\r\n$1\r\nb\r\n$1\r\nx\r\n:30\r\n']);
  });

  it('is ended by SCRIPT KILL if it has written nothing, and else goes on', async () => {
    const client = await pausing();
    const told: string[] = [];
    client.onPause = () => {
      if (told.length === 0) told.push(encode(client.view.script?.kill('SCRIPT') ?? null));
    };
    const place = 'script: 694a5fe1ddb97a4c6a1bf299d9537c7d3d0f84e7, on @user_script:1.';
    assert.equal(
      encode(client.eval('while true do end')),
      `-ERR Script killed by user with SCRIPT KILL... ${place}\r\n`,
    );
    assert.equal(encode(client.eval('return 1')), ':1\r\n');
    assert.deepEqual(told.splice(0), ['+OK\r\n']);
    assert.equal(
      encode(client.eval("redis.call('set', 'k', 'v') for i = 1, 100 do end return 'done'")),
      '$4\r\ndone\r\n',
    );
    assert.match(told[0] ?? '', /^-UNKILLABLE Sorry the script already executed write commands/);
    assert.equal(client.view.script, null);
  });

  it('ends after its time, pauses included, and where it cannot pause after much less', async () => {
    const clock = new SteppingClock();
    clock.stepMs = 1;
    const host = await createTestHost({ timeLimitMs: 1_000, unpausedMsMax: 50 }, clock);
    const client = new ScriptClient(host);
    client.pauseOften();
    assert.match(encode(client.eval('while true do end')), /^-ERR script exceeded the time limit of 1000 milliseconds/);
    for (const within of [
      'coroutine.wrap(function() while true do end end)()',
      'table.sort({2, 1}, function() while true do end end)',
    ]) {
      assert.match(encode(client.eval(within)), /^-ERR script ran for more than 50 milliseconds within a coroutine/);
    }
    assert.equal(encode(client.eval('return 1')), ':1\r\n');
  });

  for (const [name, script] of Object.entries({
    'a pattern that backtracks': "string.find(('a'):rep(3000), 'a*a*a*a*b')",
    'a sort of long strings': "local t, s = {}, ('x'):rep(1e6) for i = 1, 500 do t[i] = s end table.sort(t)",
  })) {
    it(`cannot pause within ${name}, and so ends early`, async () => {
      const clock = new SteppingClock();
      clock.stepMs = 1;
      const client = new ScriptClient(await createTestHost({ timeLimitMs: 5_000, unpausedMsMax: 50 }, clock));
      client.pauseOften();
      assert.match(encode(client.eval(script)), /^-ERR script ran for more than 50 milliseconds within a pattern/);
    });
  }

  for (const call of ['s:upper()', 'pcall(string.upper, s)', 's = s:sub(2)', 's = s .. i']) {
    it(`pauses between calls that take long, however few instructions lie between them: ${call}`, async () => {
      const client = new ScriptClient(await createTestHost());
      client.pauseOften();
      client.eval(`local s = ARGV[1] for i = 1, 20 do ${call} end`, [], ['x'.repeat(1e6)]);
      assert.ok(client.pauseCount >= 20, `it paused ${client.pauseCount} times`);
    });
  }

  for (const call of ["redis.call('incr', 'k')", "pcall(redis.call, 'incr', 'k')"]) {
    it(`pauses between commands, because each may take long: ${call}`, async () => {
      const client = new ScriptClient(await createTestHost());
      const seen: string[] = [];
      client.pauseOften();
      client.onPause = () => seen.push(String(client.view.find(0, 'k')?.value));
      client.eval(`for i = 1, 5 do ${call} end`);
      assert.deepEqual([seen, String(client.view.find(0, 'k')?.value)], [[...'1234'], '5']);
    });
  }

  it('ends early if a native function calls commands, between which it cannot pause', async () => {
    const clock = new SteppingClock();
    clock.stepMs = 1;
    const client = new ScriptClient(await createTestHost({ timeLimitMs: 5_000, unpausedMsMax: 50 }, clock));
    client.pauseOften();
    const reply = client.eval("(('incr k '):rep(100)):gsub('(%S+) (%S+)', redis.call)");
    assert.match(encode(reply), /^-ERR script ran for more than 50 milliseconds within a coroutine/);
  });

  for (const script of [
    "coroutine.wrap(function() ('x'):rep(1e6) for i = 1, 1e5 do end end)()",
    "('x'):rep(1e6) coroutine.wrap(function() for i = 1, 1e5 do end end)() for i = 1, 1e5 do end",
  ]) {
    it(`counts the instructions of each thread correctly after a call that took long: ${script}`, async () => {
      const client = new ScriptClient(await createTestHost({ instructionsMax: 2_000_000 }));
      client.pauseOften();
      assert.equal(encode(client.eval(`${script} return 1`)), ':1\r\n');
    });
  }

  it('collects its garbage although few instructions lie between its pauses', async () => {
    const client = new ScriptClient(await createTestHost());
    client.pauseOften();
    const kept = "local kept = {} for i = 1, 40 do kept[i] = ('x'):rep(1e6) .. i end";
    const loop = "for i = 1, 100 do redis.call('ping') local s = kept[1] .. i end";
    assert.equal(encode(client.eval(`${kept} ${loop} return 1`)), ':1\r\n');
  });

  it('has memory for one long string after another, however few instructions lie between them', async () => {
    const client = new ScriptClient(await createTestHost());
    assert.equal(client.eval("local s = ('x'):rep(1e7) for i = 1, 30 do s = s .. i end return #s"), 10_000_051);
  });

  it('may take longer for one pass over a long string', async () => {
    const clock = new SteppingClock();
    clock.stepMs = 1;
    const client = new ScriptClient(await createTestHost({ timeLimitMs: 5_000, unpausedMsMax: 10 }, clock));
    client.pauseOften();
    assert.equal(encode(client.eval("return #string.gsub(('word  '):rep(2e5), '%s+', ' ')")), ':1000000\r\n');
  });

  it('is slow after lua-time-limit', async () => {
    const clock = new SteppingClock();
    clock.stepMs = 0;
    const client = new ScriptClient(await createTestHost({ instructionsPerCheck: 10 }), {
      slow: { clock, limitMs: () => 100 },
    });
    client.pauseOften();
    const slow: (boolean | undefined)[] = [];
    client.onPause = () => {
      slow.push(client.view.script?.isSlow);
      clock.nowMs += 60;
    };
    client.eval('for i = 1, 200 do end');
    assert.deepEqual(slow.slice(0, 3), [false, false, true]);
  });
});
