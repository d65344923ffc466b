/**
 * Evaluations that span ticks of the event loop. Here each one pauses wherever it may. All of its changes are applied
 * atomically, in one entry, or none of them, and no other request sees only some of them.
 */
import { strict as assert } from 'node:assert';
import { mustExist } from '../../src/base/assert.ts';
import { killSpec } from '../../src/commands/scripts/kill-spec.ts';
import { createScriptCommands } from '../../src/commands/scripts/scripts.ts';
import { LEDGER_AGE_MAX_MS, LONG_WRITE_BYTES } from '../../src/partition/limits.ts';
import { drainPromises } from '../doubles/stepping.ts';
import { createTestHost } from '../scripting/script-client.ts';
import { specOf, TestLeader } from './leader.ts';

async function pausing(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.pauses = () => true;
  return leader;
}

/** Runs ticks until no work is left. */
async function turn(leader: TestLeader, count = 40): Promise<void> {
  for (let i = 0; i < count; i++) {
    leader.leaderState.nextSlice();
    leader.endTurn();
    leader.commit();
    await drainPromises();
  }
}

const EXEC = [
  ['SET', 'a', '1'],
  ['INCR', 'n'],
  ['SET', 'b', '1'],
];
const manyKeys = (count: number): string[] => Array.from({ length: count }, (_, i) => [`k${i}`, 'v']).flat();

