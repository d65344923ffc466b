/** Helm and Docker Compose: from PATH, or else installed from conda-forge into a cache. Neither needs an engine here. */
import { spawnSync } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';

import { PROJECT_FOLDER } from '../harness/kahuna.ts';
import { findInPath } from '../harness/tools.ts';

const PROGRAMS = {
  helm: { condaPackage: 'kubernetes-helm', outdated: /^(Client: )?v2\./ },
  'docker-compose': { condaPackage: 'docker-compose', outdated: /^1\./ },
} as const;
const INSTALL_MS = 300_000;

/** The path of the program. Null, with a warning, if it is missing and there is no micromamba to install it. */
export function provide(name: keyof typeof PROGRAMS, needed: string): string | null {
  const { condaPackage, outdated } = PROGRAMS[name];
  const prefix = join(PROJECT_FOLDER, 'node_modules/.cache/compat-deploy', name);
  const cached = join(prefix, 'bin', name);
  for (const path of [findInPath(name), cached]) {
    if (path === null || !existsSync(path)) continue;
    const { status, stdout } = spawnSync(path, ['version', '--short'], { encoding: 'utf8' });
    if (status === 0 && !outdated.test(stdout)) return path;
  }
  const micromamba = findInPath('micromamba');
  if (micromamba === null) {
    console.log(`SKIPPED: ${needed}: ${name} not found (conda-forge: ${condaPackage}; or put micromamba on PATH)`);
    return null;
  }
  console.log(`installing ${condaPackage} from conda-forge …`);
  rmSync(prefix, { recursive: true, force: true });
  const args = ['create', '--quiet', '--yes', '--prefix', prefix, '--channel', 'conda-forge', condaPackage];
  const { status, stdout, stderr } = spawnSync(micromamba, args, { encoding: 'utf8', timeout: INSTALL_MS });
  if (status !== 0) throw new Error(`micromamba could not install ${condaPackage}:\n${stdout}${stderr}`);
  return cached;
}
