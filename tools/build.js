/** `npm run build`: builds dist/. The parts do not depend on each other, so they are built at the same time. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundle } from './bundle.js';

/** The package entries `kahuna` and `kahuna/client`, by their folders. */
const LIBRARIES = ['embed', 'client'];
const EMBEDDED_MAIN = 'dist/bin/embedded-main.cjs';
/** Packages that are part of the embedded server's script, so that their bytecode is saved too. */
const EMBEDDED_PACKAGES = ['classic-level', 'level', 'pino', 'redis-parser', 'sorted-btree'];
const LIBRARIES_PROJECT = 'tools/tsconfig.libraries.json';
/**
 * The native part of LevelDB stays in its package. That part must match the bundled JavaScript, which is why
 * package.json pins classic-level, although only level imports it.
 */
const NATIVE_LEVELDB = {
  name: 'native-leveldb',
  setup(build) {
    build.onResolve({ filter: /^\.\/binding$/ }, () => ({ path: 'classic-level/binding.js', external: true }));
  },
};
/** Lets CommonJS use `import.meta.url`. */
const COMMON_JS = {
  format: 'cjs',
  define: { 'import.meta.url': 'importMetaUrl' },
  banner: { js: `'use strict';\nconst importMetaUrl = require('node:url').pathToFileURL(__filename).href;` },
};

function buildPrograms() {
  const groups = [['kahuna-server'], ['kahuna-cluster'], ['kahuna-cli', 'backup-thread']];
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
  const tsc = createRequire(import.meta.url).resolve('typescript/bin/tsc');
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

/** Builds the script that src/bin/embedded-loader.ts runs: a function of `require` and `__filename`. */
async function buildEmbeddedServer() {
  const { dependencies } = JSON.parse(readFileSync('package.json', 'utf8'));
  rmSync(`${EMBEDDED_MAIN}.bytecode`, { force: true });
  await bundle({ entryPoints: ['src/bin/embedded-loader.ts'], outfile: 'dist/bin/embedded-loader.cjs', ...COMMON_JS });
  const inputs = await bundle({
    ...COMMON_JS,
    entryPoints: ['src/bin/embedded-main.ts'],
    outfile: EMBEDDED_MAIN,
    packages: 'bundle',
    external: Object.keys(dependencies).filter((name) => !EMBEDDED_PACKAGES.includes(name)),
    plugins: [NATIVE_LEVELDB],
    supported: { 'dynamic-import': false },
    banner: { js: `(function (require, __filename) {\n${COMMON_JS.banner.js}` },
    footer: { js: '})' },
  });
  // The loader reads the script as Latin-1, which needs no decoding.
  const escaped = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  writeFileSync(EMBEDDED_MAIN, readFileSync(EMBEDDED_MAIN, 'utf8').replace(/[\u0080-\uffff]/g, escaped));
  writeFileSync(`${EMBEDDED_MAIN}.LICENSES.txt`, licensesOf(inputs));
}

/** The licenses of the packages that these files belong to. */
function licensesOf(files) {
  const folders = new Set(files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []));
  const notices = [...folders].map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    const texts = readdirSync(folder).filter((file) => /^licen[cs]e/i.test(file));
    return [`${name} ${version} (${license})`, ...texts.map((file) => readFileSync(join(folder, file), 'utf8'))];
  });
  return notices.flat().join('\n\n');
}

/** The bytecode only saves time, so the build also succeeds where no server can run. */
async function saveBytecode() {
  const dir = mkdtempSync(join(tmpdir(), 'kahuna-build-'));
  process.env._KAHUNA_SAVE_BYTECODE = 'yes';
  try {
    const { startServer } = await import('../dist/embed/index.mjs');
    // With a directory of its own, the server shuts down gracefully.
    await (await startServer({ dir })).close();
  } catch (error) {
    console.warn(`No server could run during the build, so startServer() will be slower: ${error.message}`);
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

cpSync('src/server/console/page', 'dist/server/console/page', { recursive: true });
await Promise.all([
  compileLibraries(),
  Promise.all([buildEmbeddedServer(), ...bundleLibraries()]).then(saveBytecode),
  ...buildPrograms(),
]);
