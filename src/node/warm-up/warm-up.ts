/**
 * Prepares a process for leading. V8 compiles a function at its first call, and runs it slowly for hundreds more. A
 * follower evaluates no commands, so it would pay for that right after a failover, when most clients are waiting.
 *
 * So each process takes and releases locks on a temporary node, which runs the same code as the real one. They share
 * no data, log or statistics of commands. This halves the slowest lock of a new leader (bench:
 * compat/bench/latency/new-leader.ts).
 */
import { createHash } from 'node:crypto';
import type { Logger } from '../../base/log.ts';
import { sleep } from '../../base/pause.ts';
import { encodeRequest } from '../command-client.ts';
import { type Call, startTemporaryNode, type TemporaryNodeOptions } from './temporary-node.ts';

const RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";
const RELEASE_SHA = createHash('sha1').update(RELEASE).digest('hex');
const OWNER = '0123456789abcdef';
/** Several clients make requests share their log entries, as under load. */
const CLIENTS = 2;
/** A node that is alone never takes over the load of another one, so it only needs the code to be compiled. */
const CYCLES = { alone: 1, inCluster: 60 };
const READY_CHECK_MS = 5;
const READY_MS_MAX = 1_000;

/** Resolves with the replies of each client in each cycle. A failure is only logged. */
export function warmUp(options: TemporaryNodeOptions, isAlone: boolean, log: Logger): Promise<readonly string[]> {
  return runCycles(options, isAlone ? CYCLES.alone : CYCLES.inCluster).catch((error: unknown) => {
    log.warn('the warm-up has failed, so the first requests will be slow', { error });
    return [];
  });
}

async function runCycles(options: TemporaryNodeOptions, count: number): Promise<readonly string[]> {
  const { node, connect } = await startTemporaryNode(options);
  try {
    for (let waitedMs = 0; !node.cluster.isReady && waitedMs < READY_MS_MAX; waitedMs += READY_CHECK_MS)
      await sleep(options.platform, READY_CHECK_MS);
    const calls = Array.from({ length: CLIENTS }, connect);
    for (const call of calls) await call(encodeRequest(['SCRIPT', 'LOAD', RELEASE]));
    const replies: string[] = [];
    for (let cycle = 0; cycle < count; cycle++)
      replies.push(...(await Promise.all(calls.map((call, client) => useLocks(call, `lock:${client}:${cycle}`)))));
    return replies;
  } finally {
    await node.close(0);
  }
}

async function useLocks(call: Call, name: string): Promise<string> {
  const requests = [
    ['SET', name, OWNER, 'NX', 'PX', '30000'],
    ['GET', name],
    ['EVALSHA', RELEASE_SHA, '1', name, OWNER],
    ['KAHUNA.LOCK', 'ACQUIRE', name, OWNER, 'PX', '30000'],
    ['KAHUNA.LOCK', 'RELEASE', name, OWNER],
  ];
  const replies: string[] = [];
  for (const words of requests) replies.push(Buffer.from(await call(encodeRequest(words))).toString('latin1'));
  return replies.join('');
}
