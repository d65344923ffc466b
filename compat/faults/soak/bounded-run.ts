/** Runs a program and its descendants within limits of time and memory. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readdirSync, readFileSync } from 'node:fs';

import { describeEnd, type ProcessEnd } from '../../harness/process.ts';

export interface BoundedRun {
  readonly command: readonly [string, ...string[]];
  readonly cwd: string;
  readonly logFile: string;
  readonly timeMsMax: number;
  /** For the sum of the resident memory of all its processes. */
  readonly memoryBytesMax: number;
  readonly signal?: AbortSignal;
}

export interface RunEnd {
  /** Null if the program did not exit by itself. */
  readonly code: number | null;
  readonly reason: string;
}

interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  readonly residentBytes: number;
}

const CHECK_INTERVAL_MS = 500;
/** Time between SIGTERM and SIGKILL, in which a program can stop its servers and remove its files. */
const GRACE_MS = 5_000;

export async function runBounded(run: BoundedRun): Promise<RunEnd> {
  const [program, ...args] = run.command;
  const log = openSync(run.logFile, 'w');
  const child = spawn(program, args, { cwd: run.cwd, detached: true, stdio: ['ignore', log, log] });
  closeSync(log);
  await once(child, 'spawn');
  const startMs = performance.now();
  let family = new Set([child.pid as number]);
  let stopped: { readonly reason: string; readonly atMs: number } | undefined;

  /** Servers have process groups of their own and outlive their parent, so descendants are remembered. */
  const refreshFamily = (): readonly ProcessInfo[] => {
    const members = withDescendants(family, listProcesses());
    family = new Set(members.map(({ pid }) => pid));
    return members;
  };
  const timer = setInterval(() => {
    const bytes = refreshFamily().reduce((sum, { residentBytes }) => sum + residentBytes, 0);
    const nowMs = performance.now();
    if (stopped !== undefined) {
      if (nowMs - stopped.atMs > GRACE_MS) signalAll(family, 'SIGKILL');
      return;
    }
    const reason = reasonToStop(run, nowMs - startMs, bytes);
    if (reason === null) return;
    stopped = { reason, atMs: nowMs };
    signalAll(family, 'SIGTERM');
  }, CHECK_INTERVAL_MS);

  const [code, signal] = (await once(child, 'exit')) as [ProcessEnd['code'], ProcessEnd['signal']];
  clearInterval(timer);
  refreshFamily();
  signalAll(family, 'SIGKILL');
  if (stopped !== undefined) return { code: null, reason: stopped.reason };
  return { code, reason: `ended with ${describeEnd({ code, signal })}` };
}

function reasonToStop(run: BoundedRun, elapsedMs: number, bytes: number): string | null {
  if (run.signal?.aborted) return 'was interrupted';
  if (bytes > run.memoryBytesMax) return `needed more than ${Math.round(run.memoryBytesMax / 1024 ** 2)} MB of memory`;
  return elapsedMs > run.timeMsMax ? `did not end within ${Math.round(run.timeMsMax / 1000)} s` : null;
}

function withDescendants(pids: ReadonlySet<number>, all: readonly ProcessInfo[]): readonly ProcessInfo[] {
  const members = new Set(all.filter(({ pid }) => pids.has(pid)));
  // The iteration of a set also visits what is added meanwhile.
  for (const member of members) for (const other of all) if (other.parent === member.pid) members.add(other);
  return [...members];
}

/** A minimal Linux has no `ps`, and macOS has no /proc. */
function listProcesses(): readonly ProcessInfo[] {
  if (existsSync('/proc/self/status')) return readdirSync('/proc').flatMap(readProcess);
  const lines = execFileSync('ps', ['-A', '-o', 'pid=,ppid=,rss='], { encoding: 'utf8' }).trim().split('\n');
  return lines.map((line) => {
    const [pid = 0, parent = 0, kilobytes = 0] = line.trim().split(/\s+/).map(Number);
    return { pid, parent, residentBytes: kilobytes * 1024 };
  });
}

function readProcess(name: string): readonly ProcessInfo[] {
  if (!/^\d+$/.test(name)) return [];
  try {
    const status = readFileSync(`/proc/${name}/status`, 'utf8');
    const field = (label: string): number => Number(new RegExp(`^${label}:\\s+(\\d+)`, 'm').exec(status)?.[1] ?? 0);
    return [{ pid: Number(name), parent: field('PPid'), residentBytes: field('VmRSS') * 1024 }];
  } catch (error) {
    if (isGoneOrForeign(error)) return [];
    throw error;
  }
}

function signalAll(pids: ReadonlySet<number>, signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch (error) {
      if (!isGoneOrForeign(error)) throw error;
    }
  }
}

function isGoneOrForeign(error: unknown): boolean {
  return ['ESRCH', 'ENOENT', 'EPERM', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '');
}
