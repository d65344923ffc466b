/** The life of a release, with real nodes that run the rendered commands. A client writes all the time. */
import assert from 'node:assert/strict';
import { cpSync, readFileSync, rmSync } from 'node:fs';

import { waitFor } from '../../harness/wait.ts';
import { check } from './checks.ts';
import { Engine, LIMIT_MS } from './engine.ts';
import { type Helm, only } from './manifests.ts';
import { type Pod, Release } from './release.ts';
import { call, mustHave, rowsOf, Writer } from './traffic.ts';

/** Means something to YAML, to Helm, to Kubernetes and to a shell. */
const AWKWARD = `a "b" 'c' $(POD_NAME) $$ {{ .Values }} \\ #; \`d\`: é`;
const SMALL_FILES = { 'log-segment-size': '1mb', 'data-write-buffer-size': '1mb' };
const VALUES = {
  partitions: 2,
  auth: { password: AWKWARD },
  tls: { enabled: true, issuerRef: { name: 'authority' }, authClients: true },
  backup: { enabled: true },
  settings: {
    ...SMALL_FILES,
    'balance-interval': '300ms',
    'syslog-ident': AWKWARD,
    'slowlog-log-slower-than': 20_000_000,
    'latency-tracking': false,
    'max-data-size': '1gb',
    'maxmemory-policy': 'volatile-lru',
  },
};
const CHANGED = { ...VALUES, settings: { ...VALUES.settings, maxmemory: '100mb', 'max-data-size': '2gb' } };
const REMOVED_CODE = 77;

const soon = (what: string, look: () => Promise<boolean> | boolean): Promise<unknown> =>
  waitFor({ what, timeoutMs: LIMIT_MS, everyMs: 200 }, look);
const logOf = (pod: Pod): string => readFileSync(pod.process.logFile, 'utf8');

export async function checkChart(helm: Helm, { isFull }: { readonly isFull: boolean }): Promise<void> {
  const manifests = await helm.render('db', VALUES);
  const release = new Release(await Engine.open(), manifests);
  if (!(await check('chart: first start', () => checkFirstStart(release)))) return release.uninstall();
  const writer = new Writer(() => release.endpoints);
  let restoring: Promise<unknown> = Promise.resolve();
  const backUp = async (): Promise<void> => {
    const keys = [...writer.acknowledged];
    assert.match(await release.runJob(only(manifests, 'CronJob').spec.jobTemplate.spec.template), /is intact/);
    const folder = release.engine.volume(`${release.name}-backup`);
    if (isFull) restoring = check('chart: restore', () => checkRestore(helm, folder, keys));
  };
  const steps: Readonly<Record<string, () => Promise<unknown>>> = {
    'values, TLS, metrics': () => checkAccess(release),
    'another address': () => checkNewAddress(release),
    'rolling restart': () => checkRollingRestart(release, helm),
    backup: backUp,
    'from 3 to 5': async () => {
      await grow(release, helm);
      await soon('a new node has a replica', async () => {
        const partitions = await rowsOf(release.endpoints[0], 'PARTITIONS');
        return partitions.some(({ state, replicas }) => state === 'steady' && /-[34]\b/.test(String(replicas)));
      });
    },
    'from 5 to 3': () => shrink(release, helm),
    'to 5 on old volumes': async () => {
      await grow(release, helm);
      for (const ordinal of [3, 4]) assert.match(logOf(release.pod(ordinal)), /deletes its old replicas/);
    },
    ...(isFull && { 'lost volume': () => checkLostVolume(release) }),
  };
  for (const [name, step] of Object.entries(steps)) {
    if (!(await check(`chart: ${name}`, () => step().then(() => writer.progress())))) break;
  }
  await Promise.all([writer.stop(), restoring]);
  await check('chart: no write is lost', async () => {
    await Promise.all(release.endpoints.map((endpoint) => mustHave(endpoint, writer.acknowledged)));
    return `${writer.acknowledged.length} acknowledged, ${writer.failureCount} failed`;
  });
  await release.uninstall();
}

/** A pod that waits for the others is alive, but not ready. */
async function checkFirstStart(release: Release): Promise<void> {
  const early = [release.create(0), release.create(2)];
  for (const pod of early) {
    await release.awaitProbe(pod, 'livenessProbe', 200);
    await release.awaitProbe(pod, 'readinessProbe', 503);
  }
  await Promise.all([...early, release.create(1)].map((pod) => release.ready(pod)));
}

