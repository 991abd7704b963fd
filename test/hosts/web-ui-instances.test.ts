/**
 * The instance and account pages in Chromium, against a lab with simulated guests: forms, rights and
 * accessibility.
 */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import { TOTP } from 'otpauth';
import type { Browser, Page } from 'playwright-core';
import { labWeb } from '../../cli/lab/web.ts';
import { cliOk, rowOf, rows, submitAndWait, suiteLab } from '../cluster/support.ts';
import {
  axeFindings,
  confirm,
  launchBrowser,
  logIn,
  newVisit,
  no_browser,
  settled,
  type Visit,
  type VisitOptions,
} from './browser.ts';

const password = 'correct horse battery';
const markup = '<img src=x onerror=alert(1)><b>bold</b>';
const tabs = ['', '/hardware', '/snapshots', '/backups', '/jobs', '/console'].map(
  (tab) => `instances/web1${tab}`,
);

describe('the instance pages', { skip: no_browser }, () => {
  const theLab = suiteLab();
  const visits: Visit[] = [];
  let browser: Browser;
  let base = '';
  let page: Page;

  const run = (line: string) => cliOk(theLab(), 'n1', line.split(' '));
  const button = (name: string, on = page) => on.getByRole('button', { name, exact: true });
  const field = (label: string, on = page) => on.getByLabel(label, { exact: true });
  const instance = (name: string) => rowOf(theLab(), 'n1', 'instance', name);

  async function visitAs(user: string, options?: VisitOptions): Promise<Page> {
    const visit = await newVisit(browser, options);
    visits.push(visit);
    await logIn(visit.page, `${base}/instances`, user, password);
    return visit.page;
  }

  async function open(path: string, on = page): Promise<void> {
    await on.goto(`${base}/${path}`);
    await settled(on);
  }

  before(async () => {
    const lab = theLab();
    for (const [name, rights] of Object.entries({ alice: 'admin', bob: 'read-only', carol: 'operator' }))
      await lab.nodes[0]!.call('user.add', { name, password, rights: [rights] });
    for (const name of ['web1', 'web2', 'db1'])
      await run(`instance add -t sharedfile -s 16 -B memory=128 -o noop --no-nics ${name}`);
    mkdirSync(join(lab.dir, 'vault'));
    await run(`backup target add vault ${join(lab.dir, 'vault')} --shared`);
    base = `${(await labWeb(lab))['n2']}/ui`;
    browser = await launchBrowser();
    page = await visitAs('alice');
  });
  after(() => browser?.close());
  // Open pages keep polling, which slows the later tests down.
  afterEach(() => Promise.all(visits.slice(1).map((visit) => visit.page.close())));

  test('a bulk action applies only to the rows that the search shows', async () => {
    await field('Select all').check();
    await field('Search instances').fill('web');
    await button('Shut down').click();
    assert.equal(await page.locator('dialog pre').innerText(), 'skein instance stop web1 web2');
    await confirm(page, 'Shut down');
    await button('Stopped 2').waitFor();
    assert.equal((await instance('db1'))['status'], 'running');
  });

  test('a change from the command line appears in the list', async () => {
    await run('instance start web2');
    await button('Running 1').waitFor();
  });

  test('edits hardware', async () => {
    await open('instances/web1/hardware');
    await button('Edit').click();
    await field('vCPUs').fill('2');
    await field('Memory').fill('256');
    await confirm(page, 'Save');
    await button('Grow').click();
    await field('New size').fill('32');
    await confirm(page, 'Grow');
    await button('Add disk').click();
    await field('Size').fill('0.0625');
    await confirm(page, 'Add disk');
    await button('Remove disk 1').click();
    await field('Type web1 to confirm').fill('web1');
    await confirm(page, 'Remove');
    await button('Add interface').click();
    await confirm(page, 'Add interface');
    await button('Remove interface 0').click();
    await confirm(page, 'Remove');
    const row = await instance('web1');
    const { vcpus, maxmem } = row['beparams'] as Record<string, number>;
    assert.deepEqual([vcpus, maxmem, row['disk.sizes'], row['nic.count']], [2, 256, [32], 0]);
  });

  test('takes a snapshot whose description stays text, rolls back and clones', async () => {
    await open('instances/web1/snapshots');
    await button('Take snapshot').click();
    await field('Description').fill(markup);
    await confirm(page, 'Take snapshot');
    await page.getByRole('table').getByText(markup).waitFor();
    await button('Roll back').click();
    await field('Type web1 to confirm').fill('web1');
    await confirm(page, 'Roll back');
    await button('Clone').click();
    await field('Name of the clone').fill('copy1');
    await confirm(page, 'Clone');
    await page.getByRole('heading', { name: 'copy1' }).waitFor();
  });

  test('makes, verifies and restores a backup', async () => {
    await open('instances/web1/backups');
    await button('Back up now').click();
    await confirm(page, 'Back up');
    await button('Verify').click();
    await confirm(page, 'Verify');
    await page.getByText(/^Verified/).waitFor();
    await button('Restore').click();
    await field('Name of the new instance').fill('restored1');
    await confirm(page, 'Restore');
    assert.equal((await instance('restored1'))['status'], 'ADMIN_down');
  });

  test('the list shows protection and the last backup, and its rows control the guests', async () => {
    await run('instance add -t file -s 16 -B memory=128 -o noop --no-nics local1');
    const row = (name: string, on = page) =>
      on.getByRole('row').filter({ has: on.getByRole('link', { name, exact: true }) });
    await open('instances');
    await row('db1').getByRole('cell', { name: 'Yes' }).waitFor();
    await row('db1').getByRole('cell', { name: 'None' }).waitFor();
    await row('web1')
      .getByRole('cell', { name: /ago|just now/ })
      .waitFor();
    assert.equal(await row('local1').getByTitle('skein ha protect local1').innerText(), 'No');
    const phone = await visitAs('alice', { phone: true });
    await row('local1', phone).getByText('Not protected').waitFor();
    const frame = "document.querySelector('.table-frame')";
    assert.ok(
      await phone.evaluate(`${frame}.scrollWidth <= ${frame}.clientWidth`),
      'the buttons are in view',
    );
    for (const [verb, admin_state] of [
      ['Shut down', 'down'],
      ['Start', 'up'],
    ] as const) {
      await button(`${verb} local1`, phone).click();
      await confirm(phone, verb);
      assert.equal((await instance('local1'))['admin_state'], admin_state);
    }
    await phone.getByRole('link', { name: 'Console of local1' }).click();
    await phone.waitForURL(`${base}/instances/local1/console`);
  });

  test('markup in a refused tag and in a job log stays text', async () => {
    await open('instances/web1');
    await button('More').click();
    await button('Edit tags').click();
    await field('Tags').fill('<b>bold</b>');
    await assert.rejects(confirm(page, 'Save'));
    await page.getByRole('alert').getByText('<b>bold</b>').waitFor();
    assert.equal(await page.locator('main b').count(), 0);
    const { id } = await submitAndWait(theLab(), 'n1', [{ OP_ID: 'OP_TEST_JQUEUE', log_messages: [markup] }]);
    await open(`jobs/${id}`);
    await page.getByRole('log').getByText(markup).waitFor();
    assert.equal(await page.locator('main b, main img').count(), 0);
  });

  test('adds a pool, puts a disk there, moves the disk away and removes the pool', async () => {
    const location = join(theLab().dir, 'archive');
    mkdirSync(location);
    await open('storage');
    await button('Add pool').click();
    await field('Name').fill('archive');
    await field('Type').selectOption('shared-dir');
    await field('Location').fill(location);
    await confirm(page, 'Add');
    await run('instance stop db1');
    await open('instances/db1/hardware');
    await button('Add disk').click();
    await field('Size').fill('0.0625');
    await field('Pool').selectOption('archive');
    await confirm(page, 'Add disk');
    await page.getByRole('cell', { name: 'archive' }).waitFor();
    await button('Move disk 1').click();
    await field('Pool').selectOption('default-shared-dir');
    await confirm(page, 'Move');
    assert.deepEqual((await instance('db1'))['disk.pools'], ['default-shared-dir', 'default-shared-dir']);
    await run('instance start db1');
    await open('storage');
    await button('Remove pool archive').click();
    await confirm(page, 'Remove');
    await button('Remove pool archive').waitFor({ state: 'detached' });
  });

  test('a read-only user can change nothing and open no console', async () => {
    const reader = await visitAs('bob');
    const jobs = (await rows(theLab(), 'n1', 'job')).length;
    for (const path of ['instances', 'create', ...tabs]) {
      await open(path, reader);
      // A reader gets no controls except those for sorting, filtering and copying.
      const controls = reader.locator(
        'main :is(.button:not(.quiet), input:not([type=search]), canvas:not(.graph *))',
      );
      assert.deepEqual(await controls.allInnerTexts(), [], path);
    }
    const status =
      await reader.evaluate(`fetch('/skein/v1/session').then((answer) => answer.json()).then(({ csrf_token }) =>
      fetch('/skein/v1/jobs', { method: 'POST', headers: { 'content-type': 'application/json', 'x-csrf-token': csrf_token },
        body: '{"ops":[{"OP_ID":"OP_INSTANCE_SHUTDOWN","instance_name":"db1"}]}' })).then((answer) => answer.status)`);
    assert.equal(status, 403);
    for (const kind of ['serial', 'vnc']) {
      const url = base.replace('https', 'wss').replace(/ui$/, `skein/v1/instances/db1/console/${kind}`);
      const code = await reader.evaluate(
        `new Promise((done) => (new WebSocket('${url}').onclose = ({ code }) => done(code)))`,
      );
      assert.equal(code, 4403);
    }
    assert.equal((await rows(theLab(), 'n1', 'job')).length, jobs);
  });

  test('turns on TOTP, logs in with a code, and is logged out when the user is removed', async () => {
    const own = await visitAs('carol');
    await open('account', own);
    await button('Turn on', own).click();
    const totp = new TOTP({ secret: await own.locator('dialog code').innerText() });
    await field('Current password', own).fill(password);
    await field('One-time code', own).fill(totp.generate());
    assert.deepEqual(await axeFindings(own), []);
    await confirm(own, 'Turn on');
    await button('Log out', own).click();
    await field('User name', own).fill('carol');
    await field('Password', own).fill('wrong');
    await button('Log in', own).click();
    await own.getByRole('alert').waitFor();
    assert.deepEqual(await axeFindings(own), []);
    await field('Password', own).fill(password);
    await button('Log in', own).click();
    // A code is valid only once, so this is the next one.
    await field('One-time code', own).fill(totp.generate({ timestamp: Date.now() + 30_000 }));
    await button('Log in', own).click();
    await own.getByRole('link', { name: 'Instances' }).click();
    await run('user remove carol');
    await button('Log in', own).waitFor();
  });

  for (const [look, options] of Object.entries({ light: {}, 'dark on a phone': { dark: true, phone: true } }))
    test(`axe finds nothing serious, and no page scrolls sideways: ${look}`, async () => {
      const own = await visitAs('alice', options);
      const findings: string[] = [];
      for (const path of ['instances', 'create', 'account', 'nowhere', 'instances/missing', ...tabs]) {
        await open(path, own);
        findings.push(...(await axeFindings(own)));
        if (await own.evaluate('document.documentElement.scrollWidth > innerWidth'))
          findings.push(`${path} is too wide`);
      }
      await button('More', own).click();
      await button('Remove', own).click();
      assert.deepEqual([...findings, ...(await axeFindings(own))], []);
    });

  test('no script failed, broke the content security policy or called another origin', () => {
    assert.deepEqual(
      visits.flatMap(({ problems }) => problems),
      [],
    );
  });
});
