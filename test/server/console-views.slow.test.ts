/** The console's health summary, history, map and view of a key, over HTTP against whole nodes. */
import assert from 'node:assert/strict';
import { shownSize } from '../../src/server/console/cells.ts';
import { History } from '../../src/server/console/history.ts';
import type { ConsoleView, Table } from '../../src/server/console/view.ts';
import { VirtualTime } from '../doubles/virtual-time.ts';
import { type WatchedCluster, watchedCluster } from './watched-cluster.ts';

const LOGIN = { Authorization: `Kahuna ${btoa('ada')}:${btoa('secret')}` };
const THREE = ['n1', 'n2', 'n3'];

describe('the views of the console', () => {
  let cluster: WatchedCluster;
  const run = (line: string) => cluster.must(...line.split(' '));

  async function start(...options: Parameters<typeof watchedCluster>): Promise<void> {
    cluster = await watchedCluster(...options);
    await run('ACL SETUSER ada on >secret ~* +@all');
  }

  async function view(link: string): Promise<ConsoleView> {
    const { status, body } = await cluster.get(`/api/${link}`, LOGIN);
    assert.equal(status, 200, body);
    return JSON.parse(body);
  }

  const table = async (link: string, title: string): Promise<Table> =>
    (await view(link)).tables.find((one) => one.title.startsWith(title));
  const keyLink = (name: string): string => `key?key=${Buffer.from(name, 'latin1').toString('base64url')}`;

  /** Follows the links to the end. */
  async function pagesOf(first: string, title: string, label = 'Next'): Promise<Table[]> {
    const pages: Table[] = [];
    for (let link = first; link !== undefined; link = pages.at(-1).pages.find((one) => one.label === label)?.link)
      pages.push(await table(link, title));
    return pages;
  }

  async function findings(...levels: string[]): Promise<string[]> {
    const { health } = await view('health');
    return health.findings.filter(({ level }) => levels.includes(level)).map(({ check, text }) => `${check}: ${text}`);
  }

  afterEach(() => assert.deepEqual(cluster.world.failures, []));

  it('says what is wrong and what to do, and shows no rate without a leader', async () => {
    await start(THREE);
    const rates = async () => (await table('overview', 'Partitions')).rows.map((row) => row.at(-1));
    await cluster.world.time.pass(5_000);
    assert.deepEqual(await findings('fault'), []);
    assert.deepEqual(await rates(), ['0', '0']);
    assert.deepEqual(
      (await view('health')).health.others.map(({ name }) => name),
      ['n2', 'n3'],
    );
    await cluster.stop('n3');
    const lost = async () => (await view('overview')).map.nodes[2].health;
    const { level, headline } = (await view('health')).health;
    assert.deepEqual([level, headline], ['warning', 'Node n3 is down, but every partition has a leader']);
    assert.deepEqual(await findings('fault'), []);
    assert.equal((await findings('warning'))[0], 'nodes: n3 is not connected');
    assert.match(
      (await findings('ok')).join(),
      /^majority: ,(network: round trips from n\d: [\d.]+ ms to n[12],){2}splits: $/,
    );
    assert.ok((await findings('skipped')).includes('clocks: n3 was not examined'));
    assert.deepEqual(await lost(), { text: 'not connected', tone: 'warning' });
    const unheard = async () =>
      Number(/^last heard (\d+) s ago$/.exec((await view('overview')).map.nodes[2].detail)[1]);
    const before = await unheard();
    await cluster.world.time.pass(20_000);
    assert.equal(await unheard(), before + 20);
    await cluster.stop('n2');
    assert.deepEqual(await lost(), { text: 'not connected', tone: 'bad' });
    const { health } = await view('health');
    assert.match(`${health.level} ${health.headline}`, /^fault The majority is lost/);
    assert.match(health.findings.find(({ check }) => check === 'majority').advice, /kahuna-cli recover/);
    assert.deepEqual(await rates(), ['–', '–']);
    assert.doesNotMatch(JSON.stringify(await run('KAHUNA.CLUSTER PARTITIONS')), /requests-per-second\W+\d/);
    assert.equal((await view('overview?after=0')).history.samples.at(-1).leaderless, 2);
  });

  it('reports an outage while a majority is connected but silent', async () => {
    await start(THREE);
    cluster.server.cluster.reports.ask = async () => null;
    const { level, headline } = (await view('health')).health;
    assert.match(`${level} ${headline}`, /^fault The majority is lost/);
    const { totals, tables, map } = await view('overview');
    assert.equal(totals[0].text, '1 of 3');
    const healths = map.nodes.map(({ health }) => health);
    assert.deepEqual(healths.at(-1), { text: 'not answering', tone: 'bad' });
    assert.deepEqual(tables[1].rows.at(-1)[1], healths.at(-1));
    assert.equal(map.nodes.at(-1).replicas[0].role, 'unreachable');
  });

  it('counts each key of each database once, and shows no total of which a part is unknown', async () => {
    await start(THREE);
    const totals = async () => (await view('overview')).totals.slice(0, 3).map(({ text }) => text);
    await cluster.must('MSET', ...Array.from({ length: 1_000 }, (_, i) => [`k${i}`, 'v']).flat());
    await run('SELECT 15');
    await run('HSET hash a 1 b 2');
    await run('KAHUNA.LOCK ACQUIRE printer w PX 600000');
    await cluster.world.time.pass(2_000);
    assert.deepEqual(await totals(), ['3 of 3', '2 of 2', '1,001']);
    assert.equal((await view('overview')).totals.find(({ label }) => label === 'Locks granted').text, '1');
    await run('FLUSHDB');
    await cluster.stop('n3');
    assert.deepEqual(await totals(), ['2 of 3', '2 of 2', '1,000']);
    await cluster.stop('n2');
    assert.deepEqual(await totals(), ['1 of 3', '0 of 2', '–']);
  });

  it('examines the other nodes, and reveals settings only to those who may read them', async () => {
    await start(THREE);
    await (await cluster.world.client('n3')).call('CONFIG', 'SET', 'scrub-rate', '0');
    assert.ok((await findings('warning')).includes('settings: replicas are not compared by n1, n2, n3'));
    await run('ACL SETUSER ada -config|get');
    assert.doesNotMatch(JSON.stringify(await view('health')), /scrub-rate/);
    await run('ACL SETUSER ada -info');
    assert.ok((await findings('skipped')).includes('nodes: this user may not examine nodes'));
    assert.equal((await view('overview?after=0')).history, undefined);
    assert.match((await view('health')).health.headline, /not every node was examined/);
    assert.equal((await view('overview')).totals.find(({ label }) => label === 'Keys').text, '–');
    assert.deepEqual(await run('ACL LOG'), []);
  });

  it('names the keys that postpone a split, as text, and only to those who may list and read all keys', async () => {
    await start(['n1'], { 'balance-interval': 500, 'split-size': 5_000 });
    await cluster.must('MSET', ...Array.from({ length: 200 }, (_, i) => [`pay\x1b:${i}`, 'v'.repeat(100)]).flat());
    await cluster.world.time.pass(4_000);
    const ada = await cluster.world.client('n1');
    await ada.call('AUTH', 'ada', 'secret');
    const plan = async () => JSON.stringify(await ada.call('KAHUNA.CLUSTER', 'BALANCE', 'PLAN'));
    assert.match((await findings('warning')).join(), /splits: partition 1 .* exceeds split-size.*: pay\\x1b:\*/);
    assert.match(await plan(), /postponed-splits.*pay/);
    for (const rules of ['-scan', '+scan resetkeys ~other:*']) {
      await run(`ACL SETUSER ada ${rules}`);
      const seen = `${await findings('warning')} ${await plan()}`;
      assert.match(seen, /hidden from this user.*postponed-splits/);
      assert.doesNotMatch(seen, /pay/);
    }
  });

  it('keeps one hour of history, with gaps where nothing was measured', async () => {
    await start();
    // It has a time of its own, so that the node need not run for an hour.
    const time = new VirtualTime();
    let stalledMs = 0;
    const clock = { monotonicMs: () => time.monotonicMs() + stalledMs, wallMs: () => time.wallMs() };
    const history = new History({ ...cluster.server, platform: { ...cluster.server.platform, clock, timers: time } });
    history.start();
    await time.pass(3_700_000);
    const { samples, run: id } = history.page({ run: '', afterMs: Infinity });
    assert.equal(samples.length, 1_800);
    await run('SET k v');
    await time.pass(2_000);
    await run('CONFIG RESETSTAT');
    await time.pass(4_000);
    stalledMs = 60_000;
    await time.pass(2_000);
    const added = history.page({ run: id, afterMs: samples.at(-1).atMs }).samples;
    assert.deepEqual(
      added.map(({ commands, p99Usec }) => `${commands} ${p99Usec !== null}`),
      ['0.5 true', 'null false', '0 false', 'null false'],
    );
  });

  it('has the sizes of partitions at once, also without the balancer', async () => {
    await start(THREE, { 'balance-interval': 0 });
    await cluster.must('MSET', ...Array.from({ length: 200 }, (_, i) => [`k${i}`, 'v'.repeat(100)]).flat());
    await cluster.world.time.pass(2_500);
    const sizes = [...(await cluster.metrics()).matchAll(/^kahuna_partition_bytes\S* (\d+)/gm)].map(([, n]) =>
      Number(n),
    );
    assert.ok(sizes.length === 2 && sizes.every((bytes) => bytes > 9_000), String(sizes));
    assert.deepEqual(
      (await table('overview', 'Partitions')).rows.map((row) => row.at(-2)),
      sizes.map(shownSize),
    );
  });

  it('maps replicas to nodes, with the leader and a running move', async () => {
    await start(THREE, { 'replication-factor': 2, 'snapshot-rate': 1_024, partitions: 1 });
    await run(`SET k ${'v'.repeat(500_000)}`);
    await run('KAHUNA.CLUSTER MOVE 1 FROM n2 TO n3');
    await cluster.world.time.pass(2_000);
    const { map } = await view('overview');
    assert.deepEqual(
      map.nodes.map(({ replicas }) => replicas[0].role),
      ['leader', 'leaving', 'arriving'],
    );
    assert.deepEqual(map.changes, ['Partition 1 is moving from n2 to n3.']);
  });

  it('pages through a string without breaking a character, and dumps bytes that are no text', async () => {
    await start();
    const text = 'a€😀\n'.repeat(1_500);
    await cluster.must('SET', 'text', Buffer.from(text).toString('latin1'));
    const pages = await pagesOf(keyLink('text'), 'Value');
    assert.deepEqual([pages.length, pages.map((page) => page.text).join('')], [4, text]);
    await cluster.must('SET', '\xff\0', 'a\0\xff');
    const [link] = (await table('keys?pattern=%3F%3F', 'Keys')).links;
    assert.match((await table(link, 'Value')).text, /^00000000 {2}61 00 ff +a\.\.$/);
  });

  it('reads only one page of a huge string, and few of many large elements', async () => {
    await start();
    await run('SETRANGE huge 20000000 end');
    const last = (await table(keyLink('huge'), 'Value')).pages.find(({ label }) => label === 'Last');
    assert.match((await table(last.link, 'Value')).text, / end$/);
    for (let i = 0; i < 20; i++) await run(`RPUSH large ${'x'.repeat(1_000_000)}`);
    const { rows, links } = await table(keyLink('large'), 'Value');
    assert.equal(rows.length, 1);
    assert.equal((await table(links[0], 'Element')).note, 'Bytes 0 to 4095 of 1000000.');
  });

  it('pages through each type of collection', async () => {
    await start();
    const all = Array.from({ length: 150 }, (_, i) => `e${i}`.padEnd(70, '.'));
    await cluster.must('HSET', 'hash', ...all.flatMap((one) => [one, one]));
    await cluster.must('SADD', 'set', ...all);
    await cluster.must('RPUSH', 'list', ...all);
    await cluster.must('ZADD', 'zset', ...all.flatMap((one, i) => [`${i}.5`, one]));
    for (const one of all) await cluster.must('XADD', 'stream', '*', 'field', one);
    for (const type of ['hash', 'set', 'list', 'zset', 'stream']) {
      const pages = await pagesOf(keyLink(type), 'Value');
      assert.ok(pages.length > 1, type);
      assert.deepEqual(pages.flatMap(({ rows }) => rows.map((row) => row.at(-1))).sort(), all.toSorted(), type);
      assert.equal((await table(pages[1].links[0], 'Element')).text, pages[1].rows[0].at(-1), type);
    }
    assert.deepEqual((await table(keyLink('zset'), 'Value')).rows[1], ['1', '1.5', all[1]]);
  });

  it('lists the revisions of a key in pages, and opens an old one', async () => {
    await start(['n1'], { 'version-retention': 3_600_000 });
    await run('SET k first PX 600000');
    await run('DEL k');
    for (let i = 0; i < 25; i++) await run(`HSET k count ${i}`);
    const pages = await pagesOf(keyLink('k'), 'Revisions', 'Older');
    const links = pages.flatMap((page) => page.links);
    assert.deepEqual([pages.length, links.length, links.at(-2)], [2, 27, null]);
    assert.deepEqual((await table(links[1], 'Value')).rows, [['count', '23']]);
    assert.equal((await table(links.at(-1), 'Value')).text, 'first');
    assert.equal((await table(links.at(-1), 'Key')).rows[0].at(-1), '10 min');
  });

  it('opens a key only within the rights of the user, and survives any parameters', async () => {
    await start();
    await run('MSET own:1 hidden other:1 hidden');
    for (const name of ['database', 'revision', 'cursor', 'count', 'row', 'offset', 'revisions', 'key']) {
      for (const value of ['-1', '', '1e99', '999999999999999', '0%0D%0AFLUSHALL'])
        await view(`key?${name}=${value}&key=b3duOjE`);
    }
    await run('ACL SETUSER ada resetkeys %R~own:*');
    assert.equal((await table(keyLink('own:1'), 'Value')).text, 'hidden');
    const refused = await view(keyLink('other:1'));
    assert.ok(refused.tables.every(({ rows, note }) => rows.length === 0 && note.startsWith('NOPERM')));
    await run('ACL SETUSER ada -getrange');
    assert.doesNotMatch(JSON.stringify(await view(keyLink('own:1'))), /hidden/);
  });

  it('names those who wait for a lock at any node, in their order', async () => {
    await start(THREE);
    await run('KAHUNA.LOCK ACQUIRE printer w1 PX 600000');
    for (const node of ['n3', 'n2']) {
      (await cluster.world.client(node)).send(
        ...`KAHUNA.LOCK ACQUIRE printer at-${node} PX 1000 WAIT 600000`.split(' '),
      );
      await cluster.world.time.pass(60_000);
    }
    assert.deepEqual((await table('locks', 'Waiters')).rows, [
      ['printer', '1 of 2', 'at-n3', '2 min', 'w1', 'exclusive'],
      ['printer', '2 of 2', 'at-n2', '1 min', 'w1', 'exclusive'],
    ]);
  });

  it('names the holders of shared locks and semaphores, and those who wait for permits', async () => {
    await start();
    for (let i = 1; i <= 21; i++) await run(`KAHUNA.LOCK ACQUIRE catalog r${i} PX 661000 SHARED`);
    await run('KAHUNA.SEMAPHORE ACQUIRE pool big PX 661000 LIMIT 4 PERMITS 3');
    const waiting = 'KAHUNA.SEMAPHORE ACQUIRE pool late PX 1000 LIMIT 4 PERMITS 2 WAIT 600000';
    (await cluster.world.client('n1')).send(...waiting.split(' '));
    await cluster.world.time.pass(61_000);
    assert.deepEqual((await table('locks', 'Locks')).rows, [['catalog', 'shared by 21', '–', '0', '–', 'lock', '–']]);
    const [, address] = /\baddr=(\S+)/.exec(String(await run('CLIENT INFO')));
    const { rows, note } = await table('locks', 'Holders');
    assert.deepEqual([rows.length, rows[1]], [20, ['catalog', 'r2', '2', '10 min', address]]);
    assert.match(note, /oldest 20/);
    assert.deepEqual(
      (await view('semaphores')).tables.map((one) => one.rows),
      [
        [['pool', '4', '3', '1', '1']],
        [['pool', 'big', '1', '3', '10 min', address]],
        [['pool', '1 of 1', 'late', '1 min', '2']],
      ],
    );
  });

  it('shows the age of an archive, and of a backup that a client has read', async () => {
    await start();
    const [, , , at] = (await run('KAHUNA.HOLD ACQUIRE archive-20300131T120000.000Z-0a1b2c3d 0 PX 600000')) as number[];
    await run('KAHUNA.HOLD ACQUIRE report 0 PX 600000');
    let cursor = '0';
    do cursor = String((await run(`KAHUNA.BACKUP PAGE ${at} ${cursor}`))[0]);
    while (cursor !== '0');
    await cluster.world.time.pass(60_500);
    const [, archives, nodes] = (await view('backups')).tables;
    assert.deepEqual(
      archives.rows.map(([, age]) => age),
      ['1 min'],
    );
    assert.deepEqual(nodes.rows, [['n1', '–', '–', '1 min']]);
  });
});
