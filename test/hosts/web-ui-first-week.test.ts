/**
 * An administrator's first week, in Chromium and with real QEMU. After the first user exists, only the
 * browser changes the cluster.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { awaitRemoteApi, type LabUrls, labWeb } from '../../cli/lab/web.ts';
import { suiteLab, waitUntil } from '../cluster/support.ts';
import {
  axeFindings,
  confirm,
  launchBrowser,
  logIn,
  newVisit,
  no_browser,
  settled,
  type Visit,
} from './browser.ts';
import { keyboardGuestDisk } from './keyboard-guest.ts';
import { addUser } from './support/settings-steps.ts';

const password = 'correct horse battery';
const parts = /\/uploads\/.*offset=/;
const installer = [
  '31c0 8ec0 bb007e', //           es:bx is the sector after this one
  'b80103 b90100 ba8000 cd13', //  write it to the start of the first disk
  'ea007e0000', //                 run it
];

/** An ISO that installs the keyboard guest on the disk. Returns its path. */
function makeIso(dir: string): string {
  const boot = Buffer.concat([Buffer.alloc(512), keyboardGuestDisk(1536)]);
  boot.write(installer.join('').replaceAll(' ', ''), 'hex');
  mkdirSync(join(dir, 'cd'));
  writeFileSync(join(dir, 'cd', 'boot'), boot);
  writeFileSync(join(dir, 'cd', 'filler'), randomBytes(4 << 20));
  execFileSync('genisoimage', ['-quiet', '-b', 'boot', '-no-emul-boot', '-o', 'setup.iso', 'cd'], {
    cwd: dir,
  });
  return join(dir, 'setup.iso');
}

