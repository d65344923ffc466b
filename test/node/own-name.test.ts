import assert from 'node:assert/strict';
import { KahunaError } from '../../src/base/errors.ts';
import type { Network } from '../../src/base/platform.ts';
import { listeningOn } from '../../src/node/cluster-port.ts';
import { findOwnAddresses, OWN_NAME_WAIT_MS, type OwnName } from '../../src/node/own-name.ts';
import { tellingLogger } from '../doubles/telling-logger.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';

const ALL = '0.0.0.0 ::';
const OWN_ADDRESSES = ['0.0.0.0', '::', '127.0.0.1', '127.0.1.1', '::1', '192.0.2.1', '2001:db8::1'];

/** A machine with OWN_ADDRESSES. `failures` has the code with which listening on an address fails. */
function machine(failures: Readonly<Record<string, string>> = {}): Network & { readonly open: Set<string> } {
  const open = new Set<string>();
  return {
    open,
    listen: ({ host, port: wanted }) => {
      const code = failures[host] ?? (OWN_ADDRESSES.includes(host) ? null : 'EADDRNOTAVAIL');
      if (code !== null) return Promise.reject(Object.assign(new Error(code), { code }));
      const port = wanted || 40_000 + open.size;
      open.add(`${host} ${port}`);
      return Promise.resolve({ port, close: () => Promise.resolve(void open.delete(`${host} ${port}`)) });
    },
    connect: () => Promise.reject(new Error('not used')),
  };
}

/** Starts the search of the node `a`. `hosts` is its hosts file, and may change. */
function searching(hosts: Record<string, readonly string[]>, name: Partial<OwnName> = {}, network = machine()) {
  const time = new VirtualTime();
  const state = { time, hosts, levels: [] as string[], outcome: 'waiting' };
  const addressesOf = (host: string): Promise<readonly string[]> =>
    hosts[host] ? Promise.resolve(hosts[host]) : Promise.reject(new KahunaError('NAME', 'it does not resolve'));
  const log = tellingLogger((level) => state.levels.push(level));
  findOwnAddresses(
    { host: 'a', isAnnounced: true, otherHosts: ['b', 'c'], hasSecret: false, ...name },
    { clock: time, timers: time, network, addressesOf, log },
  ).then(
    (addresses) => (state.outcome = addresses.join(' ')),
    (error: KahunaError) => (state.outcome = `${error.code}: ${error.message}`),
  );
  return state;
}

async function found(...args: Parameters<typeof searching>): Promise<string> {
  const state = searching(...args);
  await state.time.settle();
  return state.outcome;
}

describe('the addresses on which a node accepts other nodes', () => {
  it('are awaited with one warning while the name is absent or leads to another machine', async () => {
    const state = searching({});
    for (const next of ['192.0.2.9', '192.0.2.1']) {
      await state.time.pass(OWN_NAME_WAIT_MS / 3);
      assert.deepEqual([state.outcome, state.levels], ['waiting', ['warn']]);
      state.hosts['a'] = [next];
    }
    await state.time.pass(1_000);
    assert.equal(state.outcome, '192.0.2.1');
  });

  it('are given up with the last reason', async () => {
    const state = searching({});
    await state.time.pass(OWN_NAME_WAIT_MS + 1_000);
    assert.match(state.outcome, /^LISTEN: .* on a .* after 60 s: it does not resolve$/);
  });

  it('are not awaited for a wrong IP address, or after a failure of another kind', async () => {
    assert.equal(await found({}, { host: '192.0.2.9' }), '192.0.2.9');
    assert.equal(await found({ a: ['192.0.2.1'] }, {}, machine({ '192.0.2.1': 'EACCES' })), '192.0.2.1');
  });

  it('are all addresses of the name that the machine has, once each', async () => {
    const hosts = { a: ['fe80::1', '2001:db8::1', '192.0.2.9', '127.0.1.1', '192.0.2.1', '192.0.2.1'] };
    const network = machine({ 'fe80::1': 'EINVAL' });
    assert.equal(await found(hosts, { hasSecret: true }, network), '2001:db8::1 127.0.1.1 192.0.2.1');
    assert.equal(network.open.size, 0);
  });

  it('are all of the machine if the name is a loopback address, and a member is elsewhere', async () => {
    for (const a of [['127.0.1.1'], ['::1', '127.0.0.1'], ['127.0.0.1', '192.0.2.9']])
      assert.equal(await found({ a, c: ['192.0.2.3'] }), ALL);
    assert.equal(await found({ a: ['127.0.1.1'], b: ['192.0.2.2'] }, {}, machine({ '::': 'EAFNOSUPPORT' })), '0.0.0.0');
  });

  it('are all of the machine for the placeholder of Debian, if a secret protects them', async () => {
    assert.equal(await found({ a: ['127.0.1.1'] }, { otherHosts: [], hasSecret: true }), ALL);
    const unprotected = searching({ a: ['127.0.1.1'], b: ['127.0.1.1'], c: ['127.0.1.1'] });
    await unprotected.time.settle();
    assert.deepEqual([unprotected.outcome, unprotected.levels], ['127.0.1.1', ['warn']]);
  });

  it('are chosen for a loopback name only once the name of another member resolves', async () => {
    for (const [c, outcome] of [
      ['192.0.2.3', ALL],
      ['127.0.0.3', '127.0.0.1'],
    ]) {
      const state = searching({ a: ['127.0.0.1'] });
      await state.time.pass(OWN_NAME_WAIT_MS / 2);
      assert.deepEqual([state.outcome, state.levels], ['waiting', ['warn']]);
      state.hosts['c'] = [c];
      await state.time.pass(1_000);
      assert.equal(state.outcome, outcome);
    }
  });

  it('stay on loopback, with a warning, if it remains unknown where a member is', async () => {
    const none = searching({ a: ['127.0.0.1'] });
    await none.time.pass(OWN_NAME_WAIT_MS + 1_000);
    assert.deepEqual([none.outcome, none.levels], ['127.0.0.1', ['warn', 'warn']]);
    const one = searching({ a: ['127.0.0.1'], b: ['127.0.0.2'] });
    await one.time.settle();
    assert.deepEqual([one.outcome, one.levels], ['127.0.0.1', ['warn']]);
  });

  it('stay on loopback for a cluster on one machine, for localhost, and behind a proxy', async () => {
    assert.equal(await found({ a: ['127.0.0.1'] }, { otherHosts: [] }), '127.0.0.1');
    assert.equal(await found({ a: ['127.0.0.1'], b: ['127.0.0.2'] }, { hasSecret: true }), '127.0.0.1');
    const hosts = { a: ['127.0.1.1'], localhost: ['127.0.0.1'], b: ['192.0.2.2'] };
    assert.equal(await found(hosts, { host: 'localhost', hasSecret: true }), '127.0.0.1');
    assert.equal(await found(hosts, { isAnnounced: false, hasSecret: true }), '127.0.1.1');
  });

  it('share one port, and are opened and closed together', async () => {
    const network = machine({ '::1': 'EADDRINUSE' });
    const listen = (...addresses: string[]) => listeningOn(addresses, network).listen({ host: 'a', port: 0 }, () => 0);
    const listener = await listen('2001:db8::1', '192.0.2.1');
    assert.deepEqual([...network.open], [`2001:db8::1 ${listener.port}`, `192.0.2.1 ${listener.port}`]);
    await listener.close();
    await assert.rejects(listen('192.0.2.1', '::1'), { code: 'EADDRINUSE' });
    assert.equal(network.open.size, 0);
  });
});
