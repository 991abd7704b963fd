/** Projects and realms in Chromium, as an administrator and as a user who has only roles. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { labWeb } from '../../cli/lab/web.ts';
import { suiteLab } from '../cluster/support.ts';
import { addFakeDevices } from '../cluster/support-devices.ts';
import { assertFields, imageFile, skein } from '../terraform/support.ts';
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

const password = 'correct horse battery';
const screenshots = process.env['SKEIN_TEST_SHOTS'];
const tabs = ['', '/hardware', '/snapshots', '/backups', '/jobs'];

describe('projects in the web interface', { skip: no_browser }, () => {
  const theLab = suiteLab({ nodes: 1, hypervisor: 'kvm', lease: 'default' });
  const forbidden: string[] = [];
  let browser: Browser;
  let base = '';
  let visit: Visit;
  let page: Page;

  const run = (line: string) => skein(theLab(), line);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const sees = (text: string | RegExp) => page.getByRole('main').getByText(text).first().waitFor();
  const open = (path: string) => page.goto(`${base}/${path}`).then(() => settled(page));

  async function fill(values: Record<string, string>): Promise<void> {
    for (const [label, value] of Object.entries(values)) await field(label).fill(value);
  }

  async function press(...names: string[]): Promise<void> {
    for (const name of names) await button(name).click();
  }

  async function submit(opener: string, verb: string, values: Record<string, string> = {}): Promise<void> {
    await press(opener);
    await fill(values);
    await confirm(page, verb);
  }

  async function visitAs(user: string): Promise<void> {
    await page?.close();
    visit = await newVisit(browser);
    page = visit.page;
    page.on('response', (answer) => answer.status() === 403 && forbidden.push(answer.url()));
    await logIn(page, `${base}/`, user, password);
  }

  async function checkPage(name: string): Promise<void> {
    if (screenshots) await page.screenshot({ path: join(screenshots, `projects-${name}.png`) });
    assert.deepEqual(await axeFindings(page), []);
  }

  before(async () => {
    const lab = theLab();
    await lab.node('n1').call('user.add', { name: 'alice', password, rights: ['admin'] });
    mkdirSync(join(lab.dir, 'vault'));
    await run(`backup target add vault ${lab.dir}/vault --node n1`);
    await run('cluster modify --require-authentication yes');
    await run('network add --network 10.10.0.0/24 lan');
    await run('network connect --nic-parameters mode=routed,link=100 lan');
    await run('project add bank');
    await run('instance add -t diskless --no-install --no-start --no-nics -B memory=64 ledger');
    base = `${(await labWeb(lab))['n1']}/ui`;
    browser = await launchBrowser();
    await visitAs('alice');
  });
  afterEach(() => assert.deepEqual([...forbidden.splice(0), ...visit.problems], []));
  after(() => browser?.close());

  test('an administrator adds a realm, and changes the rights of a group', async () => {
    await open('settings/realms');
    await press('Add a realm');
    await field('Type').selectOption('ldap');
    await fill({ Name: 'staff', URL: 'ldaps://127.0.0.1:1', 'Base DN': 'dc=test', 'Bind DN': 'cn=skein' });
    await assert.rejects(confirm(page, 'Add'), /Enter the password/);
    await fill({ 'Bind password': password });
    await checkPage('realm-form');
    await confirm(page, 'Add');
    await submit('Add a group to staff', 'Save', { Group: 'cn=ops' });
    await press('Change the rights of cn=ops');
    await field('Role').selectOption('admin');
    await confirm(page, 'Save');
    await sees('cn=ops: Administrator');
    await checkPage('realms');
    await submit('Remove staff', 'Remove', { 'Type staff to confirm': 'staff' });
  });

  test('an administrator adds a project with a member who has no rights, and moves an instance', async () => {
    await open('settings/users');
    await press('Add a user');
    await fill({ Name: 'bob', Password: password, 'Repeat the password': password });
    await field('Role').selectOption('none');
    await confirm(page, 'Add');
    await open('projects');
    await press('Add a project');
    await fill({ Name: 'shop', vCPUs: '4', Memory: '0.25' });
    for (const name of ['lan', 'vault']) await field(name).check();
    await fill({ 'Keep at most': '20' });
    await checkPage('form');
    await confirm(page, 'Add');
    await press('Add a member');
    await fill({ Name: 'bob' });
    await field('Role').selectOption('admin');
    await confirm(page, 'Grant');
    await open('instances/ledger');
    await press('More', 'Change project');
    await field('Project').selectOption('bank');
    await confirm(page, 'Move');
    await assertFields(theLab(), 'instance', 'ledger', { project: 'bank' });
  });

  test('a member adds an image, a security group and a token', async () => {
    await visitAs('bob');
    await sees('There are no instances');
    const links = await page.getByRole('navigation', { name: 'Main' }).getByRole('link').allInnerTexts();
    assert.equal(links.join(', '), 'Instances, Projects, Security groups, Images, Backups, Jobs');
    await open('images');
    await press('Upload a file');
    await field('File').setInputFiles(imageFile(theLab()));
    await confirm(page, 'Upload');
    await page.getByRole('row', { name: 'image shop' }).waitFor();
    await checkPage('images');
    await open('security-groups');
    await submit('Add a security group', 'Add', { Name: 'web', Allow: 'in tcp 80' });
    await open('projects/shop/tokens');
    await press('Create a token');
    await fill({ Name: 'ci' });
    await press('Create', 'Done');
    await sees('Operator in shop');
  });

  test('a member creates an instance within the quota, opens its console, and saves its data', async () => {
    await open('create');
    await field('Storage').selectOption('file');
    await fill({ Name: 'web1', Memory: '0.5', Disk: '0.0625' });
    await page.getByText('Advanced').click();
    await field('web').check();
    await checkPage('create');
    await press('Create instance', 'Create');
    await page.locator('.invalid', { hasText: /quota/ }).waitFor();
    await checkPage('quota');
    await fill({ Memory: '0.125' });
    await submit('Create instance', 'Create');
    await sees('10.10.0.');
    await checkPage('instance');
    await open('instances/web1/console');
    await sees(/^Connected/);
    await open('instances/web1/snapshots');
    await submit('Take snapshot', 'Take snapshot');
    await open('instances/web1/backups');
    await submit('Back up now', 'Back up');
    await open('projects/shop');
    await sees('128 MiB of 256 MiB');
    await checkPage('summary');
    await open('projects/shop/audit');
    await sees('web1');
    assert.equal(await page.getByText('ledger').count(), 0);
  });

  test('a member schedules and prunes backups within the limits of the project', async () => {
    await open('backups/schedules');
    await press('Add a schedule');
    await fill({ Name: 'nightly', 'Keep newest': '30' });
    await checkPage('schedule-form');
    await assert.rejects(confirm(page, 'Add'), /allows at most 20/);
    await open('backups/schedules');
    await submit('Add a schedule', 'Add', { Name: 'nightly', 'Keep newest': '3' });
    await submit('Run nightly', 'Run');
    await sees('1 instance of shop');
    await checkPage('schedules');
    const count = async () => (await theLab().node('n1').call('backup.list', {})).backups.length;
    assert.equal(await count(), 2);
    await open('instances/web1/backups');
    await press('Prune');
    await fill({ 'Keep newest': '1', 'Keep daily': '0', 'Keep weekly': '0' });
    await checkPage('prune');
    await confirm(page, 'Prune');
    assert.equal(await count(), 1);
  });

  test('a member has no buttons in a project that they only view', async () => {
    await run('project grant bank user:bob viewer');
    for (const tab of tabs) {
      await open(`instances/ledger${tab}`);
      assert.deepEqual(
        await page.locator('main :is(.button:not(.quiet), [role=alert])').allInnerTexts(),
        [],
        tab,
      );
    }
    await open('projects');
    await checkPage('list');
    await open('instances');
    await checkPage('instances');
    await page.getByRole('link', { name: 'shop' }).click();
    await page.getByText('ledger').waitFor({ state: 'detached' });
  });

  test('a member removes the instance, and restores it from its backup', async () => {
    await run('project grant bank user:bob operator');
    await open('instances/web1');
    await press('More');
    await submit('Power off', 'Power off');
    await press('More');
    await submit('Remove', 'Remove', { 'Type web1 to confirm': 'web1' });
    await open('backups');
    await submit('Restore', 'Restore');
    await assertFields(theLab(), 'instance', 'web1', { project: 'shop' });
    await open('jobs');
    await checkPage('jobs');
  });

  test('an operator creates a token', async () => {
    await open('projects/bank/tokens');
    await press('Create a token');
    await fill({ Name: 'own' });
    await press('Create', 'Done');
    await sees('Operator in bank');
    await checkPage('operator-tokens');
  });

  test('an administrator adds and grants device pools, and a member uses only a granted one', async (t) => {
    if (!theLab().master_ip) return t.skip('needs network namespaces');
    await addFakeDevices(theLab(), 'n1');
    await run('device pool add nvme n1:0000:02:00.0 n1:0000:03:00.0');
    await visitAs('alice');
    await open('devices');
    await sees('It shares its IOMMU group with 0000:52:00.0');
    await press('Add a pool');
    await fill({ Name: 'l4' });
    assert.equal(await page.getByRole('checkbox').count(), 3);
    for (const slot of ['41', '42']) await page.getByLabel(`n1:0000:${slot}:00.0`).check();
    await checkPage('device-pool-form');
    await confirm(page, 'Add');
    await page.getByRole('row', { name: 'n1:0000:42:00.0' }).getByText('l4', { exact: true }).waitFor();
    await press('Edit l4');
    await page.getByLabel('n1:0000:41:00.0').uncheck();
    await page.getByLabel('n1:0000:43:00.0').check();
    await confirm(page, 'Save');
    assert.match(await run('device pool list -o devices l4'), /^n1:0000:42:00.0,n1:0000:43:00.0$/m);
    await open('projects/shop');
    await press('Edit');
    await field('l4').check();
    await fill({ 'Devices of l4': '2' });
    await checkPage('device-grant');
    await confirm(page, 'Save');

    await visitAs('bob');
    await open('create?project=shop');
    await field('Storage').selectOption('file');
    await field('Device pool').selectOption('l4');
    assert.equal(await field('Device pool').getByRole('option').count(), 2);
    await fill({ Name: 'ml1', Memory: '0.125', Disk: '0.0625' });
    // KVM could not start a guest with an imitated device.
    await field('Start the instance').uncheck();
    await checkPage('device-create');
    await submit('Create instance', 'Create');
    await open('instances/ml1/hardware');
    await press('Add device');
    await page.getByRole('dialog').getByText('the instance cannot be migrated live').waitFor();
    assert.deepEqual(await field('Device pool').getByRole('option').allInnerTexts(), ['l4']);
    await checkPage('device-add');
    await confirm(page, 'Add device');
    await open('projects/shop');
    await page.getByRole('img', { name: /^Devices of l4: 100/ }).waitFor();
    await open('instances/ml1/hardware');
    await submit('Remove device 1', 'Remove');
    await assertFields(theLab(), 'instance', 'ml1', { devices: [{ pool: 'l4', address: null }] });

    await run('project modify --device-pools nvme shop');
    await visitAs('alice');
    await open('instances/ml1/hardware');
    await press('Add device');
    await field('Device pool').selectOption('nvme');
    await field('Device').selectOption('n1:0000:03:00.0');
    await confirm(page, 'Add device');
    await sees('Tied to n1:0000:03:00.0');
    await open('devices');
    await checkPage('devices');
    await fill({ 'Search devices': 'n1 ml1' });
    assert.deepEqual(await page.getByRole('cell', { name: /^n1:/ }).allInnerTexts(), ['n1:0000:03:00.0']);
    await run('instance remove --force ml1');
    await submit('Remove l4', 'Remove');
    await assertFields(theLab(), 'project', 'shop', { device_pools: { nvme: null } });
  });
});
