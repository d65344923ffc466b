/** The priority is set once in a process, so the store is opened in a new one. */
import { strict as assert } from 'node:assert';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const source = (path: string): string => JSON.stringify(new URL(`../../src/${path}`, import.meta.url).href);

/** Prints the niceness of each thread, and the bytes that it has written during a compaction. */
const PROGRAM = `
  import { randomBytes } from 'node:crypto';
  import { readdirSync, readFileSync } from 'node:fs';
  import { readdir } from 'node:fs/promises';
  import { getPriority } from 'node:os';
  import { lowerCompactionPriority, threadsBeforeFirstDatabase } from ${source('node/leveldb/compaction-priority.ts')};
  import { createDatabase } from ${source('node/leveldb/database.ts')};
  const directory = process.argv[1];
  await readdir(directory);
  const database = createDatabase(directory, { cacheSize: 2 ** 20, writeBufferSize: 2 ** 24 });
  const first = threadsBeforeFirstDatabase();
  await database.open();
  await lowerCompactionPriority(database, first, console);
  await database.put(Buffer.from('key'), randomBytes(2 ** 20));
  const threads = readdirSync('/proc/self/task');
  const written = (id) => Number(/wchar: (\\d+)/.exec(readFileSync('/proc/self/task/' + id + '/io', 'utf8'))[1]);
  const before = threads.map(written);
  await database.compactRange(Buffer.from('a'), Buffer.from('z'));
  console.log(JSON.stringify(threads.map((id, i) => [getPriority(Number(id)), written(id) - before[i]])));
  await database.close();`;

if (process.platform === 'linux')
  describe("LevelDB's compaction thread", () => {
    it('is the only thread with a lower priority', async () => {
      const directory = mkdtempSync(join(tmpdir(), 'kahuna-priority-'));
      const args = ['--input-type=module', '--eval', PROGRAM, directory];
      const { stdout } = await promisify(execFile)(process.execPath, args).finally(() =>
        rmSync(directory, { recursive: true }),
      );
      const threads: [niceness: number, writtenBytes: number][] = JSON.parse(stdout);
      assert.equal(threads.filter(([, bytes]) => bytes >= 2 ** 20).length, 1);
      for (const [niceness, bytes] of threads)
        assert.equal(niceness, Math.min(19, getPriority() + (bytes >= 2 ** 20 ? 10 : 0)));
    });
  });
