/** What the library alone achieves with the files of a stopped node. It changes them. */
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { slotOfKey } from '../../../src/base/slots.ts';
import { defaultValues } from '../../../src/config/live.ts';
import { createDatabase, type Database } from '../../../src/node/leveldb/database.ts';
import { encodeRecordKey } from '../../../src/storage/data/keys.ts';

const READERS = 32;
const CHUNK = { count: 2_000, highWaterMarkBytes: 1024 * 1024 };

/** Resolves with the seconds that `work` takes. */
async function timed(directory: string, work: (database: Database) => Promise<unknown>): Promise<number> {
  const { 'data-cache-size': cacheSize, 'data-write-buffer-size': writeBufferSize } = defaultValues();
  const database = createDatabase(directory, { cacheSize, writeBufferSize });
  await database.open();
  const beganMs = performance.now();
  return work(database)
    .then(() => (performance.now() - beganMs) / 1_000)
    .finally(() => database.close());
}

export function secondsToRead(dataFolder: string, count: number, drawKey: () => string): Promise<number> {
  let left = count;
  const read = async (database: Database): Promise<void> => {
    for (let key = drawKey(); left-- > 0; key = drawKey()) await database.get(encodeRecordKey(slotOfKey(key), 0, key));
  };
  return timed(join(dataFolder, 'data'), (database) =>
    Promise.all(Array.from({ length: READERS }, () => read(database))),
  );
}

/**
 * Writes all records to a new database, in order. It reads each chunk while it writes the one before. With `isShared`,
 * each chunk also writes a key at either end of the database, as a node's other replicas and its indexes do, and is
 * synced to a file, as it is when a snapshot is staged.
 */
export function secondsToCopy(dataFolder: string, { isShared = false } = {}): Promise<number> {
  return timed(join(dataFolder, 'data'), (source) =>
    timed(join(dataFolder, isShared ? 'shared-copy' : 'copy'), async (target) => {
      const iterator = source.iterator({ highWaterMarkBytes: CHUNK.highWaterMarkBytes });
      for (let entries = await iterator.nextv(CHUNK.count); entries.length > 0;) {
        const batch = target.batch();
        for (const [key, value] of entries) batch.put(key, value);
        if (isShared) for (const end of [0, 0xff]) batch.put(Buffer.of(end), Buffer.of());
        const staging =
          isShared && appendFile(join(dataFolder, 'staged'), Buffer.concat(entries.flat()), { flush: true });
        [entries] = await Promise.all([iterator.nextv(CHUNK.count), batch.write(), staging]);
      }
    }),
  );
}
