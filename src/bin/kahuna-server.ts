#!/usr/bin/env node
/** The entry of kahuna-server. The program itself (server-main.ts) is loaded in a thread, and only where it can run. */
import { isMainThread } from 'node:worker_threads';
import { runServerThread } from './server-thread.ts';
import { mustBeSupported } from './supported.ts';

if (isMainThread) {
  mustBeSupported('kahuna-server');
  runServerThread(new URL(import.meta.url));
} else {
  void import('./server-main.ts').then(({ runServer }) => runServer());
}
