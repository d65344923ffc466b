/**
 * The time of an evaluation. A single node holds the time for up to TIME_HELD_MS, so that GET and SET need not read the
 * clock. Here a command that sets an expiry arrives while the time is held: its whole time to live must remain, also
 * within EXEC.
 */
import { strict as assert } from 'node:assert';
import { TIME_HELD_MS } from '../../src/partition/limits.ts';
import { TestLeader } from './leader.ts';

const TTL_MS = 1_000;
const PX = ['PX', String(TTL_MS)];
const LATER_MS = TIME_HELD_MS - 1;

const SETTING: readonly (readonly string[])[] = [
  ['SET', 'k', 'v', ...PX],
  ['SET', 'k', 'v', 'EX', '1'],
  ['SETEX', 'k', '1', 'v'],
  ['PSETEX', 'k', String(TTL_MS), 'v'],
  ['EXPIRE', 'k', '1'],
  ['PEXPIRE', 'k', String(TTL_MS)],
  ['GETEX', 'k', ...PX],
  ['MSETEX', '1', 'k', 'v', ...PX],
  ['INCREX', 'k', ...PX],
  ['KAHUNA.SET', 'k', 'v', ...PX],
];

const LOCKING: readonly (readonly string[])[] = [
  ['KAHUNA.LOCK', 'ACQUIRE', 'k', 'me', ...PX],
  ['KAHUNA.LOCK', 'MACQUIRE', '1', 'k', 'me', ...PX],
  ['KAHUNA.LOCK', 'EXTEND', 'k', 'me', ...PX],
];

/** The leader has just read the clock, for a command that tells no time, and some time has passed since. */
async function holdingTime(): Promise<TestLeader> {
  const leader = await TestLeader.create();
  leader.isSoleMember = true;
  await leader.ask('SET', 'k', '1');
  await leader.ask('KAHUNA.LOCK', 'ACQUIRE', 'k', 'me', 'PX', '5000');
  leader.leaderState.nextSlice();
  leader.submit('held', ['GET', 'k']);
  leader.nowMs += LATER_MS;
  return leader;
}

/** The answer, without the end of a tick. */
function answerNow(leader: TestLeader, ...argv: readonly string[]): string {
  leader.submit('now', argv);
  leader.commit(leader.entries.length);
  return (leader.answers.at(-1) ?? '').replace(/^now: /, '');
}

describe('a time to live counts from the arrival of its command', () => {
  for (const argv of SETTING) {
    it(argv.join(' '), async () => {
      const leader = await holdingTime();
      leader.submit('set', argv);
      leader.endTurn();
      leader.commit();
      assert.equal(answerNow(leader, 'PTTL', 'k'), `:${TTL_MS}`);
      leader.nowMs += 10;
      assert.equal(answerNow(leader, 'PTTL', 'k'), `:${TTL_MS - 10}`);
    });
  }

  for (const argv of LOCKING) {
    it(argv.join(' '), async () => {
      const leader = await holdingTime();
      leader.submit('lock', argv);
      leader.endTurn();
      leader.commit();
      assert.match(answerNow(leader, 'KAHUNA.LOCK', 'INFO', 'k'), new RegExp(`ttl :${TTL_MS} `));
    });
  }

  it('within EXEC', async () => {
    const leader = await holdingTime();
    leader.submitTransaction('exec', [['SET', 'k', 'v', ...PX]]);
    leader.endTurn();
    leader.commit();
    assert.equal(answerNow(leader, 'PTTL', 'k'), `:${TTL_MS}`);
  });

  it('but commands that set none do not read the clock', async () => {
    const leader = await holdingTime();
    let readings = 0;
    const { now } = leader.time;
    leader.time.now = () => {
      readings++;
      return now.call(leader.time);
    };
    for (const argv of [
      ['GET', 'k'],
      ['SET', 'k', 'v'],
      ['STRLEN', 'k'],
    ])
      leader.submit('plain', argv);
    assert.equal(readings, 0);
    leader.submit('expiring', ['SET', 'k', 'v', ...PX]);
    assert.notEqual(readings, 0);
  });
});
