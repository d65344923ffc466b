/** The code that runs in a thread started by thread-runner.ts. */
import { parentPort, workerData } from 'node:worker_threads';
import { mustExist } from '../base/assert.ts';
import { messageOf } from '../base/errors.ts';
import { silentLogger } from '../base/log.ts';
import { createNodePlatform } from '../node/platform/platform-node.ts';
import type { BackupTask } from '../server/backups/runner.ts';
import { openTarget } from './open-target.ts';
import { runTask, withBuffers } from './tasks.ts';
import type { FromThread, ToThread } from './thread-runner.ts';

export async function workInThread(): Promise<void> {
  const node = mustExist(parentPort, 'only kahuna-server starts this file');
  const task = workerData as BackupTask;
  const send = (message: FromThread): void => {
    node.postMessage(message);
  };
  const waiting = new Map<number, (message: ToThread) => void>();
  let requestCount = 0;
  node.on('message', (message: ToThread) => {
    waiting.get(message.id)?.(message);
    waiting.delete(message.id);
  });
  const call = async (...argv: readonly string[]): Promise<unknown> => {
    const id = ++requestCount;
    const reply = await new Promise<ToThread>((resolve) => {
      waiting.set(id, resolve);
      send({ kind: 'request', id, argv });
    });
    if ('error' in reply) throw new Error(reply.error);
    return withBuffers(reply.answer);
  };
  try {
    const { clock, timers } = createNodePlatform(silentLogger);
    const target = await openTarget(task.location, {}, process.env, { clock, timers });
    send({ kind: 'done', result: await runTask(task, target, { clock, timers, call }) });
  } catch (error) {
    send({ kind: 'failed', reason: messageOf(error) });
  }
}
