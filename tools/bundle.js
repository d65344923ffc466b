/**
 * Bundles programs. The entries of one call share their common code.
 *
 * esbuild declares all top-level constants and classes with `var`. V8 then loads and checks them at each use, where it
 * would compile a `const` into the code. That costs a pipelined request about 7 % of its time, so the declarations are
 * changed back.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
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
    target: 'node26',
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

/** Node.js loads one file of CommonJS faster than several ES modules. */
export async function bundleServer(root, outdir) {
  const entryPoints = ['bin/server-loader', 'bin/server-program', 'node/code-cache'].map((name) =>
    join(root, `src/${name}.ts`),
  );
  await bundle({ entryPoints, outdir, entryNames: '[name]', outExtension: { '.js': '.cjs' }, ...COMMON_JS });
  for (const name of readdirSync(outdir)) if (name.endsWith('.cache')) rmSync(join(outdir, name), { force: true });
  const { saveCodeCache } = createRequire(import.meta.url)(resolve(outdir, 'code-cache.cjs'));
  saveCodeCache(resolve(outdir, 'server-program.cjs'));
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
