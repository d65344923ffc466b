/** Cluster settings, and what the files of single nodes do to them and to the users. */
import assert from 'node:assert/strict';
import type { Disk } from '../../src/base/platform.ts';
import { Settings } from '../../src/config/live.ts';
import { readStartRequest } from '../../src/config/parse.ts';
import type { SettingValues } from '../../src/config/settings.ts';
import { OK } from '../../src/resp/reply.ts';
import { Scene, THREE } from './scene.ts';
import { joined } from './small-cluster.ts';
import { all, getter, method } from '../simulation/planted/patch.ts';
import { SharedSettings } from '../../src/cluster/metadata/shared-settings.ts';

type Values = Partial<SettingValues>;

const BOUND = 'max-data-size';
const CACHE: Values = { [BOUND]: 30_000, 'maxmemory-policy': 'allkeys-lru' };
const ACL_FILE = '/data/users.acl';

let scene: Scene;

/** Starts the nodes, which are stopped first if they run. */
async function start(valuesByNode: Record<string, Values>): Promise<void> {
  const { cluster, nodes } = scene;
  const entries = Object.entries(valuesByNode);
  for (const [name] of entries) if (nodes.has(name)) await scene.stop(name);
  for (const [name, values] of entries) nodes.set(name, await cluster.start(name, {}, values));
  await cluster.ready(...nodes.values());
  await cluster.time.pass(1_000);
}

const everywhere = (values: Values): Record<string, Values> => ({ n1: values, n2: values, n3: values });
const valuesOf = (name: keyof SettingValues): unknown[] =>
  [...scene.nodes.values()].map(({ server }) => server.context.settings.values[name]);
const ask = async (node: string, words: string) => scene.ask(words, await scene.cluster.client(node));

async function fill(count: number): Promise<void> {
  const client = await scene.cluster.client('n1');
  for (let i = 0; i < count; i++) assert.deepEqual(await client.call('SET', `key${i}`, 'x'.repeat(1_000)), OK);
}

/** Leaves stopped nodes with keys, but without shared settings, as releases up to 0.3.0 do. */
async function fillWithoutSettings(): Promise<void> {
  // With slow disks, the nodes need a while to agree.
  scene = new Scene({ members: THREE, latencyMs: 1, syncMs: 40 });
  const restore = all(
    method(SharedSettings.prototype, 'look', () => () => undefined),
    getter(SharedSettings.prototype, 'isCurrent', () => () => true),
  );
  await start(everywhere({}))
    .then(() => fill(60))
    .then(() => scene.close())
    .finally(restore);
}

