/** The parts of kahuna-cli's sub-commands that need no server. */
import assert from 'node:assert/strict';
import { latin1 } from '../../src/bin/cli-connection.ts';
import { DEFAULT_OPTIONS } from '../../src/bin/cli-options.ts';
import { readTimestamp } from '../../src/bin/tools/arguments.ts';
import { completeLine } from '../../src/bin/tools/completion.ts';
import { ToolContext, type ToolHost } from '../../src/bin/tools/context.ts';
import { reportOf } from '../../src/bin/tools/doctor.ts';
import { createProgram } from '../../src/bin/tools/program.ts';
import { SubCommands } from '../../src/bin/tools/sub-commands.ts';
import { cell, mapOf, rowOf, table } from '../../src/bin/tools/tables.ts';
import { type Reading, ratesSince } from '../../src/bin/tools/top.ts';
import type { CommandClient } from '../../src/node/command-client.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { diagnose } from '../../src/server/health/checks.ts';
import type { NodeFacts } from '../../src/server/health/node-facts.ts';

const HOST: ToolHost = {
  output: { print: () => undefined, warn: () => undefined },
  options: () => ({ ...DEFAULT_OPTIONS, port: 0, user: 'ann', password: 'secret', tls: { sni: 'db' } }),
  signal: () => new AbortController().signal,
  connection: () => Promise.reject(new Error('no server')),
};

const texts = (fields: object): Map<string, string> =>
  new Map(Object.entries(fields).map(([name, value]) => [name, String(value)]));

