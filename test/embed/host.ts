/** Helpers for the tests of `startServer` and `startCluster`. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { kahunaServer, PROJECT_FOLDER } from '../../compat/harness/kahuna.ts';

/** Builds the program, and gives each test an empty folder, which is also the one for temporary files. */
export function useFolder(): () => string {
  const original = process.env['TMPDIR'];
  let folder = '';
  before(() => void kahunaServer());
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'embed-test-'));
    process.env['TMPDIR'] = folder;
  });
  afterEach(() => {
    if (original === undefined) delete process.env['TMPDIR'];
    else process.env['TMPDIR'] = original;
    rmSync(folder, { recursive: true, force: true });
  });
  return () => folder;
}

/** Sends one command on a new connection. */
export async function ask(url: string, name: string, ...args: string[]): Promise<unknown> {
  const redis = new Redis(url, { retryStrategy: () => null }).on('error', () => undefined);
  try {
    return await redis.call(name, ...args);
  } finally {
    redis.disconnect();
  }
}

/** Runs a program that has imported the built package. */
export function startHost(program: string): ChildProcessWithoutNullStreams {
  const text = `import { startCluster, startServer } from 'kahuna';\n${program}`;
  return spawn(process.execPath, ['--input-type=module', '--eval', text], { cwd: PROJECT_FOLDER });
}

/** A process whose parent has died may stay a zombie, if nothing adopts it. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return process.platform !== 'linux' || !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}
