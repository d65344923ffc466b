import assert from 'node:assert/strict';
import { tryAgain } from '../../src/resp/errors.ts';
import { outcomesAfter } from '../../src/txn/batch/retries.ts';

const reply = tryAgain('no leader');
const host = { clock: { monotonicMs: () => 10 } };
const member = (deadlineMs: number, origin = null) => ({
  request: { deadlineMs },
  origin,
  allowForProgress: () => undefined,
});

describe('the error of an attempt', () => {
  for (const [rule, members, hasAssumption, expected] of [
    ['goes to a lone request', [member(20)], false, [{ reply }]],
    ['is withheld if it may come from a wrong assumption', [member(20)], true, ['conflict']],
    ['makes several members run alone', [member(20), member(20)], false, ['alone', 'alone']],
    [
      'goes only to late requests of this node',
      [member(5), member(5, {}), member(20)],
      false,
      [{ reply }, 'later', 'later'],
    ],
  ]) {
    it(rule, () => {
      const attempt = { view: { isShared: members.length > 1, source: { hasAssumption } } };
      assert.deepEqual(members.map(outcomesAfter({ host, attempt, members, isIndependent: false, reply })), expected);
    });
  }

  it('keeps members together after the deadline of one that has left', () => {
    const members = [member(20), member(20)];
    const attempt = { deadlineMs: 5, view: { isShared: true, source: {} } };
    assert.deepEqual(members.map(outcomesAfter({ host, attempt, members, reply })), ['later', 'later']);
  });
});
