/**
 * Drives the web interface in Debian's Chromium. It also records script errors, CSP violations and requests
 * to other origins.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';
import { patience_ms } from '../cluster/support.ts';

export const chromium_path = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((dir) => join(dir, 'chromium'))
  .find(existsSync);

/** The `skip` option for tests that need a browser. */
export const no_browser = chromium_path === undefined && 'needs the package chromium';

export function launchBrowser(): Promise<Browser> {
  assert.ok(chromium_path, 'chromium is not installed');
  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--no-first-run',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
  ];
  return chromium.launch({ executablePath: chromium_path, args });
}

export interface Visit {
  readonly page: Page;
  /**
   * Script errors, violations of the content security policy, and requests to other origins. It must stay
   * empty.
   */
  readonly problems: readonly string[];
}

export interface VisitOptions {
  readonly dark?: boolean;
  readonly phone?: boolean;
}

/** Opens a page in a new profile. */
export async function newVisit(browser: Browser, { dark, phone }: VisitOptions = {}): Promise<Visit> {
  const context = await browser.newContext({
    ignoreHTTPSErrors: true,
    colorScheme: dark ? 'dark' : 'light',
    viewport: phone ? { width: 390, height: 800 } : { width: 1360, height: 860 },
  });
  context.setDefaultTimeout(patience_ms);
  const page = await context.newPage();
  const problems: string[] = [];
  const checkHost = (url: string) => {
    if (!url.startsWith('data:') && new URL(url).host !== new URL(page.url()).host)
      problems.push(`request to ${url}`);
  };
  page.on('request', (request) => request.isNavigationRequest() || checkHost(request.url()));
  page.on('websocket', (socket) => checkHost(socket.url()));
  page.on('pageerror', (error) => problems.push(`script error: ${error.stack}`));
  page.on('console', (message) => {
    if (/Content.Security.Policy|Trusted ?(Type|HTML|Script)/i.test(message.text()))
      problems.push(message.text());
  });
  return { page, problems };
}

/** Opens `url`, fills in the login form, and waits for the page behind it. */
export async function logIn(page: Page, url: string, name: string, password: string): Promise<void> {
  await page.goto(url);
  await page.getByLabel('User name').fill(name);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByRole('banner').waitFor();
}

/** Waits until the page has a heading and nothing is loading. */
export async function settled(page: Page): Promise<void> {
  await page.locator('main:has(h1):not(:has(.loading))').waitFor();
}

/**
 * Presses a button of the open dialog, waits until its jobs have succeeded, and dismisses their warnings,
 * which could cover a button.
 * @throws with the dialog's error
 */
export async function confirm(page: Page, verb: string): Promise<void> {
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: verb, exact: true }).click();
  // Alerts with a list are excluded, because the dialog's list of what an action would lose is an alert too.
  await page
    .locator('body:not(:has(dialog)), dialog [role=alert]:not(:has(ul)), dialog .field .invalid')
    .first()
    .waitFor();
  if ((await dialog.count()) > 0) assert.fail(await dialog.innerText());
  const dismiss = page.locator('.toast.warn').getByRole('button', { name: 'Dismiss' });
  while ((await dismiss.count()) > 0) await dismiss.first().click();
}

const axe_source = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** The serious and critical findings of axe on the current page. */
export async function axeFindings(page: Page): Promise<readonly string[]> {
  type Violation = { id: string; impact: string; nodes: { html: string; failureSummary: string }[] };
  if (await page.evaluate("typeof axe === 'undefined'")) await page.evaluate(axe_source);
  const violations: Violation[] = await page.evaluate(
    "axe.run({ preload: false, resultTypes: ['violations'] }).then((result) => result.violations)",
  );
  return violations
    .filter(({ impact }) => ['serious', 'critical'].includes(impact))
    .map(({ id, nodes: [first] }) => `${page.url()}: ${id}: ${first?.html} ${first?.failureSummary}`);
}
