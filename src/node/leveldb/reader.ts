/** The program of a reader thread (reader-threads.ts). Keys travel as strings, which cost less than buffers. */
import { parentPort, workerData } from 'node:worker_threads';
import { Level } from 'level';
import { mustExist, rethrowIfBug } from '../../base/assert.ts';

/** The keys to read. Null ends the thread. The thread sends an empty message whenever it is ready for a batch. */
export type ReadBatch = readonly string[] | null;

export async function serveReads(): Promise<void> {
  const port = mustExist(parentPort, 'a reader runs in a worker thread');
  const options = { keyEncoding: 'buffer', valueEncoding: 'buffer', multithreading: true, createIfMissing: false };
  const database = new Level<Buffer, Buffer>(String(workerData), options);
  await database.open();
  const read = (key: string): void => {
    try {
      database.getSync(Buffer.from(key, 'latin1'));
    } catch (error) {
      // The server's thread repeats the read, and reports the error.
      rethrowIfBug(error);
    }
  };
  port.on('message', (keys: ReadBatch) => {
    keys?.forEach(read);
    if (keys === null) void database.close().finally(() => port.close());
    else port.postMessage(null);
  });
  port.postMessage(null);
}
