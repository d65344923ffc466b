/** The turns of groups that wait for the tokens of the same nodes. */
import assert from 'node:assert/strict';
import { FlowControl } from '../../src/cluster/members/health/flow-control.ts';
import { HEADROOM_RETRY_MS } from '../../src/partition/limits.ts';

describe('groups that wait for tokens', () => {
  let nowMs: number;
  let flow: FlowControl;
  const groupOn = (...voters: number[]) => ({ confState: { voters } });

  /** Nodes 2 and 3 take a byte in each ms. */
  beforeEach(() => {
    nowMs = 0;
    let report;
    const messenger = {
      platform: { clock: { monotonicMs: () => nowMs } },
      on: (_, handler) => (report = handler),
      onLinkUp: () => undefined,
      onLinkDown: () => undefined,
      isUp: () => true,
    };
    flow = new FlowControl({ node: 1, messenger, data: {}, tickMs: 100, isSick: () => false });
    for (const node of [2, 3]) report(node, { bytesPerSecond: 1_000, state: 'current' });
  });

  function wait(ms: number, ...groups): void {
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs += HEADROOM_RETRY_MS)
      for (const group of groups) flow.queue(group);
  }

  it('go on in the order of their arrival, although they wait for two nodes', () => {
    const [a, b] = [groupOn(1, 2, 3), groupOn(1, 2, 3)];
    flow.spend(groupOn(1, 2), 150);
    flow.queue(a);
    flow.spend(groupOn(1, 3), 150);
    wait(100, b, a);
    assert.deepEqual([flow.isInDebt(a), flow.isInDebt(b)], [false, true]);
    flow.spend(a, 100);
    wait(100, a, b);
    assert.deepEqual([flow.isInDebt(a), flow.isInDebt(b)], [true, false]);
  });

  it('keep their turn if a short write of theirs passes', () => {
    const [a, b] = [groupOn(1, 2), groupOn(1, 2)];
    flow.spend(b, 140);
    wait(40, a, b);
    flow.spend(a, 1);
    wait(60, a, b);
    flow.spend(a, 1);
    assert.deepEqual([flow.isInDebt(a), flow.isInDebt(b)], [false, true]);
  });

  it('do not wait behind one that has stopped asking, or that waits for another node', () => {
    const [gone, slow, quick] = [groupOn(1, 2), groupOn(1, 2, 3), groupOn(1, 2)];
    flow.spend(groupOn(1, 3), 200);
    flow.spend(quick, 70);
    flow.queue(gone);
    wait(60, slow, quick);
    assert.deepEqual([flow.isInDebt(slow), flow.isInDebt(quick)], [true, false]);
  });
});
