/** Opens the console of a built server in Chromium, with the user from docs/operations/monitoring.md. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';
import { PROJECT_FOLDER } from '../../harness/kahuna.ts';

export const WAIT_MS = 60_000;
export const PASSWORD = 'pä:ssword';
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

export interface Visit {
  readonly page: Page;
  /** Sends a command whose words are separated by spaces. */
  readonly run: (line: string) => Promise<unknown>;
  readonly screenshots: string;
}

export function launchBrowser(executablePath: string): Promise<Browser> {
  return chromium.launch({ executablePath, args: FLAGS });
}

/** `problems` collects errors of scripts, violations of the content security policy, and requests to other hosts. */
export async function openPage(browser: Browser, address: string): Promise<{ page: Page; problems: string[] }> {
  const page = await browser.newPage({ viewport: SCREENS.desktop });
  page.setDefaultTimeout(WAIT_MS);
  const problems: string[] = [];
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('request', (request) => {
    if (!request.url().startsWith(address)) problems.push(request.url());
  });
  page.on('console', (message) => {
    if (/Content.Security.Policy|Trusted/i.test(message.text())) problems.push(message.text());
  });
  await page.goto(address);
  return { page, problems };
}

export async function createViewer({ run }: Pick<Visit, 'run'>): Promise<void> {
  const text = readFileSync(join(PROJECT_FOLDER, 'docs/operations/monitoring.md'), 'utf8');
  const [command] = /ACL SETUSER viewer.+?(?=\n```)/s.exec(text);
  await run(command.replace(/['\\]/g, '').replace(/\s+/g, ' ').trim().replace('PASSWORD', PASSWORD));
}

export async function logIn(page: Page, password: string): Promise<void> {
  await page.getByLabel('User').fill('viewer');
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in' }).click();
}

/** The view must show no broken value, fit both screens, and follow the colour scheme. */
export async function checkLayout({ page, screenshots }: Visit, name: string): Promise<void> {
  assert.doesNotMatch(await page.locator('main').innerText(), /NaN|undefined|null|NOPERM/, name);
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
