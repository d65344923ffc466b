/**
 * Bundles programs. The entries of one call share their common code.
 *
 * esbuild declares all top-level constants and classes with `var`. V8 then loads and checks them at each use, where it
 * would compile a `const` into the code. That costs a pipelined request about 7 % of its time, so the declarations are
 * changed back.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { compileFunction } from 'node:vm';
import { build } from 'esbuild';

/** Lets CommonJS use `import.meta.url`. */
export const COMMON_JS = {
  format: 'cjs',
  define: { 'import.meta.url': 'importMetaUrl' },
  banner: { js: `'use strict';\nconst importMetaUrl = require('node:url').pathToFileURL(__filename).href;` },
};

/** Takes options of esbuild, which must name the entries and the output. */
export async function bundle(options) {
  const { outputFiles, metafile } = await build({
    bundle: true,
    packages: 'external',
    platform: 'node',
    target: 'node20',
    format: 'esm',
    logLevel: 'warning',
    metafile: true,
    write: false,
    ...options,
  });
  const variables = new Set(Object.keys(metafile.inputs).flatMap(variablesOf));
  for (const { path, text } of outputFiles) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, withConstants(text, variables), { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  }
}

/** Node.js loads one file of CommonJS faster than several ES modules. src/bin/server-loader.ts reads the cache. */
export async function bundleServer(root, outdir) {
  // V8 would accept the cache of an earlier bundle that has the same length.
  mkdirSync(outdir, { recursive: true });
  for (const name of readdirSync(outdir)) if (name.endsWith('.cache')) rmSync(join(outdir, name));
  const entryPoints = ['loader', 'program'].map((name) => join(root, `src/bin/server-${name}.ts`));
  await bundle({ entryPoints, outdir, outExtension: { '.js': '.cjs' }, ...COMMON_JS });
  const filename = join(outdir, 'server-program.cjs');
  const options = { filename, produceCachedData: true };
  const { cachedData } = compileFunction(readFileSync(filename, 'utf8'), ['require', '__filename'], options);
  writeFileSync(`${filename}.${process.version}-${process.platform}-${process.arch}.cache`, cachedData);
}

/** The names that a source file declares with `let` at its top level. The linter allows one name in a declaration. */
function variablesOf(path) {
  return [...readFileSync(path, 'utf8').matchAll(/^(?:export )?let ([\w$]+)/gm)].map(([, name]) => stemOf(name));
}

function withConstants(text, variables) {
  return text.replace(/^var ([\w$]+) = /gm, (line, name) => (variables.has(stemOf(name)) ? line : `const ${name} = `));
}

/** esbuild appends a number to a name that several files use. */
function stemOf(name) {
  return name.replace(/\d+$/, '');
}
