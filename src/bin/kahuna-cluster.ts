#!/usr/bin/env node
/** The entry of kahuna-cluster. The program itself (cluster-main.ts) is loaded only where it can run. */
import { mustBeSupported } from './supported.ts';

mustBeSupported('kahuna-cluster');
void import('./cluster-main.ts');
