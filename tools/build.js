/** `npm run build`: builds dist/. The parts do not depend on each other, so they are built at the same time. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, bundleServer, COMMON_JS } from './bundle.js';

/** The package entries `kahuna` and `kahuna/client`, by their folders. */
const LIBRARIES = ['embed', 'client'];
const LIBRARIES_PROJECT = 'tools/tsconfig.libraries.json';

function buildPrograms() {
  const groups = [['kahuna-server'], ['kahuna-cluster'], ['kahuna-cli', 'backup-thread'], ['reader-thread']];
  return groups.map((names) =>
    bundle({ entryPoints: names.map((name) => `src/bin/${name}.ts`), outdir: 'dist/bin', splitting: true }),
  );
}

/** Each library is also built as CommonJS, for hosts that cannot `require` an ES module, such as Jest. */
function bundleLibraries() {
  return [
    bundle({ entryPoints: ['src/embed/index.ts'], outfile: 'dist/embed/index.mjs' }),
    ...LIBRARIES.map((name) =>
      bundle({ entryPoints: [`src/${name}/index.ts`], outfile: `dist/${name}/index.cjs`, ...COMMON_JS }),
    ),
  ];
}

/** Writes the types of the libraries for both module systems, and the client as ES modules. */
async function compileLibraries() {
  const tsc = fileURLToPath(new URL('bin/tsc', import.meta.resolve('typescript/package.json')));
  const [code] = await once(spawn(process.execPath, [tsc, '-p', LIBRARIES_PROJECT], { stdio: 'inherit' }), 'exit');
  if (code !== 0) throw new Error(`tsc -p ${LIBRARIES_PROJECT} has failed`);
  // These files import other layers, so only their bundles can run.
  for (const file of filesIn('dist/embed', '.js')) rmSync(file);
  for (const file of LIBRARIES.flatMap((name) => filesIn(`dist/${name}`, '.d.ts'))) {
    const types = readFileSync(file, 'utf8');
    writeFileSync(file.replace(/ts$/, 'cts'), types.replace(/(['"]\.\.?\/[^'"]+)\.ts(['"])/g, '$1.cjs$2'));
  }
}

function filesIn(folder, ending) {
  const names = readdirSync(folder, { recursive: true });
  return names.filter((name) => name.endsWith(ending)).map((name) => join(folder, name));
}

cpSync('src/server/console/page', 'dist/server/console/page', { recursive: true });
await Promise.all([compileLibraries(), ...bundleLibraries(), ...buildPrograms(), bundleServer('.', 'dist/bin')]);
