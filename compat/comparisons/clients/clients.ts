/**
 * The clients and frameworks that run.ts tries. Each has a folder with a program of its own, `main.*`, and, if it comes
 * from npm, a lock file of its own.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { requireTool } from '../../harness/tools.ts';

export interface Client {
  readonly folder: string;
  /** Its name in docs/reference/compatibility.md. */
  readonly title: string;
  /** Its npm package. */
  readonly npm?: string;
  /** The packages of Debian that it needs; the first has its version. */
  readonly debian?: readonly string[];
  /** Also runs while the leader dies. */
  readonly failover: boolean;
  /** It has a client for Redis Cluster. */
  readonly cluster: boolean;
  /** Of three nodes; default: one. */
  readonly partitions?: 8;
  /** Runs for docs/reference/compatibility.md only. */
  readonly isForTable?: true;
}

const OF_TABLE = { failover: true, cluster: false, partitions: 8, isForTable: true } as const;

export const CLIENTS: readonly Client[] = [
  { folder: 'redis-cli', title: 'redis-cli', debian: ['redis-tools'], failover: false, cluster: false },
  { folder: 'ioredis5', title: 'ioredis 5', npm: 'ioredis', failover: true, cluster: true },
  { folder: 'ioredis6', title: 'ioredis 6', npm: 'ioredis', failover: true, cluster: true },
  { folder: 'node-redis4', title: 'node-redis 4', npm: 'redis', failover: true, cluster: true },
  { folder: 'node-redis5', title: 'node-redis 5', npm: 'redis', failover: true, cluster: true },
  { folder: 'node-redis6', title: 'node-redis 6', npm: 'redis', failover: true, cluster: true },
  { folder: 'redlock4', title: 'redlock 4', npm: 'redlock', failover: true, cluster: false },
  { folder: 'redlock5', title: 'redlock 5', npm: 'redlock', failover: true, cluster: false },
  { folder: 'redis-semaphore', title: 'redis-semaphore', npm: 'redis-semaphore', failover: true, cluster: false },
  { folder: 'rate-limiter-flexible', title: 'rate-limiter-flexible', npm: 'rate-limiter-flexible', failover: true, cluster: false, partitions: 8 },
  { folder: 'connect-redis', title: 'connect-redis', npm: 'connect-redis', failover: true, cluster: false, partitions: 8 },
  { folder: 'keyv', title: '@keyv/redis', npm: '@keyv/redis', failover: true, cluster: false, partitions: 8 },
  { folder: 'cache-manager', title: 'cache-manager', npm: 'cache-manager', ...OF_TABLE },
  { folder: 'bullmq', title: 'BullMQ', npm: 'bullmq', failover: true, cluster: false, partitions: 8 },
  { folder: 'bull', title: 'Bull', npm: 'bull', ...OF_TABLE },
  { folder: 'bee-queue', title: 'Bee-Queue', npm: 'bee-queue', ...OF_TABLE },
  { folder: 'socket.io', title: '@socket.io/redis-adapter', npm: '@socket.io/redis-adapter', failover: true, cluster: false, partitions: 8 },
  { folder: 'graphql-redis-subscriptions', title: 'graphql-redis-subscriptions', npm: 'graphql-redis-subscriptions', ...OF_TABLE },
  { folder: 'redis-om', title: 'redis-om, without search', npm: 'redis-om', ...OF_TABLE },
  { folder: 'python', title: 'redis-py and its Lock', debian: ['python3-redis'], failover: true, cluster: true },
  { folder: 'rq', title: 'RQ', debian: ['python3-rq'], ...OF_TABLE },
  { folder: 'celery', title: 'Celery', debian: ['python3-celery', 'python3-redis'], ...OF_TABLE },
  { folder: 'php-redis', title: 'PhpRedis', debian: ['php-redis', 'php-cli'], ...OF_TABLE },
  { folder: 'predis', title: 'Predis', debian: ['php-predis', 'php-cli'], ...OF_TABLE },
  { folder: 'ruby-redis', title: 'redis-rb', debian: ['ruby-redis'], ...OF_TABLE },
  { folder: 'sidekiq', title: 'Sidekiq', debian: ['ruby-sidekiq'], ...OF_TABLE },
  { folder: 'hiredis', title: 'hiredis', debian: ['libhiredis-dev', 'gcc'], ...OF_TABLE },
  { folder: 'perl-redis', title: "Perl's Redis", debian: ['libredis-perl'], ...OF_TABLE },
  { folder: 'redigo', title: 'Redigo', debian: ['golang-github-gomodule-redigo-dev', 'golang-go'], ...OF_TABLE },
];

