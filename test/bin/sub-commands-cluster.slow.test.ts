/** The sub-commands of kahuna-cli against three server processes. The last tests change the cluster for good. */
import assert from 'node:assert/strict';
import { type KahunaCluster, startKahuna } from '../../compat/harness/kahuna.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { splitQuotedWords } from '../../src/base/quoted-words.ts';
import { latin1, utf8 } from '../../src/bin/cli-connection.ts';
import { DEFAULT_OPTIONS } from '../../src/bin/cli-options.ts';
import { CommandRunner } from '../../src/bin/cli-runner.ts';
import type { Finding } from '../../src/server/health/checks.ts';

describe('sub-commands of kahuna-cli on a cluster', () => {
  let cluster: KahunaCluster;
  let runner: CommandRunner;
  let out = '';
  let err = '';

  async function run(line: string, code = 0): Promise<string> {
    out = err = '';
    assert.equal(await runner.run(splitQuotedWords(latin1(line))!), code, `${line}: ${out}${err}`);
    return out.trimEnd();
  }
  const json = async (line: string, code = 0): Promise<any> => JSON.parse(await run(`${line} --json`, code));
  const column = async (line: string, name: string): Promise<unknown[]> =>
    (await json(line)).map((row: any) => row[name]);
  const soon = (what: string, check: () => Promise<unknown>): Promise<unknown> =>
    waitFor({ what, timeoutMs: 60_000, everyMs: 100 }, check);

  before(async () => {
    const args = '--bind 127.0.0.1 --version-retention 10m --command-timeout 60s --slowlog-log-slower-than 0';
    const ofNode = (name: string) => ({ args: name === 'n1' ? ['--read-consistency', 'lease'] : [] });
    cluster = await startKahuna({ nodes: 3, args: args.split(' '), ofNode });
    runner = new CommandRunner(
      { ...DEFAULT_OPTIONS, port: cluster.endpoints[0]!.port, output: 'raw' },
      { print: (bytes) => (out += utf8(bytes)), warn: (text) => (err += text) },
    );
    await soon('all nodes answer', () => run('slowlog'));
    await soon('the balancer pauses', () => run('balancer pause'));
  });

  after(async () => {
    runner.close();
    await cluster.stop();
  });

  it('no sub-command hides a command of the server', async () => {
    const names = (await run('COMMAND LIST')).split('\n');
    assert.ok(names.includes('watch'));
    assert.deepEqual(
      names.filter((name) => runner.subCommands.takes([name, 'a', 'b', 'c'])),
      [],
    );
  });

  it('a lock needs only its name, and can be inspected but not taken inside MULTI', async () => {
    assert.equal(await run('locks acquire by-hand'), '1');
    await run('MULTI');
    assert.deepEqual(await column('locks', 'name'), ['by-hand']);
    await run('status');
    await run('PING');
    assert.equal(await run('EXEC'), 'PONG');
    for (const line of ['locks acquire other', 'watch --key k', 'restore a b --at 1']) {
      await run('MULTI');
      await run(line, 1);
      assert.match(await run('EXEC', 1), /EXECABORT/);
    }
    await run('locks release by-hand');
  });

  it('ephemeral locks', async () => {
    assert.equal(await run('locks acquire e --owner ann --ttl 1h --ephemeral'), '1');
    assert.equal(await run('locks extend e --owner ann --ttl 1h --ephemeral'), '1');
    assert.deepEqual(await column('locks --ephemeral', 'owner'), ['ann']);
    await run('locks info e', 4);
    await run('locks release e --owner ann --ephemeral');
    await run('locks info e --ephemeral', 4);
  });

  it('locks', async () => {
    assert.equal(await run('locks acquire é --owner ann --ttl 1h'), '1');
    assert.equal(await run('locks acquire é b --owner bob --ttl 1h --wait 10ms', 4), '');
    assert.equal(await run('locks acquire b c --owner bob --ttl 1h'), '1 1');
    assert.equal(await run('locks extend é --owner ann --ttl 2h'), '1');
    assert.ok((await json('locks info é')).ttl > 3_600_000);
    assert.match(await run('locks --match é'), /^name +owner +token.*\né +ann +1 [^\n]*$/);
    await run('locks release é --owner bob', 4);
    await run('locks release é --owner ann');
    await run('locks info é', 4);
    assert.equal(await run('locks token é'), '1');
    assert.deepEqual(await column('locks', 'name'), ['b', 'c']);
    await run('locks break b --owner ann', 4);
    assert.equal(await run('locks break b'), '1');
    await run('locks break b', 4);
  });

  it('shared locks', async () => {
    for (const owner of ['ann', 'bob']) await run(`locks acquire shared --owner ${owner} --ttl 1h --shared`);
    await run('locks acquire shared --owner eve --ttl 1h', 4);
    assert.match(await run('locks --match shared'), /\nshared +ann +1 .* shared +2 +lock +127\.0\.0\.1:\d+ +-$/);
    assert.match(
      await run('locks info shared'),
      /^holders +2\nkind +lock\naddress .*\nclient-name +-\n\nowner +token.*\nann +1 .*\nbob +2 /m,
    );
  });

  it('semaphores', async () => {
    assert.equal(await run('semaphores acquire pool --owner ann --ttl 1h --limit 3 --permits 2'), '1');
    await run('semaphores acquire pool --owner bob --ttl 1h --limit 3 --permits 2 --wait 10ms', 4);
    assert.equal(await run('semaphores extend pool --owner ann --ttl 2h'), '1');
    assert.match(await run('semaphores'), /^name +limit +used +available +holders +waiters\npool +3 +2 +1 +1 +0$/);
    const [{ owner, permits }] = (await json('semaphores info pool')).holders;
    assert.deepEqual([owner, permits], ['ann', 2]);
    await run('semaphores release pool --owner ann');
    await run('semaphores info pool', 4);
    assert.equal(await run('semaphores token pool'), '1');
  });

  it('sequences, with all 64 bits', async () => {
    await run('sequences create s --start 9007199254740993 --increment 2 --max 9007199254740999');
    for (let i = 0; i < 2; i++) assert.equal(await run('sequences next s --idempotency x'), '9007199254740995');
    assert.equal(await run('sequences reserve s 2 --json'), '[9007199254740997,9007199254740999]');
    await run('sequences next s', 1);
    assert.match(await run('sequences'), /^s +9007199254740999 +2 /m);
    await run('sequences update s', 64);
    await run('sequences update s --max none --increment 3 --after 9007199254741000');
    assert.equal(await run('sequences next s'), '9007199254741003');
    await run('sequences delete s');
    await run('sequences get s', 4);
  });

  it('a list follows the cursor, and says when it is cut', async () => {
    await run(`MSET ${Array.from({ length: 1_200 }, (_, i) => `many:${i} v`).join(' ')}`);
    assert.deepEqual([(await json('versions scan many: --limit 1200')).length, err], [1_200, '']);
    assert.equal((await json('versions scan many:')).length, 1_000);
    assert.match(err, /raise --limit/);
    assert.deepEqual(await json('versions scan many: --limit 4'), ['many:0', 'many:1', 'many:10', 'many:100']);
    await run('ACL SETUSER default -kahuna.range');
    assert.equal((await json('versions scan many: --limit 1200')).length, 1_200);
    await run('ACL SETUSER default +@all');
  });

  it('versions, holds and watch', async () => {
    const first = await run('versions set k one --nx');
    const { id, timestamp } = await json(`holds acquire me --ttl 1h --at ${await run('timestamp')}`);
    const second = await run(`versions set k "t\\nwo" --if-revision ${first}`);
    await run('versions set k three --if-value one', 4);
    assert.equal((await json(`versions get k --at ${timestamp}`)).value, 'one');
    assert.deepEqual(await json(`transaction 'GET k' --at ${timestamp}`), ['one']);
    assert.deepEqual(await column('versions history k', 'value'), ['t\nwo', 'one']);
    assert.equal(await run(`watch --key k --since ${first} --values --count 1`), `${second}\tstring\tk\t"t\\nwo"`);
    assert.deepEqual(await column('holds', 'id'), [id]);
    assert.ok((await json('holds floor')) <= timestamp);
    await run(`holds renew ${id} --ttl 1h`);
    await run(`holds release ${id}`);
    await run(`holds release ${id}`, 4);
  });

  it('a transaction is applied completely or not at all', async () => {
    assert.deepEqual(await soon('no conflict', () => json("transaction 'SET t 1' 'INCR t' --pessimistic")), ['OK', 2]);
    assert.equal(await run("transaction 'INCR t' 'LPUSH t x'", 1), '');
    assert.equal(await run('GET t'), '2');
    assert.match(await run('explain SET t --x'), /^type +write$/m);
  });

  it('slowlog and top ask all nodes, or one', async () => {
    assert.deepEqual(new Set(await column('slowlog --limit 1000', 'node')), new Set(['n1', 'n2', 'n3']));
    assert.deepEqual(new Set(await column('slowlog --local', 'node')), new Set(['n1']));
    const { nodes } = await json('top --count 1 --interval 100ms');
    assert.deepEqual(
      nodes.map((node: any) => node['commands/s'] > 0),
      [true, true, true],
    );
  });

  it('doctor compares the settings of nodes', async () => {
    const report = await run('doctor --strict', 1);
    assert.match(report, /read-consistency differs: lease on n1; quorum on n2, n3/);
    assert.match(report, /→ kahuna-cli balancer resume/);
    if (process.platform === 'linux') assert.doesNotMatch(report, /skipped/);
    assert.match(await run('doctor --local'), /^ok +replicas\nok +versions\nok +clocks$/m);
  });

  it('topology changes are complete when --wait returns', async () => {
    await run('partitions replication 2 --wait 1m');
    await run('nodes drain n3 --wait 1m');
    assert.deepEqual(await column('nodes', 'state'), ['active', 'active', 'drained']);
    await run('nodes activate n3');
    await run('partitions move 1 --from n2 --to n3 --wait 1m');
    const [moved] = await json('partitions');
    assert.deepEqual([moved.state, moved.replicas.sort()], ['steady', ['n1', 'n3']]);
    await run('partitions transfer 1 --to n1');
    await run('partitions split 1 --at 100 --wait 1m');
    assert.deepEqual(await column('partitions', 'first-slot'), [0, 100]);
    await run('partitions merge 1 2 --wait 1m');
    assert.deepEqual(await column('partitions', 'id'), [3]);
    assert.equal((await json('balancer plan')).state, 'paused');
  });

  it('nodes keep changes nothing for a misspelt name, or if too few nodes would be left', async () => {
    await run('nodes keep n1 n2 m3', 4);
    assert.equal(err, 'there is no member m3');
    await run('nodes keep n1', 4);
    assert.match(err, /^2 replicas do not fit on 1 active nodes/);
    assert.equal(await run('nodes keep n1 n2 n3 n4'), 'No node was removed.');
    assert.deepEqual(await column('nodes', 'state'), ['active', 'active', 'active']);
  });

  it('a lost node is named, and can be removed', async () => {
    const output = { print: () => undefined, warn: () => undefined };
    const prompt = new CommandRunner({ ...DEFAULT_OPTIONS, port: cluster.endpoints[1]!.port }, output, {
      isInteractive: true,
    });
    await prompt.connect();
    await cluster.nodes[1]!.kill();
    await soon('the prompt has lost its node', async () => prompt.isLost);
    assert.equal(await prompt.run(['PING']).finally(() => prompt.close()), 0);
    await soon('n2 is missed', async () =>
      (await json('doctor', 1)).some(({ text }: Finding) => text === 'n2 is not connected'),
    );
    const report = await run('doctor', 1);
    assert.match(report, /^skipped +\d+ checks +n2 was not examined \(replicas, /m);
    assert.doesNotMatch(report, /^ok +(replicas|versions|clocks|settings|security|capacity|disks|locks)/m);
    await run('slowlog', 1);
    assert.match(err, /^n2 is missing/);
    await run('nodes remove n1 --wait 1m', 64);
    await soon('the metadata has a leader', () => run('balancer unpin'));
    await run('nodes remove n2 --wait 1m');
    assert.deepEqual(await column('nodes', 'name'), ['n1', 'n3']);
  });
});
