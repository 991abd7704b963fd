/**
 * The web interface in Chromium, against a lab with real QEMU guests. The tests are the steps of one session.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { type LabUrls, labWeb } from '../../cli/lab/web.ts';
import { cliOk, leaderOf, othersThan, rowOf, rows, suiteLab, waitUntil } from '../cluster/support.ts';
import { consoleLog } from '../cluster/support-guest.ts';
import { confirm, launchBrowser, logIn, newVisit, no_browser, type Visit } from './browser.ts';
import { keyboardGuestDisk } from './keyboard-guest.ts';

const password = 'correct horse battery';

describe('a session in the web interface', { skip: no_browser }, () => {
  const theLab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  let browser: Browser;
  let visit: Visit;
  let page: Page;
  let urls: LabUrls;
  /** The node that serves the browser, the guest's first node, and the leader. */
  let [served, other, leader] = ['', '', ''];

  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const connected = () => page.getByText('Connected', { exact: true }).waitFor();
  const guestSaid = (node: string, text: string) =>
    waitUntil(() => consoleLog(theLab(), node, 'web1').includes(text), `${text} from the guest on ${node}`);

  /**
   * Keys that arrive while the guest boots or the console reconnects are lost, so it types until they arrive.
   */
  const typeUntil = (text: string, arrived: () => Promise<boolean> | boolean) =>
    waitUntil(
      () => page.keyboard.type(text, { delay: 30 }).then(arrived),
      `${text} to arrive`,
      undefined,
      500,
    );
  const terminalShows = (text: string) => async () =>
    (await page.locator('.xterm-rows').innerText()).includes(text);

  async function migrateTo(node: string): Promise<void> {
    await button('Migrate').click();
    await page.getByLabel('Target node').selectOption(node);
    assert.equal(await page.locator('dialog pre').innerText(), `skein instance migrate -n ${node} web1`);
    await confirm(page, 'Migrate');
    assert.equal((await rowOf(theLab(), served, 'instance', 'web1'))['pnode'], node);
  }

  before(async () => {
    const lab = theLab();
    leader = await leaderOf(lab);
    [served = '', other = ''] = othersThan(lab, leader);
    writeFileSync(join(lab.dir, 'keyboard.raw'), keyboardGuestDisk(8 << 20));
    await cliOk(lab, served, ['image', 'add', 'keyboard', join(lab.dir, 'keyboard.raw')]);
    await cliOk(lab, served, ['cluster', 'modify', '-H', 'kvm:kernel_path=,initrd_path=']);
    await lab.nodes[0]!.call('user.add', { name: 'alice', password, rights: ['admin'] });
    urls = await labWeb(lab);
    browser = await launchBrowser();
    visit = await newVisit(browser);
    page = visit.page;
  });
  after(() => browser?.close());

  test('logs in and creates a guest from an image', async () => {
    await logIn(page, `${urls[served]}/ui/instances`, 'alice', password);
    await page.getByText('There are no instances').waitFor();
    await page.getByRole('link', { name: 'Create instance' }).click();
    await page.getByLabel('Name', { exact: true }).fill('web1');
    await page.getByLabel('SSH public keys').fill('ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 alice@example.org');
    await page.getByLabel('Memory', { exact: true }).fill('0.125');
    await page.getByLabel('Disk', { exact: true }).fill('0.125');
    await page.getByLabel('Storage').selectOption('sharedfile');
    await page.getByLabel('Network').selectOption({ label: 'No network' });
    await page.getByLabel('Node', { exact: true }).selectOption(other);
    await button('Create instance').click();
    await confirm(page, 'Create');
    await page.getByRole('heading', { name: `Why it runs on ${other}` }).waitFor();
    assert.match(JSON.stringify(await rowOf(theLab(), served, 'instance', 'web1')), /alice@example\.org/);
  });

  test('types and pastes into the graphical console', async () => {
    await page.getByRole('link', { name: 'Console' }).click();
    await connected();
    await page.locator('.console canvas').click();
    await typeUntil('hello', () => consoleLog(theLab(), other, 'web1').includes('hello'));
    const text = 'Pa$$ w0rd <"x"> ~|_+{}:?';
    await button('Paste text').click();
    await page.getByLabel('Text', { exact: true }).fill(text);
    await button('Type').click();
    await guestSaid(other, text);
  });

  test('Ctrl+Alt+Del reboots the guest', async () => {
    const rebooted = () => consoleLog(theLab(), other, 'web1').endsWith('@');
    assert.ok(!rebooted());
    await button('Ctrl+Alt+Del').click();
    await button('Send').click();
    await waitUntil(rebooted, 'the guest to boot again');
  });

  test('the graphical console reconnects after a migration', async () => {
    await migrateTo(served);
    await waitUntil(async () => {
      await connected();
      await button('Type into the console').click();
      await page.keyboard.type('moved', { delay: 30 });
      return consoleLog(theLab(), served, 'web1').includes('moved');
    }, 'keys to arrive on the new node');
  });

  test('types into the serial console, which reconnects after a migration', async () => {
    await button('Serial').click();
    await page.locator('.xterm').click();
    await typeUntil('serial', terminalShows('SERIAL'));
    await migrateTo(other);
    await page.locator('.xterm').click();
    await typeUntil('again', terminalShows('AGAIN'));
  });

  test('carries on in the same session when the leader dies', async () => {
    await page.evaluate('window.not_reloaded = true');
    await labPowerOff(theLab(), leader);
    // This job is submitted while the cluster has no leader.
    await button('More').click();
    await button('Edit tags').click();
    await page.getByLabel('Tags').fill('survivor');
    await confirm(page, 'Save');
    await page.locator('.xterm').click();
    await typeUntil('alive', terminalShows('ALIVE'));
    await page.getByRole('link', { name: 'Summary' }).click();
    await page.locator('.tag', { hasText: 'survivor' }).waitFor();
    assert.equal(await page.evaluate('window.not_reloaded'), true);
  });

  test('the session is valid on another node, where the guest is removed', async () => {
    await page.goto(`${urls[other]}/ui/instances/web1`);
    await button('More').click();
    await button('Power off').click();
    await confirm(page, 'Power off');
    await button('More').click();
    await button('Remove').click();
    await page.getByText('web1, with 1 disk (128 MiB)').waitFor();
    assert.ok(await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).isDisabled());
    await page.getByLabel('Type web1 to confirm').fill('web1');
    await confirm(page, 'Remove');
    await page.getByText('There are no instances').waitFor();
    assert.deepEqual(await rows(theLab(), served, 'instance'), []);
  });

  test('no script failed, broke the content security policy or called another origin', () => {
    assert.deepEqual(visit.problems, []);
  });
});
