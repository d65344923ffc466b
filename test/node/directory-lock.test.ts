/** The lock of a data directory against processes that really run, die and stay zombies, and in PID namespaces of their own. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { Level } from 'level';
import { lockDirectory } from '../../src/node/directory-lock.ts';

/** Reused process ids can be recognised only if the system tells the start times of processes. */
const knowsStartTimes = existsSync('/proc/self/stat');
const NAMESPACE = ['--pid', '--fork', '--kill-child', '--mount-proc'];
const hasNamespaces = spawnSync('unshare', [...NAMESPACE, 'true']).status === 0;

const module = (path: string): string => JSON.stringify(new URL(path, import.meta.url).href);
const node = (script: string): string[] => [process.execPath, '--input-type=module', '-e', script];

/** Takes the lock, prints a line, and stays. */
const holding = (directory: string): string[] =>
  node(`
    const { lockDirectory } = await import(${module('../../src/node/directory-lock.ts')});
    await lockDirectory(${JSON.stringify(directory)}).then(() => console.log('locked'), (e) => console.log(e.message));
    setInterval(() => {}, 1000);`);

async function start([command = '', ...words]: readonly string[]): Promise<{ child: ChildProcess; said: string }> {
  const child = spawn(command, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [said] = (await once(child.stdout, 'data')) as [Buffer];
  return { child, said: said.toString().trim() };
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGKILL');
  await once(child, 'exit');
}

describe('directory-lock', () => {
  let directory: string;
  let children: ChildProcess[];
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'kahuna-lock-'));
    children = [];
  });
  afterEach(async () => {
    for (const child of children) await kill(child);
    await rm(directory, { recursive: true, force: true });
  });
  const run = async (words: readonly string[]): Promise<{ child: ChildProcess; said: string }> => {
    const started = await start(words);
    children.push(started.child);
    return started;
  };
  const files = async (): Promise<string[]> => (await readdir(directory)).filter((name) => name !== 'lock.db');

  it('a live process keeps others out and is named; killed, it does not', async () => {
    const { child, said } = await run(holding(directory));
    assert.equal(said, 'locked');
    const message = new RegExp(`lock is held by process ${String(child.pid)} on `);
    await assert.rejects(lockDirectory(directory), { code: 'LOCKED', message });
    await kill(child);
    const lock = await lockDirectory(directory);
    // The second file prevents that a build without kernel locks takes over the first one.
    assert.deepEqual(await files(), ['lock', 'lock.takeover']);
    await lock.release();
    assert.deepEqual(await files(), []);
  });

  it('a process in another PID namespace keeps others out @nightly', async function () {
    if (!hasNamespaces) return this.skip();
    const first = await run(['unshare', ...NAMESPACE, ...holding(directory)]);
    assert.equal(first.said, 'locked');
    await assert.rejects(lockDirectory(directory), { code: 'LOCKED', message: /held by process 1 on / });
    const second = await run(['unshare', ...NAMESPACE, ...holding(directory)]);
    assert.match(second.said, /held by process 1 on /);
  });

  it('a killed process does not hold the lock, even as a zombie', async function () {
    if (!knowsStartTimes) return this.skip();
    // The shell becomes a program that never collects its child process.
    const words = holding(directory).map((word) => `'${word.replaceAll("'", `'\\''`)}'`);
    const { child } = await run(['sh', '-c', `${words.join(' ')} & exec sleep 1000`]);
    const holder = JSON.parse(await readFile(join(directory, 'lock'), 'utf8')) as { pid: number };
    assert.notEqual(holder.pid, child.pid);
    process.kill(holder.pid, 'SIGKILL');
    const isZombie = async (): Promise<boolean> =>
      /\) Z /.test(await readFile(`/proc/${String(holder.pid)}/stat`, 'utf8')) &&
      readdirSync(`/proc/${String(holder.pid)}/task`).length === 1;
    while (!(await isZombie())) await new Promise(setImmediate);
    // As a build that knows no other lock than the file would have left it, too.
    await writeFile(join(directory, 'lock'), JSON.stringify({ ...holder, hasKernelLock: false }));
    const lock = await lockDirectory(directory);
    await lock.release();
  });

  it('one process has it once, whatever the path, and loses it by no attempt', async () => {
    const lock = await lockDirectory(directory);
    await assert.rejects(lockDirectory(`${directory}/../${directory.split('/').at(-1) ?? ''}`), { code: 'LOCKED' });
    assert.match((await run(holding(directory))).said, /is held by process/);
    await lock.release();
  });

  it('of many that want a dead holder’s lock at once, exactly one gets it', async () => {
    await writeFile(join(directory, 'lock'), '');
    await writeFile(join(directory, 'lock.takeover'), '');
    const attempts = await Promise.allSettled(Array.from({ length: 20 }, () => lockDirectory(directory)));
    assert.equal(attempts.filter(({ status }) => status === 'fulfilled').length, 1);
    assert.deepEqual(await files(), ['lock', 'lock.takeover']);
    for (const attempt of attempts) if (attempt.status === 'fulfilled') await attempt.value.release();
  });

  describe('a build that has the file alone', () => {
    const own = async (): Promise<object> => {
      const lock = await lockDirectory(directory);
      const holder = JSON.parse(await readFile(join(directory, 'lock'), 'utf8')) as object;
      await lock.release();
      return { ...holder, hasKernelLock: undefined };
    };

    it('is respected while it lives', async () => {
      await writeFile(join(directory, 'lock'), JSON.stringify(await own()));
      const before = await files();
      await assert.rejects(lockDirectory(directory), { code: 'LOCKED', message: /held by process/ });
      assert.deepEqual(await files(), before);
    });

    it('has left it if it ran in another boot, or its id went to another process, or the file is broken', async function () {
      if (!knowsStartTimes) return this.skip();
      const holder = await own();
      const stale = [
        { ...holder, bootId: 'another boot' },
        { ...holder, startTime: '1' },
        { ...holder, pid: 4_000_000 },
        {},
        null,
      ];
      for (const content of [...stale.map((value) => JSON.stringify(value)), '', '{"pid":']) {
        await writeFile(join(directory, 'lock'), content);
        const lock = await lockDirectory(directory);
        await lock.release();
      }
    });

    it('is noticed by its open database where its process cannot be seen', async () => {
      const data = join(directory, 'data');
      const { child, said } = await run(
        node(`
          const { Level } = await import('level');
          await new Level(${JSON.stringify(data)}).open();
          console.log('open');
          setInterval(() => {}, 1000);`),
      );
      assert.equal(said, 'open');
      await assert.rejects(lockDirectory(directory), { code: 'LOCKED', message: /lock is held by another process/ });
      await kill(child);
      const lock = await lockDirectory(directory);
      const database = new Level(data, { createIfMissing: false });
      await database.open();
      await database.close();
      await lock.release();
    });
  });

  for (const [what, damage] of Object.entries({
    emptied: (path) => truncate(path, 0),
    'took away': (path) => rm(path),
  })) {
    it(`a power cut that ${what} files of the empty database does no harm`, async () => {
      await (await lockDirectory(directory)).release();
      const database = join(directory, 'lock.db');
      for (const name of await readdir(database)) if (name.startsWith('MANIFEST')) await damage(join(database, name));
      await (await lockDirectory(directory)).release();
    });
  }

  it('releasing a lock leaves a lock file that another process wrote', async () => {
    const lock = await lockDirectory(directory);
    await writeFile(join(directory, 'lock'), 'of another');
    await lock.release();
    assert.equal(await readFile(join(directory, 'lock'), 'utf8'), 'of another');
  });

  it('a directory that cannot be had is no lock of another', async () => {
    await mkdir(join(directory, 'x'));
    await writeFile(join(directory, 'x', 'lock.db'), '');
    await assert.rejects(lockDirectory(join(directory, 'x')), { code: 'EEXIST' });
  });
});
