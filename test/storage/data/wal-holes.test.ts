/**
 * Pages that a power failure left unwritten in the middle of a write-ahead file of LevelDB: harmless behind the log's
 * checkpoint, and damage before it. LevelDB's own behaviour with such a file is checked, too.
 */
import { strict as assert } from 'node:assert';
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { silentLogger } from '../../../src/base/log.ts';
import { nodeDisk } from '../../../src/node/platform/platform-disk.ts';
import { openPlatformStore } from '../../../src/node/platform/platform-store.ts';
import { type KeyValueStore, type StoreBatch, writeBatch } from '../../../src/storage/data/key-value-store.ts';
import {
  BOOT_KEY,
  decodeGroup,
  encodeGroup,
  groupKey,
  sealMetadata,
  STORED_BOOT,
} from '../../../src/storage/data/metadata.ts';
import { checkWriteAhead } from '../../../src/storage/data/wal/wal-scanner.ts';
import { MemoryProcess, ProcessEnded } from '../../doubles/memory-process.ts';
import { SeededRandom } from '../../doubles/seeded-random.ts';

const GROUP = 1;
const ENTRIES = 120;
const PAGE_BYTES = 4_096;
const GROUP_KEY = groupKey(GROUP);

describe('pages of a write-ahead file that were never written', () => {
  let directory: string;
  let path: string;
  let whole: Buffer;
  /** By index: the end of the batch that applied it. */
  const ends = [0];

  before(async () => {
    directory = await mkdtemp(join(tmpdir(), 'kahuna-holes-'));
    const random = new SeededRandom(7);
    const { store } = await open();
    path = join(directory, (await readdir(directory)).find((name) => name.endsWith('.log')) ?? '');
    for (let index = 1; index <= ENTRIES; index++) {
      await apply(store, index, random.bytes(random.below(3_000)));
      ends.push((await stat(path)).size);
    }
    await store.close();
    whole = await readFile(path);
  });
  after(() => rm(directory, { recursive: true }));

  const open = (checkpoint = 0) =>
    openPlatformStore({
      directory,
      disk: nodeDisk,
      process: new MemoryProcess(),
      log: silentLogger,
      checkpoints: new Map([[GROUP, { index: checkpoint }]]),
    });

  function withHole(at: number): Buffer {
    const holed = Buffer.from(whole);
    holed.fill(0, at, at + PAGE_BYTES);
    return holed;
  }

  it('are replayed if they lie behind the checkpoint, and damage if not @slow', async () => {
    const outcomes = new Map<string, number>();
    for (const checkpoint of [0, 1, 40, 100]) {
      for (let at = 0; at + 2 * PAGE_BYTES < whole.length; at += PAGE_BYTES) {
        const found = await verdictOn([withHole(at)], { [GROUP]: checkpoint });
        // If everything before the second batch is lost, no trace of the first one remains.
        const isSynced = at < (ends[checkpoint] ?? 0) && !(at === 0 && (ends[checkpoint] ?? 0) <= PAGE_BYTES);
        assert.equal(found, isSynced ? 'dataDamaged' : 'replayed', `page at ${at}, checkpoint ${checkpoint}`);
        outcomes.set(found, (outcomes.get(found) ?? 0) + 1);
      }
    }
    assert.equal(outcomes.size, 2);
  });

  it('are replayed again if a second power cut brings the file back beside the one of the next start', async () => {
    // An idle group has no batch in the first file. The next start stores its state again, at the checkpoint's index.
    const idle = GROUP + 1;
    const second = await fileOf((store) => {
      const batch = store.batch();
      batch.put(BOOT_KEY, sealMetadata(BOOT_KEY, STORED_BOOT, 'the second boot'));
      putGroup(batch, idle, 5);
      return writeBatch(batch);
    });
    assert.equal(await verdictOn([withHole(0), second], { [GROUP]: 0, [idle]: 5 }), 'replayed');
    assert.equal(await verdictOn([withHole(0), second], { [GROUP]: 40, [idle]: 5 }), 'dataDamaged');
  });

  it('are replayed if the install of a snapshot has begun before or after them', async () => {
    const installing = await fileOf((store) => apply(store, 0, new Uint8Array(0)));
    const holed = withHole(4 * PAGE_BYTES);
    const other = await fileOf(async (store) => {
      for (let index = 1; index <= 20; index++) await apply(store, index, Buffer.alloc(1_000, 1), GROUP + 1);
    });
    other.fill(0, PAGE_BYTES, 2 * PAGE_BYTES);
    assert.equal(await verdictOn([installing, other], { [GROUP]: 100 }), 'replayed');
    assert.equal(await verdictOn([other, installing], { [GROUP]: 100 }), 'replayed');
    assert.equal(await verdictOn([holed, installing], { [GROUP]: 100 }), 'dataDamaged');
  });

  it('leave a database that opens, and holds what came before and later, from which the log can be replayed', async () => {
    const at = Math.ceil((ends[60] ?? 0) / PAGE_BYTES) * PAGE_BYTES;
    await writeFile(path, withHole(at));
    const { store, isTailTorn } = await open(50);
    assert.equal(isTailTorn, true);
    assert.ok(store.getSync(keyOf(60)) !== undefined && store.getSync(keyOf(ENTRIES)) !== undefined);
    const missing = Array.from({ length: ENTRIES }, (_, i) => i + 1).filter(
      (i) => store.getSync(keyOf(i)) === undefined,
    );
    assert.ok(missing.length > 0 && missing.every((index) => index > 50), missing.join());
    assert.equal(decodeGroup(GROUP_KEY, store.getSync(GROUP_KEY) ?? new Uint8Array(0)).index, ENTRIES);
    await store.close();
  });
});

