import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { RaftCore } from '../../src/raft/core.ts';
import { BLANK_CONF } from '../../src/raft/membership.ts';
import { ENTRY_TYPES, MESSAGE_TYPES, type Message } from '../../src/raft/types.ts';
import { DEFAULT_CONFIG } from './scenario-group.ts';

const TERM = 1;

/** The voters that are left of a group whose leader, the voter with the highest id, has died. */
function survivors(logLengths: readonly number[], random = 0): readonly RaftCore[] {
  const voters = Array.from({ length: logLengths.length + 1 }, (_, i) => i + 1);
  const snapshot = { index: 0, term: 0, confState: { ...BLANK_CONF, voters } };
  const entry = { term: TERM, type: ENTRY_TYPES.normal, data: new Uint8Array(0) };
  return logLengths.map((length, i) => {
    const entries = Array.from({ length }, (_, at) => ({ ...entry, index: at + 1 }));
    const stored = { hardState: { term: TERM, vote: 0, commit: 0 }, snapshot, entries, applied: 0 };
    return new RaftCore({ ...DEFAULT_CONFIG, id: i + 1, randomU32: () => random }, stored);
  });
}

/** All messages take the same time, so those of one round cross each other. No timer runs. */
function exchange(cores: readonly RaftCore[]): void {
  while (cores.some((core) => core.hasReady())) {
    const sent: Message[] = [];
    for (const core of cores.filter((one) => one.hasReady())) {
      const ready = core.ready();
      sent.push(...ready.messages, ...ready.messagesAfterPersist);
      core.persisted(ready.number);
    }
    for (const message of sent) cores.find(({ id }) => id === message.to)?.step(message);
  }
}

describe('voters that time out at the same moment', () => {
  it('elect a leader in the next term, without another timeout', async () => {
    const logLengths = fc.array(fc.integer({ min: 1, max: 2 }), { minLength: 2, maxLength: 6 });
    await fc.assert(
      fc.property(logLengths, (lengths) => {
        const cores = survivors(lengths);
        for (const core of cores) core.campaign();
        exchange(cores);
        const leaders = cores.filter(({ role }) => role === 'leader');
        assert.deepEqual(
          leaders.map(({ term }) => term),
          [TERM + 1],
        );
      }),
    );
  });

  it('wait a whole timeout again if the old leader reappears after they gave way', () => {
    const [first, second] = survivors([1, 1], DEFAULT_CONFIG.electionTicks - 1);
    for (const core of [first, second]) core.campaign();
    const request = first.ready().messages.find(({ to }) => to === second.id);
    assert.ok(request);
    second.step(request);
    assert.equal(second.role, 'follower');
    second.step({ ...request, type: MESSAGE_TYPES.heartbeat, from: 3, term: TERM, index: 0, logTerm: 0 });
    for (let tick = 0; tick <= DEFAULT_CONFIG.electionTicks; tick++) second.tick();
    assert.equal(second.role, 'follower');
  });

  it('ask again after their own timeout if the voter to which they gave way has died', () => {
    const [first, ...others] = survivors([1, 1, 1, 1]);
    for (const core of [first, ...others]) core.campaign();
    for (const message of first.ready().messages) others[message.to - 2]?.step(message);
    assert.ok(others.every(({ role }) => role === 'follower'));
    const isElected = (): boolean => others.some(({ role }) => role === 'leader');
    for (let tick = 0; tick < DEFAULT_CONFIG.electionTicks && !isElected(); tick++) {
      for (const core of others) core.tick();
      exchange(others);
    }
    assert.ok(isElected());
  });
});
