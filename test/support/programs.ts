/** Bundles the programs as `npm run build` does it: each then starts in a fraction of the time. */
import { copyFileSync, cpSync, mkdirSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, bundleServer } from '../../tools/bundle.js';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
const CACHE = join(ROOT, 'node_modules/.cache');

/** Returns a new folder with `dist/bin/`, which the caller removes. It lies where the programs find their packages. */
export async function bundlePrograms(): Promise<string> {
  mkdirSync(CACHE, { recursive: true });
  const folder = mkdtempSync(join(CACHE, 'programs-'));
  copyFileSync(join(ROOT, 'package.json'), join(folder, 'package.json'));
  cpSync(join(ROOT, 'src/server/console/page'), join(folder, 'dist/server/console/page'), { recursive: true });
  await bundle({
    entryPoints: ['server', 'cli', 'cluster'].map((name) => join(ROOT, `src/bin/kahuna-${name}.ts`)),
    splitting: true,
    outdir: join(folder, 'dist/bin'),
  });
  await bundleServer(ROOT, join(folder, 'dist/bin'));
  return folder;
}