function keyOf(index: number): Buffer {
  return Buffer.from(`entry ${index}`);
}

/** Checks write-ahead files with these contents, oldest first, against the checkpoints' indexes by group. */
function verdictOn(files: readonly Buffer[], indexes: Record<number, number>): Promise<string> {
  const contents = new Map(files.map((file, i) => [`${i + 3}.log`, file]));
  return checkWriteAhead({
    disk: {
      list: () => Promise.resolve([...contents.keys()]),
      readFile: (path) => Promise.resolve(contents.get(basename(path)) ?? Buffer.alloc(0)),
    },
    directory: '/data',
    process: new MemoryProcess(),
    log: silentLogger,
    checkpoints: new Map(Object.entries(indexes).map(([group, index]) => [Number(group), { index }])),
  }).then(
    ({ isTailTorn }) => (isTailTorn ? 'replayed' : 'clean'),
    (error: unknown) => (error instanceof ProcessEnded ? error.reason : String(error)),
  );
}

/** The write-ahead file of a new database after `write`. */
async function fileOf(write: (store: KeyValueStore) => Promise<void>): Promise<Buffer> {
  const directory = await mkdtemp(join(tmpdir(), 'kahuna-holes-'));
  const { store } = await openPlatformStore({
    directory,
    disk: nodeDisk,
    process: new MemoryProcess(),
    log: silentLogger,
  });
  await write(store);
  await store.close();
  const file = await readFile(join(directory, (await readdir(directory)).find((name) => name.endsWith('.log')) ?? ''));
  await rm(directory, { recursive: true });
  return file;
}

async function apply(store: KeyValueStore, index: number, value: Uint8Array, group = GROUP): Promise<void> {
  const batch = store.batch();
  batch.put(keyOf(index), value);
  putGroup(batch, group, index);
  await writeBatch(batch);
}

function putGroup(batch: StoreBatch, group: number, index: number): void {
  const key = groupKey(group);
  const state = new Uint8Array(0);
  batch.put(key, encodeGroup(key, { index, term: 1, timestampMax: index, suspectUpTo: 0, installedIndex: 0, state }));
}
