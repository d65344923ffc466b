/**
 * The goals of the benchmark as data: two measurements that make a ratio, its floor and its aim.
 */
import type { Load } from './load.ts';

export type Contestant =
  'redis' | 'floor-1' | 'floor-3' | 'kahuna-1' | 'kahuna-1 8 partitions' | 'kahuna-3 leader' | 'kahuna-3 follower';

export interface Measurement {
  readonly contestant: Contestant;
  readonly load: Load;
}

export interface RatioGoal {
  readonly what: string;
  readonly of: Measurement;
  readonly against: Measurement | 'etcd';
  /** The same load on Redis, whose ratio is reported too. */
  readonly beside?: Measurement;
  readonly floor: number;
  readonly aim: number;
}

export interface LimitGoal {
  readonly what: string;
  readonly unit: 's' | 'ms' | 'MB' | 'bytes' | 'syncs' | '×';
  /** Highest value allowed. */
  readonly floor: number;
  readonly aim: number;
}

export function idOf({ contestant, load }: Measurement): string {
  return `${contestant} ${loadId(load)}`;
}

export function loadId(load: Load): string {
  return `${load.isEphemeral ? 'ephemeral ' : ''}${load.isAbsent ? 'absent ' : ''}${load.operation} c${load.clients} P${load.pipeline}`;
}

const load = (operation: Load['operation'], clients: number, pipeline: number): Load => ({
  operation,
  clients,
  pipeline,
});
const at = (contestant: Contestant, of: Load): Measurement => ({ contestant, load: of });

const SET1 = load('SET', 50, 1);
const SET16 = load('SET', 50, 16);
const GET1 = load('GET', 50, 1);
const GET16 = load('GET', 50, 16);
const ABSENT_GET16: Load = { ...GET16, isAbsent: true };
const WIDE_SET = load('SET', 200, 16);
const INCR1 = load('INCR', 50, 1);
const CAD1 = load('EVALSHA', 50, 1);
const CAD16 = load('EVALSHA', 50, 16);

function floorServerGoal(nodes: 1 | 3, of: Load, floor: number, aim: number): RatioGoal {
  return {
    what: `${nodes === 1 ? '1 node' : '3 nodes'} ${loadId(of)} / floor server`,
    of: at(nodes === 1 ? 'kahuna-1' : 'kahuna-3 leader', of),
    against: at(`floor-${nodes}`, of),
    beside: at('redis', of),
    floor,
    aim,
  };
}

const FLOOR_SERVER_GOALS: readonly RatioGoal[] = [
  floorServerGoal(3, SET16, 0.4, 0.55),
  floorServerGoal(3, SET1, 0.7, 0.85),
  floorServerGoal(3, load('SET', 1, 1), 0.75, 0.9),
  floorServerGoal(3, GET1, 0.65, 0.8),
  floorServerGoal(1, SET1, 0.7, 0.9),
  floorServerGoal(1, SET16, 0.4, 0.55),
  floorServerGoal(1, GET16, 0.8, 1),
];

const STRING_GOALS: readonly RatioGoal[] = [
  {
    what: '1 node SET c50 P1 / Redis always',
    of: at('kahuna-1', SET1),
    against: at('redis', SET1),
    floor: 0.8,
    aim: 1,
  },
  {
    what: '1 node SET c50 P16 / Redis always',
    of: at('kahuna-1', SET16),
    against: at('redis', SET16),
    floor: 0.5,
    aim: 0.7,
  },
  { what: '1 node GET c50 P1 / Redis', of: at('kahuna-1', GET1), against: at('redis', GET1), floor: 0.9, aim: 1 },
  { what: '1 node GET c50 P16 / Redis', of: at('kahuna-1', GET16), against: at('redis', GET16), floor: 0.6, aim: 0.8 },
  {
    what: '1 node GET of absent keys c50 P16 / own GET',
    of: at('kahuna-1', ABSENT_GET16),
    against: at('kahuna-1', GET16),
    floor: 0.9,
    aim: 1,
  },
  {
    what: '3 nodes SET c50 P1 / Redis always',
    of: at('kahuna-3 leader', SET1),
    against: at('redis', SET1),
    floor: 0.4,
    aim: 0.6,
  },
  { what: '3 nodes SET c50 P1 / etcd check perf', of: at('kahuna-3 leader', SET1), against: 'etcd', floor: 4, aim: 8 },
  {
    what: '3 nodes SET c200 P16 / Redis always',
    of: at('kahuna-3 leader', WIDE_SET),
    against: at('redis', WIDE_SET),
    floor: 0.25,
    aim: 0.35,
  },
  {
    what: '3 nodes GET c50 P1 / Redis',
    of: at('kahuna-3 leader', GET1),
    against: at('redis', GET1),
    floor: 0.7,
    aim: 0.9,
  },
  {
    what: '3 nodes SET c50 P1 follower / leader',
    of: at('kahuna-3 follower', SET1),
    against: at('kahuna-3 leader', SET1),
    floor: 0.6,
    aim: 0.8,
  },
  {
    what: '3 nodes GET c50 P16 / Redis',
    of: at('kahuna-3 leader', GET16),
    against: at('redis', GET16),
    floor: 0.5,
    aim: 0.7,
  },
  {
    what: '1 node SET c50 P1, 8 partitions / 1',
    of: at('kahuna-1 8 partitions', SET1),
    against: at('kahuna-1', SET1),
    floor: 1,
    aim: 1,
  },
  {
    what: '1 node INCR c50 P1 / own SET',
    of: at('kahuna-1', INCR1),
    against: at('kahuna-1', SET1),
    floor: 0.9,
    aim: 1,
  },
  {
    what: '1 node EVALSHA c50 P1 / own SET',
    of: at('kahuna-1', CAD1),
    against: at('kahuna-1', SET1),
    floor: 0.6,
    aim: 0.9,
  },
  {
    what: '1 node EVALSHA c50 P16 / own SET',
    of: at('kahuna-1', CAD16),
    against: at('kahuna-1', SET16),
    floor: 0.3,
    aim: 0.5,
  },
];

