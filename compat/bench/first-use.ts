/** What the first user of a new node waits for. */
import { setTimeout } from 'node:timers/promises';

import { RespClient } from '../harness/client.ts';
import { type KahunaNode, startKahuna } from '../harness/kahuna.ts';
import { median } from '../harness/report.ts';
import { atMost, durationMs, type Trial, withServers } from './trial.ts';

const STARTS = 5;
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
