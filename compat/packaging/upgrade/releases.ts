/** Builds released commits from the git history, each in a temporary folder. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { newestOf, VERSIONS } from '../../../src/cluster/versions.ts';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';
import { temporaryFolder } from '../../harness/process.ts';

export interface Release {
  readonly name: string;
  readonly commit: string;
  /** The newest cluster version that it knows. */
  readonly clusterVersion: number;
}

/** Change it with each release, and add the one before to OLDER_RELEASES. */
export const LAST_RELEASE: Release = { name: '0.4.0', commit: 'c464ee4d', clusterVersion: 5 };
/** Its Helm chart leaves updates to Kubernetes. */
export const RELEASE_0_3: Release = { name: '0.3.0', commit: '64b5a4e0', clusterVersion: 4 };
/** From these, a cluster needs a full stop. */
export const OLDER_RELEASES: readonly Release[] = [
  RELEASE_0_3,
  { name: '0.2.0', commit: 'c1ec5471', clusterVersion: 3 },
  { name: '0.1.0', commit: '2d4627e', clusterVersion: 0 },
];

/** The entry files of two servers. */
export interface Builds {
  readonly released: string;
  readonly current: string;
}

/** True if the release can be a member of a cluster that has reached the newest version of this build. */
export function knowsNewestVersion({ clusterVersion }: Release): boolean {
  return clusterVersion >= newestOf(VERSIONS).number;
}

const run = promisify(execFile);

interface Manifest {
  readonly version: string;
  readonly dependencies?: Readonly<Record<string, string>>;
  readonly devDependencies?: Readonly<Record<string, string>>;
}

/** What to do if this checkout lacks the commit; null if it has it. */
export function adviceIfMissing(commit: string): string | null {
  const git = (...args: readonly string[]) => spawnSync('git', args, { cwd: PROJECT_FOLDER, encoding: 'utf8' });
  if (git('cat-file', '-e', `${commit}^{commit}`).status === 0) return null;
  const isShallow = git('rev-parse', '--is-shallow-repository').output?.[1]?.trim() === 'true';
  return isShallow
    ? `this clone is shallow and lacks commit ${commit}: run git fetch --unshallow`
    : `commit ${commit} cannot be found: this check needs git, and a clone with the history of the project`;
}

/** Returns a folder with these files and folders of the commit, or with all of them. */
export async function extractRelease(commit: string, ...paths: readonly string[]): Promise<string> {
  const cwd = temporaryFolder(`release-${commit}`);
  await run('git', ['archive', '--output', join(cwd, 'source.tar'), commit, ...paths], { cwd: PROJECT_FOLDER });
  await run('tar', ['-xf', 'source.tar'], { cwd });
  return cwd;
}

/** Returns the entry file of the server. */
export async function buildRelease(commit: string): Promise<string> {
  const cwd = await extractRelease(commit);
  if (hasDependenciesOf(cwd)) {
    symlinkSync(join(PROJECT_FOLDER, 'node_modules'), join(cwd, 'node_modules'));
    await run('npm', ['run', '--silent', 'build'], { cwd });
  } else {
    console.log(`${commit} has other dependencies: npm ci …`);
    // Its `prepare` script builds it.
    await run('npm', ['ci', '--no-audit', '--no-fund'], { cwd });
  }
  const server = join(cwd, 'dist/bin/kahuna-server.js');
  if (commit !== RELEASE_0_3.commit) return server;
  // This release refuses any Node.js after 24, unless it is told to run.
  const entry = join(cwd, 'dist/bin/allowed-server.js');
  writeFileSync(entry, `process.env.KAHUNA_ALLOW_UNSUPPORTED = 'yes';\nawait import('./kahuna-server.js');\n`);
  return entry;
}

/** True if this checkout has installed what the release needs to be built and to run, in the same versions. */
function hasDependenciesOf(release: string): boolean {
  const { dependencies = {}, devDependencies = {} } = manifestIn(release);
  const tools = Object.entries(devDependencies).filter(([name]) => /^(typescript|esbuild|@types\/.*)$/.test(name));
  return [...Object.entries(dependencies), ...tools].every(([name, version]) => {
    const folder = join(PROJECT_FOLDER, 'node_modules', name);
    return existsSync(folder) && manifestIn(folder).version === version;
  });
}

function manifestIn(folder: string): Manifest {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;
}
