/** The configurations that guide.ts reads from the manual, and the client that runs each of them. */
import { CLIENTS, type Client } from '../../comparisons/clients/clients.ts';

/**
 * What the program does with its configuration. `count` increments a key through `redis`, and `read` reads one through
 * `replica`. `jobs` adds jobs and works on them.
 */
export type Workload = 'count' | 'read' | 'jobs';

export interface Case {
  readonly name: string;
  readonly client: Client;
  readonly route: 'Sentinel' | 'Sentinel, replica' | 'cluster' | 'DNS' | 'HAProxy';
  /** The code blocks of the guide that make up the configuration. */
  readonly blocks: readonly string[];
  readonly workload: Workload;
  /**
   * A worker that fetches with BRPOP loses the job if its node dies between the pop and the reply, with any server.
   * `avoided`: all workers are kept inside jobs when a fault begins, so no job may be lost. `tolerated`: jobs that are
   * not finished are only counted.
   */
  readonly fetchLoss?: 'avoided' | 'tolerated';
}

/** It runs only here, and go-libraries.ts provides it. */
export const GO_REDIS: Client = { folder: 'go-redis', title: 'go-redis', failover: true, cluster: false };

function caseOf(folder: string, route: Case['route'], block: string, more: Partial<Case> = {}): Case {
  const client = [...CLIENTS, GO_REDIS].find((known) => known.folder === folder);
  if (client === undefined) throw new Error(`${folder} is not a folder of compat/comparisons/clients`);
  const name = `${folder}-${route.toLowerCase().replace(', ', '-')}`;
  return { name, client, route, blocks: [block], workload: 'count', ...more };
}

const withReplica = (folder: string, block: string): readonly Case[] => [
  caseOf(folder, 'Sentinel', block),
  caseOf(folder, 'Sentinel, replica', block, { blocks: [block, `${block}-replica`], workload: 'read' }),
];

export const CASES: readonly Case[] = [
  ...withReplica('ioredis5', 'ioredis'),
  ...withReplica('ioredis6', 'ioredis'),
  ...withReplica('node-redis5', 'node-redis'),
  ...withReplica('node-redis6', 'node-redis'),
  ...withReplica('python', 'redis-py'),
  ...withReplica('ruby-redis', 'redis-rb'),
  ...withReplica('go-redis', 'go-redis'),
  caseOf('ioredis5', 'Sentinel', 'ioredis-detector', { name: 'ioredis5-detector' }),
  caseOf('ioredis6', 'Sentinel', 'ioredis-detector', { name: 'ioredis6-detector' }),
  caseOf('redigo', 'Sentinel', 'redigo'),
  caseOf('predis', 'Sentinel', 'predis'),
  caseOf('predis', 'Sentinel, replica', 'predis', { workload: 'read' }),
  caseOf('php-redis', 'Sentinel', 'phpredis'),
  caseOf('perl-redis', 'Sentinel', 'perl'),
  caseOf('bullmq', 'Sentinel', 'bullmq', { workload: 'jobs' }),
  caseOf('sidekiq', 'Sentinel', 'sidekiq', { workload: 'jobs', fetchLoss: 'avoided' }),
  caseOf('sidekiq', 'Sentinel', 'sidekiq', {
    name: 'sidekiq-once',
    blocks: ['sidekiq', 'sidekiq-once'],
    workload: 'jobs',
  }),
  caseOf('celery', 'Sentinel', 'celery', {
    blocks: ['celery', 'celery-step'],
    workload: 'jobs',
    fetchLoss: 'tolerated',
  }),
  caseOf('ioredis6', 'cluster', 'ioredis-cluster'),
  caseOf('node-redis6', 'cluster', 'node-redis-cluster'),
  caseOf('ioredis6', 'DNS', 'ioredis-dns'),
  caseOf('python', 'DNS', 'redis-py-dns'),
  caseOf('ioredis6', 'HAProxy', 'ioredis-haproxy'),
];

/** The kernel of a frozen process still accepts connections, so a client that takes the first address stays there. */
export const survivesFreeze = ({ route }: Case): boolean => route !== 'DNS';
