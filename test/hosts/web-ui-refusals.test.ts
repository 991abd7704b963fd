/**
 * Tests with Chromium and QEMU that the dialogs of the web interface show the cluster's own answers, and that
 * a refusal leads somewhere. The tests are the steps of one visit.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { rowOf, rows, waitUntil, withLab } from '../cluster/support.ts';
import { confirm, no_browser } from './browser.ts';
import { openLaptop, withBrowser } from './support/laptop.ts';

test('a dialog offers a way to resolve a refusal', { skip: no_browser, timeout: 400_000 }, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const { page, run, open, button, field, sees, act, inspect } = await openLaptop(await withBrowser(t), lab);
  const instance = (name: string) => rowOf(lab, 'n1', 'instance', name);
  const option = (text: RegExp) => page.locator('option', { hasText: text }).waitFor({ state: 'attached' });
  const inSync = (name: string, nodes: string) =>
    waitUntil(async () => {
      const { pnode, snodes, mirror, status } = await instance(name);
      return status === 'running' && mirror === 'in sync' && `${pnode}:${snodes}` === nodes;
    }, `${name} to be in sync on ${nodes}`);
  async function add(name: string): Promise<void> {
    await run(
      `instance add -o noop --no-install --no-start -B memory=32m -t file -s 16m --no-nics -n n1 ${name}`,
    );
    await run(`instance start ${name}`);
  }
  await add('web');

  await t.test('converts a running guest, and its dry runs leave no trace', async () => {
    const traces = async () => [
      (await rows(lab, 'n1', 'job')).length,
      (await lab.node('n1').call('audit.list', { limit: 1_000 })).records.length,
    ];
    const before = await traces();
    await open('instances/web/hardware');
    await button('Change storage').click();
    await option(/^file – not possible: /);
    await field('New storage').selectOption('mirror');
    await option(/^n1 – not possible: /);
    await field('Secondary node').selectOption('n2');
    await inspect('convert');
    assert.deepEqual(await traces(), before);
    await confirm(page, 'Convert');
    await inSync('web', 'n1:n2');
  });

  await t.test('migrates to a node without a replica, and moves the replica', async () => {
    await open('instances/web');
    await page.locator('.problems', { hasText: 'skein ha protect web' }).waitFor();
    await inspect('instance-problems');
    await button('Migrate').click();
    await option(/^Chosen automatically \(n2\)/);
    await field('Target node').selectOption('n1');
    await page.locator('dialog .notice', { hasText: 'already on node n1' }).waitFor();
    assert.ok(await page.getByRole('dialog').getByRole('button', { name: 'Migrate' }).isDisabled());
    await inspect('migrate-refused');
    await field('Target node').selectOption('n3');
    await sees('n3 has no replica, so one is filled there first.');
    await inspect('migrate');
    await confirm(page, 'Migrate');
    await inSync('web', 'n3:n1');
    await button('More').click();
    await act('Move the secondary replica', 'Move', { 'Secondary node': 'n2' });
    await inSync('web', 'n3:n2');
  });

  await t.test('protects a running guest after showing the whole plan', async () => {
    await add('db');
    await open('instances/db');
    await button('Protect').click();
    await page
      .getByRole('list', { name: 'Plan' })
      .getByText(/^Migrate instance db/)
      .waitFor();
    await inspect('protect');
    await confirm(page, 'Protect');
    await page.locator('dt:text-is("Failover") + dd', { hasText: /^Protected$/ }).waitFor();
    await run('instance remove -f --shutdown-timeout 0 db');
  });

  await t.test('a restore offers to stop the guest, and asks for a disk map', async () => {
    await run(`backup target add vault ${lab.dir}/vault --node n2`);
    await run('backup create web');
    await open('backups');
    await button('Restore').click();
    await field('Restore to').selectOption('same');
    await button('Shut down web').waitFor();
    await inspect('restore-running');
    await run('instance stop --timeout 0 web');
    await run('instance modify --disk add:size=16m web');
    await page.locator('dialog .invalid', { hasText: 'the instance has 2' }).waitFor();
    await inspect('restore-map');
    await field('Disk map').fill('0=0');
    await sees('keeps its data');
    await field('Type web to confirm').fill('web');
    await confirm(page, 'Restore');
  });

  await t.test('removes a node by giving up its backups', async () => {
    await run('instance remove -f web');
    await open('nodes/n2');
    await button('More').click();
    await button('Remove…').click();
    await sees('has data that would be lost with it');
    const give_up = page.getByLabel("Give up the node's backups");
    await give_up.waitFor();
    await inspect('remove-node');
    await give_up.check();
    await field('Type n2 to confirm').fill('n2');
    await sees('skein node remove --give-up backups n2');
    await confirm(page, 'Remove');
    assert.equal((await rows(lab, 'n1', 'node')).length, 2);
  });
});
