/**
 * Tests the Terraform provider with an instance that moves between two sites, each of which has its own
 * workspace.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { withTwoSites } from '../hosts/support/two-sites.ts';
import {
  addTeam,
  addTeamNetwork,
  assertFields,
  assertNoChanges,
  callers,
  converge,
  declare,
  skein,
  workspaceOf,
} from './support.ts';

const settings = {
  name: 'vm',
  memory_mib: 32,
  disk_template: 'file',
  disk: [{ name: 'root', size_mib: 8 }],
};

for (const { caller, is_member } of callers)
  test(`plans with ${caller} work at both sites, and leave standbys alone`, {
    timeout: 360_000,
  }, async (t) => {
    const { prod, dr } = await withTwoSites(t, { lease: 'default' });
    const instance = { ...settings, nic: [{ name: 'lan', network: is_member ? 'lan' : null }] };
    for (const lab of is_member ? [prod, dr] : []) {
      await addTeam(lab);
      await addTeamNetwork(lab, 'lan');
    }
    const [here, there] = await Promise.all([workspaceOf(prod, is_member), workspaceOf(dr, is_member)]);
    for (const workspace of [here, there]) declare(workspace, { instance });
    await here.tofu('apply', '-auto-approve');
    await skein(prod, 'replication add --to dr --all --every 1h');
    await skein(prod, 'replication run');
    await there.tofu('import', 'skein_instance.it', 'vm');
    await converge(there);
    await here.tofu('plan', '-destroy', '-out=earlier');
    await skein(prod, 'site switch -f dr');

    await t.test('a switch changes no plan, even if the endpoints follow it', async () => {
      await assertNoChanges(here);
      await assertNoChanges(there);
      const own = { ...here.env };
      Object.assign(here.env, there.env);
      await assertNoChanges(here).finally(() => Object.assign(here.env, own));
    });

    await t.test('a standby is neither destroyed nor replaced', async () => {
      for (const args of [
        ['apply', 'earlier'],
        ['plan', '-destroy'],
        ['plan', '-replace=skein_instance.it'],
      ])
        await assert.rejects(here.tofu(...args), /vm is a standby at this site, so it is neither/);
    });

    await t.test('changes wait until the instance is back', async () => {
      declare(here, { instance: { ...instance, image: 'other' } });
      assert.match(await here.tofu('plan'), /0 to add, 1 to change, 0 to destroy/);
      declare(here, { instance: { ...instance, memory_mib: 48 } });
      assert.match(await converge(here), /only recorded/);
      await assertFields(prod, 'instance', 'vm', { 'be/maxmem': 32, site_role: 'standby' });
      await skein(dr, 'site switch -f prod');
      await converge(here);
      await assertFields(prod, 'instance', 'vm', { 'be/maxmem': 48, admin_state: 'up' });
    });

    await t.test('a diverged instance is left alone too', async () => {
      await skein(dr, 'site promote -f --ignore-peer prod');
      await waitUntil(
        async () => /diverged/.test(await skein(prod, 'instance list -o site_role')),
        'the instance to diverge',
      );
      await assertNoChanges(here);
      await assert.rejects(here.tofu('destroy', '-auto-approve'), /vm has diverged/);
    });
  });
