#!/usr/bin/env node
/** The entry of kahuna-server. The program itself is loaded in a thread, and only where it can run. */
import { runServerThread } from './server-thread.ts';
import { mustBeSupported } from './supported.ts';

mustBeSupported('kahuna-server');
runServerThread(new URL('server-loader.cjs', import.meta.url));
