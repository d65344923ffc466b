/** Projects outside the checkout, as users have them, and the commands that run there. */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';

/** Only for a command that hangs: this step may share the machine. */
const COMMAND_TIMEOUT_MS = 300_000;
/** `npm run` sets these for this checkout. Other settings of npm, such as the registry, still apply. */
const OF_THIS_RUN = /^(?:npm_(?!config_)|npm_config_(?:local_prefix|prefix|global_prefix)$|INIT_CWD$|NODE_OPTIONS$)/;
const ENVIRONMENT = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !OF_THIS_RUN.test(name))),
  FORCE_COLOR: '0',
};

/** Resolves with the standard output. Rejects with all output if the command fails. */
export function run(folder: string, program: string, ...args: string[]): Promise<string> {
  const options = { cwd: folder, env: ENVIRONMENT, timeout: COMMAND_TIMEOUT_MS, maxBuffer: 2 ** 26 };
  return new Promise((resolve, reject) => {
    execFile(program, args, options, (error, stdout) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${error.message}\n${stdout}`));
    });
  });
}

export function npmInstall(folder: string, ...args: string[]): Promise<string> {
  return run(folder, 'npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', ...args);
}

export function writeFiles(folder: string, files: Readonly<Record<string, string | object>>): void {
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  }
}

/**
 * Makes a git repository of the working tree, with its uncommitted changes. `npm pack` must not run in the checkout,
 * because it removes the dist/ that other steps use.
 */
export async function copyWorkingTree(folder: string): Promise<void> {
  const files = await run(PROJECT_FOLDER, 'git', 'ls-files', '-z', '--cached', '--others', '--exclude-standard');
  for (const file of files.split('\0')) {
    const source = join(PROJECT_FOLDER, file);
    // npm clones the repository twice, and neither the build nor the package uses these folders.
    if (file !== '' && !/^(?:test|compat)\//.test(file) && existsSync(source)) cpSync(source, join(folder, file));
  }
  const settings = ['user.name=compat', 'user.email=compat@localhost', 'commit.gpgsign=false'].flatMap((s) => [
    '-c',
    s,
  ]);
  await run(folder, 'git', 'init', '--quiet');
  await run(folder, 'git', 'add', '--all');
  await run(folder, 'git', ...settings, 'commit', '--quiet', '--message', 'Copy the working tree');
  symlinkSync(join(PROJECT_FOLDER, 'node_modules'), join(folder, 'node_modules'));
}
