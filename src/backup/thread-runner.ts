/**
 * Runs each task of a server in a thread of its own. Compressing, hashing and comparing then delay no request, a fault
 * in them does not end the node, and a task can be stopped wherever it is, also while a store does not answer. The
 * node's thread only reads pages.
 */
import { Worker } from 'node:worker_threads';
import { KahunaError, messageOf } from '../base/errors.ts';
import type { BackupRunner, ClusterAnswer } from '../server/backups/runner.ts';
import { s3OptionsOf } from './s3-options.ts';

export type FromThread =
  | { readonly kind: 'request'; readonly id: number; readonly argv: readonly string[] }
  | { readonly kind: 'done'; readonly result: unknown }
  | { readonly kind: 'failed'; readonly reason: string };

export type ToThread = { readonly id: number } & ({ readonly answer: ClusterAnswer } | { readonly error: string });

/**
 * `script` calls `workInThread`. Throws KahunaError if the environment lacks something that one of the targets needs.
 */
export function createThreadRunner(script: URL, targets: ReadonlyMap<string, string>): BackupRunner {
  for (const [name, location] of targets) {
    try {
      s3OptionsOf(location, {}, process.env);
    } catch (error) {
      throw new KahunaError('BACKUP_PLACE', `backup-place ${name}: ${messageOf(error)}`);
    }
  }
  return (task, ask) => {
    const worker = new Worker(script, { workerData: task });
    const send = (message: ToThread): void => {
      worker.postMessage(message);
    };
    const stop = (): void => void worker.terminate();
    const result = new Promise<unknown>((resolve, reject) => {
      let end: FromThread | undefined;
      worker.on('message', (message: FromThread) => {
        if (message.kind === 'request') {
          const { id } = message;
          ask(message.argv).then(
            (answer) => send({ id, answer }),
            (error: unknown) => send({ id, error: messageOf(error) }),
          );
        } else {
          end = message;
          stop();
        }
      });
      worker.on('error', (error) => {
        end ??= { kind: 'failed', reason: messageOf(error) };
      });
      // Not earlier, so that a task never overlaps with the next one.
      worker.on('exit', () => {
        if (end?.kind === 'done') resolve(end.result);
        else reject(new Error(end?.kind === 'failed' ? end.reason : 'its thread has ended'));
      });
    });
    return { result, stop };
  };
}
