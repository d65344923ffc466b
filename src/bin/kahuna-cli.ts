#!/usr/bin/env node
/** The entry of kahuna-cli. The program itself (cli-main.ts) is loaded only where it can run. */
import { mustBeSupported } from './supported.ts';

mustBeSupported('kahuna-cli');
void import('./cli-main.ts');
