/**
 * Tests that the objects a project's instance needs are created at the second site, and that the project's
 * member sees the progress. The tests are the steps of one session.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { labWeb } from '../../../cli/lab/web.ts';
import { cli, cliOk, type Lab, waitUntil } from '../../cluster/support.ts';
import { launchBrowser, logIn, newVisit, no_browser } from '../browser.ts';
import { withTwoSites } from '../support/two-sites.ts';

const password = 'correct horse battery';
const run = (lab: Lab, line: string, ...more: string[]): Promise<string> =>
  cliOk(lab, 'n1', [...line.split(' '), ...more]);

async function problems(lab: Lab, project: string): Promise<string> {
  const readable = { node: [], instance: [], projects: [project], without_cluster: true };
  return (await lab.node('n1').call('health', { readable })).problems.map(({ text }) => text).join('\n');
}

test('a project at two sites', { timeout: 300_000 }, async (t) => {
  const { prod, dr } = await withTwoSites(t, { lease: 'default' });
  for (const lab of [prod, dr]) {
    await run(lab, 'cluster modify --require-authentication yes');
    await run(lab, `backup target add nas ${lab.dir}/nas --shared`);
    await lab.node('n1').call('user.add', { name: 'carol', password, rights: [] });
  }
  for (const line of [
    'network add --network 10.7.0.0/24 --overlay office',
    'network add --network 10.8.0.0/24 --overlay unused',
    'project add shop --quota memory=64m --networks office,unused',
    'project add unused',
    'firewall add unused',
    'project grant shop user:carol operator',
    'instance add web --project shop -t file -s 8m --no-install -B memory=32m --net 0:network=office,ip=pool',
    'backup schedule add nightly --target nas --at daily --all',
    'instance start web',
    'replication add --to dr --all --every 1h',
  ])
    await run(prod, line);

  await t.test('both sites list what is needed, and only the receiving one copies it', async () => {
    await waitUntil(async () => /last transfer has failed/.test(await problems(prod, 'shop')), 'the failure');
    assert.equal(await problems(prod, 'unused'), '');
    assert.match(await run(prod, 'instance list -o site_replication'), /failing/);
    assert.match(
      (await cli(prod, 'n1', ['site', 'compare', '--copy', '--force'])).stderr,
      /cannot change another/,
    );
    assert.match((await cli(dr, 'n1', ['site', 'compare', '--copy'])).stderr, /--force/);
    assert.match(await run(dr, 'site compare --copy --dry-run'), /would copy 3 objects/);
    for (const lab of [prod, dr])
      assert.match(
        await run(lab, 'site compare'),
        /network office is missing.*project shop is missing.*schedule nightly is missing/s,
      );
    assert.doesNotMatch(await run(dr, 'site compare --json'), /unused|carol/);
    assert.match(await run(dr, 'site compare prod --copy --force'), /Nothing that the standbys need differs/);
    assert.doesNotMatch(await run(dr, 'project info shop'), /carol/);
  });

  await t.test('a new security group does not stop the transfers, and the member is told', async () => {
    await run(dr, 'project modify shop --quota memory=1m');
    await run(prod, 'firewall add http --project shop --allow', 'in tcp 80');
    await run(prod, 'instance modify --net 0:modify,firewall=http web');
    await run(prod, 'replication run web');
    assert.match(await run(dr, 'instance info web'), /Missing groups:? +http/);
    await waitUntil(
      async () => /lacks one of its security groups/.test(await problems(prod, 'shop')),
      'the warning',
      90_000,
      500,
    );
  });

  await t.test("the instance's page says so", { skip: no_browser }, async () => {
    const browser = await launchBrowser();
    t.after(() => browser.close());
    const { page } = await newVisit(browser);
    await logIn(page, `${(await labWeb(prod))['n1']}/ui/instances/web`, 'carol', password);
    await page.getByText(/not fully protected.*security groups/).waitFor();
  });

  await t.test('the NIC gets the group after a promotion', async () => {
    await run(dr, 'site promote prod --ignore-peer --force');
    assert.match(await problems(dr, 'shop'), /A NIC of instance web drops all traffic/);
    await run(dr, 'firewall add http --project shop --allow', 'in tcp 80');
    assert.match(await run(dr, 'instance list -o status,nic.firewalls'), /running +http/);
    assert.doesNotMatch(await problems(dr, 'shop'), /all traffic/);
  });
});
