/** What the first user of a new node waits for. */
import { spawn } from 'node:child_process';
import { setTimeout } from 'node:timers/promises';

import { RespClient } from '../harness/client.ts';
import { type KahunaNode, startKahuna } from '../harness/kahuna.ts';
import { median } from '../harness/report.ts';
import { KEY_COUNT, VALUE_SIZE } from './load.ts';
import { atMost, durationMs, longestWait, type Trial, withServers } from './trial.ts';

const STARTS = 5;
const LOCKS = 2_000;
/** Time from the start until the first command is typed, in ms. */
const TYPING_MS = 1_000;
const GOALS = [
  atMost('start on an empty directory, until the first answer', 500, 'ms'),
  atMost('first KAHUNA.LOCK ACQUIRE', 10, 'ms'),
  atMost('first EVAL', 10, 'ms'),
];

export const FIRST_USE_TRIAL: Trial = {
  name: 'first use',
  measure: () =>
    withServers(startKahuna({ nodes: 1 }), async (cluster) => {
      const node = await cluster.untilLeader('key');
      const starts: (readonly number[])[] = [];
      while (starts.length < STARTS) starts.push(await useAnew(node));
      const note = `median of ${STARTS} starts`;
      return GOALS.map((goal, i) => ({ goal, value: median(starts.map((times) => times[i] ?? 0)), note }));
    }),
};

export const LOADED_LOCK_TRIAL: Trial = {
  name: 'first use, locks beside 50 clients',
  measure: (binary) =>
    withServers(startKahuna({ nodes: 1 }), async (_, endpoint) => {
      const client = await RespClient.connect(endpoint);
      const args = [
        '-h',
        endpoint.host,
        '-p',
        endpoint.port,
        '-t',
        'set',
        '-r',
        KEY_COUNT,
        '-d',
        VALUE_SIZE,
        '-l',
        '-q',
      ];
      const load = spawn(binary, args.map(String), { stdio: 'ignore' });
      const waits: number[] = [];
      try {
        await setTimeout(TYPING_MS);
        for (let i = 0; i < LOCKS; i++)
          waits.push(await durationMs(() => client.must('KAHUNA.LOCK', 'ACQUIRE', `lock:${i}`, 'me', 'PX', 1000)));
      } finally {
        load.kill();
        client.close();
      }
      const [first = 0] = waits;
      waits.sort((a, b) => a - b);
      return [
        { goal: atMost('first lock beside 50 clients that SET', 10, 'ms'), value: first, note: 'a new node' },
        longestWait(`${LOCKS} locks beside them, longest wait`, 10, waits),
      ];
    }),
};

/** One time for each of the goals. */
async function useAnew(node: KahunaNode): Promise<readonly number[]> {
  await node.kill();
  node.wipe();
  node.start();
  const readyMs = await durationMs(() => node.untilReady());
  const client = await RespClient.connect(node.endpoint);
  await setTimeout(TYPING_MS);
  const lockMs = await durationMs(() => client.must('KAHUNA.LOCK', 'ACQUIRE', 'printer', 'me', 'PX', 1000));
  const scriptMs = await durationMs(() => client.must('EVAL', "return redis.call('incr', KEYS[1])", 1, 'count'));
  client.close();
  return [readyMs, lockMs, scriptMs];
}
