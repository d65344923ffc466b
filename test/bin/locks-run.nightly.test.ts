/** `kahuna-cli locks run` with real commands, signals and nodes. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import type { KahunaNode } from '../../compat/harness/kahuna.ts';
import { until, untilWaiters, useServers } from '../client/servers.ts';
import { Processes, type Program, type StartOptions } from './processes.ts';

/** Prints the id of a descendant that ignores SIGTERM. */
const STUBBORN = `sh -c 'trap "" TERM; echo "descendant $$"; exec sleep 600' &`;
const STEP = `sh -c 'echo "descendant $$"; exec sleep 600'`;
const UNTIL_SIGNAL = 'echo started; while :; do sleep 0.05; done';

const addressesOf = (nodes: readonly KahunaNode[]): string =>
  nodes.map(({ endpoint }) => `127.0.0.1:${endpoint.port}`).join();

/** A process that nobody has reaped counts as ended. */
function isRunning(pid: string): boolean {
  return /^\s*[^Z\s]/.test(spawnSync('ps', ['-o', 'stat=', '-p', pid], { encoding: 'utf8' }).stdout);
}

async function descendantOf(program: Program): Promise<string> {
  return (await program.logged(/descendant (\d+)\n/))[1];
}

describe('kahuna-cli locks run', () => {
  const processes = new Processes();
  const { connect, cluster } = useServers({ nodes: 1 });
  const cli = (port: number, words: string, ...command: string[]): Program =>
    processes.start('kahuna-cli', ['-p', String(port), ...words.split(' '), '--', ...command]);
  const run = (words: string, script: string, port = cluster().endpoints[0].port): Program =>
    cli(port, `locks run ${words}`, 'sh', '-c', script);
  const runWith = (options: StartOptions, words: string, script: string): Program => {
    const line = `-p ${cluster().endpoints[0].port} locks run ${words} -- sh -c`;
    return processes.start('kahuna-cli', [...line.split(' '), script], options);
  };
  const inBash = (line: string): StartOptions => ({ wrapper: ['bash', '-c', line, 'bash'] });

  it('passes the token and the exit code, and releases the lock', async () => {
    for (const token of [1, 2]) {
      const program = run('plain --ttl 1h --wait 0s', 'echo "$KAHUNA_LOCK_NAME $KAHUNA_LOCK_TOKEN"; exit 7');
      assert.deepEqual([await program.ended(), program.log], [7, `plain ${token}\n`]);
    }
    assert.equal(await run('plain', 'kill -KILL $$').ended(), 137);
  });

  it('exits like a shell if the command cannot be started, and releases the lock', async () => {
    const { port } = cluster().endpoints[0];
    assert.equal(await cli(port, 'locks run missing --ttl 1h', processes.path('absent')).ended(), 127);
    assert.equal(await cli(port, 'locks run missing --wait 0s', processes.folder).ended(), 126);
  });

  it('waits for the holder, which gets signals and keeps the lock until it has ended', async () => {
    const { redis } = await connect();
    // The tests themselves may run under nohup.
    const holder = runWith({ env: { _: '' } }, 'turns', `trap 'echo hangup' HUP; trap 'exit 9' TERM; ${UNTIL_SIGNAL}`);
    await holder.logged(/started/);
    const refused = run('turns --wait 0s', 'echo ran');
    assert.equal(await refused.ended(), 4);
    assert.doesNotMatch(refused.log, /^ran/m);
    const next = run('turns', UNTIL_SIGNAL);
    holder.child.kill('SIGTSTP');
    holder.child.kill('SIGHUP');
    await holder.logged(/hangup/);
    await untilWaiters(redis, 'turns', 1);
    holder.child.kill('SIGTERM');
    assert.equal(await holder.ended(), 9);
    await next.logged(/started/);
    next.child.kill('SIGINT');
    assert.equal(await next.ended(), 'SIGINT');
    assert.equal(await redis.call('KAHUNA.LOCK', 'INFO', 'turns'), null);
  });

  it('shares a lock, and takes permits up to the limit', async () => {
    const holders = ['read --shared', 'read --shared', 'pool --limit 3 --permits 2', 'pool --limit 3'];
    await Promise.all(holders.map((words) => run(words, UNTIL_SIGNAL).logged(/started/)));
    for (const words of ['read', 'pool --limit 3']) assert.equal(await run(`${words} --wait 0s`, ':').ended(), 4);
    assert.equal(await run('read --ephemeral --wait 1m', ':').ended(), 0);
  });

  it('stops the command and its descendants if the lock is taken away', async () => {
    const { redis } = await connect();
    const program = run('taken --ttl 5s', `${STUBBORN} wait`);
    const descendant = await descendantOf(program);
    const [, owner] = (await redis.call('KAHUNA.LOCK', 'INFO', 'taken')) as string[];
    assert.match(owner, new RegExp(`:${program.child.pid}/`));
    await redis.call('KAHUNA.LOCK', 'RELEASE', 'taken', owner);
    assert.equal(await program.ended(), 75);
    await until('the end of the descendant', () => !isRunning(descendant));
  });

  it('has stopped them when the next owner gets the lock, if it cannot reach its node', async () => {
    const [{ kahuna }, { relay, redis }] = [await connect(), await connect()];
    const program = run('cut --ttl 5s', `trap 'echo warned' TERM; ${STUBBORN} wait; wait`, redis.options.port);
    const descendant = await descendantOf(program);
    relay.isSilent = true;
    await kahuna.withLock('cut', () => assert.equal(isRunning(descendant), false), { waitMs: 60_000 });
    assert.equal(await program.ended(), 75);
    assert.match(program.log, /warned/);
  });

  it('leaves no process behind, whether the command ends or kahuna-cli is killed', async () => {
    const ending = run('left --ttl 5s', `trap 'exit 0' USR2; (trap '' USR2; ${STUBBORN}); ${UNTIL_SIGNAL}`);
    const killed = run('killed', `${STUBBORN} wait`);
    const descendants = [await descendantOf(ending), await descendantOf(killed)];
    ending.child.kill('SIGUSR2');
    killed.child.kill('SIGKILL');
    assert.equal(await ending.ended(), 0);
    await until('the end of the descendants', () => !descendants.some(isRunning));
  });

  it('leaves the lock held for --at-least from its start, even if it is killed, and no longer', async () => {
    const { redis } = await connect();
    const leaseMs = async (name: string): Promise<number> =>
      Number(((await redis.call('KAHUNA.LOCK', 'INFO', name)) as unknown[])[5]);
    assert.equal(await run('short --ttl 1d --at-least 1h', 'exit 7').ended(), 7);
    assert.equal(await run('short --wait 0s', ':').ended(), 4);
    assert.equal(await run('crashed --at-least 1h', 'kill -KILL $PPID').ended(), 'SIGKILL');
    // This command outlasts a renewal.
    assert.equal(await run('renewed --ttl 5s --at-least 1h', 'sleep 2; kill -KILL $PPID').ended(), 'SIGKILL');
    for (const name of ['short', 'crashed', 'renewed'])
      assert.equal(Math.ceil((await leaseMs(name)) / 600_000), 6, name);
    assert.equal(await run('long --ttl 1h --at-least 10ms', 'sleep 0.02').ended(), 0);
    assert.equal(await redis.call('KAHUNA.LOCK', 'INFO', 'long'), null);
  });

  (process.platform === 'linux' ? describe : describe.skip)('on Linux', () => {
    const withoutProc = { preload: "Object.defineProperty(process, 'platform', { value: 'darwin' });" };
    const steps: Record<string, [string, StartOptions]> = {
      timeout: [`timeout 600 ${STEP}; :`, {}],
      orphan: [`(timeout 600 ${STEP} &); sleep 600`, {}],
      setsid: [`setsid ${STEP}; :`, {}],
      'timeout-with-ps': [`timeout 600 ${STEP}; :`, withoutProc],
    };
    for (const [name, [script, options]] of Object.entries(steps)) {
      it(`has stopped a step in another process group when it exits: ${name}`, async () => {
        const { redis } = await connect();
        const [broken, ended] = [1, 2].map((i) => runWith(options, `${name}${i} --ttl 5s`, script));
        const descendants = [await descendantOf(broken), await descendantOf(ended)];
        await redis.call('KAHUNA.LOCK', 'BREAK', `${name}1`);
        ended.child.kill('SIGTERM');
        assert.deepEqual([await ended.ended(), await broken.ended()], [143, 75]);
        assert.deepEqual(descendants.filter(isRunning), []);
      });
    }

    it('stops a step under timeout if kahuna-cli is killed', async () => {
      const program = run('watched', `timeout 600 ${STEP}; :`);
      const descendant = await descendantOf(program);
      program.child.kill('SIGKILL');
      await until('the end of the step', () => !isRunning(descendant));
    });

    it('names the processes that it may not stop', async () => {
      const { redis } = await connect();
      const preload = "process.kill = () => { throw Object.assign(new Error(), { code: 'EPERM', syscall: 'kill' }); };";
      const broken = runWith({ preload }, 'foreign1 --ttl 5s', `exec ${STEP}`);
      const ended = runWith({ preload }, 'foreign2 --ttl 5s', `${STEP} &`);
      const descendants = [await descendantOf(broken), await descendantOf(ended)];
      try {
        await redis.call('KAHUNA.LOCK', 'BREAK', 'foreign1');
        assert.deepEqual([await broken.ended(), await ended.ended()], [75, 0]);
        assert.deepEqual(
          [broken, ended].map(({ log }) => /still run: (.*)/.exec(log)?.[1]),
          descendants,
        );
        assert.doesNotMatch(broken.log, /was stopped/);
      } finally {
        for (const descendant of descendants) process.kill(Number(descendant), 'SIGKILL');
      }
    });

    for (const [prefix, words] of [
      ['nohup', 'hangup1'],
      ['trap "" HUP;', 'hangup2'],
      ['', 'hangup3 --nohup'],
    ]) {
      it(`ignores a hangup while it waits and while it runs: ${prefix} locks run ${words}`, async () => {
        const { redis, kahuna } = await connect();
        const [name] = words.split(' ');
        const script = `trap 'exit 9' TERM; kill -HUP $PPID; kill -TERM $PPID; ${UNTIL_SIGNAL}`;
        const program = await kahuna.withLock(name, async () => {
          const waiting = runWith(inBash(`${prefix} "$@" & echo "descendant $!"; wait $!`), words, script);
          await untilWaiters(redis, name, 1);
          process.kill(Number(await descendantOf(waiting)), 'SIGHUP');
          return waiting;
        });
        assert.equal(await program.ended(), 9);
      });
    }

    it('passes on the descriptors of its caller, and no pipe or connection of its own', async () => {
      const script =
        'cd /proc/$$/fd; for fd in *; do [ -c $fd ] || [ ! -e $fd ] || stat -Lc "%n %i" $fd; done; echo end';
      // Descriptors 3 and 4 are the ends of one pipe, as with the job server of make.
      const opening = 'exec 3< <(:); exec 4>/dev/fd/3 7>&1 9< <(:) 200>&1';
      const program = runWith(inBash(`${opening}; sh -c '${script}'; exec "$@"`), 'descriptors', script);
      assert.equal(await program.ended(), 0);
      const [direct, underLock] = program.log.split('end\n');
      assert.match(direct, /^9 /m);
      assert.equal(underLock, direct);
    });
  });

  it('logs in, and has the exit codes of other sub-commands if it cannot', async () => {
    const server = processes.server(['--requirepass', 'secret']);
    const port = Number((await server.logged(/"port":(\d+),"msg":"ready"/))[1]);
    assert.equal(await cli(port, '-a secret locks run job', 'true').ended(), 0);
    assert.equal(await cli(port, '-a wrong locks run job', 'true').ended(), 3);
    server.child.kill('SIGKILL');
    await server.ended();
    assert.equal(await cli(port, 'locks run job', 'true').ended(), 2);
  });
});

