/** The contract of Disk on the real one. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs, { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DirectFile } from '../../src/node/platform/direct-file.ts';
import { createNodeDisk, nodeDisk } from '../../src/node/platform/platform-disk.ts';
import { diskContract } from '../contracts/disk.ts';

function hasDirectWrites(directory) {
  return spawnSync('dd', ['if=/dev/zero', `of=${directory}/probe`, 'bs=4096', 'count=1', 'oflag=direct']).status === 0;
}

/** Appends, leaves a gap, fills it as a long flush does, and writes beyond the end. */
async function expectWrites(file, path, paddingBytes = 0) {
  const expected = Buffer.alloc(5 * 2 ** 20);
  const ranges = [
    [0, 512],
    [512, 5_120],
    [20_992, 40_448],
    [5_120, 20_992],
    [40_448, expected.length - paddingBytes],
  ];
  for (const [i, [start, end]] of ranges.entries()) {
    const chunk = expected.subarray(start, end).fill(i + 1);
    assert.ifError(await new Promise((resolve) => file.writeAndSync(chunk, start, resolve)));
  }
  await file.close();
  assert.ok((await readFile(path)).equals(expected));
}

async function temporaryDirectory(): Promise<string> {
  return mkdtemp(join(tmpdir(), 'kahuna-disk-'));
}

diskContract('the real one', async () => {
  const directory = await temporaryDirectory();
  return { disk: nodeDisk, directory, cleanUp: () => rm(directory, { recursive: true, force: true }) };
});

diskContract('the real one, as on macOS', async () => {
  const directory = await temporaryDirectory();
  const cleanUp = (): Promise<void> => rm(directory, { recursive: true, force: true });
  return { disk: createNodeDisk('darwin'), directory, cleanUp };
});

