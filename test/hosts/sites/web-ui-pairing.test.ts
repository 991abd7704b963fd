/** Sets up a second site in Chromium: the pairing, its rules, and a copy of the configuration. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { confirm, no_browser } from '../browser.ts';
import { openLaptop, withBrowser } from '../support/laptop.ts';
import { takeSecret } from '../support/settings-steps.ts';
import { withUnpairedSites } from '../support/two-sites.ts';

test('setting up a second site', { skip: no_browser, timeout: 400_000 }, async (t) => {
  const sites = await withUnpairedSites(t, { lease: 'default' });
  const browser = await withBrowser(t);
  const [prod, dr] = [await openLaptop(browser, sites.prod), await openLaptop(browser, sites.dr)];

  await t.test('pairs the clusters', async () => {
    for (const [user, opener, other, own] of [
      [prod, 'Add a site', 'dr', 'prod'],
      [dr, 'Join a site', 'prod', 'dr'],
    ] as const) {
      await user.open('sites');
      await user.button(opener).click();
      await user.field('Name of the other site').fill(other);
      await user.page.getByText('Advanced').click();
      await user.field('Addresses of this cluster').fill(sites.addresses[own].join(' '));
      await user.inspect(`pair-${own}`);
    }
    await prod.button('Create a token').click();
    await prod.button('Done').waitFor();
    await prod.inspect('pair-token');
    await dr.field('Token').fill(await takeSecret(prod.page));
    await confirm(dr.page, 'Join');
    await prod.open('sites');
    await prod.button('Actions').click();
    await prod.act('Edit…', 'Save', { 'Bandwidth in Mbit/s': '800', 'Networks of standbys': 'a=b' });
    assert.match(await prod.run('site list'), /dr +paired .*800 Mbit.s +a=b/);
  });

  await t.test('adds and changes a rule, whose standby cannot be started', async () => {
    await prod.run('instance add web -t file -s 16 --no-install');
    await prod.act('Add a rule', 'Add', { Covers: 'all' });
    await prod.act('Edit the rule dr', 'Save', { Every: '3600' });
    await prod.act('Replicate now', 'Replicate');
    await prod.sees('1 hour');
    await prod.open('sites');
    await prod.inspect('sites');
    await dr.open('instances');
    await dr.field('Select web').check();
    assert.ok(await dr.button('Start').isDisabled());
    await prod.act('Pause the rule dr', 'Pause');
    await prod.act('Remove the rule dr', 'Remove');
    await prod.sees('There are no rules');
  });

  await t.test('pauses and removes the site', async () => {
    await prod.button('Actions').click();
    await prod.act('Pause the link…', 'Pause');
    await prod.sees(/^Paused$/);
    await prod.button('Actions').click();
    await prod.act('Remove…', 'Remove', { 'Type dr to confirm': 'dr' });
    await prod.sees('There is no other site');
  });

  await t.test('saves the configuration, and restores it at the other site', async () => {
    const { dir } = sites.prod;
    execFileSync('age-keygen', ['-o', `${dir}/key`], { stdio: 'ignore' });
    const add_target = `backup target add vault ${dir}/vault --shared --encryption-key-file ${dir}/key --key-saved`;
    await prod.run(add_target);
    await prod.run('network add --network 192.0.2.0/24 lan');
    await prod.open('backups/configuration');
    await prod.act('Save now', 'Save');
    await prod.act('Save by schedule', 'Turn on');
    await prod.sees('Nothing is saved automatically');
    await prod.inspect('configuration');
    await dr.run(add_target);
    await dr.open('backups/configuration');
    await dr.button('Restore').click();
    await dr.sees('network lan');
    await dr.inspect('configuration-plan');
    assert.doesNotMatch(await dr.run('network list'), /lan/);
    await dr.page.getByRole('dialog').getByRole('button', { name: 'Restore' }).click();
    await dr.button('Done').waitFor();
    await dr.inspect('configuration-restored');
    assert.match(await dr.run('network list'), /lan/);
  });
});