describe('several `locks run` that compete for one lock', () => {
  const processes = new Processes();
  const { cluster } = useServers({ nodes: 3 });

  it('never run two commands at once while nodes are killed, and continue', async function () {
    this.timeout(600_000);
    const journal = processes.path('journal');
    writeFileSync(journal, '');
    const tokens = (): number[] => readFileSync(journal, 'utf8').split('\n').slice(0, -1).map(Number);
    // Every third command outlasts its lease. Commands that overlap would interleave their lines.
    const script = `n=$((KAHUNA_LOCK_TOKEN % 3 ? 5 : 120))
      (while [ $((n -= 1)) -ge 0 ]; do echo "$KAHUNA_LOCK_TOKEN" >> "$0"; sleep 0.02; done) & wait`;
    const { nodes } = cluster();
    const codes = new Set<number | string | null>();
    let isStopping = false;
    const compete = async (first: number): Promise<void> => {
      const list = addressesOf([...nodes.slice(first), ...nodes.slice(0, first)]);
      const words = ['locks', 'run', 'job', '--ttl', '2s', '--nodes', list, '--', 'sh', '-c', script, journal];
      while (!isStopping) codes.add(await processes.start('kahuna-cli', words).ended());
    };
    const untilMoreCommands = (): Promise<unknown> => {
      const count = new Set(tokens()).size;
      return until('further commands', () => new Set(tokens()).size >= count + 2);
    };

    const competing = Promise.all([0, 1, 2, 0].map(compete));
    try {
      for (const count of [1, 1, 2, 1, 3, 1]) {
        await untilMoreCommands();
        const leader = await cluster().untilLeader('job', 60_000);
        const victims = [leader, ...nodes.filter((node) => node !== leader)].slice(0, count);
        await Promise.all(victims.map((node) => node.kill()));
        if (count === 1) await untilMoreCommands();
        await cluster().revive();
      }
      await untilMoreCommands();
    } finally {
      isStopping = true;
      await competing;
    }

    const written = tokens();
    assert.deepEqual(
      written.flatMap((token, i) => (token < written[i - 1] ? `${token} ran after ${written[i - 1]} had begun` : [])),
      [],
    );
    assert.ok(codes.has(0));
    // A run that starts while all nodes are down exits with 2.
    assert.deepEqual(
      [...codes].filter((code) => code !== 0 && code !== 2 && code !== 75),
      [],
    );
  });
});
