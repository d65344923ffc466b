import { strict as assert } from 'node:assert';
import { TestLeader } from './leader.ts';

describe('XREAD with $ that an earlier leader had blocked', () => {
  it('gets no old entries if their ids are far ahead of the clock', async () => {
    const leader = await TestLeader.create();
    await leader.ask('XADD', 's', '1800000000000000', 'old', 'v');
    const reader = leader.submit('reader', 'XREAD BLOCK 0 STREAMS s $'.split(' '), { deadlineMs: Infinity });
    leader.nowMs += 500;
    leader.begin();
    leader.leaderState.requests.submit(Object.assign(reader, { remembered: '', firstRunMs: 0, waitedMs: 500 }));
    await leader.settle();
    leader.submit('add', 'XADD s 1800000000000001 new v'.split(' '));
    await leader.settle();
    assert.match(leader.answers.join(), /^(?!.*old).*new/);
  });
});
