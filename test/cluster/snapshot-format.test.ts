import { strict as assert } from 'node:assert';
import { ByteWriter } from '../../src/base/bytes.ts';
import { decode, encode } from '../../src/base/schema.ts';
import {
  SNAPSHOT_HEADER,
  SNAPSHOT_PURPOSES,
  type SnapshotHeader,
} from '../../src/cluster/snapshots/snapshot-format.ts';
import { installStaged } from '../../src/cluster/snapshots/staged-data.ts';
import { CARRIED_ANSWERS, NO_ANSWERS } from '../../src/partition/records/carried-answers.ts';
import { emptyPartitionState, encodePartitionState } from '../../src/partition/records/partition-state.ts';
import { encodeMessage } from '../../src/raft/codec.ts';
import { draftMessage } from '../../src/raft/messages.ts';
import { MESSAGE_TYPES } from '../../src/raft/types.ts';
import type { DataStore } from '../../src/storage/data/types.ts';

const CONF = { voters: [1, 2], votersOutgoing: [], learners: [], learnersNext: [] };

function header(change: Partial<SnapshotHeader> = {}): SnapshotHeader {
  return {
    purpose: SNAPSHOT_PURPOSES.rebuild,
    group: 3,
    historyFloor: 0x0102_0304,
    message: Buffer.from('m'),
    state: Buffer.from('st'),
    answers: Buffer.from('ans'),
    ...change,
  };
}

describe('snapshot header', () => {
  it('has these bytes', () => {
    const hex = Buffer.from(encode(SNAPSHOT_HEADER.schema, header())).toString('hex');
    assert.equal(hex, '0201030000000403020100000000010000006d02000000737403000000616e73');
    assert.deepEqual(decode(SNAPSHOT_HEADER.schema, Buffer.from(hex, 'hex')), header());
  });

  it('of another format, of an unknown purpose or cut anywhere is refused', () => {
    const bytes = encode(SNAPSHOT_HEADER.schema, header());
    for (const [place, value] of [
      [0, 1],
      [0, 3],
      [1, 2],
    ] as const) {
      const wrong = Uint8Array.from(bytes);
      wrong[place] = value;
      assert.throws(() => decode(SNAPSHOT_HEADER.schema, wrong), { code: 'SNAPSHOT_FORMAT' });
    }
    for (let length = 0; length < bytes.length; length++) {
      assert.throws(() => decode(SNAPSHOT_HEADER.schema, bytes.slice(0, length)), { code: 'BYTES_MALFORMED' });
    }
  });

  it('tells the receiver from when on history is complete', async () => {
    const floors: number[] = [];
    const data = {
      beginInstall: (_group: number, _ranges: unknown, floor: number) => {
        floors.push(floor);
        return Promise.resolve({ write: () => Promise.resolve(), finish: () => Promise.resolve() });
      },
      apply: (_group: number, _changes: unknown, _applied: unknown, done: () => void) => done(),
      sync: () => Promise.resolve(),
    } as unknown as DataStore;
    const hold = (group: number, floor: number): Promise<void> => {
      assert.deepEqual([group, floor, floors.length], [3, 8, 0], 'what is held is held before anything is installed');
      return Promise.resolve();
    };
    const storage = { data, raftLog: { recovered: new Map() }, history: { holds: hold } } as never;
    const writer = new ByteWriter();
    encodeMessage(
      { ...draftMessage(MESSAGE_TYPES.snapshot, 1, 2, 4), snapshot: { index: 9, term: 4, confState: CONF } },
      writer,
    );
    const staged = header({
      message: writer.finishCopy(),
      state: encodePartitionState({ ...emptyPartitionState(CONF), holds: { floor: 8, passed: 0, revision: 9 } }),
      answers: encode(CARRIED_ANSWERS, NO_ANSWERS),
    });
    const installed = await installStaged(
      { group: 3, slots: { first: 0, last: 9 }, storage, isClosed: () => false, beforeDeleting: () => undefined },
      { header: staged, end: { chunkCount: 0, recordCount: 0 }, read: () => Promise.resolve([]) },
    );
    assert.equal(installed.index, 9);
    assert.deepEqual(floors, [0x0102_0304]);
  });
});