describe('a cluster setting', () => {
  beforeEach(() => {
    scene = new Scene({ members: THREE, latencyMs: 2 });
  });
  afterEach(() => scene.close());

  it('is on all nodes when CONFIG SET answers, unlike a setting of one node', async () => {
    await start(everywhere({}));
    assert.deepEqual(await ask('n2', 'CONFIG SET max-data-size 5000 notify-keyspace-events AEn maxclients 7'), OK);
    assert.deepEqual(valuesOf(BOUND), [5_000, 5_000, 5_000]);
    assert.deepEqual(new Set(valuesOf('notify-keyspace-events')), new Set(['g$lshzxetdnE']));
    assert.deepEqual(valuesOf('maxclients'), [10_000, 7, 10_000]);
    const origin = /^name,max-data-size,value,5000,scope,cluster,source,command,node,n2,time,\d+$/;
    assert.match(String(await ask('n3', 'KAHUNA.CLUSTER SETTINGS max-data-size')), origin);
  });

  it('renames the master for the Sentinel clients of all nodes at once', async () => {
    await start(everywhere({}));
    const addressesOf = async (master: string): Promise<unknown[]> => {
      const replies = [];
      for (const name of THREE) replies.push(await ask(name, `SENTINEL GET-MASTER-ADDR-BY-NAME ${master}`));
      return replies;
    };
    const [known, unknown] = [await addressesOf('mymaster'), await addressesOf('orders')];
    for (const address of known) assert.match(String(address), /^\S+,\d+$/);
    assert.notDeepEqual(unknown, known);
    assert.deepEqual(await ask('n2', 'CONFIG SET sentinel-master-name orders'), OK);
    assert.deepEqual([await addressesOf('orders'), await addressesOf('mymaster')], [known, unknown]);
    for (const name of THREE) assert.match(String(await ask(name, 'SENTINEL MASTERS')), /^name,orders,/);
  });

  it('is not undone by unchanged files, so a raised bound loses no key in restarts', async () => {
    await start(everywhere(CACHE));
    await scene.stop('n3');
    assert.deepEqual(await ask('n1', 'CONFIG SET max-data-size 1mb'), OK);
    await fill(60);
    await start({ n3: CACHE });
    for (const name of THREE) await start({ [name]: CACHE });
    await start(everywhere(CACHE));
    await scene.stop('n2');
    scene.cluster.wipe('n2');
    await start({ n2: CACHE });
    assert.deepEqual(valuesOf(BOUND), [2 ** 20, 2 ** 20, 2 ** 20]);
    assert.equal(await ask('n2', 'DBSIZE'), 60);
  });

  it('keeps history through a restart whose flags would not, even without the record of the settings', async () => {
    await start(everywhere({}));
    await ask('n1', 'CONFIG SET version-retention 1h');
    await ask('n1', 'SET key old');
    const then = await ask('n1', 'KAHUNA.TIME');
    await ask('n1', 'SET key new');
    await start(everywhere({}));
    for (const name of THREE) await scene.stop(name);
    for (const name of THREE) await scene.cluster.machine(name).disk.remove('/data/settings-record');
    await start(everywhere({}));
    const client = await scene.cluster.client('n2');
    assert.deepEqual(await scene.ask(`KAHUNA.ASOF ${then}`, client), OK);
    assert.equal(await scene.ask('GET key', client), 'old');
  });

  it('follows an edit of one node once, and its removal only if no command has set it since', async () => {
    await start(everywhere({ [BOUND]: 1_000 }));
    await start({ n1: { [BOUND]: 2_000 } });
    await start({ n2: { [BOUND]: 1_000 } });
    assert.deepEqual(valuesOf(BOUND), [2_000, 2_000, 2_000]);
    await ask('n1', 'CONFIG SET max-data-size 1000');
    for (const name of THREE) await start({ [name]: {} });
    assert.deepEqual(valuesOf(BOUND), [1_000, 1_000, 1_000]);
  });

  it('keeps its value until the last member has lost its line, even if that one is down', async () => {
    await start(everywhere({ 'version-retention': 60_000, 'lock-keys': 'lock:*' }));
    await scene.stop('n3');
    for (const name of ['n1', 'n2']) await start({ [name]: {} });
    assert.deepEqual(
      [...valuesOf('version-retention'), ...valuesOf('lock-keys')],
      [60_000, 60_000, 'lock:*', 'lock:*'],
    );
    assert.ok(scene.cluster.events.some((line) => line.startsWith('n1 warn this node no longer has a setting')));
    await start({ n3: { 'lock-keys': 'lock:*' } });
    assert.deepEqual([valuesOf('version-retention'), valuesOf('lock-keys')[0]], [[0, 0, 0], 'lock:*']);
  });

  it('applies to a whole new cluster if one node has it', async () => {
    await start({ n1: {}, n2: CACHE, n3: {} });
    assert.deepEqual(valuesOf(BOUND), [30_000, 30_000, 30_000]);
  });

  for (const [others, values, bound] of [
    ['a higher one', { ...CACHE, [BOUND]: 2 ** 20 }, 2 ** 20],
    ['none', {}, 0],
  ] as const) {
    it(`loses no key in an upgrade from 0.2.0 if the first node has a low bound, and the others have ${others}`, async () => {
      await fillWithoutSettings();
      await start({ n1: CACHE, n2: values, n3: values });
      assert.deepEqual(valuesOf(BOUND), [bound, bound, bound]);
      assert.equal(await ask('n2', 'DBSIZE'), 60);
    });
  }

  it('loses no key to the low bound of one node while the offer of a third is missing', async () => {
    await fillWithoutSettings();
    await start({ n1: CACHE, n2: {} });
    await scene.cluster.time.pass(20_000);
    assert.equal(await ask('n2', 'DBSIZE'), 60);
  });

  it('lets nodes that have restarted give up their history', async () => {
    const keepHistory = (): boolean[] =>
      [...scene.nodes.values()].map(({ components }) => components.engine.durable.data.keepsHistory);
    for (let i = 0; i < 2; i++) await start(everywhere({ 'version-retention': 3_600_000 }));
    assert.deepEqual(keepHistory(), [true, true, true]);
    assert.deepEqual(await ask('n1', 'CONFIG SET version-retention 0'), OK);
    await scene.cluster.time.until(() => !keepHistory().includes(true));
  });

  it('changes nothing without a majority, and neither do the other settings of that request', async () => {
    await start(everywhere({}));
    await scene.stop('n2');
    await scene.stop('n3');
    await scene.cluster.time.pass(5_000);
    assert.match(String(await ask('n1', 'CONFIG SET merge-size 5 maxclients 7')), /^(CLUSTERDOWN|TRYAGAIN) /);
    assert.deepEqual([...valuesOf('merge-size'), ...valuesOf('maxclients')], [0, 10_000]);
  });

  it('is not set back by the files after CONFIG REWRITE, whether that could write it or not', async () => {
    const { cluster, nodes } = scene;
    const files = { '/data/main.conf': 'include /data/other.conf\n', '/data/other.conf': 'max-data-size 3000\n' };
    const { disk } = cluster.machine('n1');
    await disk.makeDirectory('/data');
    await disk.writeFileAtomically('/data/main.conf', Buffer.from(files['/data/main.conf']));
    const read = (): Settings => {
      const request = readStartRequest({
        arguments: ['/data/main.conf'],
        environment: {},
        readFile: (path) => Buffer.from(files[path]),
      });
      return request.kind === 'start' ? new Settings(request.values, request.given) : assert.fail();
    };
    const fromFiles = (): Values => ({ [BOUND]: read().values[BOUND], 'merge-size': read().values['merge-size'] });
    const machineDisk = joined(cluster.machine('n1'));
    const writeFileAtomically: Disk['writeFileAtomically'] = (path, content) => {
      files[path] = Buffer.from(content).toString();
      return machineDisk.writeFileAtomically(path, content);
    };
    const options = { configPath: '/data/main.conf', rereadSettings: read };
    const values = { ...fromFiles(), 'log-segment-size': 2 ** 20 };
    nodes.set('n1', await cluster.start('n1', { disk: { ...machineDisk, writeFileAtomically } }, values, options));
    await start({ n2: {}, n3: {} });
    for (const words of ['CONFIG SET max-data-size 0 merge-size 1', 'CONFIG REWRITE', 'CONFIG SET merge-size 2'])
      assert.deepEqual(await ask('n1', words), OK, words);
    assert.deepEqual(fromFiles(), { [BOUND]: 3_000, 'merge-size': 1 });
    await start({ n1: fromFiles() });
    assert.deepEqual([...valuesOf(BOUND), ...valuesOf('merge-size')], [0, 0, 0, 2, 2, 2]);
  });

  it('is not set back by an edit that the disk has refused to record at first', async () => {
    const { cluster, nodes } = scene;
    await start(everywhere({ [BOUND]: 1_000 }));
    await scene.stop('n1');
    const machineDisk = joined(cluster.machine('n1'));
    let isFull = true;
    const writeFileAtomically: Disk['writeFileAtomically'] = (path, content) =>
      isFull && path.endsWith('/settings-record')
        ? Promise.reject(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }))
        : machineDisk.writeFileAtomically(path, content);
    nodes.set('n1', await cluster.start('n1', { disk: { ...machineDisk, writeFileAtomically } }, { [BOUND]: 2_000 }));
    await start({});
    assert.deepEqual(valuesOf(BOUND), [2_000, 2_000, 2_000]);
    isFull = false;
    await cluster.time.pass(10_000);
    // The write at the stop must not be the one that counts, because a crash has none.
    isFull = true;
    await scene.stop('n1');
    await start({});
    assert.deepEqual(await ask('n2', 'CONFIG SET max-data-size 3000'), OK);
    await start({ n1: { [BOUND]: 2_000 } });
    assert.deepEqual(valuesOf(BOUND), [3_000, 3_000, 3_000]);
  });

  it('can be changed while min-replicas-to-write refuses all writes', async () => {
    await start(everywhere({ 'min-replicas-to-write': 5 }));
    assert.deepEqual(await ask('n1', 'CONFIG SET min-replicas-to-write 0'), OK);
    assert.deepEqual(await ask('n2', 'SET key value'), OK);
  });
});

