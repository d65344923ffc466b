/**
 * Proves that an output that cannot be written costs log lines, and nothing else.
 */
import assert from 'node:assert/strict';
import { LogOutput } from '../../src/node/logging/log-output.ts';

describe('the output of the log', () => {
  function outputOf(room: { bytes: number }): {
    readonly output: LogOutput;
    readonly written: () => string;
    readonly lost: number[];
  } {
    let text = '';
    const lost: number[] = [];
    const output = new LogOutput({
      writeSome: (bytes) => {
        if (room.bytes === 0) throw new Error('ENOSPC');
        const count = Math.min(room.bytes, bytes.length);
        room.bytes -= count;
        text += Buffer.from(bytes.subarray(0, count)).toString();
        return count;
      },
      onRecovered: (count) => lost.push(count),
    });
    return { output, written: () => text, lost };
  }

  it('drops lines that cannot be written, and reports their number later', () => {
    const room = { bytes: 6 };
    const { output, written, lost } = outputOf(room);
    for (const line of ['one\n', 'two\n', 'three\n']) output.write(line);
    assert.equal(written(), 'one\ntw');
    room.bytes = 100;
    output.write('four\n');
    assert.equal(written(), 'one\ntwo\nfour\n', 'a line that was begun is ended first');
    assert.deepEqual(lost, [1]);
    output.write('five\n');
    assert.deepEqual(lost, [1]);
  });
});