describe('platform-disk', () => {
  let directory: string;
  beforeEach(async () => {
    directory = await temporaryDirectory();
  });
  afterEach(() => rm(directory, { recursive: true, force: true }));

  it('tells the free space of a file system, and null if it cannot', () => {
    const space = nodeDisk.space(directory);
    assert.ok(space !== null && space.freeBytes > 0 && space.freeBytes <= space.totalBytes);
    assert.equal(nodeDisk.space(join(directory, 'absent')), null);
  });

  it('counts blocks in the size of a fragment, and not in that of a transfer', () => {
    const { statfsSync } = fs;
    Object.assign(fs, { statfsSync: () => ({ bsize: 2 ** 20, frsize: 512, blocks: 10, bavail: 4 }) });
    syncBuiltinESMExports();
    try {
      assert.deepEqual(nodeDisk.space(directory), { totalBytes: 5_120, freeBytes: 2_048 });
    } finally {
      Object.assign(fs, { statfsSync });
      syncBuiltinESMExports();
    }
  });

  it('fills a new file in short steps until that is urgent', async () => {
    const path = join(directory, 'segment');
    const shares = [];
    const file = await nodeDisk.openForWriting(path, 2 ** 21, (share) => shares.push(share) > 2);
    await file.close();
    assert.deepEqual(shares, [0, 1 / 8, 2 / 8, 6 / 8]);
    assert.ok((await readFile(path)).equals(Buffer.alloc(2 ** 21)));
  });

  it('bypasses the page cache for a new file, and keeps the bytes around each write', async function () {
    if (process.platform !== 'linux' || !hasDirectWrites(directory)) return this.skip();
    const path = join(directory, 'segment');
    const file = await nodeDisk.openForWriting(path, 2 ** 16);
    assert.ok(file instanceof DirectFile);
    await expectWrites(file, path, 512);
  });

  const refuse = () => Promise.reject(Object.assign(new Error('refused'), { code: 'EINVAL' }));
  const refusals = { flag: refuse, alignment: async () => ({ write: refuse, close: () => Promise.resolve() }) };
  for (const [what, openDirect] of Object.entries(refusals))
    it(`uses the page cache if the file system refuses the ${what} of direct writes`, async () => {
      const path = join(directory, 'segment');
      const { open } = fs.promises;
      fs.promises.open = (name, flags, mode) =>
        flags & fs.constants.O_DIRECT ? openDirect() : open(name, flags, mode);
      syncBuiltinESMExports();
      try {
        const file = await nodeDisk.openForWriting(path, 2 ** 16);
        assert.ok(!(file instanceof DirectFile));
        await expectWrites(file, path);
      } finally {
        fs.promises.open = open;
        syncBuiltinESMExports();
      }
    });

  it('gives open files separate buffers, even after a file was closed twice', async () => {
    const open = (name) => nodeDisk.openForWriting(join(directory, name), 4_096);
    const closed = await open('closed');
    await Promise.all([closed.close(), closed.close()]);
    const files = Object.entries({ a: await open('a'), b: await open('b') });
    await Promise.all(files.map(([name, file]) => new Promise((end) => file.writeAndSync(Buffer.from(name), 0, end))));
    for (const [name, file] of files) {
      await file.close();
      assert.equal((await readFile(join(directory, name), 'latin1'))[0], name);
    }
  });

  it('directories are private', async () => {
    await nodeDisk.makeDirectory(join(directory, 'a', 'b'));
    for (const made of ['a', 'a/b']) assert.equal((await stat(join(directory, made))).mode & 0o777, 0o700);
  });

  for (const mayBlock of [false, true]) {
    const how = mayBlock ? 'a write that may hold the thread' : 'a write beside other work';

    it(`${how} is on the disk when it calls back, which is after the call`, async () => {
      const path = join(directory, 'log');
      const file = await nodeDisk.openForWriting(path, 4_096);
      let hasReturned = false;
      for (const text of ['first', 'again']) {
        await new Promise<void>((resolve, reject) => {
          hasReturned = false;
          const done = (error: Error | null): void => {
            if (error === null && hasReturned) resolve();
            else reject(error ?? new Error('called back within the call'));
          };
          file.writeAndSync(Buffer.from(text), 7, done, mayBlock);
          hasReturned = true;
        });
        assert.equal((await readFile(path)).subarray(7, 12).toString(), text);
      }
      await file.close();
    });

    it(`${how} ends with the result of fdatasync on macOS, where O_DSYNC leaves it in the drive's cache`, async () => {
      const path = join(directory, 'log');
      const file = await createNodeDisk('darwin').openForWriting(path, 512);
      const { fdatasync } = fs;
      const failure = new Error('EIO');
      const synced: string[] = [];
      const failingSync = (_fd: number, done: fs.NoParamCallback): void => {
        synced.push(fs.readFileSync(path).toString('latin1', 0, 5));
        setImmediate(done, failure);
      };
      Object.assign(fs, { fdatasync: failingSync });
      syncBuiltinESMExports();
      try {
        const error = await new Promise((resolve) => file.writeAndSync(Buffer.from('first'), 0, resolve, mayBlock));
        assert.equal(error, failure);
        assert.deepEqual(synced, ['first']);
      } finally {
        Object.assign(fs, { fdatasync });
        syncBuiltinESMExports();
        await file.close();
      }
    });

    it(`${how} reports an error of the disk through the callback`, async function () {
      if (!existsSync('/dev/full')) return this.skip();
      const file = await nodeDisk.openForWriting('/dev/full', 0);
      const error = await new Promise<Error | null>((resolve) => {
        file.writeAndSync(Buffer.from('x'), 0, resolve, mayBlock);
      });
      await file.close();
      assert.ok(error !== null && 'code' in error);
      assert.equal(error.code, 'ENOSPC');
    });
  }

  it('other events are heard between writes that follow one another and may hold the thread', async () => {
    // Quicker than any disk.
    const file = await nodeDisk.openForWriting('/dev/null', 0);
    const write = (): Promise<void> =>
      new Promise((resolve) => {
        file.writeAndSync(Buffer.from('x'), 0, () => resolve(), true);
      });
    // The first writes are slow, so that the next ones do not hold the thread.
    for (let round = 0; round < 100; round++) {
      let isHeard = false;
      setImmediate(() => (isHeard = true));
      for (let count = 0; count < 50 && !isHeard; count++) await write();
      assert.ok(isHeard);
    }
    await file.close();
  });
});
