/** Opens a data directory that a released build has written, in a node on the real disk. */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { Redis } from 'ioredis';
import { silentLogger } from '../../src/base/log.ts';
import { defaultValues, Settings } from '../../src/config/live.ts';
import { startNode } from '../../src/node/compose.ts';
import { createNodePlatform } from '../../src/node/platform/platform-node.ts';
import { openPlatformStore } from '../../src/node/platform/platform-store.ts';
import { createScriptHost } from '../../src/scripting/host.ts';
import { unknownProcess } from '../doubles/unknown-process.ts';

export async function unpack(folder, directory) {
  for (const name of await readdir(folder)) {
    if (!name.endsWith('.br')) continue;
    const path = join(directory, name.slice(0, -'.br'.length).replace(/^(data|log)-/, '$1/'));
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, brotliDecompressSync(await readFile(new URL(name, folder))));
  }
}

/** The wall clock shows the time of the writing, so that locks are still held and older versions are still kept. */
async function start(directory, madeAtMs, given) {
  const real = createNodePlatform(silentLogger);
  // The directory is opened as after a power cut, also on the machine that has just written it.
  const platform = { ...real, process: { machineBootId: 'another', fatal: real.process.fatal.bind(real.process) } };
  const startedMs = Date.now();
  const clock = { monotonicMs: () => platform.clock.monotonicMs(), wallMs: () => madeAtMs + Date.now() - startedMs };
  const values = {
    ...defaultValues(),
    bind: ['127.0.0.1'],
    port: 0,
    dir: directory,
    partitions: 2,
    'version-retention': 365 * 86_400_000,
    ...given,
  };
  return startNode({
    platform: { ...platform, clock },
    settings: new Settings(values),
    log: silentLogger,
    version: '0.0.0',
    facts: unknownProcess,
    configPath: '',
    openStore: (request) =>
      openPlatformStore({
        ...request,
        disk: platform.disk,
        process: platform.process,
        log: silentLogger,
        cacheBytes: values['data-cache-size'],
        writeBufferBytes: values['data-write-buffer-size'],
      }),
    createScriptHost: (options) => createScriptHost(options),
    onShutdown: () => undefined,
  });
}

/** `folder`: with the files that its make.sh has packed. */
export async function openStored(folder, madeAtMs) {
  const directory = await mkdtemp(join(tmpdir(), 'kahuna-format-'));
  await unpack(folder, directory);
  return openDirectory(directory, madeAtMs);
}

/** `close` removes the directory. */
export async function openDirectory(directory, madeAtMs, values = {}) {
  const node = await start(directory, madeAtMs, values);
  const redis = new Redis({ host: '127.0.0.1', port: node.server.port, password: values['requirepass'] });
  const close = async () => {
    redis.disconnect();
    await node.close(0);
    await rm(directory, { recursive: true, force: true });
  };
  return { node, redis, close };
}
