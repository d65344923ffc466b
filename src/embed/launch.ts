/** Turns the settings of `startServer` and `startCluster` into the program, flags and environment of a node. */
import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Settings } from './types.ts';

export const PROGRAM: readonly string[] = [
  // This path leads to the program from both src/embed/ and dist/embed/.
  join(dirname(fileURLToPath(import.meta.url)), '../../dist/bin/server-loader.cjs'),
];

const DEFAULTS: Settings = {
  // A server that a test has started is not meant for other machines.
  bind: '127.0.0.1',
  // Segments are filled with zeros in advance, which would cost each start 68 MB of synced writes.
  'log-segment-size': '1mb',
};

/** A later set of settings overrides an earlier one. Throws a TypeError; names and values are checked by the node. */
export function mergeSettings(...sets: readonly unknown[]): Settings {
  const merged = new Map(Object.entries(DEFAULTS));
  for (const settings of sets) {
    if (typeof settings !== 'object' || settings === null || Array.isArray(settings)) {
      throw new TypeError('settings must be an object, such as { port: 6379 }');
    }
    for (const [name, value] of Object.entries(settings) as [string, unknown][]) {
      if (value === undefined) continue;
      if (typeof value !== 'string' && typeof value !== 'number' && typeof value !== 'boolean') {
        throw new TypeError(`${name}: a setting must be a string, a number or a boolean`);
      }
      // The server ignores the case of names, so `Dir` must not pass for another setting than `dir`.
      merged.set(name.toLowerCase(), value);
    }
  }
  return Object.fromEntries(merged);
}

/** With `=`, a value stays a value even if it looks like a flag. */
export function flagsOf(settings: Settings): string[] {
  return Object.entries(settings).map(([name, value]) => {
    const text = typeof value === 'boolean' ? (value ? 'yes' : 'no') : String(value);
    return `--${name}=${text}`;
  });
}

/** Absolute, because the host may change its working directory before a restart. Null if `dir` is not set. */
export function directoryOf({ dir }: Settings): string | null {
  if (dir === '') throw new TypeError('dir: the path is empty');
  return dir === undefined ? null : resolve(String(dir));
}

/** The environment of the host, without what is meant for the host alone: loaders, debuggers, coverage and settings. */
export function environmentOf(sets: readonly Settings[]): NodeJS.ProcessEnv {
  // Node.js takes up to 100 ms to read these certificates, and only backups to S3 use them.
  const needsCertificates = sets.some((settings) => 'backup-place' in settings);
  const isInherited = (name: string): boolean => {
    if (name === 'NODE_EXTRA_CA_CERTS') return needsCertificates;
    return name === 'KAHUNA_ALLOW_UNSUPPORTED' || !/^(?:KAHUNA|NODE)_/.test(name);
  };
  const inherited = Object.entries(process.env).filter(([name]) => isInherited(name));
  // Node.js passes this variable on unless it is set.
  return { ...Object.fromEntries(inherited), NODE_V8_COVERAGE: '' };
}

export function createTemporaryDirectory(): string {
  return mkdtempSync(resolve(tmpdir(), 'kahuna-'));
}

export function removeDirectory(directory: string): Promise<void> {
  return rm(directory, { recursive: true, force: true });
}
