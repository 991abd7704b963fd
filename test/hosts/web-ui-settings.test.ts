/** Cluster settings, HA settings and node groups, in Chromium against a lab. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { labWeb } from '../../cli/lab/web.ts';
import { rows, withLab } from '../cluster/support.ts';
import { axeFindings, confirm, launchBrowser, logIn, newVisit, no_browser, settled } from './browser.ts';

test('an administrator changes settings and node groups', { skip: no_browser }, async (t) => {
  const lab = await withLab(t, { nodes: 2, lease: 'default' });
  await lab.node('n1').call('user.add', { name: 'alice', password: 'long password', rights: ['admin'] });
  const base = `${(await labWeb(lab)).n1}/ui`;
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const { page, problems } = await newVisit(browser);
  const card = (name) => page.locator('section', { has: page.getByRole('heading', { name, exact: true }) });
  const field = (name) => page.getByRole('dialog').getByLabel(name, { exact: true });
  const press = (name, within = page) => within.getByRole('button', { name, exact: true }).click();
  const cluster = async () => (await rows(lab, 'n1', 'cluster'))[0];
  async function check(name) {
    await settled(page);
    if (process.env.SKEIN_TEST_SHOTS)
      await page.screenshot({ path: join(process.env.SKEIN_TEST_SHOTS, `${name}.png`) });
    assert.deepEqual(await axeFindings(page), []);
  }
  async function choose(group, name) {
    await press('Actions', card(group));
    await page.getByText(name).filter({ visible: true }).click();
  }

  await logIn(page, `${base}/settings`, 'alice', 'long password');
  await check('cluster-settings');
  assert.match(await card('Instance defaults').innerText(), /vCPUs\s+1\s+Memory\s+128 MiB/);
  await press('Edit', card('Instance defaults'));
  await field('Memory').fill('64');
  await page.getByText('The minimum cannot be more than the memory.').waitFor();
  await press('Cancel');
  await press('Edit', card('General'));
  await field('Concurrent jobs').fill('0');
  await page.getByText('Enter a whole number from 1 to 1000.').waitFor();
  await field('Concurrent jobs').fill('33');
  await field('Require authentication').selectOption('Yes');
  await field('MAC prefix').fill('01:00:00');
  await press('Save');
  await page.locator('.hint.invalid', { hasText: 'multicast' }).waitFor();
  await field('MAC prefix').fill('aa:00:01');
  await check('cluster-settings-dialog');
  await confirm(page, 'Save');
  await card('General').getByText('33').waitFor();
  assert.equal((await cluster()).require_authentication, true);

  await page.goto(`${base}/settings/ha`);
  await check('ha-settings');
  const { ha } = await cluster();
  await press('Edit', card('Failover timing'));
  await press('Use the fast profile');
  assert.equal(await field('Lease (seconds)').inputValue(), '3.5');
  await press('Use the default profile');
  await field('Lease (seconds)').fill('1');
  await press('Save');
  await page.getByText('Enter at least three times the heartbeat interval.').waitFor();
  await field('Lease (seconds)').fill('12');
  await check('ha-settings-dialog');
  await confirm(page, 'Save');
  assert.deepEqual((await cluster()).ha, { ...ha, lease_ms: 12_000 });

  await page.goto(`${base}/nodes`);
  await page.getByRole('link', { name: 'Groups', exact: true }).click();
  await press('Add a group');
  await field('Name').fill('rack,2');
  await press('Add');
  await page.locator('input[aria-invalid=true]').waitFor();
  await field('Name').fill('rack2');
  await confirm(page, 'Add');
  await choose('rack2', 'Move nodes here…');
  for (const name of ['n1', 'n2']) await field(`${name} (in default)`).check();
  await confirm(page, 'Move');
  await choose('rack2', 'Change placement…');
  await field('New instances').selectOption('last_resort');
  await confirm(page, 'Save');
  await choose('rack2', 'Rename…');
  await field('New name').fill('rack3');
  await confirm(page, 'Rename');
  await check('groups');
  await choose('default', 'Remove…');
  await confirm(page, 'Remove');
  assert.deepEqual(
    (await rows(lab, 'n1', 'group')).map(({ name, alloc_policy, node_list }) => [
      name,
      alloc_policy,
      node_list,
    ]),
    [['rack3', 'last_resort', ['n1', 'n2']]],
  );
  assert.deepEqual(problems, []);
});
