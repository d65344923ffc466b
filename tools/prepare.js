/**
 * npm runs this after `npm ci`, before it packs the package, and before `npx` runs a program of this checkout for the
 * first time.
 */
import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

const NOT_BUILT = `#!/usr/bin/env node
console.error('Kahuna is not built yet. Run: npm ci');
process.exitCode = 1;
`;
const BUILD_TOOLS = ['esbuild', 'typescript'];

const { env } = process;
const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
const isGlobal = env.npm_config_global === 'true' || env.npm_config_location === 'global';
const isCloneOfNpm = /\/_cacache\/tmp\/git-clone[^/]*$/.test(process.cwd());

if (env.npm_command === 'exec') writePlaceholders();
else if (isGlobal && isCloneOfNpm) prepareGlobalInstallFromGit();
else build();

function build() {
  execFileSync(process.execPath, ['tools/build.js'], { stdio: 'inherit' });
}

/** Under `npx`, npm hides the output and never recovers from a failure. So a program that is not built says what to do. */
function writePlaceholders() {
  for (const file of Object.values(manifest.bin)) {
    if (existsSync(file)) continue;
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, NOT_BUILT);
  }
}

/**
 * For a git URL, npm runs `npm install` in a temporary clone, and then packs the clone. Each of the two runs this script.
 * With `--global`, that inner install is global too, by a fault of npm. It installs nothing in the clone. Instead it
 * replaces the destination, to which the dependencies are being unpacked, with a link to the clone.
 */
function prepareGlobalInstallFromGit() {
  const destination = join(env.npm_config_global_prefix, 'lib/node_modules', manifest.name);
  const isInnerInstall = env._PACOTE_NO_PREPARE_ !== undefined;
  if (isInnerInstall) {
    if (!lstatSync(destination, { throwIfNoEntry: false })?.isSymbolicLink()) return;
    if (realpathSync(destination) !== process.cwd()) return;
    rmSync(destination);
    mkdirSync(destination, { recursive: true });
    return;
  }
  const tools = Object.fromEntries(BUILD_TOOLS.map((name) => [name, manifest.devDependencies[name]]));
  install('.', { ...manifest.dependencies, ...tools });
  build();
  install(destination, manifest.dependencies);
}

/** Replaces `node_modules` in a folder with these packages, in the versions of the lock file. */
function install(folder, dependencies) {
  const project = mkdtempSync(join(folder, '.install-'));
  try {
    writeFileSync(join(project, 'package.json'), JSON.stringify({ dependencies }));
    copyFileSync('package-lock.json', join(project, 'package-lock.json'));
    const flags = ['--global=false', '--location=project', '--ignore-scripts', '--prefer-offline', '--no-audit'];
    execFileSync(process.execPath, [env.npm_execpath, 'install', '--prefix', project, ...flags], { stdio: 'inherit' });
    rmSync(join(folder, 'node_modules'), { recursive: true, force: true, maxRetries: 5 });
    renameSync(join(project, 'node_modules'), join(folder, 'node_modules'));
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
}
