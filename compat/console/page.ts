/** Uses the console of the built server as an operator does, with the user from docs/operations/monitoring.md. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { chromium, type Page } from 'playwright-core';
import { RespClient } from '../harness/client.ts';
import { PROJECT_FOLDER, startKahuna } from '../harness/kahuna.ts';
import { freePorts } from '../harness/ports.ts';
import { waitFor } from '../harness/wait.ts';

const WAIT_MS = 60_000;
const PASSWORD = 'pä:ssword';
const MARKUP = '</td><img/src=x/onerror=alert(1)>';
const SCREENS = { phone: { width: 360, height: 740 }, desktop: { width: 1280, height: 800 } };
const FLAGS = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
  '--no-proxy-server',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
];

interface Visit {
  readonly page: Page;
  readonly run: (line: string) => Promise<unknown>;
  readonly screenshots: string;
}

export async function checkPage(executablePath: string, screenshots: string): Promise<string> {
  const [port] = await freePorts(1);
  const address = `http://127.0.0.1:${port}/`;
  const cluster = await startKahuna({ nodes: 1, partitions: 2, args: ['--admin-port', String(port)] });
  const browser = await chromium.launch({ executablePath, args: FLAGS });
  try {
    const [node] = cluster.nodes;
    const client = await RespClient.connect(node.endpoint);
    const page = await browser.newPage();
    page.setDefaultTimeout(WAIT_MS);
    const problems = watchProblems(page, address);
    const visit: Visit = { page, screenshots, run: (line) => client.must(...line.split(' ')) };
    await fill(visit);
    await page.goto(address);
    await logIn(page, 'wrong');
    await page.getByText('the password is wrong').waitFor();
    await checkLayout(visit, 'login');
    await logIn(page, PASSWORD);
    await checkCharts(visit);
    await checkTables(visit);
    await checkPaging(visit);
    await checkLeaving(visit);
    client.close();
    await node.kill();
    await page.getByText('The node does not answer').waitFor();
    // Until the node has replayed its log, it may not know the new password.
    await page.context().setOffline(true);
    node.start();
    await node.untilReady();
    const again = await RespClient.connect(node.endpoint);
    await waitFor({ what: 'the new password', timeoutMs: WAIT_MS }, () => again.must('AUTH', 'viewer', 'another'));
    again.close();
    await page.context().setOffline(false);
    await page.getByRole('alert').waitFor({ state: 'hidden' });
    assert.deepEqual(problems, []);
    await assert.rejects(page.evaluate('document.body.innerHTML = "<b>"'), /TrustedHTML/);
    return 'login, charts, tables, paging, layout, a restart';
  } finally {
    await browser.close();
    await cluster.stop();
  }
}

function watchProblems(page: Page, address: string): readonly string[] {
  const problems: string[] = [];
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('request', (request) => {
    if (!request.url().startsWith(address)) problems.push(request.url());
  });
  page.on('console', (message) => {
    if (/Content.Security.Policy|Trusted/i.test(message.text())) problems.push(message.text());
  });
  return problems;
}

async function fill({ run }: Visit): Promise<void> {
  const text = readFileSync(join(PROJECT_FOLDER, 'docs/operations/monitoring.md'), 'utf8');
  const [command] = /ACL SETUSER viewer.+?(?=\n```)/s.exec(text);
  await run(command.replace(/['\\]/g, '').replace(/\s+/g, ' ').trim().replace('PASSWORD', PASSWORD));
  await run('CONFIG SET slowlog-log-slower-than 0');
  await run(`SET ${MARKUP} v EX 7200`);
  await run(`HSET user:${'long'.repeat(100)} name Ada`);
  await run(`KAHUNA.LOCK ACQUIRE invoices ${MARKUP} PX 3600000`);
  await run(`KAHUNA.SEQ CREATE ${MARKUP} START 1000`);
  await run('CONFIG SET slowlog-log-slower-than -1');
}

async function logIn(page: Page, password: string): Promise<void> {
  await page.getByLabel('User').fill('viewer');
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in' }).click();
}

async function checkCharts(visit: Visit): Promise<void> {
  const { page, run } = visit;
  await waitFor({ what: 'lines in both charts', timeoutMs: WAIT_MS }, async () => {
    await run('INCR visits');
    return (await page.locator('path.first[d*="L"]').count()) === 2;
  });
  assert.doesNotMatch(await page.locator('main').innerHTML(), /NaN|undefined|NOPERM/);
  assert.equal(await page.getByRole('cell', { name: 'steady' }).count(), 2);
  await checkLayout(visit, 'overview');
}

async function checkTables(visit: Visit): Promise<void> {
  const { page } = visit;
  for (const name of ['Slow', 'Locks', 'Sequences', 'Keys']) {
    await page.getByRole('link', { name }).click();
    await page.getByRole('table', { name }).getByText(MARKUP).first().waitFor();
    assert.doesNotMatch(await page.locator('main').innerHTML(), /<img|NOPERM/);
    await checkLayout(visit, name.toLowerCase());
  }
}

async function checkPaging({ page, run }: Visit): Promise<void> {
  const names = Array.from({ length: 150 }, (_, i) => `cart:${i}`);
  await run('SELECT 1');
  await run(`MSET other v ${names.join(' v ')} v`);
  await page.getByLabel('Pattern').fill('cart:*');
  await page.getByLabel('Database').fill('1');
  const seen: string[] = [];
  let button = page.getByRole('button', { name: 'Search' });
  while (await button.isVisible()) {
    await button.click();
    await page.getByText('Loading…').waitFor({ state: 'hidden' });
    seen.push(...(await page.locator('td:first-child').allTextContents()));
    button = page.getByRole('button', { name: 'Next page' });
  }
  assert.deepEqual(seen.sort(), names.sort());
}

/** A changed password ends the visit, and so does the button. */
async function checkLeaving({ page, run }: Visit): Promise<void> {
  await run('ACL SETUSER viewer resetpass >another');
  for (const control of ['Overview', 'Log out']) {
    await page.getByText(control, { exact: true }).click();
    await page.getByLabel('Password').waitFor();
    await page.waitForLoadState();
    assert.equal(await page.locator('td').count(), 0);
    assert.equal(await page.evaluate('localStorage.length + sessionStorage.length + document.cookie.length'), 0);
    await logIn(page, 'another');
    await page.getByRole('table', { name: 'Nodes' }).waitFor();
  }
}

async function checkLayout({ page, screenshots }: Visit, name: string): Promise<void> {
  const backgrounds = new Set<string>();
  for (const [screen, size] of Object.entries(SCREENS)) {
    await page.setViewportSize(size);
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), size.width, `${name} fits a ${screen}`);
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      backgrounds.add(await page.evaluate('getComputedStyle(document.body).backgroundColor'));
      if (screenshots === '') continue;
      await page.screenshot({
        path: join(screenshots, `${name}-${screen}-${colorScheme}.png`),
        fullPage: true,
        caret: 'initial',
      });
    }
  }
  assert.equal(backgrounds.size, 2);
}
