/**
 * The sources of go-redis 9. Only Debian's unstable suite has them, so they are unpacked into a cache, with package
 * lists of their own. Nothing of that suite is installed on the machine.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';

import { PROJECT_FOLDER } from '../../harness/kahuna.ts';

const PACKAGES = [
  'golang-github-redis-go-redis-dev',
  'golang-github-cespare-xxhash-v2-dev',
  'golang-github-dgryski-go-rendezvous-dev',
];
const CACHE = join(PROJECT_FOLDER, 'node_modules/.cache/go-redis');
const SOURCES = 'usr/share/gocode';

/** For Go programs that use go-redis, or a library that Debian has installed. */
const GO_PATH = `${join(CACHE, 'unpacked', SOURCES)}:/${SOURCES}`;

export function provideGoRedis(): void {
  if (existsSync(join(CACHE, 'unpacked'))) return;
  console.log('downloading go-redis from Debian unstable …');
  rmSync(CACHE, { recursive: true, force: true });
  mkdirSync(join(CACHE, 'lists/partial'), { recursive: true });
  const run = (command: string, ...args: readonly string[]): string =>
    execFileSync(command, args, { cwd: CACHE, encoding: 'utf8', stdio: 'pipe' });
  const [mirror] = run('apt-get', 'indextargets', '--format', '$(REPO_URI)', 'Label: Debian').split('\n');
  if (mirror === '') throw new Error('apt knows no mirror of Debian: run apt-get update');
  const source = `deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror} unstable main\n`;
  writeFileSync(join(CACHE, 'sources.list'), source);
  const options = [
    `Dir::Etc::SourceList=${CACHE}/sources.list`,
    'Dir::Etc::SourceParts=-',
    `Dir::State::Lists=${CACHE}/lists`,
    `Dir::Cache=${CACHE}`,
  ].flatMap((option) => ['-o', option]);
  run('apt-get', ...options, 'update');
  run('apt-get', ...options, 'download', ...PACKAGES);
  for (const file of readdirSync(CACHE)) if (file.endsWith('.deb')) run('dpkg-deb', '--extract', file, 'partial');
  renameSync(join(CACHE, 'partial'), join(CACHE, 'unpacked'));
}

/** Without modules, Go resolves a path such as `…/v9` only for a program that has a go.mod and lies in GOPATH. */
export function buildGo(go: string, output: string, files: readonly string[]): void {
  const workspace = `${output}-workspace`;
  const source = join(workspace, 'src/program');
  mkdirSync(source, { recursive: true });
  for (const file of files) copyFileSync(file, join(source, basename(file)));
  writeFileSync(join(source, 'go.mod'), 'module program\n');
  const env = { ...process.env, GO111MODULE: 'off', GOPATH: `${workspace}:${GO_PATH}`, CGO_ENABLED: '0' };
  execFileSync(go, ['build', '-o', output, 'program'], { cwd: workspace, env });
}