const folderOf = ({ folder }: Client): string => join(import.meta.dirname, folder);

/** Installs packages of npm, unless `install` is false. Throws if a package of Debian is missing. */
export function prepareClient(client: Client, install: boolean): void {
  if (client.folder === 'redis-cli') requireTool('redis-cli');
  else if (client.folder === 'python') requireTool('python3-redis');
  else {
    const missing = (client.debian ?? []).filter((name) => debianVersion(name) === null);
    if (missing.length > 0) throw new Error(`the client ${client.folder} needs: apt-get install ${missing.join(' ')}`);
  }
  if (install && client.npm !== undefined) installFor(client);
}

function installFor(client: Client): void {
  const folder = folderOf(client);
  const lock = join(folder, 'package-lock.json');
  const installed = join(folder, 'node_modules/.package-lock.json');
  if (existsSync(installed) && statSync(installed).mtimeMs >= statSync(lock).mtimeMs) return;
  console.log(`npm ci in ${client.folder}`);
  const result = spawnSync('npm', ['ci', '--no-audit', '--no-fund', '--silent'], { cwd: folder, encoding: 'utf8' });
  if (result.status !== 0) throw new Error(`npm ci in ${client.folder} failed:\n${result.stderr}`);
}

function debianVersion(name: string): string | null {
  const { status, stdout } = spawnSync('dpkg-query', ['-W', '-f', '${db:Status-Status} ${Version}', name], { encoding: 'utf8' });
  return status === 0 && stdout.startsWith('installed ') ? stdout.slice('installed '.length) : null;
}

/** The version that is installed; of a package of Debian without what Debian adds. */
export function versionOf(client: Client): string {
  if (client.npm === undefined) return debianVersion(client.debian?.[0] ?? '')?.replace(/^\d+:|[-+].*$/g, '') ?? '?';
  const about: unknown = JSON.parse(readFileSync(join(folderOf(client), 'node_modules', client.npm, 'package.json'), 'utf8'));
  return typeof about === 'object' && about !== null && 'version' in about ? String(about.version).replace(/^v/, '') : '?';
}

/** How to start the client's program; compiles it first if it has to be. */
export function commandOf(client: Client): readonly [string, ...string[]] {
  const folder = folderOf(client);
  const path = (extension: string): string => join(folder, `main.${extension}`);
  if (existsSync(path('mjs'))) return [process.execPath, path('mjs')];
  // Debian's packages serve only its own Python.
  if (client.folder === 'python') return [requireTool('python3-redis'), path('py')];
  if (existsSync(path('py'))) return ['/usr/bin/python3', path('py')];
  if (existsSync(path('php'))) return ['php', path('php')];
  if (existsSync(path('rb'))) return ['ruby', path('rb')];
  if (existsSync(path('pl'))) return ['perl', path('pl')];
  const compiled = join(mkdtempSync(join(tmpdir(), 'kahuna-client-')), 'main');
  if (existsSync(path('c'))) mustRun('gcc', ['-std=gnu11', '-O1', '-o', compiled, path('c'), '-lhiredis'], folder);
  else mustRun('go', ['build', '-o', compiled, path('go')], folder, { GO111MODULE: 'off', GOPATH: '/usr/share/gocode' });
  return [compiled];
}

function mustRun(command: string, args: readonly string[], cwd: string, environment: Readonly<Record<string, string>> = {}): void {
  const result = spawnSync(command, args, { cwd, encoding: 'utf8', env: { ...process.env, ...environment } });
  if (result.status !== 0) throw new Error(`${command} failed:\n${result.stderr}`);
}
