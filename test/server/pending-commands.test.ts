import assert from 'node:assert/strict';
import { ENTRY } from '../../src/server/command-entry.ts';
import { PENDING_BYTES_MAX, WINDOW_COMMANDS_FIRST } from '../../src/server/limits.ts';
import { PendingCommands } from '../../src/server/session/pending-commands.ts';

describe('the pending commands of a client', () => {
  it('stop at the window only if their replies may be long, and earlier while memory is short', () => {
    const countUntilFull = (bits: number, windowShift: number): number => {
      const pending = new PendingCommands();
      while (pending.add({ bytes: 1, entry: { bits } }, windowShift));
      return pending.count;
    };
    assert.equal(countUntilFull(ENTRY.longReply, 0), WINDOW_COMMANDS_FIRST);
    assert.equal(countUntilFull(ENTRY.longReply, 1), WINDOW_COMMANDS_FIRST >> 1);
    assert.ok(countUntilFull(0, 1) > WINDOW_COMMANDS_FIRST);
  });

  it('stop at the limit on bytes, and go on below half of it', () => {
    const pending = new PendingCommands();
    const command = { bytes: PENDING_BYTES_MAX / 2, entry: { bits: 0 } };
    assert.deepEqual([pending.add(command, 0), pending.add(command, 0)], [true, false]);
    pending.remove(command, 0);
    assert.equal(pending.isHalfAnswered(0), false);
    pending.remove(command, 0);
    assert.deepEqual([pending.isHalfAnswered(0), pending.heldBytes], [true, 0]);
  });
});