describe('an evaluation that spans ticks', () => {
  it('is one entry, and later requests wait for its end, in order', async () => {
    const leader = await pausing();
    leader.submitTransaction('exec', EXEC);
    leader.submit('get', ['GET', 'a']);
    leader.submit('set', ['SET', 'a', '2']);
    leader.submit('then', ['GET', 'a']);
    leader.endTurn();
    assert.equal(leader.leaderState.isOpen, true);
    assert.deepEqual(leader.answers, []);
    assert.equal(leader.entries.length, 0, 'a part of it is in the log');
    assert.equal(
      leader.leaderState.requests.answerAtOnce({ command: specOf(['GET']), argv: bytes('GET', 'a'), database: 0 }, 2),
      undefined,
    );
    await turn(leader);
    assert.deepEqual(leader.answers, ['exec: *3 +OK :1 +OK', 'get: $1 1', 'set: +OK', 'then: $1 2']);
    assert.equal(leader.indices[0], 1);
  });

  it('may begin between two slices: nothing else is evaluated meanwhile then, either', async () => {
    const leader = await pausing();
    leader.submit('mset', ['MSET', ...manyKeys(100), 'long', 'x'.repeat(LONG_WRITE_BYTES)]);
    leader.leaderState.nextSlice();
    assert.equal(leader.leaderState.isOpen, true);
    assert.equal(
      leader.leaderState.requests.answerAtOnce({ command: specOf(['GET']), argv: bytes('GET', 'a'), database: 0 }, 2),
      undefined,
    );
    await turn(leader, 300);
    assert.deepEqual(leader.answers, ['mset: +OK']);
  });

  it('does not keep those waiting who were evaluated before it in the same tick', async () => {
    const leader = await pausing();
    leader.submit('set', ['SET', 'n', '5']);
    leader.submitTransaction('exec', EXEC);
    leader.commit();
    assert.deepEqual(leader.answers, ['set: +OK']);
    await turn(leader);
    assert.deepEqual(leader.answers.slice(1), ['exec: *3 +OK :6 +OK']);
  });

  it('may be that of a command with many keys', async () => {
    const leader = await pausing();
    leader.submit('mset', ['MSET', ...manyKeys(200)]);
    leader.submit('exists', ['EXISTS', ...manyKeys(200)]);
    leader.submit('msetnx', ['MSETNX', ...manyKeys(60)]);
    leader.submit('mget', ['MGET', ...manyKeys(40)]);
    leader.submit('del', ['DEL', ...manyKeys(200)]);
    leader.submit('size', ['DBSIZE']);
    await turn(leader, 300);
    assert.deepEqual(
      leader.answers.map((answer) => answer.slice(0, 20)),
      ['mset: +OK', 'exists: :200', 'msetnx: :0', 'mget: *80 $1 v $-1 $', 'del: :200', 'size: :0'],
    );
  });

  it('leaves nothing if leadership ends, and is returned to be repeated', async () => {
    const leader = await pausing();
    await leader.ask('SET', 'n', '7');
    const exec = leader.submitTransaction('exec', EXEC);
    const get = leader.submit('get', ['GET', 'n']);
    leader.leaderState.nextSlice();
    assert.deepEqual(leader.begin(), [exec, get]);
    leader.pauses = () => false;
    assert.equal(await leader.ask('MGET', 'a', 'n', 'b'), '*3 $-1 $1 7 $-1');
  });

  it('begins again if leadership was to be handed over, and was not', async () => {
    const leader = await pausing();
    leader.submitTransaction('exec', EXEC);
    leader.submit('get', ['GET', 'n']);
    leader.leaderState.nextSlice();
    leader.leaderState.interrupt();
    leader.endTurn();
    assert.equal(leader.entries.length, 0);
    leader.leaderState.goOn();
    await turn(leader);
    assert.deepEqual(leader.answers, ['exec: *3 +OK :1 +OK', 'get: $1 1']);
  });

  it('is taken back if its client is gone', async () => {
    const leader = await pausing();
    const exec = leader.submitTransaction('exec', EXEC);
    leader.submit('get', ['GET', 'a']);
    leader.leaderState.cancel(exec);
    await turn(leader);
    assert.deepEqual(leader.answers, ['get: $-1']);
  });

  it('goes on behind a command that fails, and is taken back as a whole if it may not be', async () => {
    const leader = await pausing();
    leader.submitTransaction('exec', [
      ['SET', 'a', 'x'],
      ['INCR', 'a'],
      ['SET', 'b', '1'],
    ]);
    leader.submitTransaction(
      'moved',
      [
        ['SET', 'a', 'y'],
        ['SET', 'b', 'y'],
      ],
      [{ key: 'a', version: 1 }],
    );
    await turn(leader);
    assert.deepEqual(leader.answers, ['exec: *3 +OK -ERR value is not an integer or out of range +OK', 'moved: *-1']);
  });

  it('lets no deadline count while it goes on', async () => {
    const leader = await pausing();
    leader.noteProgress = () => {
      leader.graceUntilMs = leader.nowMs + leader.commandTimeoutMs;
    };
    leader.submitTransaction('exec', EXEC);
    leader.submit('get', ['GET', 'a']);
    for (let i = 0; i < 2; i++) {
      leader.pass(leader.commandTimeoutMs - 1);
      leader.leaderState.nextSlice();
    }
    await turn(leader);
    assert.deepEqual(leader.answers, ['exec: *3 +OK :1 +OK', 'get: $1 1']);
  });

  it('does not cause a repeated write to be applied twice, although it outlasts the answers in the log', async () => {
    const leader = await pausing();
    leader.submit('first', ['INCR', 'k'], { counter: 50 });
    await turn(leader);
    leader.submitTransaction('exec', EXEC);
    leader.submit('again', ['INCR', 'k'], { counter: 50, isRetry: true });
    leader.graceUntilMs = 2 * LEDGER_AGE_MAX_MS;
    leader.pass(LEDGER_AGE_MAX_MS + 1);
    leader.fillLedger = () => undefined;
    await turn(leader);
    assert.deepEqual(leader.answers.toSorted(), ['again: :1', 'exec: *3 +OK :1 +OK', 'first: :1']);
    assert.equal(await leader.ask('GET', 'k'), '$1 1');
  });

  it('begins again when something had to be loaded', async () => {
    const leader = await pausing();
    await leader.ask('SETRANGE', 'long', '399999', 'x');
    await turn(leader);
    leader.unloadAll();
    leader.answers.length = 0;
    leader.submitTransaction('exec', [
      ['INCR', 'n'],
      ['BITCOUNT', 'long'],
      ['INCR', 'n'],
    ]);
    leader.submit('get', ['GET', 'n']);
    await turn(leader);
    // Later requests did not wait for the load.
    assert.deepEqual(leader.answers, ['get: $-1', 'exec: *3 :1 :4 :2']);
  });

  it('sees keys as of one point in time; what expires meanwhile is deleted after it', async () => {
    const leader = await pausing();
    await leader.ask('SET', 'short', 'v', 'PX', '50');
    leader.submitTransaction('exec', [
      ['GET', 'short'],
      ['INCR', 'n'],
      ['GET', 'short'],
    ]);
    leader.pass(200);
    leader.submit('get', ['GET', 'short']);
    await turn(leader);
    assert.deepEqual(leader.answers.slice(-2), ['exec: *3 $1 v :1 $1 v', 'get: $-1']);
  });

  it('wakes requests that wait for its keys at its end, except those whose wait has ended meanwhile', async () => {
    const leader = await pausing();
    await leader.ask('KAHUNA.LOCK', 'ACQUIRE', 'r', 'one', 'PX', '60000');
    leader.submit('next', ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'two', 'PX', '60000', 'WAIT', '50000']);
    const late = leader.submit('late', ['KAHUNA.LOCK', 'ACQUIRE', 'r', 'three', 'PX', '60000', 'WAIT', '50000']);
    leader.submitTransaction('exec', [
      ['KAHUNA.LOCK', 'RELEASE', 'r', 'one'],
      ['INCR', 'n'],
      ['INCR', 'n'],
    ]);
    assert.equal(leader.leaderState.requests.unblock(late, 'timeout'), true);
    assert.equal(leader.answers.length, 0, 'evaluated while another evaluation had the view');
    await turn(leader);
    assert.deepEqual(
      leader.answers.map((answer) => answer.split(' ')[0]),
      ['exec:', 'next:', 'late:'],
    );
  });
});

