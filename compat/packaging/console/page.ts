/** Uses the console of a single node as an operator does. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { RespClient } from '../../harness/client.ts';
import { type KahunaNode, startKahuna } from '../../harness/kahuna.ts';
import { freePorts } from '../../harness/ports.ts';
import { waitFor } from '../../harness/wait.ts';
import { checkLayout, createViewer, logIn, openPage, PASSWORD, type Visit, WAIT_MS } from './visit.ts';

const MARKUP = '</td><img/src=x/onerror=alert(1)>';

export async function checkPage(browser: Browser, screenshots: string): Promise<string> {
  const [port] = await freePorts(1);
  const cluster = await startKahuna({
    nodes: 1,
    partitions: 2,
    args: ['--admin-port', String(port), '--version-retention', '1h'],
    ofNode: (_, folder) => {
      mkdirSync(join(folder, 'backups'));
      return { args: ['--backup-place', 'nightly', join(folder, 'backups')] };
    },
  });
  try {
    const [node] = cluster.nodes;
    const client = await RespClient.connect(node.endpoint);
    const { page, problems } = await openPage(browser, `http://127.0.0.1:${port}/`);
    const visit: Visit = { page, screenshots, run: (line) => client.must(...line.split(' ')) };
    await fill(visit);
    await logIn(page, 'wrong');
    await page.getByText('the password is wrong').waitFor();
    await checkLayout(visit, 'login');
    await logIn(page, PASSWORD);
    await checkTables(visit);
    await checkKey(visit);
    await checkWaiters(visit, node);
    await checkBackups(visit);
    await checkPaging(visit);
    await checkReload(visit);
    await checkLeaving(visit);
    client.close();
    await checkRestart(visit, node);
    assert.deepEqual(problems, []);
    await assert.rejects(page.evaluate('document.body.innerHTML = "<b>"'), /TrustedHTML/);
    return 'login, tables, a key, waiters, backups, sorting, paging, a reload, layout, a restart';
  } finally {
    await cluster.stop();
  }
}

async function fill(visit: Visit): Promise<void> {
  const { run } = visit;
  await createViewer(visit);
  await run('CONFIG SET slowlog-log-slower-than 0');
  await run(`SET ${MARKUP} first`);
  await run(`SET ${MARKUP} ${MARKUP.repeat(200)} EX 7200`);
  await run(`HSET user:${'long'.repeat(100)} name Ada`);
  await run('HSET user:1 name Ada city London photo \x01\x02\x03');
  await run(`KAHUNA.LOCK ACQUIRE invoices ${MARKUP} PX 3600000`);
  for (const owner of ['report-1', MARKUP]) {
    await run(`KAHUNA.LOCK ACQUIRE prices ${owner} PX 3600000 SHARED`);
    await run(`KAHUNA.SEMAPHORE ACQUIRE encoders ${owner} PX 3600000 LIMIT 8 PERMITS 3`);
  }
  await run(`KAHUNA.SEQ CREATE ${MARKUP} START 1000`);
  await run('CONFIG SET slowlog-log-slower-than -1');
}

function column(page: Page, table: string, name: string): Promise<string[]> {
  return page.getByRole('table', { name: table, exact: true }).locator(`td[data-column="${name}"]`).allTextContents();
}

async function checkTables(visit: Visit): Promise<void> {
  const { page } = visit;
  for (const name of ['Slow', 'Sequences', 'Keys']) {
    await page.getByRole('link', { name }).click();
    await page.getByRole('table', { name }).getByText(MARKUP).first().waitFor();
    assert.equal(await page.locator('main img').count(), 0);
    if (name === 'Keys') await checkSorting(page);
    await checkLayout(visit, name.toLowerCase());
  }
}

/** By their texts, the sizes in bytes would come after the one in KiB. */
async function checkSorting(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'Size' }).click();
  assert.match((await column(page, 'Keys', 'Size')).at(-1), /KiB/);
  await page.getByRole('button', { name: 'Size' }).click();
  assert.equal((await column(page, 'Keys', 'Key'))[0], MARKUP);
}

async function checkKey(visit: Visit): Promise<void> {
  const { page } = visit;
  const value = page.locator('pre');
  await page.getByRole('link', { name: MARKUP }).click();
  await value.getByText(MARKUP).waitFor();
  assert.equal(await page.locator('main img').count(), 0);
  assert.deepEqual(await column(page, 'Key', 'Expires in'), ['2 h']);
  await page.getByRole('link', { name: 'Next' }).click();
  await page.getByText('Bytes 4096 to').waitFor();
  await checkLayout(visit, 'key');
  await page.getByRole('table', { name: 'Revisions' }).getByRole('link').last().click();
  await value.getByText('first', { exact: true }).waitFor();
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('link', { name: 'user:1' }).click();
  await page.getByRole('cell', { name: 'London' }).waitFor();
  await checkLayout(visit, 'hash');
  await page.getByRole('link', { name: 'photo' }).click();
  await value.getByText('00000000 01 02 03').waitFor();
  await page.goBack();
  await page.getByRole('cell', { name: 'London' }).waitFor();
}