describe('sub-commands of kahuna-cli', () => {
  it('leave the commands of Redis to the server', () => {
    const tools = new SubCommands(HOST, (context) => {
      const program = createProgram(context);
      if (!program.commands.some((one) => one.name() === 'restore')) program.command('restore').option('--json');
      return program;
    });
    const ofServer = [
      'slowlog get',
      'SLOWLOG',
      'watch k',
      'watch k --key',
      'watch --k',
      'WATCH --key k',
      'cluster nodes',
      'restore k 0 x',
      'restore k 0 x REPLACE',
      'time',
      'get --help',
    ];
    const own = [
      'slowlog',
      'slowlog --limit 1',
      'watch --key=k',
      'watch --help',
      'restore a 1',
      'restore a 1 --at t',
      'restore --json a b',
      'STATUS',
    ];
    assert.deepEqual(
      [...ofServer, ...own].filter((line) => tools.takes(line.split(' '))),
      own,
    );
  });

  it('stop waiting for a split that was given up, but not for one that the node has not heard of yet', async () => {
    /** Each reading lists the states of the partitions. The first one comes before the split is requested. */
    const split = async (...readings: string[][]): Promise<[number, string]> => {
      const partitions = (): Reply =>
        (readings.shift() ?? assert.fail('it still waits')).map((state, i) =>
          mapOf(rowOf({ id: i + 1, state, leader: 'n1' })),
        );
      const call = async ([, name]: readonly string[]): Promise<Reply> => (name === 'PARTITIONS' ? partitions() : []);
      let warned = '';
      const tools = new SubCommands({
        ...HOST,
        output: { ...HOST.output, warn: (text) => (warned += text) },
        connection: async () => ({ call }) as unknown as CommandClient,
      });
      return [await tools.run('partitions split 1 --wait 1m'.split(' ')), warned];
    };
    const [outcome, warned] = await split(['steady'], ['splitting'], ['steady']);
    assert.match(warned, /the split of partition 1 was given up/);
    assert.equal(outcome, 4);
    assert.deepEqual(await split(['steady'], ['steady'], ['splitting'], ['steady', 'steady']), [0, '']);
  });

  it('refuse wrong arguments before they connect', async () => {
    const tools = new SubCommands(HOST);
    const wrong = [
      'nodes drian n1',
      'nodes remove n1 -h other',
      'nodes remove n1 n2',
      'partitions split x',
      'locks acquire r --owner o --ttl 30',
      'locks --limit 0',
      'locks info \xff',
      'watch',
      'watch --key a --prefix b',
      'top --interval 1ms',
      'transaction RESET',
      'transaction MONITOR',
      'transaction "',
      'completion csh',
      'balancer',
    ];
    for (const line of wrong) assert.equal(await tools.run(line.split(' ')), 64, line);
    assert.equal(await tools.run(['locks', 'acquire', '--help']), 0);
    assert.equal(await tools.run(['locks']), 2);
  });

  it('take a command only in `locks run`, and only after the separator', async () => {
    const outcome = async (line: string, command = ['locks']): Promise<string> => {
      let warned = '';
      const output = { ...HOST.output, warn: (text: string) => (warned += text) };
      const tools = new SubCommands({ ...HOST, output, options: () => ({ ...HOST.options(), command }) });
      return `${await tools.run(['locks', ...line.split(' ')])} ${warned}`;
    };
    const cases = {
      'acquire job -- echo hi': /^64 .*use locks run/,
      'acquire job --owner o --ttl 1s -- echo hi': /^64 .*use locks run/,
      'acquire --owner o --ttl 1s -- a b': /^2 no server/,
      'acquire a --owner -- --ttl 1s -- -b': /^2 no server/,
      'acquire job --ttl 1.5m': /^64 .*so write 90s/,
      'release job': /^64 give the --owner/,
      'run job': /^64 missing required argument 'command'/,
      'run job --at-least 2d -- true': /^64 --at-least must be at most 1d/,
      'run job rm --shared': /^64 the usage is/,
      'run a b -- true': /^64 the usage is/,
      'run -- job true': /^64 the usage is/,
      'run  -- true': /^64 the resource must not be empty/,
      'run job --ttl 999ms -- true': /^64 --ttl must be/,
      'run job --ttl 2d -- true': /^64 --ttl must be/,
      'run job --shared --limit 2 -- true': /^64 .*cannot be used with/,
      'run job --permits 1 -- true': /^64 --permits needs/,
      'run job --limit 2 --permits 3 -- true': /^64 --permits needs/,
      'run job --nodes a:1,b -- true': /^64 .*a list of/,
      'run job --nodes a:65536 -- true': /^64 .*a list of/,
    };
    for (const [line, expected] of Object.entries(cases)) assert.match(await outcome(line), expected, line);
    assert.match(await outcome('run job -- true', []), /^64 .*only on the command line/);
  });

  it('may connect by themselves, and set the exit code', async () => {
    const tools = new SubCommands(HOST, (context) => {
      const program = createProgram(context);
      program.command('other').action(() => {
        const tls = { rejectUnauthorized: true, servername: 'db' };
        assert.deepEqual(context.server(), { host: '127.0.0.1', port: 0, username: 'ann', password: 'secret', tls });
        process.exitCode = 7;
      });
      return program;
    });
    assert.equal(await tools.run(['other']), 7);
    assert.notEqual(process.exitCode, 7);
  });

  it('take only times that exist', () => {
    assert.equal(readTimestamp('1970-01-01T01:00:01+01:00'), '4096000');
    for (const wrong of ['2026-02-30T00:00Z', '1969-12-30', 'now'])
      assert.throws(() => readTimestamp(wrong), /must be/);
  });

  it('show hostile and wide text in straight columns', () => {
    const cells = ['a\x1b[2J\n', '\xff', latin1('\u202e'), '', '-', latin1('é')].map((bytes) => cell(bytes));
    assert.deepEqual(cells, ['"a\\x1b[2J\\n"', '"\\xff"', '"\\xe2\\x80\\xae"', '""', '"-"', 'é']);
    assert.equal(table(['a', 'b'], [['日本', '1']]), 'a     b\n日本  1\n');
  });

  it("complete a shell's line", () => {
    const program = createProgram(new ToolContext(HOST));
    const cases = {
      no: 'nodes',
      '-p $PORT -a "a b" nodes re': 'remove replace',
      '--ca': '--cacert',
      '--tls --cacert ': '',
      'locks acquire r --o': '--owner',
      'locks ru': 'run',
      'locks run r --sh': '--shared',
      'locks run r -- ls --sh': '',
      'completion ': 'bash zsh fish',
      'get no': '',
    };
    for (const [line, words] of Object.entries(cases))
      assert.equal(completeLine(program, `kahuna-cli ${line}`).join(' '), words);
  });

  it('top adds up the rates of nodes, and gives none for a node that has restarted', () => {
    const reading = (run: string, calls: number, atMs: number): Reading => ({
      fields: texts({ run_id: run, total_commands_processed: calls, cmdstat_get: `calls=${calls},usec=${calls * 7}` }),
      atMs,
    });
    const before = new Map(['a', 'b', 'c'].map((name) => [name, reading('old', 100, 1_000)]));
    const answers = new Map(['a', 'b', 'c'].map((name) => [name, reading(name === 'c' ? 'new' : 'old', 300, 3_000)]));
    const { nodes, commands } = ratesSince(before, { answers });
    assert.deepEqual(
      nodes.map((node) => node.get('commands/s')),
      [100, 100, null],
    );
    assert.deepEqual(commands, [rowOf({ command: 'get', 'calls/s': 200, 'microseconds/call': 7 })]);
  });

  it('doctor says once that a node was not examined', () => {
    const facts = { fields: texts({}), settings: texts({}), clockAheadMs: {}, balancer: '', postponedSplits: [] };
    const findings = diagnose({
      nodes: [rowOf({ name: 'a', connected: 1 }), rowOf({ name: 'b', connected: 0 })],
      partitions: [],
      answers: new Map([['a', { ...facts, disk: null }]]),
      failures: new Map(),
    });
    const skipped = reportOf(findings)
      .match(/^skipped.*/gm)
      .join('\n');
    assert.match(
      skipped,
      /^skipped +disks +a did not .*\nskipped +\d+ checks +b was not examined \(replicas, .*locks\)$/,
    );
  });

  it('doctor finds each ailment of one node, and nothing else', () => {
    const secret = { 'cluster-secret': '***' };
    const healthy: NodeFacts = {
      fields: texts({}),
      settings: texts(secret),
      clockAheadMs: { min: 9_000, max: 9_001 },
      needsNoPassword: true,
      balancer: 'working',
      postponedSplits: [],
      disk: { freeBytes: 5e10, totalBytes: 1e11, reserveBytes: 5e8, isLow: false },
    };
    const timeout = texts({ ...secret, 'election-timeout': 1_000 });
    const split = { partition: 1, setting: 'split-size', bytes: 10, bytesMax: 100, prefixes: ['a:'] };
    const cases: readonly (readonly [Partial<NodeFacts>, string])[] = [
      [{}, ''],
      [{ clockAheadMs: { min: 5_000, max: 13_000 } }, ''],
      [{ clockAheadMs: { min: 10_000, max: 10_001 } }, 'warning clocks'],
      [{ fields: texts({ clock_difference_ms: -3_000 }) }, 'warning clocks'],
      [{ fields: texts({ kahuna_version: '9' }) }, 'warning versions'],
      [{ fields: texts({ replicas_quarantined: 1 }) }, 'fault replicas'],
      [{ fields: texts({ node_health: 'stalled-disk' }) }, 'fault disks'],
      [{ fields: texts({ node_health: 'slow-disk' }) }, 'warning disks'],
      [{ fields: texts({ node_health: 'starved' }) }, 'warning capacity'],
      [{ fields: texts({ scrub_undecided: 1 }) }, 'fault replicas'],
      [{ fields: texts({ data_size: 101, max_data_size: 100 }) }, 'warning capacity'],
      [{ fields: texts({ connected_clients: 95, maxclients: 100 }) }, 'warning capacity'],
      [{ fields: texts({ maxmemory: 9, used_memory_rss: 1, total_system_memory: 8 }) }, 'warning capacity'],
      [{ settings: texts({ ...secret, 'scrub-rate': 0 }) }, 'warning settings'],
      [{ settings: texts({ ...secret, 'protected-mode': 'no', bind: '*' }) }, 'warning security'],
      [{ settings: texts({ ...secret, 'protected-mode': 'no', bind: '127.0.0.1' }) }, ''],
      [{ settings: texts({}) }, 'warning security'],
      [{ settings: texts({ 'cluster-host': '', 'initial-cluster': '' }) }, 'warning security'],
      [{ settings: texts({ 'cluster-host': '', 'initial-cluster': 'a=127.0.0.1:1,b=127.0.0.1:2' }) }, ''],
      [
        { settings: texts({ 'cluster-host': '', 'initial-cluster': 'a=127.0.0.1:1,b=10.0.0.1:2' }) },
        'warning security',
      ],
      [{ settings: texts({ 'cluster-host': '0.0.0.0', 'initial-cluster': 'a=127.0.0.1:1' }) }, 'warning security'],
      [{ disk: { freeBytes: 5e9, totalBytes: 1e11, reserveBytes: 5e8, isLow: false } }, 'warning disks'],
      [{ disk: { freeBytes: 1e6, totalBytes: 1e11, reserveBytes: 5e8, isLow: true } }, 'fault disks'],
      [{ fields: texts({ round_trip_ms: 'n2=1.0,n3=150.0' }), settings: timeout }, ''],
      [{ fields: texts({ round_trip_ms: 'n2=1.0,n3=250.0' }), settings: timeout }, 'warning network'],
      [{ settings: texts({ ...secret, 'leader-zones': 'b,a' }) }, ''],
      [{ settings: texts({ ...secret, 'leader-zones': 'b,x' }) }, 'warning settings'],
      [{ disk: null }, 'skipped disks'],
      [{ postponedSplits: [split] }, 'warning splits'],
      [{ postponedSplits: [{ ...split, bytesMax: 0 }] }, 'warning splits'],
      [{ postponedSplits: [{ ...split, bytes: 80 }] }, 'fault splits'],
      [{ fields: texts({ server_time_usec: 9_000e6, redlock_last_failure_time: 8_000 }) }, 'warning locks'],
      [{ fields: texts({ server_time_usec: 9_000e6, redlock_last_failure_time: 5_000 }) }, ''],
    ];
    const names = ['a', 'b', 'c'];
    for (const [ailment, expected] of cases) {
      const findings = diagnose({
        nodes: names.map((name) => rowOf({ name, zone: name, connected: 1 })),
        partitions: [rowOf({ id: 1, leader: 'a', replicas: names })],
        answers: new Map(names.map((name) => [name, name === 'c' ? { ...healthy, ...ailment } : healthy])),
        failures: new Map(),
      });
      assert.equal(
        findings.flatMap(({ level, check }) => (level === 'ok' ? [] : `${level} ${check}`)).join(),
        expected,
      );
    }
    const behind = [['node', 'c', 'phase', 'receiving the log', 'percent', 40, 'seconds-left', 12]];
    const lagging = diagnose({
      nodes: names.map((name) => rowOf({ name, connected: 1 })),
      partitions: [rowOf({ id: 1, leader: 'a', replicas: names, behind })],
      answers: new Map(names.map((name) => [name, healthy])),
      failures: new Map(),
    });
    assert.deepEqual(
      lagging.flatMap(({ level, text }) => (level === 'warning' ? text : [])),
      ['c is behind in partition 1: receiving the log, 40% done, about 12 s left'],
    );
    const upgrading = diagnose({
      nodes: names.map((name) => rowOf({ name, connected: 1, 'newest-version': name === 'b' ? 3 : 4 })),
      partitions: [],
      answers: new Map([['a', healthy]]),
      failures: new Map(),
    });
    assert.equal(
      upgrading.find(({ check }) => check === 'versions')?.text,
      'the cluster cannot reach version 4 with the build of b',
    );
  });

  it('doctor does not believe in a leader whose replicas have no majority', () => {
    const findings = diagnose({
      nodes: [...'abcde'].map((name) => rowOf({ name, connected: Number('abc'.includes(name)) })),
      partitions: [rowOf({ id: 1, leader: 'a', replicas: [...'ade'] })],
      answers: new Map(),
      failures: new Map(),
    });
    assert.deepEqual(
      findings.flatMap(({ check, text }) => (check === 'partitions' ? text : [])),
      ['no leader: partition 1'],
    );
  });

  it('doctor advises to replace a node only while that can work, and leads to the recovery otherwise', () => {
    const adviceWith = (up: string, replicas: string): string =>
      diagnose({
        nodes: [...'abcde'].map((name) => rowOf({ name, connected: Number(up.includes(name)) })),
        partitions: [rowOf({ id: 1, leader: 'a', replicas: [...replicas] })],
        answers: new Map(),
        failures: new Map(),
      })
        .map(({ advice }) => advice)
        .join();
    assert.match(adviceWith('abc', 'abd'), /nodes replace d/);
    assert.doesNotMatch(adviceWith('abc', 'abd'), /recover/);
    for (const advice of [adviceWith('ab', 'abd'), adviceWith('abc', 'ade')]) {
      assert.match(advice, /disaster-recovery\.md: kahuna-cli recover /);
      assert.doesNotMatch(advice, /nodes replace/);
    }
  });
});
