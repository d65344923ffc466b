import { strict as assert } from 'node:assert';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

describe("the server's thread", () => {
  it("leaves LevelDB's code loaded when it ends, because the compaction thread may still run", async () => {
    const entry = `data:text/javascript,import ${JSON.stringify(import.meta.resolve('level'))}; console.log('loaded')`;
    const source = new URL('../../src/bin/server-thread.ts', import.meta.url);
    const program = `
      import(${JSON.stringify(source)}).then(({ runServerThread }) => {
        runServerThread(new URL(${JSON.stringify(entry)}));
        process.on('exit', () => console.log(process.report.getReport().sharedObjects.join()));
      });`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--eval', program]);
    assert.match(stdout, /^loaded\n.*classic-level/);
  });
});