describe('a script that spans ticks', () => {
  /** Specs of EVAL over an engine that may pause at every tenth instruction; slow after 100 ms. */
  const scripted = async (): Promise<{ leader: TestLeader; run: (name: string, script: string) => void }> => {
    const leader = await pausing();
    const host = await createTestHost({ instructionsPerCheck: 10 });
    const specs = createScriptCommands({
      host,
      bodyOf: () => undefined,
      commandOf: (name) => specOf([name]),
      slow: { clock: leader.clock, limitMs: () => 100 },
    });
    const spec = mustExist(specs[0], 'EVAL is the first');
    const run = (name: string, script: string): void => {
      leader.submitSpec(name, spec, ['EVAL', script, '0']);
    };
    return { leader, run };
  };
  const LOOP = 'for i = 1, 100 do end';

  it('is one entry, behind which others wait', async () => {
    const { leader, run } = await scripted();
    run('script', `redis.call('set', 'a', '1') ${LOOP} redis.call('incr', 'a') ${LOOP} return redis.call('get', 'a')`);
    leader.submit('get', ['GET', 'a']);
    assert.equal(leader.leaderState.isOpen, true);
    await turn(leader);
    assert.deepEqual(leader.answers, ['script: $1 2', 'get: $1 2']);
  });

  it('leaves nothing if leadership ends, and may run again at once', async () => {
    const { leader, run } = await scripted();
    run('script', `redis.call('set', 'a', '1') ${LOOP} return 1`);
    leader.leaderState.nextSlice();
    assert.equal(leader.begin().length, 1);
    run('again', `local n = redis.call('incr', 'a') ${LOOP} return n`);
    await turn(leader);
    assert.deepEqual(leader.answers, ['again: :1']);
  });

  it('has others answered BUSY once it is slow, but not who may have been applied, nor nodes', async () => {
    const { leader, run } = await scripted();
    run('script', 'while true do end');
    leader.submit('early', ['GET', 'a']);
    leader.submit('repeated', ['SET', 'a', '1'], { isRetry: true });
    leader.leaderState.nextSlice();
    assert.deepEqual(leader.answers, []);
    leader.nowMs += 101;
    leader.leaderState.nextSlice();
    leader.submit('late', ['SET', 'a', '2']);
    const busy = '-BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.';
    assert.deepEqual(leader.answers.splice(0), [`early: ${busy}`, `late: ${busy}`]);
    leader.submitSpec('kill', killSpec, ['%KILL']);
    await turn(leader);
    assert.deepEqual(leader.answers, [
      'kill: +OK',
      'script: -ERR Script killed by user with SCRIPT KILL... script: 694a5fe1ddb97a4c6a1bf299d9537c7d3d0f84e7, on @user_script:1.',
      'repeated: +OK',
    ]);
  });

  it('goes on in spite of SCRIPT KILL if it has written', async () => {
    const { leader, run } = await scripted();
    run('script', `redis.call('set', 'a', '1') ${LOOP} return 1`);
    leader.submitSpec('kill', killSpec, ['%KILL']);
    await turn(leader);
    leader.submitSpec('none', killSpec, ['%KILL']);
    await turn(leader);
    assert.deepEqual(
      leader.answers.map((answer) => answer.split(' ', 2).join(' ')),
      ['kill: -UNKILLABLE', 'script: :1', 'none: -NOTBUSY'],
    );
  });

  it('is not given to the next leader if it is slow when this one hands over', async () => {
    const { leader, run } = await scripted();
    run('script', 'while true do end');
    leader.nowMs += 101;
    leader.leaderState.interrupt();
    assert.match(leader.answers[0] ?? '', /^script: -TRYAGAIN .*nothing was applied/);
  });
});

function bytes(...words: readonly string[]): Buffer[] {
  return words.map((word) => Buffer.from(word));
}
