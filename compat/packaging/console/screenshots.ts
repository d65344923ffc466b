/** Takes the pictures of the console in docs/images/, from three real nodes that hold the data of a small shop. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { RespClient } from '../../harness/client.ts';
import { type KahunaNode, PROJECT_FOLDER, startKahuna } from '../../harness/kahuna.ts';
import { readOptions } from '../../harness/options.ts';
import { requireTool } from '../../harness/tools.ts';
import { pause, waitFor } from '../../harness/wait.ts';
import { createViewer, launchBrowser, logIn, openPage, PASSWORD, WAIT_MS } from './visit.ts';

const SCREEN = { width: 1200, height: 1200 };
const MARGIN = 15;
const KEY_COUNTS = { session: 8_214, cart: 1_930, product: 2_406 };
/** Together, they move the startup out of the minute that the charts show. */
const LOAD_MS = { healthy: 51_000, degraded: 20_000 };
const LOAD_PAUSE_MS = 50;
/** The name of a client, and its command. */
const HOLDERS = [
  ['billing', 'KAHUNA.LOCK ACQUIRE invoices:monthly billing-1 PX 300000'],
  ['scheduler', 'KAHUNA.LOCK ACQUIRE leader:scheduler scheduler-2 PX 75000'],
  ['ci', 'KAHUNA.LOCK ACQUIRE deploy:production pipeline-4812 PX 900000'],
  ['checkout', 'SET lock:order:70231 9f2c41d7 NX PX 90000'],
];
const WAITERS = [
  ['billing', 'KAHUNA.LOCK ACQUIRE invoices:monthly billing-2 PX 300000 WAIT 600000'],
  ['scheduler', 'KAHUNA.LOCK ACQUIRE leader:scheduler scheduler-1 PX 75000 WAIT 600000'],
  ['scheduler', 'KAHUNA.LOCK ACQUIRE leader:scheduler scheduler-3 PX 75000 WAIT 600000'],
];

const clients: RespClient[] = [];

async function connect(node: KahunaNode, name: string): Promise<RespClient> {
  const client = await RespClient.connect({ ...node.endpoint, callTimeoutMs: 600_000 });
  clients.push(client);
  await client.must('CLIENT', 'SETNAME', name);
  return client;
}

async function fill(shop: RespClient): Promise<void> {
  for (const [prefix, count] of Object.entries(KEY_COUNTS)) {
    const pairs = Array.from({ length: count }, (_, i) => [`${prefix}:${i}`, randomBytes(60).toString('hex')]);
    await shop.must('MSET', ...pairs.flat());
  }
}

async function applyLoad(shop: RespClient, durationMs: number): Promise<void> {
  const anyOf = (prefix: keyof typeof KEY_COUNTS) => `${prefix}:${Math.floor(Math.random() * KEY_COUNTS[prefix])}`;
  for (const endMs = performance.now() + durationMs; performance.now() < endMs; await pause(LOAD_PAUSE_MS)) {
    const reads = Array.from({ length: 10 + Math.random() * 20 }, () => shop.outcome('GET', anyOf('product')));
    await Promise.all([...reads, shop.outcome('EXPIRE', anyOf('session'), '3600')]);
  }
}

/** The picture ends below the element `last`. */
async function takePicture(page: Page, name: string, last: string): Promise<void> {
  const { y, height } = await page.locator(last).boundingBox();
  const path = join(PROJECT_FOLDER, `docs/images/console-${name}.png`);
  const clip = { x: 0, y: 0, width: SCREEN.width, height: y + height + MARGIN };
  await page.screenshot({ path, clip, caret: 'initial' });
  console.log(path);
}

readOptions('npm run screenshots', {}, process.argv.slice(2));
const browser = await launchBrowser(requireTool('chromium'));
const cluster = await startKahuna({
  nodes: 3,
  partitions: 6,
  hasAdminPorts: true,
  args: ['--cluster-secret', randomBytes(16).toString('hex')],
});
try {
  const [first, second, third] = cluster.nodes;
  const shop = await connect(first, 'shop');
  await createViewer({ run: (line) => shop.must(...line.split(' ')) });
  await shop.must('ACL', 'SETUSER', 'viewer', '+config|get');
  await fill(shop);
  const { page, problems } = await openPage(browser, `http://127.0.0.1:${first.adminPort}/`);
  await page.setViewportSize(SCREEN);
  await logIn(page, PASSWORD);
  for (const [name, line] of HOLDERS) await (await connect(second, name)).must(...line.split(' '));
  for (const [name, line] of WAITERS) {
    void (await connect(second, name)).outcome(...line.split(' '));
    await applyLoad(shop, LOAD_MS.healthy / WAITERS.length);
  }
  await page.getByRole('link', { name: 'Locks' }).click();
  await page.getByRole('table', { name: 'Waiters' }).waitFor();
  await takePicture(page, 'locks', '#tables');

  await page.getByRole('link', { name: 'Overview' }).click();
  await page.getByRole('button', { name: '1 min' }).click();
  await Promise.all([third.terminate(), applyLoad(shop, LOAD_MS.degraded)]);
  await waitFor({ what: 'the overview without n3', timeoutMs: WAIT_MS }, async () => {
    await applyLoad(shop, LOAD_PAUSE_MS);
    const hasTotals = !(await page.locator('#totals').innerText()).includes('–');
    return hasTotals && page.getByRole('heading', { name: 'n3 is down' }).isVisible();
  });
  await takePicture(page, 'overview', '#charts');
  assert.deepEqual(problems, []);
} finally {
  for (const client of clients) client.close();
  await browser.close();
  await cluster.stop();
}
