/** Programs that Debian lacks, or has in an older version: from PATH, or else installed from conda-forge into a cache. */
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { PROJECT_FOLDER } from './kahuna.ts';
import { findInPath } from './tools.ts';

interface Program {
  readonly file: string;
  readonly condaPackage: string;
  readonly versionArgs: readonly string[];
  /** Matches the output for `versionArgs` if the version is suitable. */
  readonly suitable: RegExp;
}

const PROGRAMS = {
  helm: {
    file: 'helm',
    condaPackage: 'kubernetes-helm',
    versionArgs: ['version', '--short'],
    suitable: /^(?!(Client: )?v2\.)/,
  },
  'docker-compose': {
    file: 'docker-compose',
    condaPackage: 'docker-compose',
    versionArgs: ['version', '--short'],
    suitable: /^(?!1\.)/,
  },
  // kube-controller-manager is in the same folder.
  kubernetes: {
    file: 'kube-apiserver',
    condaPackage: 'kubernetes-server=1.34',
    versionArgs: ['--version'],
    suitable: /^Kubernetes v1\.34\./,
  },
  etcd: { file: 'etcd', condaPackage: 'etcd', versionArgs: ['--version'], suitable: /^etcd Version: 3\.[4-9]\./ },
  go: {
    file: 'go',
    condaPackage: 'go-nocgo',
    versionArgs: ['version'],
    suitable: /^go version go1\.(2[4-9]|[3-9]\d)/,
  },
  'redis-7': {
    file: 'redis-server',
    condaPackage: 'redis-server=7.2',
    versionArgs: ['--version'],
    suitable: /^Redis server v=7\.2\./,
  },
  'redis-8': {
    file: 'redis-server',
    condaPackage: 'redis-server=8.8.0',
    versionArgs: ['--version'],
    suitable: /^Redis server v=8\.8\./,
  },
  'valkey-9': {
    file: 'valkey-server',
    condaPackage: 'valkey-server=9.1.0',
    versionArgs: ['--version'],
    suitable: /^Valkey server v=9\.1\./,
  },
} as const satisfies Record<string, Program>;
const INSTALL_MS = 300_000;

/** The path of the program. Throws if it is missing and there is no micromamba to install it. */
export function provide(name: keyof typeof PROGRAMS): string {
  const { file, condaPackage, versionArgs, suitable } = PROGRAMS[name];
  const prefix = join(PROJECT_FOLDER, 'node_modules/.cache/conda', name);
  const cached = join(prefix, 'bin', file);
  for (const path of [findInPath(file), cached]) {
    if (path === null || !existsSync(path)) continue;
    const { status, stdout } = spawnSync(path, versionArgs, { encoding: 'utf8' });
    if (status === 0 && suitable.test(stdout)) return path;
  }
  const micromamba = findInPath('micromamba');
  if (micromamba === null) {
    throw new Error(`${name} was not found: install ${condaPackage} from conda-forge, or put micromamba on PATH`);
  }
  console.log(`installing ${condaPackage} from conda-forge …`);
  rmSync(prefix, { recursive: true, force: true });
  const args = ['create', '--quiet', '--yes', '--prefix', prefix, '--channel', 'conda-forge', condaPackage];
  const { status, stdout, stderr } = spawnSync(micromamba, args, { encoding: 'utf8', timeout: INSTALL_MS });
  if (status !== 0) throw new Error(`micromamba could not install ${condaPackage}:\n${stdout}${stderr}`);
  return cached;
}
