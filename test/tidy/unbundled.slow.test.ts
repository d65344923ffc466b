/** Tests run as bundles, but `npx mocha FILE` and the programs of compat/ rely on Node.js, whose parser is stricter. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { filesUnder } from './tree.ts';

const PARSE = `
for (const { path, text } of JSON.parse(fs.readFileSync(0, 'utf8'))) {
  try {
    new vm.SourceTextModule(require('node:module').stripTypeScriptTypes(text));
  } catch (error) {
    console.log(path + ': ' + error.message);
  }
}`;

describe('without a bundler', () => {
  it('Node.js can parse each TypeScript file', () => {
    const input = JSON.stringify(['src', 'test', 'compat'].flatMap((folder) => filesUnder(folder, ['.ts'])));
    const args = ['--experimental-vm-modules', '--no-warnings', '--eval', PARSE];
    assert.equal(execFileSync(process.execPath, args, { input, encoding: 'utf8' }), '');
  });
});
