/**
 * Keeps what V8 has compiled of the server's bundle. Parsing it would take over a tenth of the startup (bench:
 * compat/bench, startup).
 *
 * V8 accepts a cache from another build of Node.js, and may then crash. It also accepts one of any source that has the
 * same length. So the cache's name identifies the very executable and the source, and the package contains no cache.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';

/** The build calls it (tools/bundle.js). */
export function saveCodeCache(filename: string): void {
  const temporary = `${filename}.${process.pid}.tmp`;
  writeFileSync(temporary, compileBundle(filename).createCachedData(), { flush: true });
  renameSync(temporary, cachePathOf(filename, readFileSync(filename)));
}

/** The script evaluates to a function that takes `require` and `__filename`, and runs a bundle of CommonJS. */
export function compileBundle(filename: string): Script {
  const source = readFileSync(filename);
  const path = cachePathOf(filename, source);
  const options = existsSync(path) ? { filename, cachedData: readFileSync(path) } : { filename };
  return new Script(`(function (require, __filename) {${source.toString()}\n})`, options);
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
