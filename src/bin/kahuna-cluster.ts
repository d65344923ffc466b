#!/usr/bin/env node
/** The entry of kahuna-cluster. The program itself (cluster-main.ts) is loaded only where it can run. */
import { mustBeSupported } from './supported.ts';

mustBeSupported('kahuna-cluster');
// SIGHUP must not end the program while it loads.
process.on('SIGHUP', () => undefined);
void import('./cluster-main.ts');