describe('the users of a cluster', () => {
  const withFile: Values = { aclfile: ACL_FILE };
  const namesAt = (node: string): string =>
    String(
      scene.nodes
        .get(node)
        .server.context.users.all()
        .map(({ name }) => name),
    );

  async function writeFile(node: string, content: string): Promise<void> {
    const { disk } = scene.cluster.machine(node);
    await disk.makeDirectory('/data');
    await disk.writeFileAtomically(ACL_FILE, Buffer.from(content));
  }

  beforeEach(() => {
    scene = new Scene({ members: THREE, latencyMs: 2 });
  });
  afterEach(() => scene.close());

  it('follow the lines of aclfile that were edited, and no others', async () => {
    for (const name of THREE) await writeFile(name, 'user gone on nopass\nuser kept on >a\nuser revoked on\n');
    await start(everywhere(withFile));
    for (const words of ['ACL SETUSER kept resetpass >b', 'ACL SETUSER made', 'ACL DELUSER revoked'])
      await ask('n1', words);
    await writeFile('n2', 'user kept on >a\nuser revoked on\nuser added\n');
    await scene.stop('n2');
    scene.nodes.set('n2', await scene.cluster.start('n2', {}, withFile));
    assert.doesNotMatch(namesAt('n2'), /gone/, 'the edit is in force before the cluster has it');
    await start({});
    await start({ n3: withFile });
    for (const name of THREE) assert.equal(namesAt(name), 'added,default,kept,made');
    assert.deepEqual(await ask('n2', 'AUTH kept b'), OK);
  });

  it('are not set back by a file that ACL LOAD has applied through another node', async () => {
    for (const name of THREE) await writeFile(name, 'user default on >a ~* +@all\n');
    await start(everywhere(withFile));
    for (const name of THREE) await writeFile(name, 'user default on >a ~* +@all\nuser alice on\n');
    const client = await scene.cluster.client('n1');
    for (const words of ['AUTH a', 'ACL LOAD', 'ACL DELUSER alice']) await scene.ask(words, client);
    await writeFile('n3', 'user alice on\n');
    await start({ n2: withFile, n3: withFile });
    assert.equal(namesAt('n1'), 'default');
    assert.match(String(await ask('n3', 'GET key')), /^NOAUTH /, 'a missing line does not open the cluster');
  });

  it('are not set back by the file that ACL SAVE has written', async () => {
    for (const name of THREE) await writeFile(name, '');
    await start(everywhere(withFile));
    for (const words of ['ACL SETUSER saved on', 'ACL SAVE', 'ACL DELUSER saved']) await ask('n1', words);
    await start({ n1: withFile });
    assert.equal(namesAt('n2'), 'default');
  });

  it('get the password of CONFIG SET on all nodes, until requirepass is edited', async () => {
    await start(everywhere({}));
    assert.deepEqual(await ask('n1', 'CONFIG SET requirepass first'), OK);
    await start({ n1: {} });
    for (const name of THREE) assert.match(String(await ask(name, 'GET key')), /^NOAUTH /);
    await start({ n2: { requirepass: 'second' } });
    await start({ n2: {} });
    assert.deepEqual(await ask('n3', 'AUTH second'), OK);
    assert.match(String(await ask('n2', 'AUTH first')), /^WRONGPASS /);
  });
});
