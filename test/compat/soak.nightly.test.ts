/** The runner of `npm run soak`, with small programs in place of the real tests. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { waitFor } from '../../compat/harness/wait.ts';
import { soak, type SoakOptions, type SoakTest, summaryOf } from '../../compat/faults/soak/soak.ts';

const FOREVER = 'setInterval(() => {}, 1000);';

function testOf(name: string, program: string, isRealTime = false): SoakTest {
  return { name, weight: 1, isRealTime, command: ({ seed }) => [process.execPath, '-e', program, String(seed)] };
}

/** A program that runs another one in a process group of its own, as the harness runs servers. */
function parentOf(program: string): string {
  return `child_process.spawn(process.execPath, ['-e', ${JSON.stringify(program)}], { detached: true });`;
}

function isRefused(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy();
      resolve(false);
    }).on('error', () => resolve(true));
  });
}

describe('the soak runner', () => {
  let folder = '';
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'kahuna-soak-test-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  /** Without time, each test gets exactly one round. */
  const run = (tests: readonly SoakTest[], changes: Partial<SoakOptions> = {}) =>
    soak(tests, {
      totalMs: 0,
      roundMs: 1,
      roundMsMin: 1,
      overrunMsMax: 60_000,
      memoryBytesMax: 1024 ** 3,
      jobs: 2,
      folder,
      signal: new AbortController().signal,
      say: () => undefined,
      ...changes,
    });

  it('goes on after a failure, and gives a replay command and the output of each', async () => {
    const rounds = await run(
      [
        testOf('loud', "console.log('replay: npm run x -- --seed ' + process.argv[1]); process.exit(1)"),
        testOf('silent', 'process.exit(2)'),
        testOf('good', '0'),
      ],
      { jobs: 1 },
    );
    const summary = summaryOf(rounds);
    assert.match(summary, /^FAILED +loud .* seed (\d+) ended with code 1; .*\n {2}replay: npm run x -- --seed \1$/m);
    assert.match(summary, /^FAILED +silent .* seed (\d+) ended with code 2; .*\n {2}replay: .*process.exit\(2\) \1$/m);
    assert.match(summary, /\n1 rounds passed, 2 failed$/);
    assert.equal(readdirSync(folder).length, 2);
  });

  it('lets the sessions of real servers have the CPU first', async function () {
    if (!existsSync('/proc/self/autogroup')) this.skip();
    const note = (name: string) =>
      `fs.writeFileSync(${JSON.stringify(join(folder, name))}, fs.readFileSync('/proc/self/autogroup'))`;
    await run([testOf('servers', note('servers'), true), testOf('other', note('other'))]);
    assert.match(readFileSync(join(folder, 'servers'), 'utf8'), / nice 0$/m);
    assert.match(readFileSync(join(folder, 'other'), 'utf8'), / nice 19$/m);
  });

  it('never runs two tests with real servers at once', async () => {
    const lock = JSON.stringify(join(folder, 'lock'));
    const program = `fs.mkdirSync(${lock}); setTimeout(() => fs.rmdirSync(${lock}), 500);`;
    const rounds = await run([testOf('a', program, true), testOf('b', program, true)]);
    assert.equal(summaryOf(rounds), '2 rounds passed, 0 failed');
  });

  it('stops a round that hangs, even if it ignores SIGTERM', async () => {
    const rounds = await run([testOf('hangs', `process.on('SIGTERM', () => {}); ${FOREVER}`)], { overrunMsMax: 1_000 });
    assert.match(summaryOf(rounds), /^FAILED +hangs .* did not end within 1 s/);
  });

  it('counts the memory of the descendants of a round', async () => {
    const greedy = parentOf(`globalThis.kept = Buffer.alloc(300e6, 1); ${FOREVER}`);
    const rounds = await run([testOf('greedy', greedy)], { memoryBytesMax: 250 * 1024 ** 2 });
    assert.match(summaryOf(rounds), /^FAILED +greedy .* needed more than 250 MB of memory/);
  });

  it('leaves no server behind when it is interrupted, and reports no failure', async () => {
    const file = join(folder, 'port');
    const server = `process.on('SIGTERM', () => {});
      const server = net.createServer().listen(0, '127.0.0.1', () =>
        fs.writeFileSync(${JSON.stringify(file)}, String(server.address().port)));`;
    const interruption = new AbortController();
    const rounds = run([testOf('serves', parentOf(server))], { signal: interruption.signal });
    const port = await waitFor(
      { what: 'the server', timeoutMs: 60_000 },
      () => existsSync(file) && (Number(readFileSync(file, 'utf8')) || false),
    );
    interruption.abort();
    assert.deepEqual(await rounds, []);
    await waitFor({ what: 'the end of the server', timeoutMs: 60_000 }, () => isRefused(port));
  });
});
