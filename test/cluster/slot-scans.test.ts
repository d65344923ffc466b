import assert from 'node:assert/strict';
import { keysOfSlots } from '../../src/cluster/requests/slot-scans.ts';
import { cursorAtSlot } from '../../src/partition/records/scanner.ts';

describe('a walk over the keys of slots', () => {
  it('returns each key once, although a new leader begins the slot again', async () => {
    const slot = 15_495;
    const pages = [
      { next: cursorAtSlot(slot) + 7n, keys: ['{a}2', '{a}1'] },
      { next: cursorAtSlot(slot + 1), keys: ['{a}1', '{a}3', '{a}2'] },
    ];
    const scan = () => Promise.resolve(pages.shift() ?? assert.fail('the walk has left the slot'));
    const found: string[] = [];
    for await (const keys of keysOfSlots(() => scan, { firstSlot: slot, lastSlot: slot })) {
      found.push(...keys.map(({ key }) => key));
    }
    assert.deepEqual(found, ['{a}1', '{a}2', '{a}3']);
  });
});
