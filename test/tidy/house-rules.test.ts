/** House rules that no compiler checks, so that they cannot rot: each test reads the tree and lists what breaks one. */
import assert from 'node:assert/strict';
import { LAYERS } from '../../tools/layers.js';
import { filesUnder, foldersIn, readProjectFile, type SourceFile } from './tree.ts';

const LINES_MAX = 800;
const FOLDER_FILES_MAX = 30;

const source = filesUnder('src', ['.ts']);
const tests = filesUnder('test', ['.ts']);
const compat = filesUnder('compat', ['.ts', '.py']);
const pages = [...filesUnder('docs', ['.md']), { path: 'README.md', text: readOr('README.md') }];

function readOr(path: string): string {
  try {
    return readProjectFile(path);
  } catch {
    return '';
  }
}

/** `path:line text` of each line that matches. */
function linesThat(files: readonly SourceFile[], matches: RegExp): string[] {
  return files.flatMap(({ path, text }) =>
    text.split('\n').flatMap((line, i) => (matches.test(line) ? [`${path}:${i + 1} ${line.trim()}`] : [])),
  );
}

interface Manifest {
  readonly scripts: Readonly<Record<string, string>>;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly devDependencies: Readonly<Record<string, string>>;
}

describe('house rules', () => {
  it('nothing is left to do in comments: an issue, or now', () => {
    // In two parts, so that this file does not break its own rule.
    const marks = new RegExp(`\\b(${['TO' + 'DO', 'FIX' + 'ME', 'HA' + 'CK', 'XX' + 'X'].join('|')})\\b`);
    assert.deepEqual(linesThat([...source, ...tests, ...compat, ...pages], marks), []);
  });

  it(`no source file has more than ${LINES_MAX} lines`, () => {
    const long = source.filter(({ text }) => text.split('\n').length > LINES_MAX + 1);
    assert.deepEqual(
      long.map(({ path }) => path),
      [],
    );
  });

  it('src has no default exports and no barrels', () => {
    assert.deepEqual(linesThat(source, /^export default\b/), []);
    assert.deepEqual(linesThat(source, /^export \* from\b/), []);
  });

  it('no behavior depends on the name or the group of a command: a field of its spec states the reason', () => {
    const label = String.raw`(?:\b(?:command|spec|data|own|\w+Spec)\??\.(?:name|group)|\bfullName)`;
    const name = String.raw`'(?:%[A-Z]|KAHUNA\.)`;
    const comparison = String.raw`(?: [!=]== |\.(?:starts|ends)With\()`;
    const pattern = new RegExp(
      String.raw`${label}${comparison}|\bname${comparison}${name}|(?:\.test|switch )\([\w.?]*${label}\)`,
    );
    // The tools are clients, which have no specs, and define.ts derives the defaults of the fields.
    const exempt = ['src/bin/', 'src/migrate/', 'src/commands/framework/define.ts'];
    const checked = source.filter(({ path }) => !exempt.some((start) => path.startsWith(start)));
    assert.deepEqual(linesThat(checked, pattern), []);
  });

  it(`no folder of src has more than ${FOLDER_FILES_MAX} files`, () => {
    const folders = source.map(({ path }) => path.slice(0, path.lastIndexOf('/')));
    const isCrowded = (folder: string): boolean => folders.filter((one) => one === folder).length > FOLDER_FILES_MAX;
    assert.deepEqual([...new Set(folders)].filter(isCrowded), []);
  });

  it('no import is made for its side effect alone', () => {
    assert.deepEqual(linesThat(source, /^import '/), []);
  });

  it('every folder of src is a layer of tools/layers.js, and test mirrors them', () => {
    const layers = Object.keys(LAYERS);
    assert.deepEqual(
      foldersIn('src').filter((name) => !layers.includes(name)),
      [],
    );
    const others = [
      'compat',
      'contracts',
      'docs',
      'doubles',
      'fuzz',
      'hunt',
      'scenarios',
      'simulation',
      'tidy',
      'support',
    ];
    assert.deepEqual(
      foldersIn('test').filter((name) => !layers.includes(name) && !others.includes(name)),
      [],
    );
  });

  it('every folder of a layer with sublayers is one of them', () => {
    for (const [layer, { sublayers }] of Object.entries(LAYERS)) {
      if (sublayers !== undefined) assert.deepEqual(foldersIn(`src/${layer}`).sort(), [...sublayers].sort());
    }
  });

  it('no test is skipped or runs alone', () => {
    assert.deepEqual(linesThat(tests, /\b(?:it|describe|context|specify)\.(?:only|skip)\(|^\s*x(?:it|describe)\(/), []);
  });

  it('no text names a path of a machine that it was written on', () => {
    assert.deepEqual(
      linesThat([...source, ...tests, ...compat, ...pages], /(?:^|[\s'"`(=])\/(?:work|home|root|Users)\//),
      [],
    );
  });

  it('the README holds the two commands of a fresh machine', () => {
    const readme = readOr('README.md');
    assert.ok(readme.includes('npm ci && npm start'), 'npm ci && npm start');
    assert.ok(readme.includes('npm ci && npm test'), 'npm ci && npm test');
  });

  it('packages are pinned to exact versions, in the lock file too', () => {
    const manifest = JSON.parse(readProjectFile('package.json')) as Manifest;
    const lock = JSON.parse(readProjectFile('package-lock.json')) as {
      readonly packages: Record<string, Partial<Manifest>>;
    };
    for (const kind of ['dependencies', 'devDependencies'] as const) {
      const loose = Object.entries(manifest[kind]).filter(([, version]) => !/^[0-9]+\.[0-9]+\.[0-9]+$/.test(version));
      assert.deepEqual(loose, []);
      assert.deepEqual(lock.packages['']?.[kind], manifest[kind], 'npm install renews package-lock.json');
    }
  });

  it('CI runs every step of `npm run compat`', () => {
    const words = new Set((readProjectFile('.ci/run') + readProjectFile('.ci/nightly')).match(/[\w-]+/g));
    const steps = readProjectFile('compat/run.ts')
      .split('CLIENT_TABLE')[0]
      .matchAll(/name: '([\w-]+)'/g);
    const missing = [...steps].map(([, name]) => name).filter((name) => !words.has(name));
    assert.deepEqual(missing, []);
  });

  it('every program that `npm run compat` starts exists', () => {
    const programs = [...readProjectFile('compat/run.ts').matchAll(/program: '(.+?)'/g)].map(([, path]) => path);
    assert.ok(programs.length > 0);
    assert.deepEqual(
      programs.filter((program) => !compat.some(({ path }) => path === `compat/${program}`)),
      [],
    );
  });

  it('every script that CI calls exists', () => {
    const { scripts } = JSON.parse(readProjectFile('package.json')) as Manifest;
    const text = readProjectFile('.ci/run') + readProjectFile('.ci/nightly');
    const called = [...text.matchAll(/npm run ([a-z:]+)/g)].map(([, name]) => name ?? '');
    assert.ok(called.length >= 4);
    assert.deepEqual(
      called.filter((name) => scripts[name] === undefined),
      [],
    );
  });
});
