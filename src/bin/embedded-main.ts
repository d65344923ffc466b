/**
 * The program that `startServer` and `startCluster` run for each node. The server runs on the main thread, which starts
 * faster than a worker but has the default heap limit of Node.js.
 */
import { runServer } from './server-main.ts';
import { mustBeSupported } from './supported.ts';

mustBeSupported('kahuna');
// The title replaces the flags in the list of processes, where other users could read a password.
process.title = 'kahuna-embedded';
void runServer({ isEmbedded: true });
