/** The gradual removal of real files. A second descriptor shows what happens to a file that has no name any more. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '../../compat/harness/wait.ts';
import { FREED_STEP_BYTES, removeGradually } from '../../src/node/platform/gradual-removal.ts';
import { nodeDisk } from '../../src/node/platform/platform-disk.ts';

const BYTES = 3 * FREED_STEP_BYTES;

describe('a gradual removal', () => {
  let directory: string;
  let path: string;
  let descriptor: number;
  const size = (): number => fs.fstatSync(descriptor).size;
  const untilShortened = () => waitFor({ what: 'a shorter file', timeoutMs: 30_000, everyMs: 5 }, () => size() < BYTES);

  beforeEach(() => {
    directory = fs.mkdtempSync(join(tmpdir(), 'kahuna-removal-'));
    path = join(directory, 'segment');
    fs.writeFileSync(path, Buffer.alloc(BYTES));
    descriptor = fs.openSync(path, 'r');
  });
  afterEach(() => {
    fs.closeSync(descriptor);
    fs.rmSync(directory, { recursive: true });
  });

  it('shortens a file only after its removal is durable', async () => {
    const seen = [];
    await removeGradually(path, () => Promise.resolve(seen.push(fs.existsSync(path), size())));
    assert.deepEqual(seen, [false, BYTES]);
    await untilShortened();
  });

  it('frees one file at a time', async () => {
    const earlier = join(directory, 'earlier');
    const opened = fs.openSync(earlier, 'w');
    fs.ftruncateSync(opened, 200 * FREED_STEP_BYTES);
    for (const removed of [earlier, path]) await removeGradually(removed, () => Promise.resolve());
    await untilShortened();
    const left = fs.fstatSync(opened).size;
    fs.closeSync(opened);
    assert.ok(left <= 2 * FREED_STEP_BYTES, `${left} bytes of the earlier file are left`);
  });

  it('leaves the content of a file that has another name', async () => {
    const [linked, kept] = [join(directory, 'linked'), join(directory, 'kept')];
    fs.copyFileSync(path, linked);
    fs.linkSync(linked, kept);
    await nodeDisk.remove(linked, true);
    await nodeDisk.remove(path, true);
    await untilShortened();
    assert.deepEqual([fs.readdirSync(directory), fs.statSync(kept).size], [['kept'], BYTES]);
  });
});
