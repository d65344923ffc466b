/** What the guide promises about its programs. Each scenario gets a fresh cluster, and returns a summary. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Redis } from 'ioredis';

import type { Kahuna } from '../../../src/client/index.ts';
import type { KahunaNode } from '../../harness/kahuna.ts';
import type { ServerProcess } from '../../harness/process.ts';
import { waitFor, within } from '../../harness/wait.ts';
import { type Language, LANGUAGES, type Programs } from './programs.ts';

const TIMEOUT_MS = 60_000;
/** Longer than the programs' lease, with the surplus of KEEPALIVE. */
const BEYOND_LEASE_S = 14;
/** Longer than the timeouts of the programs' sockets. */
const LONG_WAIT_MS = 7_000;
const PAGES = 10;

export interface Scene {
  readonly language: Language;
  readonly programs: Programs;
  /** The first one is the leader. */
  readonly nodes: readonly KahunaNode[];
  /** A connection to the last node, which is never killed. */
  readonly redis: Redis;
  readonly kahuna: Kahuna;
}

const outputOf = (program: ServerProcess): string => readFileSync(program.logFile, 'utf8');
const until = <T>(what: string, look: () => Promise<T | null | false> | T | null | false): Promise<T> =>
  waitFor({ what, timeoutMs: TIMEOUT_MS }, look);
const untilPrinted = (program: ServerProcess, text: RegExp): Promise<RegExpExecArray> =>
  until(`${text} from ${program.name}`, () => text.exec(outputOf(program)));
const codeOf = async (program: ServerProcess): Promise<number | null> =>
  (await within(`the end of ${program.name}`, TIMEOUT_MS, program.ended)).code;
const pagesOf = (program: ServerProcess): readonly string[] => outputOf(program).match(/^wrote .*/gm) ?? [];

async function keepsLock({ language, programs, nodes, redis }: Scene): Promise<string> {
  const acquire = (waitMs: number): Promise<unknown> =>
    redis.call('KAHUNA.LOCK', 'ACQUIRE', 'report', 'rival', 'PX', 1, 'WAIT', waitMs);
  const report = programs.start(language, 'report', nodes);
  await untilPrinted(report, /wrote page 1 /);
  await nodes[0].kill();
  // The next page may have been completed at the old node.
  await untilPrinted(report, new RegExp(`wrote page ${pagesOf(report).length + 2} `));
  await report.freeze();
  assert.equal(await acquire(BEYOND_LEASE_S * 1000), null, 'the new node keeps the lock alive');
  report.thaw();
  assert.equal(await codeOf(report), 0);
  const expected = Array.from({ length: PAGES }, (_, i) => `wrote page ${i + 1} with token 1`);
  assert.deepEqual(pagesOf(report), expected);
  assert.equal((await redis.keys('report:*')).length, PAGES);
  assert.equal(await acquire(0), 2, 'the lock is released');
  return 'kept its token through the loss of its node and a long pause';
}

async function isFenced({ language, programs, nodes, redis }: Scene): Promise<string> {
  const report = programs.start(language, 'report', nodes);
  await untilPrinted(report, /wrote page 1 /);
  await report.freeze();
  const [, owner] = (await redis.call('KAHUNA.LOCK', 'INFO', 'report')) as string[];
  await redis.call('KAHUNA.LOCK', 'RELEASE', 'report', owner);
  assert.equal(await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'report', 'rival', 'PX', 10 * TIMEOUT_MS), 2);
  await redis.flushall();
  report.thaw();
  assert.notEqual(await codeOf(report), 0);
  assert.match(outputOf(report), /lost the lock/);
  assert.deepEqual(await redis.keys('report:*'), []);
  return 'wrote nothing after it had lost its lock, and said so';
}

