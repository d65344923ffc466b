/** One contract for all backup targets, and what only an S3 store can do wrong. */
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import { openTarget } from '../../src/backup/open-target.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { CREDENTIALS, startS3 } from './s3-stand-in.ts';

describe('backup targets', () => {
  let s3: Awaited<ReturnType<typeof startS3>>;
  let root = '';
  const time = new VirtualTime();
  const context = { clock: time, timers: time };
  const open = (name: string, environment = {}, signal?: AbortSignal) =>
    openTarget(name, { s3Endpoint: s3.endpoint }, { ...CREDENTIALS, ...environment }, { ...context, signal });
  /** Lets virtual time pass during the pauses between requests, which are the only timers that end within a minute. */
  const finished = async <T>(work: Promise<T>): Promise<T> => {
    const after = mock.method(time, 'after', function (this: VirtualTime, ms: number, callback: () => void) {
      if (ms < 60_000) setImmediate(() => void time.pass(ms));
      return VirtualTime.prototype.after.call(this, ms, callback);
    });
    return work.finally(() => after.mock.restore());
  };
  const untilFaultsAreUsed = async () => {
    while (s3.faults.length > 0) await new Promise(setImmediate);
  };
  afterEach(() => s3.faults.splice(0));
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
    await finished(target.write('a', 'b', Buffer.from('c')));
    assert.equal(String(s3.objects.get('faults/a/b')), 'c');
    s3.faults.push(307);
    await assert.rejects(target.folders(), /failed: 307/);
  });

  it('outlasts an outage of the store of up to a minute', async () => {
    const target = await open('s3://bucket/outage');
    const startMs = time.monotonicMs();
    s3.faults.push(...Array(18).fill(503));
    await finished(target.write('a', 'b', Buffer.from('c')));
    assert.ok(time.monotonicMs() - startMs > 50_000);
    s3.faults.push(...Array(30).fill(503));
    await assert.rejects(finished(target.folders()), /failed: 503 Fault$/);
  });

  it('gives up within seconds on a store that has never answered', async () => {
    const target = await open('s3://bucket/absent');
    const startMs = time.monotonicMs();
    s3.faults.push(...Array(30).fill(0));
    await assert.rejects(finished(target.folders()), /no answer from/);
    assert.ok(time.monotonicMs() - startMs < 10_000);
  });

  it('repeats an upload that the store has given up waiting for', async () => {
    const target = await open('s3://bucket/stalled');
    s3.faults.push(400);
    await finished(target.write('a', 'b', Buffer.from('c')));
  });

  it('repeats a request whose timeout is longer than the time for repetitions', async () => {
    const target = await open('s3://bucket/silent');
    s3.faults.push(1);
    const folders = target.folders();
    await untilFaultsAreUsed();
    await time.pass(299_999);
    const repeated = finished(folders);
    await time.pass(1);
    assert.deepEqual(await repeated, []);
  });

  it('stops waiting for a silent store at its signal', async () => {
    const stop = new AbortController();
    const target = await open('s3://bucket/silent', {}, stop.signal);
    s3.faults.push(1);
    const folders = target.folders();
    await untilFaultsAreUsed();
    stop.abort();
    await assert.rejects(folders, /aborted/);
  });

  it('sends the checksum that Object Lock requires with every upload, also an empty or a repeated one', async () => {
    const target = await open('s3://bucket/locked');
    for (const bytes of [Buffer.alloc(0), Buffer.alloc(100_000, 200)]) {
      s3.faults.push(503);
      await finished(target.write('a', 'b', bytes));
      assert.deepEqual(s3.objects.get('locked/a/b'), bytes);
    }
  });

  it('does not take a refusal for an absent file', async () => {
    await assert.rejects((await open('s3://other')).read('a', 'b', 1), /404 NoSuchBucket/);
    const target = await open('s3://bucket', { AWS_SECRET_ACCESS_KEY: 'wrong' });
    await assert.rejects(target.read('a', 'b', 1), /403 SignatureDoesNotMatch$/);
  });

  it('has no default for the endpoint or the credentials', async () => {
    await assert.rejects(openTarget('s3://bucket', {}, CREDENTIALS, context), /--s3-endpoint/);
    await assert.rejects(openTarget('s3://bucket', { s3Endpoint: s3.endpoint }, {}, context), /AWS_ACCESS_KEY_ID/);
    for (const name of ['', 's3://', 's3://bucket/../other', 'gs://bucket'])
      await assert.rejects(open(name), /a backup target is/);
  });
});
