/** Real servers with host names. Names that end in `.test` are answered by a double, so no query leaves the machine. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { freePorts } from '../../compat/harness/ports.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { GRACE_MS, Processes, type Program } from './processes.ts';

/** `body` has `host`, and calls `found()` or `absent()`. */
const resolver = (body: string): string => `
  const dns = require('node:dns'), fs = require('node:fs'), real = dns.lookup;
  dns.lookup = (host, options, done = options) => {
    if (!host.endsWith('.test')) return real(host, options, done);
    const found = () => options.all ? done(null, [{ address: '127.0.0.1', family: 4 }]) : done(null, '127.0.0.1', 4);
    const absent = () => done(Object.assign(new Error('getaddrinfo ENOTFOUND ' + host), { code: 'ENOTFOUND' }));
    ${body}
  };`;

describe('host names', () => {
  const processes = new Processes();

  /** Returns a function that starts the member with this index. */
  async function members(hosts: readonly string[]): Promise<(index: number, preload?: string) => Program> {
    const ports = await freePorts(hosts.length);
    const list = hosts.map((host, i) => `n${i + 1}=${host}:${ports[i] ?? 0}`).join(',');
    return (index, preload = '') =>
      processes.server(['--node-id', `n${index + 1}`, '--initial-cluster', list, '--cluster-secret', 's'], { preload });
  }

  it('the resolver of the system connects a cluster', async () => {
    const start = await members(['localhost', 'localhost']);
    await Promise.all([start(0), start(1)].map((node) => node.logged(/"ready"/)));
  });

  it('all nodes give clients the same names, also that of a node that has joined', async () => {
    const [first = 0, second = 0] = await freePorts(2);
    const start = (name: string, ...args: string[]): Program =>
      processes.server(['--node-id', name, '--cluster-secret', 's', ...args], {
        preload: resolver('setImmediate(found);'),
      });
    const nodes = [start('n1', '--initial-cluster', `n1=a.test:${first}`, '--cluster-port', `${first}`)];
    await nodes[0]?.logged(/"ready"/);
    nodes.push(start('n2', '--join', `a.test:${first}`, '--cluster-host', 'b.test', '--cluster-port', `${second}`));
    for (const node of nodes.reverse()) {
      const client = await node.client();
      const lines = String(await client.call(['CLUSTER', 'NODES']));
      client.close();
      assert.deepEqual(lines.match(/(?<= )\S+(?=:\d+@)/g), ['a.test', 'b.test']);
    }
  });

  for (const own of [['::1', '127.0.0.1'], ['127.0.1.1']]) {
    it(`a cluster forms if each node resolves its own name to ${own.join(' and ')}, and the others to 127.0.0.1`, async () => {
      const hosts = ['a.test', 'b.test'];
      const start = await members(hosts);
      const addresses = JSON.stringify(own.map((address) => ({ address, family: isIP(address) })));
      const nodes = hosts.map((host, i) =>
        start(i, resolver(`setImmediate(host === '${host}' ? () => done(null, ${addresses}) : found);`)),
      );
      await Promise.all(nodes.map((node) => node.logged(/"ready"/)));
    });
  }

  it('look-ups that take longer than a connection may do not keep links down', async () => {
    const start = await members(['a.test', 'b.test']);
    const slow = resolver('setTimeout(found, 2500);');
    await Promise.all([start(0, slow), start(1, slow)].map((node) => node.logged(/"ready"/)));
  });

  it('a node waits until its own name is published', async () => {
    const published = processes.path('published');
    const start = await members(['a.test', '127.0.0.1']);
    const node = start(0, resolver(`setImmediate(fs.existsSync(${JSON.stringify(published)}) ? found : absent);`));
    await node.logged(/ENOTFOUND a\.test.*does not lead to this machine yet/);
    writeFileSync(published, '');
    await node.logged(/clients are accepted/);
  });

  it('a node whose name is never published ends with 76 and one line', async () => {
    const start = await members(['a.test', '127.0.0.1']);
    const fastClock = 'const now = performance.now.bind(performance); performance.now = () => 100 * now();';
    const node = start(0, resolver('setImmediate(absent);') + fastClock);
    assert.equal(await node.ended(), 76);
    assert.match(node.log, /\}\nkahuna-server: cannot accept other nodes on a\.test .* after 60 s: .*ENOTFOUND.*\n$/);
  });

  it('look-ups that block their threads hold up neither the disk nor the exit, and leave no process', async () => {
    const [pipe, asked] = [processes.path('pipe'), processes.path('asked')];
    // Opening a pipe without a writer blocks a thread of the pool, as getaddrinfo does.
    const blocking = resolver(`
      if (!fs.existsSync(${JSON.stringify(pipe)})) return setImmediate(found);
      for (let i = 0; i < 4; i++) fs.open(${JSON.stringify(pipe)}, 'r', found);
      fs.writeFileSync(${JSON.stringify(asked)}, String(process.pid));`);
    const start = await members(['127.0.0.1', '127.0.0.1', 'c.test']);
    const [first, second, third] = [start(0, blocking), start(1, blocking), start(2, blocking)];
    await Promise.all([second, third].map((node) => node.logged(/"ready"/)));
    const client = await first.client();
    execFileSync('mkfifo', [pipe]);
    third.child.kill('SIGKILL');
    const grace = { what: 'the look-up', timeoutMs: GRACE_MS };
    const pid = await waitFor(grace, () => Number(readFileSync(asked, 'utf8')) || null);
    await waitFor({ ...grace, what: 'a write' }, async () => typeof (await client.call(['INCR', 'k'])) === 'number');
    client.close();
    first.child.kill('SIGTERM');
    assert.equal(await first.ended(), 0);
    second.child.kill('SIGKILL');
    await waitFor({ ...grace, what: 'the end of the process for look-ups' }, () => !isRunning(pid));
  });
});

/** An orphan stays as a zombie in a container whose first process collects none. */
function isRunning(pid: number): boolean {
  if (existsSync(`/proc/${pid}/stat`)) return !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