const untilQueued = (redis: Redis, count: number, waitedMs = 0): Promise<boolean> =>
  until(`${count} replicated places that are ${waitedMs} ms old`, async () => {
    const waiters = (await redis.call('KAHUNA.LOCK', 'WAITERS', 'report')) as unknown[][];
    const field = (waiter: unknown[], name: string): number => Number(waiter[waiter.indexOf(name) + 1]);
    return waiters.filter((one) => field(one, 'replicated') === 1 && field(one, 'waited') >= waitedMs).length === count;
  });

async function keepsPlace({ language, programs, nodes, redis }: Scene): Promise<string> {
  await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'report', 'holder', 'PX', 10 * TIMEOUT_MS);
  const report = programs.start(language, 'report', nodes);
  await untilQueued(redis, 1);
  programs.start(language, 'report', nodes.slice(2));
  await untilQueued(redis, 2, LONG_WAIT_MS);
  await nodes[0].kill();
  await untilQueued(redis, 2);
  await redis.call('KAHUNA.LOCK', 'RELEASE', 'report', 'holder');
  assert.equal((await untilPrinted(report, /wrote page 1 with token (\d+)/))[1], '2');
  return 'stayed ahead of a later waiter through a long wait and the loss of its node';
}

async function leavesFrozenNode({ language, programs, nodes, redis }: Scene): Promise<string> {
  await redis.call('KAHUNA.LOCK', 'ACQUIRE', 'report', 'holder', 'PX', 10 * TIMEOUT_MS);
  const report = programs.start(language, 'report', nodes.slice(1));
  await untilQueued(redis, 1);
  await nodes[1].process.freeze();
  await redis.call('KAHUNA.LOCK', 'RELEASE', 'report', 'holder');
  await untilPrinted(report, /wrote page 1 /).finally(() => nodes[1].process.thaw());
  return 'got the lock although its node froze while it waited';
}

async function leads({ language, programs, nodes, redis, kahuna }: Scene): Promise<string> {
  const election = kahuna.election('scheduler');
  const untilWaiters = (count: number): Promise<boolean> =>
    until(`${count} waiting candidates`, async () => {
      const waiters = await redis.call('KAHUNA.LOCK', 'WAITERS', 'kahuna:election:scheduler');
      return Array.isArray(waiters) && waiters.length === count;
    });
  const lastRun = async (): Promise<number> => Number(await redis.get('scheduler:last-run'));

  const first = await election.campaign('node');
  const scheduler = programs.start(language, 'scheduler', nodes);
  await untilWaiters(1);
  assert.doesNotMatch(outputOf(scheduler), /leading/);
  await first.release();
  await untilPrinted(scheduler, /^leading with token 2$/m);
  assert.deepEqual(await election.leader(), { candidate: language, token: 2 });

  const others = LANGUAGES.filter((other) => other !== language);
  const rivals = others.map((other) => programs.start(other, 'scheduler', nodes));
  await untilWaiters(rivals.length);
  await nodes[0].kill();
  const killedS = Date.now() / 1000;
  await until('runs for longer than a lease', async () => (await lastRun()) > killedS + BEYOND_LEASE_S);
  assert.deepEqual(await election.leader(), { candidate: language, token: 2 });
  for (const rival of rivals) assert.doesNotMatch(outputOf(rival), /leading/);

  await scheduler.freeze();
  const successor = await until('a successor', () =>
    rivals.findIndex((rival) => /^leading with token 3$/m.test(outputOf(rival))) === -1 ? null : election.leader(),
  );
  assert.ok(others.some((other) => other === successor.candidate));
  scheduler.thaw();
  await untilPrinted(scheduler, /^no longer leading$/m);
  await untilWaiters(rivals.length);

  await programs.killAll();
  const last = await election.campaign('node', { signal: AbortSignal.timeout(TIMEOUT_MS) });
  await last.release();
  return `followed Node.js, led through the loss of its node, and was replaced by ${successor.candidate} when it hung`;
}

export const SCENARIOS = {
  lock: keepsLock,
  fence: isFenced,
  queue: keepsPlace,
  frozen: leavesFrozenNode,
  election: leads,
} as const;