describe('the first week in the web interface', { skip: no_browser }, () => {
  const theLab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  const findings: string[] = [];
  let browser: Browser;
  let visit: Visit;
  let page: Page;
  let urls: LabUrls;
  let iso = '';

  const press = (name: string) => page.getByRole('button', { name, exact: true }).last().click();
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const shows = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const open = (path: string) => page.goto(`${urls['n2']}/ui/${path}`).then(() => settled(page));

  async function act(button: string, verb = button): Promise<void> {
    await press(button);
    await confirm(page, verb);
  }

  /**
   * Runs the accessibility checker axe on the page, and checks that the page fits the width of a phone and of
   * a laptop. If SKEIN_TEST_SCREENSHOTS is set, screenshots are saved with that prefix.
   */
  async function inspect(name: string): Promise<void> {
    const prefix = process.env['SKEIN_TEST_SCREENSHOTS'];
    findings.push(...(await axeFindings(page)));
    for (const width of [390, 1360]) {
      await page.setViewportSize({ width, height: 860 });
      if (await page.evaluate('document.documentElement.scrollWidth > innerWidth'))
        findings.push(`${name} is too wide`);
      if (prefix) await page.screenshot({ path: `${prefix}${name}-${width}.png` });
    }
  }

  async function guestAnswers(word: string): Promise<void> {
    await open('instances/web1/console');
    await press('Serial');
    await page.locator('.xterm').click();
    const answered = async (): Promise<boolean> => {
      await page.keyboard.type(word, { delay: 30 });
      return (await page.locator('.xterm-rows').innerText()).includes(word.toUpperCase());
    };
    await waitUntil(answered, 'the guest to answer', undefined, 500);
  }

  before(async () => {
    const lab = theLab();
    iso = makeIso(lab.dir);
    await lab.nodes[0]!.call('user.add', { name: 'alice', password, rights: ['admin'] });
    await awaitRemoteApi(lab);
    urls = await labWeb(lab);
    browser = await launchBrowser();
    visit = await newVisit(browser);
    page = visit.page;
    page.on('dialog', (leaving) => leaving.accept());
    await logIn(page, `${urls['n2']}/ui/images`, 'alice', password);
  });
  after(() => browser?.close());

  test('uploads an ISO, across a broken connection and a reload', async () => {
    const delivered: string[] = [];
    let allowed = 1;
    await page.route(parts, (route) => {
      if (delivered.length >= allowed) return route.abort('connectionreset');
      delivered.push(route.request().url());
      return route.continue();
    });
    await press('Upload a file');
    await field('File').setInputFiles(iso);
    await field('Checksum').fill('abc');
    await press('Upload');
    await field('Checksum').and(page.locator('[aria-invalid=true]')).waitFor();
    await inspect('upload-dialog');
    await field('Checksum').fill(createHash('sha256').update(readFileSync(iso)).digest('hex'));
    await press('Upload');
    await shows('The upload was interrupted');
    await inspect('upload');
    allowed = 2;
    await shows('512 KiB of');
    await page.reload();
    allowed = Infinity;
    await press('Resume');
    await field('File').setInputFiles(join(theLab().dir, 'cd', 'filler'));
    await shows('This is another file');
    await inspect('upload-resume');
    await field('File').setInputFiles(iso);
    await press('Resume');
    await page.getByRole('row', { name: /setup iso .* Uploaded/ }).waitFor();
    assert.equal(delivered.filter((url) => url.endsWith('offset=0')).length, 1);
    await page.unroute(parts);
  });

  test('starts an upload again when the node does not know it, and corrects its checksum', async () => {
    const unknown = `${urls['n2']}/skein/v1/uploads/of-another-node?offset=0`;
    await page.route(parts, (route) => route.continue({ url: unknown }), { times: 1 });
    await press('Upload a file');
    await field('File').setInputFiles(join(theLab().dir, 'cd', 'filler'));
    await field('Checksum').fill('a'.repeat(64));
    await press('Upload');
    await shows('node n2 does not have this upload');
    await press('Start again');
    await shows('its checksum is');
    await press('Try again');
    await inspect('upload-failed');
    await field('Checksum').fill('');
    await confirm(page, 'Add');
    await page.getByRole('row', { name: /filler raw/ }).waitFor();
    await open('images');
    await act('Discard');
    await page.getByRole('heading', { name: /^Upload of/ }).waitFor({ state: 'hidden' });
  });

  test('installs a guest from the ISO, on a node that did not receive the upload', async () => {
    await open('create?image=setup');
    await field('Name').fill('web1');
    await field('Memory').fill('0.125');
    await field('Disk').fill('0.125');
    await field('Storage').selectOption('sharedfile');
    await field('Network').selectOption({ label: 'No network' });
    await field('Node').selectOption('n3');
    await act('Create instance', 'Create');
    await guestAnswers('installed');
  });

  test('adds a user, who does the rest', async () => {
    await addUser(page, 'bob', password, 'Administrator');
    await inspect('users');
    await press('Log out');
    await field('User name').waitFor();
    await logIn(page, `${urls['n2']}/ui/`, 'bob', password);
    await page.getByRole('link', { name: 'bob' }).waitFor();
  });

  test('adds, edits and checks a target', async () => {
    await open('backups/targets');
    await press('Add a target');
    await field('Name').fill('vault');
    await field('Kind').selectOption('s3');
    for (const label of ['URL', 'Access key', 'Secret key']) await field(label).fill('x');
    const add = page.getByRole('button', { name: 'Add', exact: true });
    assert.ok(await add.isDisabled());
    await page.getByLabel('I can get this key').check();
    await add.click();
    await field('URL').and(page.locator('[aria-invalid=true]')).waitFor();
    await inspect('target-dialog');
    await field('Kind').selectOption('shared');
    await field('Directory').fill(join(theLab().dir, 'vault'));
    await confirm(page, 'Add');
    await press('Edit vault');
    await field('Timeout (seconds)').fill('60');
    await inspect('target-edit');
    await confirm(page, 'Save');
    await press('Check vault');
    await shows('It has 0 backups');
    await inspect('target-check');
    await press('Close');
    await inspect('targets');
  });

  test('adds and runs a schedule, which the instance shows', async () => {
    await open('backups/schedules');
    await press('Add a schedule');
    await field('Name').fill('regular');
    await field('When').fill('25:00');
    await press('Add');
    await field('When').and(page.locator('[aria-invalid=true]')).waitFor();
    await inspect('schedule-dialog');
    await field('When').fill('sat *-*-1..7 15:00');
    await confirm(page, 'Add');
    await press('Edit regular');
    await field('Time zone').fill('Europe/Berlin');
    await confirm(page, 'Save');
    await act('Run regular', 'Run');
    await inspect('schedules');
    await open('instances/web1/backups');
    await shows('first Sat of the month at 15:00 (Europe/Berlin)');
    await shows('Not verified');
    await inspect('instance');
  });

  test('removes the guest and the ISO, and restores the guest with its installed disk', async () => {
    await press('More');
    await act('Power off');
    await press('More');
    await press('Remove');
    await field('Type web1 to confirm').fill('web1');
    await confirm(page, 'Remove');
    await open('images');
    await act('Remove setup', 'Remove');
    await page.getByRole('link', { name: 'Backups' }).click();
    await act('Verify');
    await page.getByRole('row', { name: /web1 Removed .* Verified/ }).waitFor();
    await inspect('all');
    await press('Restore');
    await page.getByText('More options').click();
    await inspect('restore');
    await confirm(page, 'Restore');
    await open('instances/web1');
    await act('Start');
    await guestAnswers('restored');
  });

  test('finds the backup under the new name of its instance, and restores it in place', async () => {
    await press('More');
    await act('Power off');
    await press('More');
    await press('Rename');
    await field('New name').fill('web2');
    await confirm(page, 'Rename');
    await open('backups');
    await shows('It was named web1.');
    await press('Restore');
    await field('Restore to').selectOption('The disks of web2');
    await field('Type web2 to confirm').fill('web2');
    await confirm(page, 'Restore');
  });

  test('removes the backup, the schedule and the target', async () => {
    await open('backups');
    await act('Delete');
    await shows('There are no backups');
    await open('backups/schedules');
    await act('Remove regular', 'Remove');
    await open('backups/targets');
    await act('Remove vault', 'Remove');
    await shows('There are no backup targets');
  });

  test('axe found nothing serious, and no script failed', () => {
    assert.deepEqual([...findings, ...visit.problems], []);
  });
});
