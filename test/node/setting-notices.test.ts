import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Logger, silentLogger } from '../../src/base/log.ts';
import { Settings } from '../../src/config/live.ts';
import { readStartRequest } from '../../src/config/parse.ts';
import { noticeDataOfRedis, noticeSettings } from '../../src/node/logging/setting-notices.ts';

/** Lines as `level setting=value`, or the names of settings that are reported to have no effect. */
function start(file: string): { settings: Settings; lines: string[] } {
  const lines: string[] = [];
  const log: Logger = {
    debug: () => assert.fail(),
    info: (_event, fields) => lines.push(`info ${String(fields?.['settings'])}`),
    warn: (_event, fields) => lines.push(`warn ${String(fields?.['setting'])}=${String(fields?.['value'])}`),
    error: () => assert.fail(),
    child: () => log,
  };
  const request = readStartRequest({ arguments: ['f'], environment: {}, readFile: () => Buffer.from(file) });
  assert.ok(request.kind === 'start');
  const settings = new Settings(request.values);
  noticeSettings(settings, request, log);
  return { settings, lines };
}

describe('notices of settings', () => {
  it('warn of the data of a Redis in the directory at the first start, and of nothing else', async () => {
    const dir = await mkdtemp(join(tmpdir(), 'kahuna-notices-'));
    const files: unknown[] = [];
    const log: Logger = { ...silentLogger, warn: (_event, fields) => files.push(fields?.['files']) };
    const values = { ...new Settings().values, dir };
    await mkdir(join(dir, 'appendonlydir'));
    noticeDataOfRedis(values, log);
    noticeDataOfRedis({ ...values, appenddirname: '', appendfilename: '', dbfilename: '' }, log);
    assert.deepEqual(files, []);
    await writeFile(join(dir, 'dump.rdb'), 'REDIS0011');
    await writeFile(join(dir, 'appendonlydir', 'appendonly.aof.manifest'), '');
    noticeDataOfRedis(values, log);
    assert.deepEqual(files, ['dump.rdb appendonlydir/appendonly.aof.manifest']);
    await mkdir(join(dir, 'data'));
    noticeDataOfRedis(values, log);
    assert.equal(files.length, 1);
    await rm(dir, { recursive: true });
  });

  it('name the settings without effect once, in one line', () => {
    const { lines } = start('timeout 5\nhz 20\nrdbcompression yes\nhz 30\ngopher-enabled no\n');
    assert.deepEqual(lines, ['info gopher-enabled hz rdbcompression']);
    assert.deepEqual(start('timeout 5\n').lines, []);
  });

  it('tell, once for each setting, where Kahuna does something else', () => {
    const { lines, settings } = start('appendonly yes\nsave 900 1\n');
    assert.deepEqual(lines, ['warn save=900 1']);
    for (const value of ['no', 'always', 'everysec']) settings.set([['appendfsync', value]]);
    settings.set([['save', '5 5']]);
    assert.deepEqual(lines.slice(1), ['warn appendfsync=no']);
  });

  it('warn whenever an eviction policy comes to be without max-data-size', () => {
    assert.deepEqual(start('maxmemory-policy allkeys-lru\n').lines, ['warn maxmemory-policy=allkeys-lru']);
    const { lines, settings } = start('maxmemory-policy allkeys-lru\nmax-data-size 1gb\n');
    settings.set([['maxmemory-policy', 'allkeys-lfu']]);
    assert.deepEqual(lines, []);
    settings.set([['max-data-size', '0']]);
    for (const policy of ['allkeys-lru', 'noeviction', 'volatile-ttl']) settings.set([['maxmemory-policy', policy]]);
    assert.deepEqual(lines, ['warn maxmemory-policy=allkeys-lfu', 'warn maxmemory-policy=volatile-ttl']);
  });
});