async function checkAccess(release: Release): Promise<void> {
  const [endpoint] = release.endpoints;
  assert.ok(endpoint?.tls !== undefined);
  const expected = { 'syslog-ident': AWKWARD, 'slowlog-log-slower-than': '20000000', 'latency-tracking': 'no' };
  for (const [name, value] of Object.entries({ ...expected, zone: 'zone-2' }))
    assert.deepEqual(await call(endpoint, 'CONFIG', 'GET', name), [name, value]);
  assert.equal(endpoint.password, AWKWARD);
  const { tls, ...plain } = endpoint;
  await assert.rejects(call(plain, 'PING'));
  await assert.rejects(call({ ...endpoint, password: '' }, 'PING'));
  await assert.rejects(call({ ...endpoint, tls: { ...tls, cert: undefined, key: undefined } }, 'PING'));
  const metrics = await release.get(release.pod(0), { path: '/metrics', port: 'admin', scheme: 'HTTPS' });
  assert.match(metrics.body, /^kahuna_slots_unserved/m);
  // This command visits each node under the name that the cluster announces, and verifies its certificate.
  const { name } = release.pod(0).container.host;
  const flags = '-p 6379 --tls --cacert /tls/ca.crt --cert /tls/tls.crt --key /tls/tls.key'.split(' ');
  await release.exec(0, ['kahuna-cli', '-h', name, ...flags, 'slowlog']);
  const names = [0, 1, 2].map((ordinal) => release.pod(ordinal).container.host.name);
  await soon('Sentinel names a pod', async () => {
    const [host = ''] = (await call(endpoint, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')) as string[];
    return names.includes(host);
  });
}

/** The members with smaller numbers make the links, so they must find the new address of the last one. */
async function checkNewAddress(release: Release): Promise<void> {
  await release.delete(2, 'kill');
  await release.ready(release.create(2));
  await hasMembers(release, 3);
}

async function checkRollingRestart(release: Release, helm: Helm): Promise<void> {
  const manifests = await helm.render('db', CHANGED, '--is-upgrade');
  assert.match(await release.runHooks(manifests, 'pre-upgrade'), /^No node was removed/);
  await call(release.endpoints[0], 'CONFIG', 'SET', 'max-data-size', '3gb', 'maxmemory-policy', 'volatile-ttl');
  await release.apply(manifests);
  await hasMembers(release, 3);
  // Of the two cluster settings, only the one whose value has changed in the chart replaces that of CONFIG SET.
  const expected = { maxmemory: 100 << 20, 'max-data-size': 2 ** 31, 'maxmemory-policy': 'volatile-ttl' };
  for (const endpoint of release.endpoints) {
    for (const [name, value] of Object.entries(expected))
      assert.deepEqual(await call(endpoint, 'CONFIG', 'GET', name), [name, String(value)]);
  }
  // A node that was drained or removed would have another state, or another number.
  const ids = (await rowsOf(release.endpoints[0], 'NODES')).map(({ id }) => id);
  assert.deepEqual(ids, [1, 2, 3]);
}

async function grow(release: Release, helm: Helm): Promise<void> {
  const { pid } = release.pod(0).process;
  await release.apply(await helm.render('db', { ...CHANGED, replicas: 5 }));
  assert.equal(release.pod(0).process.pid, pid, 'scaling restarts no pod');
  await hasMembers(release, 5);
}

async function shrink(release: Release, helm: Helm): Promise<void> {
  const manifests = await helm.render('db', CHANGED, '--is-upgrade');
  assert.match(await release.runHooks(manifests, 'pre-upgrade'), /Removed db-kahuna-[34], db-kahuna-[34]\./);
  const removed = [release.pod(3), release.pod(4)];
  await soon('a restarted container stays out', () => removed.some(({ exitCodes }) => exitCodes.length >= 2));
  assert.deepEqual(new Set(removed.flatMap(({ exitCodes }) => exitCodes)), new Set([REMOVED_CODE]));
  await release.apply(manifests);
  assert.match(await release.runHooks(manifests, 'post-upgrade'), /^No node was removed/);
  await hasMembers(release, 3);
}

/** A founder must not found a second cluster. */
async function checkLostVolume(release: Release): Promise<void> {
  await release.delete(0, 'kill');
  rmSync(release.engine.volume(`data-${release.name}-0`), { recursive: true });
  await release.ready(release.create(0));
  await hasMembers(release, 5);
}

async function checkRestore(helm: Helm, backups: string, keys: readonly string[]): Promise<void> {
  const values = { settings: SMALL_FILES, restore: { run: true, target: '/backups', existingClaim: 'old-backups' } };
  const manifests = await helm.render('kahuna-copy', values);
  const release = new Release(await Engine.open(), manifests);
  cpSync(backups, release.engine.volume('old-backups'), { recursive: true });
  try {
    await release.runHooks(manifests, 'pre-install');
    await release.apply();
    await hasMembers(release, 3);
    await soon('all nodes have the data', async () =>
      (await rowsOf(release.endpoints[0], 'PARTITIONS')).every(
        ({ state, replicas }) => state === 'steady' && (replicas as string[]).length === 3,
      ),
    );
    await release.delete(0);
    await mustHave(release.endpoints[0], keys);
  } finally {
    await release.uninstall();
  }
}

/** Waits until each node sees this many members, all active and connected. */
async function hasMembers(release: Release, count: number): Promise<void> {
  assert.equal(release.endpoints.length, count);
  for (const endpoint of release.endpoints) {
    await soon(`${count} active members`, async () => {
      const nodes = await rowsOf(endpoint, 'NODES');
      assert.deepEqual(
        nodes.map(({ state, connected }) => [state, connected]),
        Array.from({ length: count }, () => ['active', 1]),
      );
      return true;
    });
  }
}
