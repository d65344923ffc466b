/** What signals do to real processes, from their start on. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { connect } from 'node:tls';
import { freePorts } from '../../compat/harness/ports.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { makeCertificate } from '../support/certificates.ts';
import { GRACE_MS, Processes } from './processes.ts';

const isLinux = process.platform === 'linux';

/** Sends the signal when the server's thread begins, before it has loaded the program. */
const early = (signal: string): string =>
  `if (!require('node:worker_threads').isMainThread) process.kill(process.pid, '${signal}');`;

async function certificateAt(port: number): Promise<string | undefined> {
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const served = socket.getPeerX509Certificate();
  socket.destroy();
  return served?.fingerprint256;
}

describe('signals', () => {
  const processes = new Processes();

  it('SIGHUP does not end a server that is still loading, and SIGTERM ends it in order', async () => {
    const hungUp = processes.server([], { preload: early('SIGHUP') });
    const ended = processes.server([], { preload: early('SIGTERM') });
    await hungUp.logged(/SIGHUP: [^]*"ready"/);
    assert.equal(await ended.ended(), 0);
  });

  it('SIGHUP puts new certificates in force, and keeps the old ones if the new are bad', async () => {
    const [port = 0] = await freePorts(1);
    const [first, second] = ['first', 'second'].map((name) => makeCertificate(processes.folder, { name }));
    assert.ok(first !== undefined && second !== undefined);
    const files = ['--tls-cert-file', first.certFile, '--tls-key-file', first.keyFile];
    const rest = ['--tls-port', String(port), '--tls-auth-clients', 'no', '--tls-reload-interval', '0'];
    const server = processes.server([...files, ...rest]);
    await server.logged(/"ready"/);

    copyFileSync(second.certFile, first.certFile);
    server.child.kill('SIGHUP');
    await server.logged(/is not the key of tls-cert-file.*the earlier ones stay in force/);
    assert.equal(await certificateAt(port), new X509Certificate(first.cert).fingerprint256);

    copyFileSync(second.keyFile, first.keyFile);
    server.child.kill('SIGHUP');
    await server.logged(/second.*TLS certificates are loaded/);
    assert.equal(await certificateAt(port), new X509Certificate(second.cert).fingerprint256);
  });

  it('SIGHUP reopens renamed logs, and keeps the old one if that fails', async function () {
    // Other systems do not tell the name of standard output.
    if (!isLinux) return this.skip();
    const audit = processes.path('audit');
    const server = processes.server(['--audit-log', audit]);
    const client = await server.client();
    for (const file of [audit, server.logFile]) renameSync(file, `${file}.1`);
    server.child.kill('SIGHUP');
    await server.logged(/SIGHUP/);
    await client.call(['PING']);
    assert.ok(existsSync(audit));

    renameSync(server.logFile, `${server.logFile}.2`);
    mkdirSync(server.logFile);
    server.child.kill('SIGHUP');
    await waitFor({ what: 'the warning', timeoutMs: GRACE_MS }, () =>
      readFileSync(`${server.logFile}.2`, 'utf8').includes('the log file cannot be reopened'),
    );
    assert.equal(await client.call(['INCR', 'k']), 1);
    client.close();
  });

  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    it(`${signal} ends a node that cannot join, and SIGHUP does not`, async () => {
      const [own = 0, nobody = 0] = await freePorts(2);
      const server = processes.server(['--cluster-port', String(own), '--join', `127.0.0.1:${nobody}`]);
      await server.logged(/cannot join yet/);
      server.child.kill('SIGHUP');
      await server.logged(/SIGHUP/);
      server.child.kill(signal);
      assert.equal(await server.ended(), 0);
    });
  }

  it('SIGINT ends a server that waits for its configuration from a pipe', async () => {
    const pipe = processes.path('pipe');
    execFileSync('mkfifo', [pipe]);
    const server = processes.start('kahuna-server', [pipe]);
    const writer = await open(pipe, 'w');
    server.child.kill('SIGINT');
    assert.equal(await server.ended().finally(() => writer.close()), 'SIGINT');
  });

  it('kahuna-cluster passes SIGHUP on to its nodes, unless a terminal was closed', async () => {
    // The port for other nodes is 100 higher.
    const ports = await freePorts(200);
    const port = ports.find((free) => ports.includes(free + 100)) ?? 0;
    const directory = processes.path('cluster');
    const args = ['--ports', String(port), '--dir', directory, '--bind', '127.0.0.1', '--admin-port', '0'];
    const detached = processes.start('kahuna-cluster', args);
    try {
      await detached.logged(/nodes serve/);
      writeFileSync(`${directory}/n1.log`, '');
      detached.child.kill('SIGHUP');
      await waitFor({ what: 'the signal at the node', timeoutMs: GRACE_MS }, () =>
        readFileSync(`${directory}/n1.log`, 'utf8').includes('SIGHUP'),
      );
    } finally {
      detached.child.kill('SIGTERM');
      assert.equal(await detached.ended(), 0);
    }

    const onTerminal = processes.start('kahuna-cluster', args, { preload: 'process.stdout.isTTY = true;' });
    await onTerminal.logged(/nodes serve/).finally(() => onTerminal.child.kill('SIGHUP'));
    assert.equal(await onTerminal.ended(), 0);
    assert.match(onTerminal.log, /all stopped/);
  });
});
