/** TLS on real sockets, in front of a cluster in memory. compat/comparisons/tls/ has real nodes and client libraries. */
import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectPlain, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { freePorts } from '../../compat/harness/ports.ts';
import { waitFor } from '../../compat/harness/wait.ts';
import { type Logger, silentLogger } from '../../src/base/log.ts';
import { defaultValues, Settings } from '../../src/config/live.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import { clientAddressOf } from '../../src/node/client-address.ts';
import { createNodePlatform } from '../../src/node/platform/platform-node.ts';
import { PlatformTls } from '../../src/node/tls/platform-tls.ts';
import { createServer, type Server } from '../../src/server/server.ts';
import { MemoryCluster } from '../doubles/memory-cluster.ts';
import { bareOptions } from '../server/bare-options.ts';
import { encode, memoryCommands } from '../server/harness.ts';
import { type Certificate, makeCertificate } from '../support/certificates.ts';

const host = '127.0.0.1';
const DENIED = '-DENIED the client certificate is missing, expired or not trusted\r\n';
const PONG = '+PONG\r\n';

/** Sends the text and closes its half. Resolves with all that came back. */
function exchange(socket: Socket, text: string): Promise<string> {
  let received = '';
  socket.on('data', (chunk) => (received += chunk.toString())).on('error', () => socket.destroy());
  socket.end(`${text}\r\n`);
  return new Promise((resolve) => socket.on('close', () => resolve(received)));
}

