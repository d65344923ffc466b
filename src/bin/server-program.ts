/**
 * The entry of the server's bundle. kahuna-server runs it in a worker thread. `startServer` and `startCluster` run it
 * on the main thread of a process, which starts faster but has the default heap limit of Node.js.
 */
import { isMainThread } from 'node:worker_threads';
import { runServer } from './server-main.ts';
import { mustBeSupported } from './supported.ts';

if (isMainThread) {
  mustBeSupported('kahuna');
  // The title replaces the flags in the list of processes, where other users could read a password.
  process.title = 'kahuna-embedded';
}
void runServer({ isEmbedded: isMainThread });
