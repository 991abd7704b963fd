/** Security groups, private networks and the filters of NICs in Chromium. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { labWeb } from '../../cli/lab/web.ts';
import { cliOk, suiteLab } from '../cluster/support.ts';
import { assertFields } from '../terraform/support.ts';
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

describe('security groups and private networks', { skip: no_browser }, () => {
  const theLab = suiteLab({ nodes: 1 });
  const visits: Visit[] = [];
  let browser: Browser;
  let base = '';
  let page: Page;

  const run = (line: string, ...more: string[]) => cliOk(theLab(), 'n1', [...line.split(' '), ...more]);
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const field = (label: string) => page.getByLabel(label, { exact: true });
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const open = (path: string) => page.goto(`${base}/${path}`).then(() => settled(page));
  const card = (name: string) =>
    page.locator('.card', { has: page.getByRole('heading', { name, exact: true }) });

  async function fill(values: Record<string, string>): Promise<void> {
    for (const [label, value] of Object.entries(values)) await field(label).fill(value);
  }

  async function act(name: string, item: string): Promise<void> {
    await card(name).getByRole('button', { name: 'Actions' }).click();
    await button(item).click();
  }

  async function actOnNetwork(name: string, item: string): Promise<void> {
    await page.getByRole('link', { name, exact: true }).click();
    await button('Actions').click();
    await button(item).click();
  }

  async function assertRefused(verb: string, label: string, error: RegExp): Promise<void> {
    await button(verb).click();
    assert.match(
      await page
        .locator('.field', { has: field(label) })
        .locator('.invalid')
        .innerText(),
      error,
    );
  }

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
      assert.equal(await page.evaluate('document.documentElement.scrollWidth'), width);
      if (screenshots) await page.screenshot({ path: join(screenshots, `firewall-${name}-${width}.png`) });
    }
  }

  before(async () => {
    for (const [name, right] of Object.entries({ alice: 'admin', reader: 'read-only', shop: 'instance:*' }))
      await theLab()
        .node('n1')
        .call('user.add', { name, password, rights: [right] });
    await run('firewall add admin');
    base = `${(await labWeb(theLab()))['n1']}/ui`;
    browser = await launchBrowser();
    await visitAs('alice');
  });
  after(() => browser?.close());

  test('adds a group, and edits it while somebody else adds a rule', async () => {
    await page.getByRole('link', { name: 'Security groups' }).click();
    await button('Add a security group').click();
    await fill({ Name: 'admin', Description: '<b>Shop</b>', Allow: 'in tcp 99999' });
    await assertRefused('Add', 'Allow', /is not a port/);
    await fill({ Allow: 'in tcp 443, 80\nin icmp' });
    await assertRefused('Add', 'Name', /already exists/);
    await fill({ Name: 'web' });
    await checkPage('add');
    await confirm(page, 'Add');
    await sees('<b>Shop</b>');
    await act('web', 'Edit…');
    await run('firewall modify web --drop', 'out tcp 25');
    const allow = ['in tcp 80,443', 'in tcp 22 from group:admin'];
    // Writing a rule in another spelling must not remove it.
    await fill({ Allow: `in TCP 443,80\n${allow[1]}` });
    await confirm(page, 'Save');
    await assertFields(theLab(), 'firewall', 'web', { allow, drop: ['out tcp 25'] });
  });

  test('adds a private network in one dialog, and keeps the settings that an edit does not touch', async () => {
    await open('networks');
    await button('Add a private network').click();
    await fill({ Name: 'shop', 'IPv4 subnet': '10.10.0.0/24', 'DNS domain': 'shop.test', MTU: '9' });
    await page.getByRole('checkbox', { name: /^NAT/ }).check();
    await field('admin').check();
    await assertRefused('Add', 'MTU', /1280/);
    await fill({ MTU: '', 'Upstream DNS servers': 'nonsense' });
    await assertRefused('Add', 'Upstream DNS servers', /address/);
    await fill({ 'Upstream DNS servers': '' });
    await checkPage('private');
    await confirm(page, 'Add');
    await actOnNetwork('shop', 'Edit…');
    await run('network modify --dns-servers 10.10.0.53 shop');
    await fill({ MTU: '1400' });
    await confirm(page, 'Save');
    await assertFields(theLab(), 'network', 'shop', {
      overlay: true,
      dhcp: true,
      nat: true,
      source_check: true,
      firewall: ['admin'],
      dns_domain: 'shop.test',
      dns_servers: ['10.10.0.53'],
      mtu: 1400,
    });
  });

  test('creates an instance with a filter, which stays when its NIC moves to a network', async () => {
    await open('create');
    await button('OS definition').click();
    await field('OS definition').selectOption('noop');
    await field('Storage').selectOption('file');
    await page.getByText('Advanced').click();
    await fill({ Name: 'web1', Memory: '0.125', Disk: '0.125', 'Extra sources': '10.10.0.99' });
    await field('web').check();
    await field('Source check').selectOption('no');
    await field('Start the instance').uncheck();
    await sees('0:firewall=web,source_check=no');
    await checkPage('create');
    await button('Create instance').click();
    await confirm(page, 'Create');
    await open('instances/web1/hardware');
    await button('Edit interface 0').click();
    assert.ok(await button('Save').isDisabled());
    await field('Network').selectOption('shop');
    await fill({ 'Connection limit': '3' });
    await assertRefused('Save', 'Connection limit', /256/);
    await fill({ 'Connection limit': '1000', 'Extra sources': 'nonsense' });
    await assertRefused('Save', 'Extra sources', /nonsense/);
    assert.equal(await page.locator('.invalid').count(), 1);
    await fill({ 'Extra sources': '10.10.0.99' });
    await checkPage('nic');
    await confirm(page, 'Save');
    await page.getByRole('row', { name: '10.10.0.2 admin, web Off' }).waitFor();
    await checkPage('hardware');
    await assertFields(theLab(), 'instance', 'web1', {
      custom_nicparams: [
        { firewall: 'web', source_check: false, extra_sources: '10.10.0.99', max_connections: 1000 },
      ],
    });
  });

  test('adds and removes a port forward', async (t) => {
    if (!theLab().master_ip) return t.skip('needs network namespaces');
    await open('networks');
    await actOnNetwork('shop', 'Forward a port…');
    await fill({ 'Port of the master IP': '22', Target: 'web1', 'Target port': '80' });
    await assertRefused('Add', 'Port of the master IP', /SSH/);
    await fill({ 'Port of the master IP': '8080' });
    await checkPage('forward');
    await confirm(page, 'Add');
    await sees('tcp 8080 to 10.10.0.2:80');
    await checkPage('networks');
    await button('Remove the forward of tcp 8080').click();
    await confirm(page, 'Remove');
    await assertFields(theLab(), 'network', 'shop', { forwards: [] });
  });

  test('checks a connection, and hides the answer when the question changes', async () => {
    await open('security-groups/check');
    await fill({ From: '10.10.0.7', To: 'web9', Port: '443' });
    await button('Check').click();
    assert.match(await page.getByRole('alert').innerText(), /web9/);
    await fill({ To: 'web1' });
    await button('Check').click();
    await sees(/connection from .* is allowed/);
    await sees('in tcp 80,443');
    await checkPage('check');
    await fill({ Port: '22' });
    await page.getByText(/connection from/).waitFor({ state: 'detached' });
    await button('Check').click();
    await sees(/connection from .* is dropped/);
  });

  test('shows what the hosts enforce', async () => {
    await open('security-groups/status');
    await sees('No node reports a filtered interface');
  });

  test('shows the problems of hosts', async () => {
    // The guests of this lab have no interfaces on the host, so the test supplies the answer.
    const nic = { instance: 'web1', nic: 0, groups: ['web'], rules: 3, source_check: true, problem: null };
    const json = [
      { node: 'n1', problems: [], nics: [nic, { ...nic, nic: 1, problem: 'nft is not installed' }] },
      { node: 'n2', problems: [], nics: null },
    ];
    await page.route('**/firewall/status', (route) => route.fulfill({ json }));
    await open('security-groups/status');
    await page.getByRole('row', { name: 'web1 1 web 3 On Not enforced' }).waitFor();
    await sees('NIC 1 of web1: nft is not installed');
    await sees('It is unknown what n2 enforces');
    await checkPage('status');
  });

  test('shows counters and dropped packets', async () => {
    await open('security-groups/traffic');
    await field('Instance').selectOption('web1');
    await sees('only a running guest has one');
    const cause = { nic: 0, group: 'web', rule: 'out tcp 25' };
    const ends = { source: 'fd00::1', source_port: 999, destination: 'fd00::2', destination_port: 25 };
    const packet = { ...cause, ...ends, time: 1, direction: 'out', protocol: 'tcp', icmp_type: null };
    const json = { counters: [{ ...cause, action: 'drop', count: 1200 }], warnings: [] };
    await page.route('**/firewall/counters', (route) => route.fulfill({ json }));
    await page.route('**/firewall/log*', (route) => {
      const packets = route.request().url().endsWith('=next') ? [] : [packet];
      return route.fulfill({ json: { packets, cursor: 'next', watching: true, warnings: [] } });
    });
    await page.getByRole('row', { name: 'web Drop out tcp 25 1,200 packets' }).waitFor();
    await page
      .getByRole('row', { name: 'Outgoing tcp from [fd00::1]:999 to [fd00::2]:25 rule "out tcp 25" of web' })
      .waitFor();
    await checkPage('traffic');
    await open('security-groups');
    await sees('out tcp 25 (1,200 packets)');
  });

  test('offers other users only what their rights allow', async () => {
    await visitAs('reader');
    await open('security-groups');
    await card('web').getByRole('link', { name: 'web1' }).waitFor();
    await checkPage('groups');
    assert.equal(await page.getByRole('main').getByRole('button').count(), 0);
    await visitAs('shop');
    await open('instances/web1/hardware');
    assert.equal(await page.getByRole('link', { name: 'Security groups' }).count(), 0);
    await button('Edit interface 0').click();
    assert.ok(await button('Save').isDisabled());
    assert.equal(await field('Source check').count(), 0);
  });

  test('removes a group and a private network once nothing uses them', async () => {
    await visitAs('alice');
    await open('security-groups');
    await act('web', 'Remove…');
    await sees(/still used by instance web1/);
    assert.ok(await button('Remove').isDisabled());
    await run('instance remove -f web1');
    await open('security-groups');
    await act('web', 'Remove…');
    // The open dialog follows the cluster.
    await run('firewall add late --allow', 'in tcp 22 from group:web');
    await sees(/still used by a rule of late/);
    assert.ok(await button('Remove').isDisabled());
    await run('firewall remove late');
    await confirm(page, 'Remove');
    await card('web').waitFor({ state: 'detached' });
    await open('networks');
    await actOnNetwork('shop', 'Remove…');
    await confirm(page, 'Remove');
    await sees('There are no networks');
    assert.deepEqual(
      visits.flatMap(({ problems }) => problems),
      [],
    );
  });
});
