import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { DirectFile, PAGE_BYTES } from '../../src/node/platform/direct-file.ts';

const FILE_BYTES = 16 * PAGE_BYTES;

function createFile(faults = {}) {
  const disk = { bytes: Buffer.alloc(FILE_BYTES), readCount: 0, writeCount: 0 };
  const paged = {
    writeAndSync(pages, position, done) {
      for (const number of [pages.byteOffset, pages.length, position]) assert.equal(number % PAGE_BYTES, 0);
      disk.writeCount++;
      queueMicrotask(() => {
        disk.bytes.set(pages, position);
        done(faults.write ?? null);
      });
    },
    async read(page, position) {
      disk.readCount++;
      assert.ifError(await faults.read);
      disk.bytes.copy(page, 0, position);
    },
  };
  const file = new DirectFile(paged, Buffer.alloc(3 * PAGE_BYTES, 'an earlier file'));
  return { disk, write: (chunk, position) => new Promise((resolve) => file.writeAndSync(chunk, position, resolve)) };
}

describe('a file with direct writes', () => {
  it('has the content of a plain file after each write', async () => {
    const sectors = (min) => fc.integer({ min, max: FILE_BYTES / 1_024 }).map((count) => 512 * count);
    await fc.assert(
      fc.property(fc.array(fc.tuple(sectors(0), sectors(1))), async (writes) => {
        const { disk, write } = createFile();
        const expected = Buffer.alloc(FILE_BYTES);
        for (const [i, [position, length]] of writes.entries()) {
          assert.ifError(await write(expected.subarray(position, position + length).fill(`write ${i}`), position));
          assert.ok(disk.bytes.equals(expected));
        }
      }),
    );
  });

  it('appends with one write and no read', async () => {
    const { disk, write } = createFile();
    for (let i = 0; i < 20; i++) await write(Buffer.alloc(1_536, 1), 1_536 * i);
    assert.deepEqual([disk.writeCount, disk.readCount], [20, 0]);
  });

  it('does not write a page that it could not read', async () => {
    const { disk, write } = createFile({ read: new Error('EIO') });
    assert.ifError(await write(Buffer.of(1), PAGE_BYTES));
    assert.match((await write(Buffer.of(1), 0)).message, /EIO/);
    assert.equal(disk.writeCount, 1);
  });

  it('refuses a second write before it can change the first', async () => {
    const { disk, write } = createFile();
    const first = write(Buffer.of(1), 0);
    await assert.rejects(write(Buffer.of(2), 0), /under way/);
    await first;
    assert.equal(disk.bytes[0], 1);
  });

  it('stops a long write at its first error', async () => {
    const { disk, write } = createFile({ write: new Error('EIO') });
    assert.match((await write(Buffer.alloc(FILE_BYTES), 0)).message, /EIO/);
    assert.equal(disk.writeCount, 1);
  });
});
