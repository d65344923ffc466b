/** kahuna-cluster with real nodes. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { freePorts } from '../../compat/harness/ports.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { CommandClient } from '../../src/node/command-client.ts';
import type { Reply } from '../../src/resp/reply.ts';
import { GRACE_MS, Processes } from './processes.ts';

async function call(port: number, ...words: string[]): Promise<Reply> {
  const client = await CommandClient.connect({ host: '127.0.0.1', port, connectTimeoutMs: GRACE_MS });
  return client.call(words).finally(() => client.close());
}

describe('kahuna-cluster', () => {
  const processes = new Processes();

  async function start(count: number, ...flags: string[]) {
    const free: number[] = [];
    let ports: number[] = [];
    // Other test processes may hold the blocks in between.
    while (ports.length < count) {
      free.push(...(await freePorts(100)));
      ports = free.filter((port) => free.includes(port + 100) && free.includes(port + 200)).slice(0, count);
    }
    const directory = processes.path('cluster');
    const args = ['--ports', ports.join(), '--dir', directory, '--bind', '127.0.0.1', '--command-timeout', '60s'];
    const program = processes.start('kahuna-cluster', [...args, ...flags], { env: { NO_COLOR: '1' } });
    await program.logged(/Ctrl-C stops/);
    const consoles = [...program.log.matchAll(/console (http:\S+)/g)].map(([, url]) => url);
    assert.equal(consoles.length, count);
    return { program, ports, consoles, directory };
  }

  async function keysAt(url: string, user: string, password: string): Promise<string> {
    const headers = { Authorization: `Kahuna ${btoa(user)}:${btoa(password)}` };
    return (await fetch(`${url}api/keys`, { headers })).text();
  }

  it('serves the console with the printed login, and restarts a node each time that it is killed', async () => {
    const { program, ports, consoles, directory } = await start(3);
    const [, user = '', password = ''] = await program.logged(/console as (\S+) with the password (\w+)/);
    assert.equal(await call(ports[0], 'SETNX', 'city', 'Lisbon'), 1);
    for (const round of [1, 2]) {
      const [, pid] = /process_id:(\d+)/.exec(String(await call(ports[0], 'INFO', 'server'))) ?? [];
      process.kill(Number(pid), 'SIGKILL');
      await program.logged(new RegExp(`(To start n1 again, run: kill -USR2 ${program.child.pid}\n[^]*){${round}}`));
      program.child.kill('SIGUSR2');
      await program.logged(new RegExp(`(n1 is back[^]*){${round}}`));
    }
    for (const url of consoles) {
      await waitFor({ what: `the key at ${url}`, timeoutMs: GRACE_MS }, async () =>
        (await keysAt(url, user, password)).includes('city'),
      );
    }
    program.child.kill('SIGTERM');
    assert.equal(await program.ended(), 0);
    assert.match(program.log, /stopping 3 nodes/);
    const log = readFileSync(`${directory}/n1.log`, 'utf8');
    assert.equal(log.match(/"Ready to accept connections"/g)?.length, 3, 'each start logs the words of Redis once');
  });

  it('creates no user in a cluster that has a password', async () => {
    const { program, consoles } = await start(1, '--requirepass', 'secret');
    assert.match(program.log, /as any user that has a password/);
    assert.match(await keysAt(consoles[0], 'default', 'secret'), /"tables"/);
  });
});
