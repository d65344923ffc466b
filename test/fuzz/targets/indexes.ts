/** The stored parts of a secondary index: a block, the description of its run, and a piece of the journal. */
import assert from 'node:assert/strict';
import { KahunaError } from '../../../src/base/errors.ts';
import { atOnce } from '../../../src/base/in-steps.ts';
import * as s from '../../../src/base/schema.ts';
import { NAME_INDEX } from '../../../src/partition/records/index-table.ts';
import { boundsOfPrefix } from '../../../src/storage/data/indexes/bounds.ts';
import { blockKey, EntryWriter, partKey, STORED_RUN } from '../../../src/storage/data/indexes/format.ts';
import { pack } from '../../../src/storage/data/indexes/packing.ts';
import { type IndexStorage, StoredIndex } from '../../../src/storage/data/indexes/stored-index.ts';
import { decodeRecordKey, encodeRecordKey } from '../../../src/storage/data/keys.ts';
import { sealMetadata } from '../../../src/storage/data/metadata.ts';
import { MemoryDevice } from '../../doubles/memory-store.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';
import type { FuzzTarget } from '../target.ts';

function entriesOf(key: Uint8Array, ...names: readonly string[]): readonly [Uint8Array, Uint8Array] {
  const entries = new EntryWriter();
  for (const name of names)
    entries.add(NAME_INDEX, { key: encodeRecordKey(5, 0, name), sealed: Buffer.of(), timestamp: 9, replaces: 0 }, 0);
  return [key, sealMetadata(key, s.rest, atOnce(pack(entries.take())))];
}

const RUN_KEY = partKey('run', NAME_INDEX.id, 0);
const RUN = { firstBlock: 0, blockCount: 1, entryCount: 2, deletionCount: 0, timestampMax: 9 };
const PARTS = [
  entriesOf(blockKey(NAME_INDEX.id, 0, 0), 'a', 'c'),
  [RUN_KEY, sealMetadata(RUN_KEY, STORED_RUN, RUN)] as const,
  entriesOf(partKey('piece', NAME_INDEX.id, 1), 'd', 'b'),
];

/** The first byte of the input selects the part that the other bytes replace. */
async function run(input: Buffer): Promise<void> {
  const [key, value] = PARTS[(input[0] ?? 0) % PARTS.length] ?? assert.fail();
  const store = new MemoryDevice({ random: new SeededRandom(1), schedule: queueMicrotask }).open();
  const batch = store.batch();
  for (const part of PARTS) batch.put(...part);
  batch.put(key, input.subarray(1));
  await new Promise((resolve) => batch.write(resolve));
  const index = new StoredIndex(NAME_INDEX, { store, journalBytesMax: 8_192 } as IndexStorage);
  const names = async (): Promise<unknown> => {
    await index.load();
    const page = index.read({ ...boundsOfPrefix(0, ''), visitsMax: 100 });
    return page?.entries.map((entry) => decodeRecordKey(entry.key).key);
  };
  if (input.subarray(1).equals(value)) assert.deepEqual(await names(), ['a', 'b', 'c', 'd']);
  else await assert.rejects(names, (error) => error instanceof KahunaError && error.code === 'DATA_DAMAGED');
}

export const indexParts: FuzzTarget = {
  name: 'index-parts',
  about: 'a part of a secondary index that was changed is reported as damaged, so no entry is missed',
  seeds: () => PARTS.map(([, value], which) => Buffer.concat([Buffer.of(which), value])),
  cost: 4,
  open: () => ({ run }),
};
