/** The manual and the links to its runbooks in Chromium, with and without a quorum. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { labWeb } from '../../cli/lab/web.ts';
import { cli, cliOk, suiteLab, waitUntil } from '../cluster/support.ts';
import {
  axeFindings,
  launchBrowser,
  logIn,
  newVisit,
  no_browser,
  type Visit,
  type VisitOptions,
} from './browser.ts';

const password = 'correct horse battery';
const screenshots = process.env['SKEIN_TEST_SHOTS'];

const heading = (page: Page, name: string) => page.getByRole('heading', { name, exact: true }).waitFor();

async function checkPage(page: Page, name: string): Promise<void> {
  if (screenshots) await page.screenshot({ path: join(screenshots, `manual-${name}.png`) });
  assert.deepEqual(await axeFindings(page), []);
  assert.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), `${name} is too wide`);
}

/** Follows a link into a new tab, which must have this heading. */
async function follow(page: Page, link: string, title: string): Promise<void> {
  const anchor = page.getByRole('link', { name: link, exact: true }).first();
  await anchor.waitFor();
  const [tab] = await Promise.all([page.context().waitForEvent('page'), anchor.click()]);
  await heading(tab, title);
  await tab.close();
}

describe('the manual on a node', { skip: no_browser }, () => {
  const theLab = suiteLab({ hypervisor: 'fake', lease: 'default' });
  const visits: Visit[] = [];
  let browser: Browser;
  let origin = '';
  let admin: Page;

  const run = (line: string) => cli(theLab(), 'n1', line.split(' '));

  async function newPage(options?: VisitOptions): Promise<Page> {
    visits.push(await newVisit(browser, options));
    return visits.at(-1)!.page;
  }

  before(async () => {
    const lab = theLab();
    await lab.node('n1').call('user.add', { name: 'alice', password, rights: ['admin'] });
    await cliOk(lab, 'n1', 'instance add -t file -s 16M -o noop -n n3 --no-start web1'.split(' '));
    origin = (await labWeb(lab))['n1']!;
    browser = await launchBrowser();
    admin = await newPage();
  });
  after(() => browser?.close());

  test('the login page and the side bar link to it, and load nothing of it', async () => {
    const loaded: string[] = [];
    admin.on('request', (request) => loaded.push(request.url()));
    await admin.goto(`${origin}/ui/`);
    await follow(admin, 'Manual and runbooks', 'Skein');
    await logIn(admin, `${origin}/ui/`, 'alice', password);
    await follow(admin, 'Manual', 'Skein');
    assert.deepEqual(
      loaded.filter((url) => /manual|sections/.test(url)),
      [],
    );
  });

  test('it has its version, navigation, tables of contents and images', async () => {
    const page = await newPage();
    await page.goto(`${origin}/ui/manual`);
    await page
      .getByRole('banner')
      .getByText(/^Version \d+\.\d+/)
      .waitFor();
    assert.ok(await page.evaluate('[...document.images].every((image) => image.naturalWidth > 0)'));
    const navigation = page.getByRole('navigation', { name: 'Manual' });
    await navigation.getByText('Runbooks').press('Enter');
    await navigation.getByRole('link', { name: 'A disk is full' }).press('Enter');
    await page.waitForURL('**/disk-full.html');
    await checkPage(page, 'page');
    await page.getByRole('navigation', { name: 'On this page' }).getByText('When Skein warns').click();
    assert.equal(await page.locator(':target').innerText(), 'When Skein warns');
    await page.close();
  });

  test('the guides show their drawings, which fit a phone', async () => {
    const page = await newPage({ dark: true, phone: true });
    for (const name of ['concepts', 'what-happens-when', 'storage', 'second-site', 'private-networks']) {
      await page.goto(`${origin}/ui/manual/guide/${name}.html`);
      assert.ok(await page.evaluate('document.querySelector("article img")?.naturalWidth > 0'), name);
      await page.locator('article img').scrollIntoViewIfNeeded();
      await checkPage(page, name);
    }
    await page.close();
  });

  test('a lost node and a job that fails because of it link to the runbook', async () => {
    await labPowerOff(theLab(), 'n3');
    const link = /Runbook: https:\S+:5080\/ui\/manual\/runbooks\/host-died\.html\n/;
    await waitUntil(
      async () => /node-lost/.test((await run('alert list')).stdout),
      'n3 to be lost',
      120_000,
      2_000,
    );
    assert.match((await run('alert list')).stdout, link);
    assert.match((await run('cluster verify')).stderr, link);
    await follow(admin, 'Runbook: A host died', 'A host died');
    const { stderr } = await run('instance start web1');
    assert.match(stderr, link);
    await admin.goto(`${origin}/ui/jobs/${/job (\d+) failed/.exec(stderr)![1]}`);
    await follow(admin, 'Runbook: A host died', 'A host died');
    await checkPage(admin, 'job');
  });

  test('without a quorum, the overview, other pages and the command line link to the runbook', async () => {
    await labPowerOff(theLab(), 'n2');
    await waitUntil(
      async () => /quorum-lost\.html/.test((await run('status')).stderr),
      'no leader',
      60_000,
      1_000,
    );
    const listed = run('node list');
    for (const path of ['nodes', '']) {
      await admin.goto(`${origin}/ui/${path}`);
      await follow(admin, 'Runbook: Quorum is lost', 'Quorum is lost');
    }
    await checkPage(admin, 'overview');
    const url = `https://${theLab().node('n1').address}:5080/ui/manual/runbooks/quorum-lost.html`;
    assert.equal((await listed).stderr.split('\n').at(-2), `Runbook: ${url}`);
    await admin.close();
  });

  test('without a quorum or a login, the keyboard searches it, and only that loads the text', async () => {
    const page = await newPage({ dark: true });
    const loaded: string[] = [];
    page.on('request', (request) => loaded.push(new URL(request.url()).pathname));
    await page.goto(`${origin}/ui/manual/runbooks/quorum-lost.html`);
    await checkPage(page, 'dark');
    assert.equal(await page.locator('html').getAttribute('data-theme'), 'dark');
    assert.deepEqual(
      loaded.filter((path) => !/^\/ui\/.*\.(html|js|css|svg)$/.test(path)),
      [],
    );
    await page.keyboard.type('/cluster recover');
    await page.locator('.results mark').first().waitFor();
    await checkPage(page, 'search');
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    await page.waitForURL('**/reference/commands.html#skein-cluster-recover');
    await page.goBack();
    await page.locator('.results mark').first().waitFor();
    await page.getByRole('searchbox').press('Escape');
    await heading(page, 'Quorum is lost');
    await page.close();
  });

  test('it fits a phone, and says so if the search cannot be loaded', async () => {
    const page = await newPage({ phone: true });
    await page.goto(`${origin}/ui/manual/runbooks/disk-full.html`);
    await checkPage(page, 'phone');
    await page.getByRole('button', { name: 'Menu' }).click();
    await page.getByRole('banner').getByRole('link', { name: 'A host died' }).click();
    await page.waitForURL('**/host-died.html');
    await page.context().setOffline(true);
    await page.getByRole('searchbox').fill('watchdog');
    await page.getByText('The search cannot be loaded').waitFor();
    assert.deepEqual(
      visits.flatMap(({ problems }) => problems),
      [],
    );
  });
});
