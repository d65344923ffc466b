/** The program of a reader thread (reader-threads.ts). Bytes travel as strings, which cost less than buffers. */
import { parentPort, workerData } from 'node:worker_threads';
import { Level } from 'level';
import { mustExist, rethrowIfBug } from '../../base/assert.ts';

/** The keys to read. Null ends the thread. */
export type ReadBatch = readonly string[] | null;
/** Undefined for an absent key, and null for an unreadable one. An empty list says that the thread is ready. */
export type ReadValues = readonly (string | undefined | null)[];

export async function serveReads(): Promise<void> {
  const port = mustExist(parentPort, 'a reader runs in a worker thread');
  const options = { keyEncoding: 'buffer', valueEncoding: 'buffer', multithreading: true, createIfMissing: false };
  const database = new Level<Buffer, Buffer>(String(workerData), options);
  await database.open();
  const read = (key: string): ReadValues[number] => {
    try {
      return database.getSync(Buffer.from(key, 'latin1'))?.toString('latin1');
    } catch (error) {
      rethrowIfBug(error);
      // The server's thread repeats the read, and reports the error.
      return null;
    }
  };
  port.on('message', (keys: ReadBatch) => {
    if (keys === null) void database.close().finally(() => port.close());
    else port.postMessage(keys.map(read));
  });
  port.postMessage([]);
}