async function checkWaiters(visit: Visit, node: KahunaNode): Promise<void> {
  const { page } = visit;
  const owners = ['billing-1', `${MARKUP}2`];
  const waiters = await Promise.all(owners.map(() => RespClient.connect(node.endpoint)));
  for (const [i, owner] of owners.entries()) {
    void waiters[i].outcome('KAHUNA.LOCK', 'ACQUIRE', 'invoices', owner, 'PX', '1000', 'WAIT', '600000');
    await waitFor({ what: `the waiter ${owner}`, timeoutMs: WAIT_MS }, async () => {
      await page.getByRole('link', { name: 'Locks' }).click();
      await page.getByRole('table', { name: 'Locks' }).waitFor();
      return (await column(page, 'Waiters', 'Waiting owner')).length === i + 1;
    });
  }
  assert.deepEqual(await column(page, 'Waiters', 'Waiting owner'), owners);
  await checkLayout(visit, 'locks');
  for (const waiter of waiters) waiter.close();
  await page.getByRole('link', { name: 'Semaphores' }).click();
  await page.getByRole('table', { name: 'Semaphores' }).waitFor();
  assert.deepEqual(await column(page, 'Holders', 'Owner'), ['report-1', MARKUP]);
  await checkLayout(visit, 'semaphores');
}

async function checkBackups(visit: Visit): Promise<void> {
  const { page, run } = visit;
  await run('KAHUNA.BACKUP CREATE nightly');
  await run('KAHUNA.HOLD ACQUIRE archive-20300131T120000.000Z-0a1b2c3d 0 PX 86400000');
  await page.getByRole('link', { name: 'Backups' }).click();
  await page.getByRole('cell', { name: 'succeeded' }).waitFor();
  for (const table of ['Stored backups', 'Continuous archives'])
    assert.match((await column(page, table, 'Age')).join(), /^[\d.]+ (s|min)$/);
  await checkLayout(visit, 'backups');
}

async function checkPaging({ page, run }: Visit): Promise<void> {
  const names = Array.from({ length: 150 }, (_, i) => `cart:${i}`);
  await run('SELECT 1');
  await run(`MSET other v ${names.join(' v ')} v`);
  await page.getByRole('link', { name: 'Keys' }).click();
  await page.getByRole('table', { name: 'Keys' }).waitFor();
  await page.getByLabel('Pattern').fill('cart');
  await page.getByLabel('Database').fill('1');
  const seen: string[] = [];
  let button = page.getByRole('button', { name: 'Search' });
  while (await button.isVisible()) {
    await Promise.all([page.waitForResponse(/api\/keys/), button.click()]);
    await page.getByText('Loading…').waitFor({ state: 'hidden' });
    seen.push(...(await column(page, 'Keys', 'Key')));
    button = page.getByRole('button', { name: 'Next page' });
  }
  assert.deepEqual(seen.sort(), names.sort());
}

/** The login and the search survive, and the browser stores nothing but a token. */
async function checkReload({ page }: Visit): Promise<void> {
  await page.getByLabel('Pattern').fill(MARKUP.slice(0, -1));
  await page.getByLabel('Database').fill('0');
  await page.getByRole('button', { name: 'Search' }).click();
  await page.getByRole('link', { name: MARKUP }).waitFor();
  await page.reload();
  await page.getByRole('link', { name: MARKUP }).waitFor();
  assert.equal(await page.locator('main img').count(), 0);
  assert.match(await storedLogin(page), /^Bearer [0-9a-f]{64}$/);
  assert.equal(await page.evaluate('localStorage.length + document.cookie.length'), 0);
}

function storedLogin(page: Page): Promise<string> {
  return page.evaluate('Object.values(sessionStorage).join()');
}

/** A changed password ends the visit, and so does the button. */
async function checkLeaving({ page, run }: Visit): Promise<void> {
  await page.getByRole('link', { name: 'Overview' }).click();
  const ways = [
    () => run('ACL SETUSER viewer resetpass >another'),
    () => Promise.all([page.waitForEvent('load'), page.getByText('Log out').click()]),
  ];
  for (const leave of ways) {
    const headers = { authorization: await storedLogin(page) };
    const status = async () => (await fetch(new URL('api/slow', page.url()), { method: 'HEAD', headers })).status;
    assert.equal(await status(), 200);
    await leave();
    await waitFor({ what: 'the end of the token', timeoutMs: WAIT_MS }, async () => (await status()) === 401);
    await page.getByLabel('Password').waitFor();
    assert.equal(await page.locator('td').count(), 0);
    assert.equal(await page.evaluate('localStorage.length + sessionStorage.length + document.cookie.length'), 0);
    await logIn(page, 'another');
    await page.getByRole('table', { name: 'Nodes' }).waitFor();
  }
}

/** The page recovers by itself, and draws the time without samples as a gap. */
async function checkRestart(visit: Visit, node: KahunaNode): Promise<void> {
  const { page } = visit;
  const unanswered = page.getByRole('heading', { name: 'does not answer' });
  await page.locator('figure', { hasText: /Memory.*process \d/ }).waitFor();
  await node.kill();
  await unanswered.waitFor();
  // Until the node has replayed its log, it may not know the new password.
  await page.context().setOffline(true);
  node.start();
  await node.untilReady();
  const again = await RespClient.connect(node.endpoint);
  await waitFor({ what: 'the new password', timeoutMs: WAIT_MS }, () => again.must('AUTH', 'viewer', 'another'));
  again.close();
  await page.context().setOffline(false);
  await unanswered.waitFor({ state: 'hidden' });
  await page.getByRole('img', { name: /Memory.* with [1-9]\d* gaps/ }).waitFor();
  await checkLayout(visit, 'restarted');
  await page.reload();
  await page.getByText('The login has ended').waitFor();
}
