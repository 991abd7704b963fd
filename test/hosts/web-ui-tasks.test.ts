/**
 * Tests searching in the web interface with Chromium, and the remedies that it offers after a refusal. The
 * tests are the steps of one visit.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { rowOf, withLab } from '../cluster/support.ts';
import { confirm, no_browser } from './browser.ts';
import { openLaptop, withBrowser } from './support/laptop.ts';

test('common tasks can be done in the web interface, without a shell', {
  skip: no_browser,
  timeout: 400_000,
}, async (t) => {
  const lab = await withLab(t, { nodes: 2, lease: 'default' });
  const browser = await withBrowser(t);
  const { page, run, open, button, link, field, sees, act, inspect } = await openLaptop(browser, lab);
  const fieldOf = async (name: string, key: string) => (await rowOf(lab, 'n1', 'instance', name))[key];
  const add = (name: string) =>
    run(`instance add -n n1 -t file -s 16m -B memory=128 -o noop --net 0:network=lan,ip=192.0.2.7 ${name}`);
  writeFileSync(`${lab.dir}/disk.raw`, Buffer.alloc(1 << 20, 1));
  await run(`image add debian ${lab.dir}/disk.raw`);
  await run('network add --network 192.0.2.0/24 lan');
  await run('network add --network 198.51.100.0/24 dmz');
  await run('network connect lan');
  await run(`backup target add vault ${lab.dir}/vault --shared`);
  await add('web');

  await t.test('one search finds every kind of object', async () => {
    await page.keyboard.press('/');
    const search = page.getByRole('dialog').getByRole('searchbox');
    await search.fill('192.0.2');
    await sees('2 results');
    await search.fill('n');
    assert.equal(await page.locator('dialog .notice').count(), 0);
    await inspect('search');
    await search.fill('192.0.2.7');
    await search.press('Enter');
    await sees('Why it runs on n1');
    await link('Networks').click();
    await link('dmz').waitFor();
    await inspect('networks');
    await field('Search networks').fill('web');
    await link('dmz').waitFor({ state: 'detached' });
    await link('lan').click();
    await link('web').waitFor();
    await inspect('network');
  });

  await t.test('the side bar shows a job until it ends', async () => {
    const { jobs } = await lab.node('n1').call('submit', {
      request_id: crypto.randomUUID(),
      jobs: [{ ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 300 }] }],
    });
    await link('1 job in progress').click();
    await sees('Test delay');
    await inspect('active-jobs');
    await lab.node('n1').call('job.cancel', { job: jobs[0]! });
    await link('1 job in progress').waitFor({ state: 'detached' });
  });

  await t.test('migrates a local guest, and converts its storage', async () => {
    await open('instances/web/hardware');
    await inspect('hardware');
    await act('Migrate', 'Migrate');
    assert.equal(await fieldOf('web', 'pnode'), 'n2');
    await button('Change storage').click();
    await field('New storage').selectOption('file');
    await page.locator('dialog .notice', { hasText: /already/ }).waitFor();
    assert.ok(await button('Convert').isDisabled());
    await inspect('convert-obstacle');
    await button('Cancel').click();
    await run('instance stop web');
    await act('Change storage', 'Convert', { 'New storage': 'sharedfile' });
    assert.equal(await fieldOf('web', 'disk_template'), 'sharedfile');
  });

  await t.test('the first project turns authentication on, if the user agrees', async () => {
    await open('projects');
    await button('Add a project').click();
    await field('Name').fill('shop');
    await sees('Require authentication from now on');
    assert.ok(await button('Add').isDisabled());
    await page.getByLabel('Require authentication').check();
    await inspect('project');
    await confirm(page, 'Add');
    await open('jobs');
    await sees('Add project: shop');
  });

  await t.test('the create form fits the screen, and the policy can be changed or ignored', async () => {
    await open('settings/policy');
    await act('Edit the policy of the cluster', 'Save', { 'vCPUs, at most': '1' });
    await sees(/^[01] to 1$/);
    await inspect('policy');
    await open('create');
    for (const [label, value] of Object.entries({ Name: 'big', vCPUs: '2', Memory: '0.125', Disk: '0.125' }))
      await field(label).fill(value);
    await field('Storage').selectOption('file');
    await inspect('create');
    assert.equal(await page.evaluate('document.documentElement.scrollHeight'), 768);
    await page.getByText('Advanced').click();
    await field('Extra sources').scrollIntoViewIfNeeded();
    await inspect('create-advanced');
    await button('OS definition').click();
    await field('OS definition').selectOption('noop');
    await button('Create instance').click();
    await button('Create').click();
    await page.getByRole('dialog').getByLabel('Ignore the instance policy').check();
    await inspect('ignore-policy');
    await confirm(page, 'Create');
    await sees('2 vCPUs, 128 MiB');
    assert.deepEqual(await page.locator('.toast', { hasText: 'policy:' }).allInnerTexts(), []);
  });

  await t.test(
    'a limited user finds only their own guest, whose jobs keep its name after its removal',
    async () => {
      await run('backup create web');
      const bob = await openLaptop(browser, lab, 'bob', ['instance:*:web']);
      await bob.button('Search all /').click();
      await bob.page.getByRole('dialog').getByRole('searchbox').fill('big');
      await bob.sees('0 results');
      assert.equal(await bob.page.locator('dialog .notice').count(), 0);
      await bob.open('instances/web');
      await bob.button('More').click();
      await bob.act('Remove', 'Remove', { 'Type web to confirm': 'web' });
      await bob.page.close();
      await open('jobs');
      await sees('Remove instance: web');
      await inspect('jobs');
    },
  );

  await t.test('restores a guest whose address is taken', async () => {
    await add('other');
    await open('backups');
    await inspect('backups');
    await button('Restore').click();
    await page.getByRole('dialog').getByRole('button', { name: 'Restore' }).click();
    await sees('Another instance has its address now');
    await inspect('restore');
    await field('If its IP address is taken').selectOption('replace');
    await confirm(page, 'Restore');
    assert.deepEqual(await fieldOf('web', 'nic.ips'), ['192.0.2.1']);
  });
});
