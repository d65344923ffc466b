/**
 * Keeps what V8 has compiled of the server's bundle. Parsing it would take over a tenth of the startup (bench: compat/bench,
 * startup).
 *
 * V8 accepts a cache from another build of Node.js, and may then crash. It also accepts one of any source that has the
 * same length. So the cache's name identifies the very executable and the source, and the package contains no cache.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { cachedDataVersionTag } from 'node:v8';
import { compileFunction } from 'node:vm';
import { mustExist } from '../base/assert.ts';
import { countBuffersWithHeap } from './memory/buffer-garbage.ts';

const PARAMETERS = ['require', '__filename'];

/** The build calls it (tools/bundle.js). */
export function saveCodeCache(filename: string): void {
  save(filename);
  // A cache fits only the flags of V8 with which it was made, and a large machine may get others.
  countBuffersWithHeap(Number.POSITIVE_INFINITY);
  save(filename);
}

function save(filename: string): void {
  const source = readFileSync(filename);
  const path = cachePathOf(filename, source);
  if (existsSync(path)) return;
  const { cachedData } = compileFunction(source.toString(), PARAMETERS, { filename, produceCachedData: true });
  const temporary = `${filename}.${process.pid}.tmp`;
  writeFileSync(temporary, mustExist(cachedData, 'V8 has made a cache'), { flush: true });
  renameSync(temporary, path);
}

/** Runs a bundle of CommonJS, with its cache if there is one. */
export function runWithCodeCache(filename: string): unknown {
  const source = readFileSync(filename);
  const path = cachePathOf(filename, source);
  const options = existsSync(path) ? { filename, cachedData: readFileSync(path) } : { filename };
  return compileFunction(source.toString(), PARAMETERS, options).call(undefined, createRequire(filename), filename);
}

function cachePathOf(filename: string, source: Buffer): string {
  const executable = statSync(process.execPath, { throwIfNoEntry: false });
  const runtime = JSON.stringify([
    process.execPath,
    executable?.size,
    executable?.mtimeMs,
    process.versions,
    cachedDataVersionTag(),
  ]);
  return `${filename}.${createHash('sha1').update(runtime).update(filename).update(source).digest('hex')}.cache`;
}
