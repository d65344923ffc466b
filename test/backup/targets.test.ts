/** One contract for all backup targets, and what only an S3 store can do wrong. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openTarget } from '../../src/backup/open-target.ts';
import { CREDENTIALS, startS3 } from './s3-stand-in.ts';

describe('backup targets', () => {
  let s3: Awaited<ReturnType<typeof startS3>>;
  let root = '';
  const open = (name: string, environment = {}) =>
    openTarget(name, { s3Endpoint: s3.endpoint }, { ...CREDENTIALS, ...environment });
  before(async () => {
    s3 = await startS3();
    root = await mkdtemp(join(tmpdir(), 'kahuna-places-'));
  });
  after(async () => {
    s3.close();
    await rm(root, { recursive: true });
  });

  for (const name of ['directory', 's3://bucket', "s3://bucket/a b/ü&<+%?#'/"]) {
    it(`${name} stores, lists and removes files`, async () => {
      const target = await open(name === 'directory' ? join(root, 'new') : name);
      const names = ['01', '02', '03'];
      const bytes = Buffer.from([0, 255, 13]);
      assert.deepEqual(await target.folders(), []);
      for (const folder of names) for (const file of names) await target.write(folder, file, bytes);
      assert.deepEqual([await target.folders(), await target.files('02')], [names, names]);
      assert.deepEqual(await target.read('01', '03', 3), bytes);
      assert.equal(await target.read('01', '04', 3), null);
      await assert.rejects(target.read('01', '03', 2), /more than 2 bytes/);
      for (const folder of names) for (const file of [...names, 'absent']) await target.remove(folder, file);
      assert.deepEqual(await target.folders(), []);
    });
  }

  it('repeats a request after a passing fault, and follows no redirect', async () => {
    const target = await open('s3://bucket/faults');
    s3.faults.push(503, 0);
    await target.write('a', 'b', Buffer.from('c'));
    assert.equal(String(s3.objects.get('faults/a/b')), 'c');
    s3.faults.push(307);
    await assert.rejects(target.folders(), /failed: 307/);
  });

  it('sends the checksum that Object Lock requires with every upload, also an empty or a repeated one', async () => {
    const target = await open('s3://bucket/locked');
    for (const bytes of [Buffer.alloc(0), Buffer.alloc(100_000, 200)]) {
      s3.faults.push(503);
      await target.write('a', 'b', bytes);
      assert.deepEqual(s3.objects.get('locked/a/b'), bytes);
    }
  });

  it('does not take a refusal for an absent file', async () => {
    await assert.rejects((await open('s3://other')).read('a', 'b', 1), /404 NoSuchBucket/);
    const target = await open('s3://bucket', { AWS_SECRET_ACCESS_KEY: 'wrong' });
    await assert.rejects(target.read('a', 'b', 1), /403 SignatureDoesNotMatch$/);
  });

  it('has no default for the endpoint or the credentials', async () => {
    await assert.rejects(openTarget('s3://bucket', {}, CREDENTIALS), /--s3-endpoint/);
    await assert.rejects(openTarget('s3://bucket', { s3Endpoint: s3.endpoint }, {}), /AWS_ACCESS_KEY_ID/);
    for (const name of ['', 's3://', 's3://bucket/../other', 'gs://bucket'])
      await assert.rejects(open(name), /a backup target is/);
  });
});
