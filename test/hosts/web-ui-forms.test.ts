/**
 * The forms for instances and networks in Chromium, and the interface as a user with limited rights sees it.
 */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { labWeb } from '../../cli/lab/web.ts';
import { cliOk, rowOf, rows, suiteLab } from '../cluster/support.ts';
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
import { publish, startMirror } from './support/image-mirror.ts';

const password = 'correct horse battery';
const screenshots = process.env['SKEIN_TEST_SHOTS'];

describe('forms and limited users', { skip: no_browser }, () => {
  const theLab = suiteLab();
  const visits: Visit[] = [];
  let browser: Browser;
  let base = '';
  let page: Page;

  const run = (line: string) => cliOk(theLab(), 'n1', line.split(' '));
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const instance = (name: string) => rowOf(theLab(), 'n1', 'instance', name);
  const optionsOf = (label: string) => field(label).locator('option').allTextContents();
  const errorAt = (label: string) =>
    page
      .locator('.field', { has: field(label) })
      .locator('.invalid')
      .innerText();
  const open = (path: string) => page.goto(`${base}/${path}`).then(() => settled(page));
  const more = (item: string) => press('More').then(() => press(item));

  async function visitAs(user: string): Promise<void> {
    await page?.close();
    visits.push(await newVisit(browser));
    page = visits.at(-1)!.page;
    await logIn(page, `${base}/`, user, password);
  }

  async function checkPage(name: string): Promise<void> {
    assert.deepEqual(await axeFindings(page), []);
    for (const width of [390, 1360]) {
      await page.setViewportSize({ width, height: 860 });
      await page.evaluate('scrollTo(0, 0)');
      if (screenshots)
        await page.screenshot({ path: join(screenshots, `forms-${name}-${width}.png`), fullPage: true });
    }
  }

  async function beginCreating(name: string, template: string, source = 'OS definition'): Promise<void> {
    await open('create');
    await field('Name').fill(name);
    await press(source);
    if (source === 'OS definition') await field(source).selectOption('noop');
    await field('Storage').selectOption(template);
    for (const size of ['Memory', 'Disk']) {
      await field(size).fill('128');
      await field(`${size}: unit`).selectOption('MiB');
    }
  }

  async function create(): Promise<void> {
    await press('Create instance');
    await confirm(page, 'Create');
    await sees(/^Why it/);
  }

  before(async () => {
    const lab = theLab();
    for (const [name, right] of Object.entries({ alice: 'admin', shop: 'instance:*:*.shop' }))
      await lab.nodes[0]!.call('user.add', { name, password, rights: [right] });
    await run('network add --network 198.51.100.0/24 unconnected');
    await run('instance add -t file -s 16m -B memory=128 -o noop --no-nics -n n2 scratch');
    base = `${(await labWeb(lab))['n1']}/ui`;
    browser = await launchBrowser();
    await visitAs('alice');
  });
  after(() => browser?.close());

  test('adds and connects a network in one step, after an error at its field', async () => {
    await open('networks');
    await press('Add a network');
    await field('Name').fill('lan');
    await field('IPv4 subnet').fill('192.0.2.0/99');
    await press('Add');
    assert.doesNotMatch(await errorAt('IPv4 subnet'), /OP_|body/);
    await checkPage('network');
    await field('IPv4 subnet').fill('192.0.2.0/24');
    await confirm(page, 'Add');
    await sees('(bridged, br0)');
  });

  test('a drain stops a guest with local disks', async () => {
    await open('maintenance/drain?node=n2');
    await sees('its disks are local');
    await field('Guests with local disks').selectOption('stop');
    await sees('--local-disks stop');
    await checkPage('drain');
    await press('Drain n2');
    await page
      .getByRole('listitem')
      .filter({ hasText: /Shut down scratch.*Succe/ })
      .waitFor();
    assert.equal((await instance('scratch'))['admin_state'], 'down');
    await open('jobs');
    await sees('Drain node: n2');
  });

  test('creates a mirrored instance on a chosen node, from what is usable', async () => {
    await beginCreating('scratch', 'mirror');
    await field('Node').selectOption('n3');
    await field('Network').selectOption('lan');
    await field('IP address').fill('192.0.2.7');
    await field('Secondary node').selectOption('n1');
    await press('Create instance');
    await press('Create');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    assert.match(await errorAt('Name'), /already exists/);
    await field('Name').fill('db1');
    for (const refused of [/^unconnected – not possible: .*not connected/, /^n2 – not possible: .*drained/])
      await page.locator('option', { hasText: refused }).waitFor({ state: 'attached' });
    for (const refused of [/^n2 – not possible/, /^n3 – not possible/])
      await field('Secondary node').locator('option', { hasText: refused }).waitFor({ state: 'attached' });
    const possible = (await optionsOf('Secondary node')).filter((text) => !/not possible|^Choose/.test(text));
    assert.match(possible.join('\n'), /^n1 .+$/);
    await create();
    const row = await instance('db1');
    assert.deepEqual(
      [row['pnode'], row['snodes'], row['nic.ips'], row['disk.sizes']],
      ['n3', ['n1'], ['192.0.2.7'], [128]],
    );
  });

  test('the cluster does not survive a failure while a replica is out of sync', async () => {
    await open('');
    await page.locator('.stat', { hasText: /Survives a host failureNodb1 would stay down/ }).waitFor();
    await checkPage('overview');
    await open('instances/db1');
    await sees(/^Disk 0 is out of sync on n1, because/);
    assert.equal(await page.locator('p', { hasText: /out.of.sync/ }).count(), 1);
  });

  test('edits a NIC', async () => {
    await open('instances/db1/hardware');
    await press('Edit interface 0');
    await field('IP address').fill('203.0.113.1');
    await press('Save');
    assert.match(await errorAt('IP address'), /203\.0\.113\.1/);
    await checkPage('nic');
    await field('IP address').fill('192.0.2.8 192.0.2.9');
    await confirm(page, 'Save');
    await sees('192.0.2.8, 192.0.2.9');
    await press('Edit interface 0');
    await field('Network').selectOption('');
    await field('Bridge').fill('br7');
    await press('Save');
    assert.match(await errorAt('Bridge'), /does not exist/);
    assert.equal(await page.locator('.invalid').count(), 1);
    await field('Bridge').fill('br0');
    await confirm(page, 'Save');
    await sees('br0 (bridged)');
  });

  test('a limited user lands on the instances, and creates, reinstalls and renames one', async () => {
    const forbidden: string[] = [];
    await visitAs('shop');
    page.on('response', (answer) => answer.status() === 403 && forbidden.push(answer.url()));
    await sees('There are no instances');
    const links = await page.getByRole('navigation', { name: 'Main' }).getByRole('link').allInnerTexts();
    assert.deepEqual(links, ['Instances', 'Jobs']);
    await beginCreating('web', 'sharedfile');
    assert.match(await errorAt('Name'), /\*\.shop/);
    assert.deepEqual(await optionsOf('Network'), ['Default link of the cluster', 'No network']);
    await checkPage('limited-create');
    await field('Name').fill('web.shop');
    await create();
    await more('Edit description');
    await field('Description').fill('The shop');
    await checkPage('description');
    await confirm(page, 'Save');
    await more('Reinstall');
    await field('Type web.shop to confirm').fill('web.shop');
    await checkPage('reinstall');
    await confirm(page, 'Reinstall');
    await sees(/^Why it runs/);
    await more('Rename');
    await field('New name').fill('www.shop');
    await press('Shut down web.shop');
    await page.getByRole('button', { name: 'Shut down web.shop' }).waitFor({ state: 'detached' });
    await checkPage('rename');
    await confirm(page, 'Rename');
    await page.getByRole('heading', { name: 'www.shop' }).waitFor();
    await sees('The shop');
    for (const tab of ['hardware', 'snapshots', 'backups', 'jobs']) await open(`instances/www.shop/${tab}`);
    await sees('Reinstall instance: www.shop');
    await checkPage('limited-jobs');
    await open('nodes');
    await sees('You do not have the right to see this page');
    assert.deepEqual(forbidden, []);
  });

  test('a limited user gets live updates, and nothing about other objects', async () => {
    // Without the periodic reload, only an event can update the list.
    await page.addInitScript('window.setInterval = () => 0');
    await open('instances');
    await run('instance stop db1');
    await run('tag add instance www.shop from-the-shell');
    await sees('from-the-shell');
    await checkPage('limited');
    await run('instance remove -f www.shop');
    await sees('There are no instances');
    const stream: string = await page.evaluate(`(async () => {
      const { body } = await fetch('/skein/v1/events?since=1', { signal: AbortSignal.timeout(30000) });
      let text = '';
      for await (const part of body.pipeThrough(new TextDecoderStream())) if ((text += part).includes('"removed"')) break;
      return text;
    })()`);
    assert.match(stream, /success INSTANCE_CREATE\(web\.shop\)/);
    assert.doesNotMatch(stream, /db1|scratch|NETWORK|TAGS|event: (node|leader)/);
  });

  test('sets cloud-init and the firmware of a KVM guest, at its creation and later', async () => {
    const image = join(theLab().dir, 'disk.raw');
    writeFileSync(image, Buffer.alloc(1 << 20, 1));
    for (const name of ['cloud1', 'cloud2']) await run(`image add ${name} ${image}`);
    await run('cluster modify --enabled-hypervisors kvm,fake');
    await visitAs('alice');
    await beginCreating('app', 'sharedfile', 'Cloud image');
    await page.getByText('Advanced').click();
    await field('Password').fill('guest-secret');
    await field('User data').fill('#cloud-config\npackages: [git\n');
    await page.getByText(/Line \d is not valid YAML/).waitFor();
    await field('User data').fill('#cloud-config\npackages: [git]');
    await field('Boot order').selectOption('network,disk');
    await field('Start the instance').uncheck();
    await checkPage('create');
    await create();
    await open('instances/app/hardware');
    await sees('Network, Disk');
    await press('Edit the machine');
    await field('Firmware').selectOption('uefi');
    await field('Guest type').selectOption('windows');
    await checkPage('machine');
    await confirm(page, 'Save');
    await sees(/^UEFI$/);
    await press('Edit cloud-init');
    await field('DNS servers').fill('192.0.2.53');
    await checkPage('cloud-init');
    await confirm(page, 'Save');
    await sees('192.0.2.53');
    await sees(/^Stored$/);
    await checkPage('hardware');
    await press('Edit cloud-init');
    await field('Stored user data and password').selectOption('remove');
    await confirm(page, 'Save');
    await page.getByText(/^Stored$/).waitFor({ state: 'detached' });
    await more('Reinstall');
    await field('Cloud image').selectOption('cloud2');
    await field('Start the instance afterwards').uncheck();
    await field('Type app to confirm').fill('app');
    await confirm(page, 'Reinstall');
    assert.match(JSON.stringify(await instance('app')), /"os-image":"cloud2"/);
    assert.doesNotMatch(JSON.stringify(await rows(theLab(), 'n1', 'job')), /guest-secret/);
  });

  test('offers the named images, and downloads the chosen one', async () => {
    using _mirror = await startMirror(theLab());
    publish(theLab(), 'debian/13', Buffer.alloc(1 << 20, 1));
    await run('cluster modify --enabled-hypervisors kvm,fake');
    await beginCreating('named', 'sharedfile', 'Cloud image');
    await field('Cloud image').selectOption('rocky/10');
    await sees(/memory=2g/i);
    await field('Cloud image').selectOption({ label: 'debian/13 (user debian, will be downloaded)' });
    await field('Start the instance').uncheck();
    await checkPage('named');
    await create();
    assert.match(JSON.stringify(await instance('named')), /"os-image":"debian-13"/);
  });

  test('no script failed', () =>
    assert.deepEqual(
      visits.flatMap(({ problems }) => problems),
      [],
    ));
});