/** Commands on collections of COLLECTION_SIZE elements, against the same server's SET or GET, or against Redis. */
const COLLECTION_GOALS: readonly RatioGoal[] = [
  ...(['HSET', 'SADD', 'ZADD', 'LPUSH', 'RPOP', 'XADD'] as const).flatMap((operation) => [
    ownGoal(operation, SET1, 0.8, 1),
    ownGoal(operation, SET16, 0.6, 0.8),
  ]),
  ...(['HGET', 'ZSCORE', 'ZRANK', 'LINDEX'] as const).map((operation) => ownGoal(operation, GET1, 0.8, 1)),
  ...(['LRANGE of 100', 'ZRANGE of 100'] as const).map((operation) => {
    const of = load(operation, 50, 1);
    const what = `collections, 1 node ${operation} c50 P1 / Redis`;
    return { what, of: at('kahuna-1', of), against: at('redis', of), floor: 0.5, aim: 0.7 };
  }),
];

function ownGoal(operation: Load['operation'], against: Load, floor: number, aim: number): RatioGoal {
  const { clients, pipeline } = against;
  const what = `collections, 1 node ${operation} c${clients} P${pipeline} / own ${against.operation}`;
  const of = at('kahuna-1', load(operation, clients, pipeline));
  return { what, of, against: at('kahuna-1', against), floor, aim };
}

const EPHEMERAL_GOALS: readonly RatioGoal[] = (['kahuna-1', 'kahuna-3 leader'] as const).flatMap((contestant) =>
  [load('SET', 1, 1), SET1].map((durable) => ({
    what: `${contestant === 'kahuna-1' ? '1 node' : '3 nodes'} ephemeral ${loadId(durable)} / durable`,
    of: at(contestant, { ...durable, isEphemeral: true }),
    against: at(contestant, durable),
    floor: 1,
    aim: 2,
  })),
);

export const RATIO_GOALS: readonly RatioGoal[] = [
  ...FLOOR_SERVER_GOALS,
  ...STRING_GOALS,
  ...EPHEMERAL_GOALS,
  ...COLLECTION_GOALS,
];

export const FAILOVER_GOAL: LimitGoal = {
  what: '3 nodes, leader killed, without service (median)',
  unit: 's',
  floor: 1.5,
  aim: 1,
};
export const RESTART_GOAL: LimitGoal = {
  what: 'restart with 1,000,000 keys of 100 bytes',
  unit: 's',
  floor: 3,
  aim: 2,
};
export const MEMORY_GOAL: LimitGoal = {
  what: 'resident, 1,000,000 keys of 100 bytes, maxmemory 256mb',
  unit: 'MB',
  floor: 600,
  aim: 450,
};

export const ALONE_GOALS: Readonly<Record<1 | 3, LimitGoal>> = {
  1: { what: '1 node, one client, SET p50', unit: 'syncs', floor: 2, aim: 1.3 },
  3: { what: '3 nodes, one client, SET p50', unit: 'syncs', floor: 3, aim: 1.6 },
};
export const MANY_KEYS_GOAL: LimitGoal = {
  what: '1 node SET, CPU time at 1,000,000 keys / 10,000 keys',
  unit: '×',
  floor: 1.5,
  aim: 1.2,
};
export const COLLECTION_SIZE_GOAL: LimitGoal = {
  what: 'collections, CPU time at 1,000,000 elements / 100, slowest command',
  unit: '×',
  floor: 1.5,
  aim: 1.2,
};
export const LOCK_GOALS = {
  kahuna: { what: '1 node KAHUNA.LOCK c50 P1 / own SET', floor: 0.9, aim: 1 },
  library: { what: '1 node lock library c50 P1 / own SET', floor: 0.9, aim: 1 },
  sequence: { what: '1 node KAHUNA.SEQ NEXT c50 P1 / own SET', floor: 0.9, aim: 1 },
  sequenceIds: { what: '1 node KAHUNA.SEQ NEXT with ids c50 P1 / own INCR', floor: 0.5, aim: 1 },
  shared: { what: '1 node KAHUNA.LOCK SHARED c50 P1 / own SET', floor: 0.8, aim: 1 },
  semaphore: { what: '1 node KAHUNA.SEMAPHORE c50 P1 / own SET', floor: 0.8, aim: 1 },
  throttle: { what: '1 node KAHUNA.THROTTLE c50 P1 / own SET', floor: 0.8, aim: 1 },
} as const;

/** Every load that the full run measures, on every contestant. */
export const ALL_LOADS: readonly Load[] = (['SET', 'GET', 'INCR'] as const).flatMap((operation) =>
  [50, 200].flatMap((clients) => [1, 16].map((pipeline) => load(operation, clients, pipeline))),
);

export const CONTESTANTS: readonly Contestant[] = ['redis', 'kahuna-1', 'kahuna-3 leader', 'kahuna-3 follower'];

/** The measurements that the goals need, without doubles. */
export function measurementsOf(goals: readonly RatioGoal[]): Measurement[] {
  const byId = new Map<string, Measurement>();
  for (const goal of goals) {
    for (const measurement of [goal.of, goal.against, goal.beside]) {
      if (typeof measurement === 'object') byId.set(idOf(measurement), measurement);
    }
  }
  return [...byId.values()];
}
