/** The status of two sites in the CLI, the metrics and Chromium. The tests are the steps of one session. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { labWeb } from '../../../cli/lab/web.ts';
import { cliOk, type Lab, waitUntil } from '../../cluster/support.ts';
import { axeFindings, confirm, launchBrowser, logIn, newVisit, no_browser, type Visit } from '../browser.ts';
import { withTwoSites } from '../support/two-sites.ts';

const password = 'correct horse battery';
const run = (lab: Lab, line: string): Promise<string> => cliOk(lab, 'n1', line.split(' '));

async function prints(lab: Lab, line: string, expected: RegExp): Promise<void> {
  let text = '';
  const matches = async (): Promise<boolean> => {
    text = await run(lab, line);
    return expected.test(text);
  };
  await waitUntil(matches, line, undefined, 300).catch((error: Error) =>
    assert.fail(`${error.message}\n${text}`),
  );
}

async function openSites(browser: Browser, lab: Lab): Promise<Visit> {
  await lab.node('n1').call('user.add', { name: 'alice', password, rights: ['admin'] });
  const visit = await newVisit(browser);
  await logIn(visit.page, `${(await labWeb(lab))['n1']}/ui/sites`, 'alice', password);
  return visit;
}

async function act(page: Page, verb: string, typed?: string): Promise<void> {
  await page.reload();
  await page.getByRole('button', { name: new RegExp(`^${verb}( to .*)?$`) }).click();
  if (typed) await page.getByLabel(`Type ${typed} to confirm`).fill(typed);
  await confirm(page, verb);
}

test('watching and using two sites', { skip: no_browser, timeout: 400_000 }, async (t) => {
  const { prod, dr, relay } = await withTwoSites(t, { lease: 'default' });
  const browser = await launchBrowser();
  t.after(() => browser.close());
  await run(prod, 'instance add web -t file -s 16 --no-install');
  await run(prod, 'instance start web');
  await run(prod, 'replication add --to dr --all --every 1h --keep 3');
  await prints(prod, 'site status', /Site dr has room.*web +primary +standby +\d+s +60m +1 .*never/s);
  const [at_prod, at_dr] = [await openSites(browser, prod), await openSites(browser, dr)];

  await t.test('a rehearsal shows at both sites', async () => {
    await act(at_dr.page, 'Rehearse');
    await at_dr.page.getByText('Passed').waitFor();
    assert.deepEqual(await axeFindings(at_dr.page), []);
    await prints(prod, 'site status', /passed \d+s ago/);
    await prints(dr, 'site status prod --points', /This site has room.*web +\d{8}T/s);
    const metrics: string = await at_dr.page.evaluate(
      "fetch('/skein/v1/metrics').then((answer) => answer.text())",
    );
    assert.match(metrics, /^skein_site_replica_age_seconds\{site="prod",name="web"\} \d+$/m);
    assert.match(metrics, /^skein_site_rehearsal_failed\{.*\} 0$/m);
  });

  await t.test('a standby is marked, and has no button that starts it', async () => {
    await assert.rejects(run(dr, 'site remove prod -f'), /still has the standby instance web/);
    const { page } = at_dr;
    await page.getByRole('link', { name: 'Instances', exact: true }).click();
    await page.getByRole('table', { name: 'Instances', exact: true }).getByText('Standby').waitFor();
    await page.getByRole('link', { name: 'web', exact: true }).click();
    await page.locator('.page-title').getByText('Standby').waitFor();
    assert.equal(await page.getByRole('button', { name: 'Start', exact: true }).count(), 0);
    await page.getByRole('link', { name: 'Sites', exact: true }).click();
  });

  await t.test('promote, release and switch back', async () => {
    relay.cut();
    await prints(dr, 'site status', /link to site prod is down/);
    await act(at_dr.page, 'Promote', 'prod');
    relay.heal();
    await prints(prod, 'site status', /web +diverged +primary/);
    const { problems } = await prod.node('n1').call('health', {});
    assert.ok(problems.some(({ kind }) => kind === 'site-diverged'));
    await act(at_prod.page, 'Release', 'dr');
    await act(at_dr.page, 'Switch');
    await prints(prod, 'instance list -o name,site_role,status', /web +primary +running/);
    assert.deepEqual([...at_prod.problems, ...at_dr.problems], []);
  });

  await t.test('the primary learns that the other site has no room', async () => {
    await run(dr, 'instance modify web -B memory=4t --force --ignore-ipolicy');
    await prints(prod, 'site status', /Site dr cannot start.*web: .*does not fit on node n1/s);
  });
});
