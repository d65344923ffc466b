/**
 * Does the package work as installed? This program installs the tarball and the git URL outside the checkout, compiles
 * the recipes of the manual as ES modules and as CommonJS, and runs them. It needs git and the npm registry.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { temporaryFolder } from '../../harness/process.ts';
import { median, type StepResult, stepLine } from '../../harness/report.ts';
import { copyWorkingTree, npmInstall, run, writeFiles } from './project.ts';
import { type Recipe, readRecipes, sourceOf } from './recipes.ts';
import { checkTestRunners } from './test-runners.ts';

const OPTIONS = {
  full: { default: false, doc: 'also install the git URL in a project and over itself, and run Jest and Vitest' },
} as const;

/** Both differ from the version that Kahuna pins, so npm nests another copy in the package. */
const IOREDIS = { v6: '6.0.0', v5: '5.11.1' };
/** The last release that can resolve modules without `exports`. */
const TYPESCRIPT = 'typescript@6.0.3';
const COMPILER_OPTIONS = {
  target: 'es2022',
  lib: ['es2022'],
  strict: true,
  types: ['node'],
  typeRoots: [join(PROJECT_FOLDER, 'node_modules/@types')],
};
/** As in Jest, which cannot `require` an ES module. */
const ONLY_COMMON_JS = '--no-require-module';
const START_COUNT = 5;
const MEASURE_STARTS = `
for (let i = 0; i < ${START_COUNT}; i++) {
  const startMs = performance.now();
  const server = await startServer();
  console.log(Math.round(performance.now() - startMs));
  await server.close();
}`;

const { full } = readOptions('node compat/packaging/package/run.ts', OPTIONS, process.argv.slice(2));
const root = temporaryFolder('package');
const [repository, project] = [join(root, 'repository'), join(root, 'project')];
const gitUrl = `git+${pathToFileURL(repository).href}`;
const recipes = readRecipes();
const results: StepResult[] = [];
let tarball = '';

async function installTarball(): Promise<void> {
  await run(repository, 'npm', 'pack', '--pack-destination', root);
  tarball = join(root, readdirSync(root).find((name) => name.endsWith('.tgz')) ?? 'missing.tgz');
  writeFiles(project, { 'package.json': { private: true } });
  await npmInstall(project, tarball, TYPESCRIPT, `ioredis@${IOREDIS.v6}`, `older-ioredis@npm:ioredis@${IOREDIS.v5}`);
  assert.ok(readdirSync(join(project, 'node_modules/kahuna/node_modules')).includes('ioredis'));
  mkdirSync(join(project, 'older/node_modules'), { recursive: true });
  symlinkSync(join(project, 'node_modules/older-ioredis'), join(project, 'older/node_modules/ioredis'));
}

/** The sources in older/ get the older ioredis. */
async function compileRecipes(): Promise<void> {
  const sources: Record<string, string> = {};
  for (const recipe of recipes) {
    for (const extension of ['mts', 'cts'] as const) {
      for (const folder of ['.', 'older'])
        sources[`${folder}/${recipe.name}.${extension}`] = sourceOf(recipe, extension);
    }
  }
  // Unlike `nodenext`, `node16` does not let CommonJS use the types of an ES module. Most recipes are JavaScript.
  const modern = { module: 'node16', noImplicitAny: false };
  // Many projects still resolve modules without `exports`.
  const legacy = { module: 'commonjs', moduleResolution: 'node10', ignoreDeprecations: '6.0', noEmit: true };
  const configs = {
    'tsconfig.json': { compilerOptions: { ...COMPILER_OPTIONS, ...modern }, files: Object.keys(sources) },
    'tsconfig.legacy.json': { compilerOptions: { ...COMPILER_OPTIONS, ...legacy }, files: [`${recipes[0].name}.cts`] },
  };
  writeFiles(project, { ...sources, ...configs });
  await run(
    project,
    process.execPath,
    join(PROJECT_FOLDER, 'compat/packaging/package/compile.mjs'),
    ...Object.keys(configs),
  );
}

async function runRecipe(recipe: Recipe, folder: string): Promise<void> {
  const outputs = await Promise.all([
    run(folder, process.execPath, `${recipe.name}.mjs`),
    run(folder, process.execPath, ONLY_COMMON_JS, `${recipe.name}.cjs`),
  ]);
  for (const output of outputs) {
    if (recipe.output instanceof RegExp) assert.match(output, recipe.output);
    else assert.equal(output, recipe.output);
  }
}

/** Only reports the time, which depends on what else the machine does. */
async function measureStarts(): Promise<string> {
  writeFiles(project, { 'starts.mjs': `import { startServer } from 'kahuna';${MEASURE_STARTS}` });
  const times = (await run(project, process.execPath, 'starts.mjs')).trim().split('\n').map(Number);
  return `ready after ${median(times)} ms (median of ${times.join(', ')})`;
}

async function installGlobally(): Promise<void> {
  const prefix = join(root, 'global');
  await npmInstall(root, '--global', '--prefix', prefix, gitUrl);
  for (const name of ['kahuna-server', 'kahuna-cli', 'kahuna-cluster']) {
    assert.match(await run(root, join(prefix, 'bin', name), '--help'), new RegExp(name));
  }
  await run(root, 'npm', 'ls', '--global', '--all', '--prefix', prefix);
  await checkServer(join(prefix, 'lib'));
}

async function installGitUrlInProject(): Promise<void> {
  const folder = join(root, 'from-git');
  writeFiles(folder, { 'package.json': { private: true } });
  await npmInstall(folder, gitUrl);
  await checkServer(folder);
}

/** Starts a server from the package that is installed in this folder. */
async function checkServer(folder: string): Promise<void> {
  const program = "require('kahuna').startServer().then((server) => server.close()).then(() => console.log('closed'))";
  assert.equal(await run(folder, process.execPath, '--eval', program), 'closed\n');
}

async function check(name: string, work: () => Promise<unknown>): Promise<boolean> {
  const startMs = performance.now();
  const outcome = await work().then(
    (summary) => ({ verdict: 'passed' as const, summary: typeof summary === 'string' ? summary : '' }),
    (error: unknown) => ({ verdict: 'failed' as const, summary: String(error) }),
  );
  results.push({ name, tookMs: performance.now() - startMs, ...outcome });
  return outcome.verdict === 'passed';
}

async function checkTarball(): Promise<boolean> {
  if (!(await check('install the tarball', installTarball))) return false;
  if (!(await check('compile the recipes', compileRecipes))) return false;
  for (const recipe of recipes) {
    await check(recipe.name, async () => {
      await runRecipe(recipe, project);
      if (full || !recipe.startsCluster) await runRecipe(recipe, join(project, 'older'));
    });
  }
  return true;
}

await copyWorkingTree(repository);
const [isInstalled] = await Promise.all([checkTarball(), check('install the git URL globally', installGlobally)]);
if (isInstalled) await check('startServer', measureStarts);
if (isInstalled && full) {
  await check('install the git URL again', installGlobally);
  await check('git URL in a project', installGitUrlInProject);
  await check('Jest and Vitest', () => checkTestRunners(join(root, 'runners'), tarball));
}
for (const result of results) console.log(stepLine(result));
process.exitCode = results.every(({ verdict }) => verdict === 'passed') ? 0 : 1;
