/** The package that users install names every program, so that npx finds it there and asks no registry. */
import { strict as assert } from 'node:assert';
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { filesUnder } from './tree.ts';

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

it('each program of src/bin is in package.json', () => {
  const programs = readdirSync(new URL('../../src/bin/', import.meta.url))
    .filter((file) => file.endsWith('.ts') && read(`src/bin/${file}`).startsWith('#!'))
    .map((file) => file.replace(/\.ts$/, ''));
  const { bin } = JSON.parse(read('package.json')) as { readonly bin: Readonly<Record<string, string>> };
  assert.deepEqual(bin, Object.fromEntries(programs.map((name) => [name, `dist/bin/${name}.js`])));
});

it('npx builds nothing: a program that is not built yet says what to do', () => {
  const folder = mkdtempSync(join(tmpdir(), 'kahuna-npx-'));
  try {
    mkdirSync(join(folder, 'tools'));
    for (const file of ['package.json', 'tools/prepare.js']) {
      copyFileSync(fileURLToPath(new URL(`../../${file}`, import.meta.url)), join(folder, file));
    }
    mkdirSync(join(folder, 'dist/bin'), { recursive: true });
    writeFileSync(join(folder, 'dist/bin/kahuna-server.js'), 'built');
    const run = (file: string): ReturnType<typeof spawnSync> =>
      spawnSync(process.execPath, [file], { cwd: folder, env: { ...process.env, npm_command: 'exec' } });
    assert.equal(run('tools/prepare.js').status, 0);
    assert.equal(readFileSync(join(folder, 'dist/bin/kahuna-server.js'), 'utf8'), 'built');
    const { status, stderr } = run('dist/bin/kahuna-cluster.js');
    assert.deepEqual([status, String(stderr)], [1, 'Kahuna is not built yet. Run: npm ci\n']);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

it('the files of the package can be reached by their paths', () => {
  const { resolve } = createRequire(import.meta.url);
  for (const path of [
    'package.json',
    'docs/guides/node-client.md',
    'dist/bin/kahuna-server.js',
    'dist/bin/kahuna-server',
  ]) {
    assert.equal(resolve(`kahuna/${path}`), resolve(`../../${path}`));
  }
});

it('kahuna/client loads only its own files and modules of Node', () => {
  const loaded = filesUnder('src/client', ['.ts']).flatMap(({ text }) =>
    [...text.matchAll(/^import (?!type )[^']*'([^']+)'/gm)].map(([, name]) => name),
  );
  assert.deepEqual(
    loaded.filter((name) => !/^(\.\/|node:)/.test(name)),
    [],
  );
});