describe('TLS', () => {
  let folder: string, port: number, otherPort: number, logged: string;
  let ca: Certificate, otherCa: Certificate, own: Certificate, app: Certificate, stranger: Certificate;
  const endings: (() => unknown)[] = [];
  const record = (event: string, fields?: object) => (logged += `${event} ${JSON.stringify(fields)}\n`);
  const log: Logger = { ...silentLogger, debug: record, info: record, warn: record };
  const untilLogged = (what: string) => waitFor({ what, timeoutMs: 60_000 }, () => logged.includes(what));

  beforeEach(async () => {
    logged = '';
    folder = mkdtempSync(join(tmpdir(), 'kahuna-tls-'));
    [port = 0, otherPort = 0] = await freePorts(2);
    ca = makeCertificate(folder, { name: 'authority' });
    otherCa = makeCertificate(folder, { name: 'other authority' });
    own = makeCertificate(folder, { name: 'node', by: ca });
    app = makeCertificate(folder, { name: 'app', by: ca });
    stranger = makeCertificate(folder, { name: 'app', by: otherCa });
  });

  afterEach(async () => {
    for (const end of endings.splice(0).reverse()) await end();
    rmSync(folder, { recursive: true });
  });

  const valuesWith = (changed: Partial<SettingValues>): SettingValues => ({
    ...defaultValues(),
    bind: [host],
    port: 0,
    'tls-port': port,
    'tls-cert-file': own.certFile,
    'tls-key-file': own.keyFile,
    'tls-ca-cert-file': ca.certFile,
    ...changed,
  });

  function loaded(changed: Partial<SettingValues>): PlatformTls {
    const tls = new PlatformTls(log);
    tls.load(valuesWith(changed));
    endings.push(() => tls.load(defaultValues()));
    return tls;
  }

  async function start(changed: Partial<SettingValues> = {}): Promise<Server> {
    const platform = createNodePlatform(log);
    const cluster = new MemoryCluster(platform.timers);
    cluster.isReady = true;
    const server = createServer({
      ...bareOptions(),
      platform,
      tls: loaded(changed),
      settings: new Settings(valuesWith(changed)),
      cluster,
      dataCommands: memoryCommands,
      log,
    });
    await server.start();
    endings.push(() => server.close());
    return server;
  }

  const open = (options: ConnectionOptions = app): TLSSocket => connect({ host, port, ca: ca.cert, ...options });
  const ask = (text: string, options: ConnectionOptions = app) => exchange(open(options), text);

  async function servedName(): Promise<unknown> {
    const socket = open();
    await once(socket, 'secureConnect');
    const name = socket.getPeerCertificate().subject.CN;
    await exchange(socket, 'PING');
    return name;
  }

  it('with port 0, has no plain port, and opens none by accident', async () => {
    assert.equal((await start()).port, port);
    assert.equal(logged.match(/clients are accepted/g)?.length, 1);
    assert.doesNotMatch(await exchange(connectPlain({ host, port }), 'PING'), /PONG/);
    assert.match(await ask('CONFIG SET tls-port 0'), /only port/);
    assert.match(await ask('CONFIG SET tls-cluster yes'), /only with a restart/);
  });

  it('carries long requests and replies, also after the client has closed its half', async () => {
    await start();
    const value = 'v'.repeat(2_000_000);
    const replies = await ask(encode(['SET', 'k', value]) + 'GET k\r\n'.repeat(8));
    assert.ok(replies === `+OK\r\n${`$${value.length}\r\n${value}\r\n`.repeat(8)}`);
  });

  for (const [demand, without, wrong] of [
    ['yes', DENIED, DENIED],
    ['optional', PONG, DENIED],
    ['no', PONG, PONG],
  ] as const) {
    it(`follows tls-auth-clients ${demand}`, async () => {
      await start({ 'tls-auth-clients': demand });
      const expired = makeCertificate(folder, { name: 'app', by: ca, days: -1 });
      const forged = makeCertificate(folder, { name: 'app', by: { ...otherCa, name: ca.name } });
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        assert.equal(await ask('PING', { maxVersion }), without);
        for (const one of [stranger, expired]) assert.equal(await ask('PING', { ...one, maxVersion }), wrong);
        // After a wrong signature OpenSSL may end the connection before the reason is sent.
        assert.equal((await ask('PING', { ...forged, maxVersion })) || DENIED, wrong);
        assert.equal(await ask('PING', { ...app, maxVersion }), PONG);
      }
    });
  }

  it('logs a client in as the user of its certificate, if that is wanted and the user is on', async () => {
    await start({ requirepass: 'pw' });
    await ask('AUTH pw\r\nACL SETUSER app on +acl|whoami');
    assert.match(await ask('ACL WHOAMI'), /^-NOAUTH/);
    await ask('AUTH pw\r\nCONFIG SET tls-auth-clients-user CN');
    assert.match(await ask('ACL WHOAMI\r\nGET k'), /^\$3\r\napp\r\n-NOPERM/);
    assert.match(await ask('ACL WHOAMI', own), /^-NOAUTH/);
    assert.match(await ask('AUTH pw\r\nACL SETUSER app off\r\nACL LOG'), /certificate/);
    assert.match(await ask('ACL WHOAMI'), /^-NOAUTH/);
  });

  it('reloads by CONFIG SET, all or nothing, and keeps open connections', async () => {
    await start();
    const early = open();
    await once(early, 'secureConnect');
    const next = makeCertificate(folder, { name: 'next', by: ca });
    assert.match(await ask(`CONFIG SET timeout 7 tls-cert-file ${next.certFile}`), /Unable to update TLS/);
    assert.match(await ask('CONFIG GET timeout'), /\n0\r\n$/);
    assert.equal(await servedName(), 'node');
    writeFileSync(own.certFile, next.cert);
    writeFileSync(own.keyFile, next.key);
    await ask(`CONFIG SET tls-cert-file ${own.certFile}`);
    assert.equal(await servedName(), 'next');
    assert.equal(await exchange(early, 'PING'), PONG);
  });

  it('reloads changed files by itself, once key and certificate fit', async () => {
    await start({ 'tls-reload-interval': 50 });
    writeFileSync(own.certFile, app.cert);
    await untilLogged('the earlier ones stay in force');
    assert.equal(await servedName(), 'node');
    writeFileSync(own.keyFile, app.key);
    await untilLogged('CN=app');
    assert.equal(await servedName(), 'app');
  });

  it('resumes no session whose authority has lost its trust', async () => {
    await start();
    const first = open();
    const [[session]] = await Promise.all([once(first, 'session'), exchange(first, 'PING')]);
    assert.equal(await ask('PING', { session }), PONG);
    await ask(`CONFIG SET tls-ca-cert-file ${otherCa.certFile}`);
    assert.equal(await ask('PING', { session }), DENIED);
    assert.equal(await ask('PING', stranger), PONG);
  });

  it('is turned on while the node runs, with chosen versions and ciphers', async () => {
    const server = await start({ port: otherPort, 'tls-port': 0 });
    const plain = (text: string) => exchange(connectPlain({ host, port: otherPort }), text);
    assert.match(await plain(`CONFIG SET port 0 tls-port ${port} tls-key-file ""`), /Unable to update TLS/);
    await plain(`CONFIG SET tls-port ${port} tls-protocols TLSv1.3 tls-ciphersuites TLS_AES_256_GCM_SHA384`);
    assert.equal(await ask('PING', { ...app, maxVersion: 'TLSv1.2' }), '');
    assert.equal(await ask('PING', { ...app, ciphers: 'TLS_AES_128_GCM_SHA256' }), '');
    assert.equal(await ask('CONFIG SET port 0'), '+OK\r\n');
    assert.equal(server.port, port);
  });

  it('serves a client however many connections stay silent', async () => {
    await start({ maxclients: 2 });
    const silent = Array.from({ length: 20 }, () => connectPlain({ host, port }).resume());
    await Promise.all(silent.map((socket) => once(socket, 'connect')));
    await untilLogged('too many handshakes');
    assert.equal(await ask('PING'), PONG);
  });

  it('serves the admin port, with its own demand for certificates', async () => {
    await start({ 'admin-port': otherPort, 'admin-tls': true });
    const request = 'GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\n';
    assert.match(await ask(request, { port: otherPort }), /^HTTP\/1.1 200/);
    assert.doesNotMatch(await exchange(connectPlain({ host, port: otherPort }), request), /HTTP/);
  });

  it('connects nodes only if each trusts the other, whatever holds for clients', async () => {
    const nodes = (changed: Partial<SettingValues>) => loaded({ 'tls-cluster': true, ...changed }).network('nodes');
    const names: unknown[] = [];
    const accepting = nodes({
      'tls-auth-clients': 'no',
      'tls-ca-cert-file': otherCa.certFile,
      'tls-cluster-ca-cert-file': ca.certFile,
    });
    const listener = await accepting.listen({ host, port }, (connection) => {
      names.push(connection.tls?.commonName);
      connection.destroy();
    });
    endings.push(() => listener.close());
    for (const client of [{}, stranger]) await ask('', client);
    const target = { host, port, timeoutMs: 60_000 };
    await assert.rejects(nodes({ 'tls-ca-cert-file': otherCa.certFile }).connect(target), /certificate/);
    assert.ok(names.every((name) => name === 'node'));
    const connection = await nodes({
      'tls-client-cert-file': app.certFile,
      'tls-client-key-file': app.keyFile,
    }).connect(target);
    await waitFor({ what: 'the second certificate', timeoutMs: 60_000 }, () => names.includes('app'));
    connection.destroy();
  });

  it('names the setting that is wrong', () => {
    const wrong = [
      ['tls-cert-file', ''],
      ['tls-cert-file', folder],
      ['tls-key-file', app.keyFile],
      ['tls-ca-cert-file', ''],
      ['tls-ca-cert-file', own.keyFile],
      ['tls-ca-cert-dir', folder],
      ['tls-protocols', 'TLSv1.1'],
      ['tls-ciphers', 'none'],
      ['tls-ciphersuites', 'TLS_NONE'],
    ] as const;
    for (const [name, value] of wrong)
      assert.throws(() => loaded({ [name]: value }), { code: 'TLS', message: new RegExp(`^${name}: `) });
    own = makeCertificate(folder, { name: 'old', by: ca, days: -1 });
    assert.throws(() => loaded({}), /expired/);
  });

  it('reads a key with a passphrase, and a directory of authorities', async () => {
    writeFileSync(
      own.keyFile,
      createPrivateKey(own.key).export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'sesame' }),
    );
    writeFileSync(join(folder, '0123abcd.0'), otherCa.cert);
    assert.throws(() => loaded({}), /tls-key-file: /);
    await start({ 'tls-key-file-pass': 'sesame', 'tls-ca-cert-dir': folder });
    assert.match(await ask('CONFIG GET tls-key-file-pass', stranger), /\*{8}/);
  });

  it('announces a port for each kind of client', () => {
    const ports = (changed: Partial<SettingValues>): unknown[] => {
      const address = clientAddressOf(valuesWith(changed), 1);
      return [address.port, address.tlsPort];
    };
    assert.deepEqual(ports({}), [0, port]);
    assert.deepEqual(ports({ port: 1, 'cluster-clients': 2 }), [1, 2]);
    assert.deepEqual(ports({ 'cluster-announce-tls-port': 3 }), [0, 3]);
    assert.deepEqual(ports({ 'tls-port': 0, 'cluster-announce-tls-port': 3 }), [1, 0]);
  });
});
