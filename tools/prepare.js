/**
 * npm runs this after `npm ci`, and before `npx` runs a program of this checkout for the first time. In the second case
 * npm hides the output and never recovers from a failure. So nothing is built then, and a program that is not built yet
 * tells what to do.
 */
import { execSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

const NOT_BUILT = `#!/usr/bin/env node
console.error('Kahuna is not built yet. Run: npm ci');
process.exitCode = 1;
`;

if (process.env.npm_command === 'exec') {
  const { bin } = JSON.parse(readFileSync('package.json', 'utf8'));
  for (const file of Object.values(bin)) {
    if (existsSync(file)) continue;
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, NOT_BUILT);
  }
} else {
  execSync('npm run build', { stdio: 'inherit' });
}
