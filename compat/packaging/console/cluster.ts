/** Watches a cluster of four nodes in the console of the first, while a replica moves and the nodes fail in turn. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { Browser, Page } from 'playwright-core';
import { RespClient } from '../../harness/client.ts';
import { type KahunaCluster, startKahuna } from '../../harness/kahuna.ts';
import { freePorts } from '../../harness/ports.ts';
import { waitFor } from '../../harness/wait.ts';
import { checkLayout, createViewer, logIn, openPage, PASSWORD, type Visit, WAIT_MS } from './visit.ts';

const NODES = 4;
const KEYS = 1_200;
const VALUE_BYTES = 1_000;

export async function checkCluster(browser: Browser, screenshots: string): Promise<string> {
  const ports = await freePorts(NODES);
  const cluster = await startKahuna({
    nodes: NODES,
    partitions: 4,
    // A move lasts as long as the check needs.
    args: ['--snapshot-rate', '1kb', '--cluster-secret', 'a secret of the console check'],
    ofNode: (name) => ({ args: ['--admin-port', String(ports[Number(name.slice(1)) - 1])] }),
  });
  try {
    const client = await RespClient.connect(cluster.nodes[0].endpoint);
    const { page, problems } = await openPage(browser, `http://127.0.0.1:${ports[0]}/`);
    // A busy machine may cause an election at any time.
    const run = (line: string) =>
      waitFor({ what: line.slice(0, 40), timeoutMs: WAIT_MS }, () => client.must(...line.split(' ')));
    const visit: Visit = { page, screenshots, run };
    await createViewer(visit);
    const pairs = Array.from({ length: KEYS }, (_, i) => `key:${i} ${randomBytes(VALUE_BYTES / 2).toString('hex')}`);
    await run(`MSET ${pairs.join(' ')}`);
    await logIn(page, PASSWORD);
    await checkHealthy(visit);
    await checkMove(visit);
    client.close();
    await checkFailures(visit, cluster);
    assert.deepEqual(problems, []);
    return 'sizes, charts, a move, a lost node, a lost majority, a frozen console';
  } finally {
    await cluster.stop();
  }
}

function health(page: Page, text: string | RegExp): Promise<void> {
  return page.getByRole('region', { name: 'Health' }).getByText(text).first().waitFor();
}

function partitionColumn(page: Page, name: string): Promise<string[]> {
  return page.getByRole('table', { name: 'Partitions' }).locator(`td[data-column="${name}"]`).allTextContents();
}

async function checkHealthy(visit: Visit): Promise<void> {
  const { page, run } = visit;
  // The disk or the memory of this machine may deserve a warning.
  await health(page, /The cluster (is healthy|works)/);
  await waitFor({ what: 'sizes, rates and latencies', timeoutMs: WAIT_MS }, async () => {
    await run('STRLEN key:1');
    const sizes = await partitionColumn(page, 'Size');
    const hasRate = (await partitionColumn(page, 'Requests/s')).some((rate) => Number(rate) > 0);
    const hasLatency = await page.locator('figure', { hasText: /median \d/ }).isVisible();
    // Each partition has about a quarter of the values.
    return sizes.length === 4 && sizes.every((size) => /^[23]\d\d(\.\d)? KiB$/.test(size)) && hasRate && hasLatency;
  });
  await page.locator('[data-total="Keys"]', { hasText: KEYS.toLocaleString('en') }).waitFor();
  await page.locator('.cards .leader').nth(3).waitFor();
  await checkLayout(visit, 'healthy');
}

async function checkMove(visit: Visit): Promise<void> {
  const { page, run } = visit;
  await run('KAHUNA.CLUSTER MOVE 1 FROM n3 TO n4');
  await page.getByText('Partition 1 is moving from n3 to n4.').waitFor();
  await page.getByRole('article', { name: 'n4' }).getByTitle('Partition 1: moving in').waitFor();
  await checkLayout(visit, 'move');
}

async function checkFailures(visit: Visit, { nodes }: KahunaCluster): Promise<void> {
  const { page } = visit;
  await nodes[3].kill();
  await health(page, 'n4 is not connected');
  await health(page, 'kahuna-cli nodes replace n4');
  await page.getByRole('article', { name: 'n4' }).getByText('not connected').waitFor();
  await health(page, 'Node n4 is down, but every partition has a leader');
  await health(page, /Not fully checked .*replicas.*clocks.*n4 was not examined/);
  assert.doesNotMatch(await page.getByText('Checks passed').innerText(), /replicas|clocks/);
  const color = () => page.evaluate('getComputedStyle(document.querySelector(".mark")).backgroundColor');
  await checkLayout(visit, 'node-down');
  const colorOfLoss = await color();

  await nodes[2].kill();
  await health(page, 'The majority is lost');
  assert.notEqual(await color(), colorOfLoss);
  await health(page, 'disaster-recovery.md');
  await page.getByText('A partition had no leader').waitFor();
  await waitFor({ what: 'no rates of partitions without a leader', timeoutMs: WAIT_MS }, async () => {
    // Partitions 2 and 3 had replicas on both lost nodes.
    const [, second, third] = await partitionColumn(page, 'Requests/s');
    return second === '–' && third === '–';
  });
  await health(page, /no leader: partition (1, )?2, 3/);
  await checkLayout(visit, 'majority-lost');

  await nodes[0].process.freeze();
  await health(page, 'n1 does not answer');
  assert.deepEqual(await partitionColumn(page, 'Requests/s'), ['–', '–', '–', '–']);
  assert.deepEqual(new Set(await page.locator('figcaption b').allTextContents()), new Set(['–']));
  assert.equal(await page.locator('[data-total="Requests/s"]').innerText(), '–');
  await checkLayout(visit, 'unanswered');
}
