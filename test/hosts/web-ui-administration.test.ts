/**
 * Administration in Chromium: nodes, users, tokens, alert targets and logs. The tests are the steps of one
 * session.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { initParams } from '../../cli/lab/lab.ts';
import { labWeb } from '../../cli/lab/web.ts';
import { Browser as ApiClient } from '../../src/node/services/rapi/testing/browser.ts';
import { cliOk, rowOf, rows, suiteLab, waitUntil } from '../cluster/support.ts';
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
import { startWebhook } from './support/alert-receivers.ts';
import {
  addToken,
  addUser,
  addWebhook,
  fillDialog,
  openSettings,
  takeSecret,
} from './support/settings-steps.ts';

const password = 'correct horse battery';

describe('administration in the web interface', { skip: no_browser }, () => {
  const theLab = suiteLab({ nodes: 2, init: false, namespaces: false, lease: 'default' });
  const findings: string[] = [];
  let browser: Browser;
  let visit: Visit;
  let page: Page;
  let url = '';

  const press = (name: string | RegExp) => page.getByRole('button', { name, exact: true }).click();
  const follow = (name: string) => page.getByRole('link', { name, exact: true }).first().click();
  const shows = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const skein = (line: string) => cliOk(theLab(), 'n1', line.split(' '));
  const fieldError = (text: RegExp) => page.locator('.field .invalid', { hasText: text }).waitFor();

  async function audit(view: string): Promise<void> {
    await settled(page);
    findings.push(...(await axeFindings(page)).map((finding) => `${view}: ${finding}`));
  }

  before(async () => {
    const lab = theLab();
    await lab.node('n1').call('cluster.init', initParams(lab.record));
    await skein('group add rack2');
    await lab.node('n1').call('user.add', { name: 'alice', password, rights: ['admin'] });
    url = (await labWeb(lab))['n1']!;
    await waitUntil(() => new ApiClient(url).status('GET /version').catch(() => null), 'the API');
    browser = await launchBrowser();
    visit = await newVisit(browser);
    page = visit.page;
    await logIn(page, `${url}/ui/nodes`, 'alice', password);
  });
  after(() => browser?.close());

  async function joinCommand(): Promise<string> {
    await press('Add a node');
    await fillDialog(page, { 'Name (optional)': 'n2', 'Node group': 'rack2' });
    await audit('add-node');
    await press('Create join token');
    await shows('It will not be shown again');
    await audit('join-command');
    return takeSecret(page);
  }

  test('revokes a join token, and adds a node with the command of another', async () => {
    await joinCommand();
    await shows('Unused join tokens');
    await audit('nodes');
    await press(/^Revoke /);
    await confirm(page, 'Revoke');
    await page.getByText('Unused join tokens').waitFor({ state: 'detached' });
    await cliOk(theLab(), 'n2', (await joinCommand()).split(' ').slice(1));
    await page.getByRole('row', { name: /n2.*rack2/ }).waitFor();
    assert.equal((await rowOf(theLab(), 'n1', 'node', 'n2'))['vm_capable'], true);
  });

  test('follows and searches the log of the other node, and removes that node', async () => {
    await follow('n2');
    await follow('Log');
    await shows('the remote API is up');
    await audit('log');
    await new ApiClient((await labWeb(theLab()))['n2']!).logIn('alice', 'wrong');
    await page.getByLabel('Search the log').fill('login failed');
    await shows('login failed');
    assert.equal(await page.locator('.log > div').count(), 1);
    await press('More');
    await press('Remove…');
    await fillDialog(page, { 'Type n2 to confirm': 'n2' });
    await confirm(page, 'Remove');
    assert.equal((await rows(theLab(), 'n1', 'node')).length, 1);
  });

  test('adds a user, changes their rights and password, and removes them', async () => {
    const name = 'bob@example.org';
    await addUser(page, name, password, 'Read-only');
    await press('Add a user');
    await fillDialog(page, { Name: name, Password: password, 'Repeat the password': password });
    await press('Add');
    await fieldError(/already exists/);
    await audit('add-user');
    await press('Cancel');
    await press(`Edit ${name}`);
    await fillDialog(page, { Role: 'Custom', Objects: 'Instances', 'Name pattern': '*.shop' });
    await page.getByLabel('Power on and off').check();
    await fillDialog(page, { 'New password': 'another password', 'Repeat the password': 'another password' });
    await audit('edit-user');
    await confirm(page, 'Save');
    await shows('Instances named *.shop: view, power on and off');
    await audit('users');
    assert.deepEqual((await new ApiClient(url).logIn(name, 'another password')).body['rights'], [
      'instance:read,power:*.shop',
    ]);
    await press(`Remove ${name}`);
    await confirm(page, 'Remove');
    assert.doesNotMatch(await skein('user list'), /bob/);
  });

  test('shows a token once, and revokes it', async () => {
    const token = await addToken(page, 'monitoring');
    const status = () =>
      new ApiClient(url).status('GET /skein/v1/health', undefined, { authorization: `Bearer ${token}` });
    assert.equal(await status(), 200);
    assert.ok(!(await page.content()).includes(token));
    await audit('tokens');
    await press('Create a token');
    await fillDialog(page, { Name: 'ci', Expires: 'Never', Role: 'Administrator' });
    await page.getByLabel('Also allow opening consoles').check();
    await audit('add-token');
    await press('Create');
    await takeSecret(page);
    assert.match(await skein('token list'), /ci +never +\*:\* instance:console/);
    await press('Revoke monitoring');
    await confirm(page, 'Revoke');
    assert.equal(await status(), 401);
  });

  test('adds, edits, tests and removes alert targets', async (t) => {
    const hook = await startWebhook(t);
    await addWebhook(page, 'chat', `${hook.url}/secret-path`);
    await press('Edit chat');
    await fillDialog(page, { Type: 'Microsoft Teams' });
    await audit('edit-target');
    await confirm(page, 'Save');
    for (const outcome of ['accepted a test message', 'The test failed']) {
      await press('Test chat');
      await shows(outcome);
      await audit('test-target');
      await press('Close');
      hook.down = true;
    }
    assert.match(JSON.stringify(hook.posts), /AdaptiveCard.*secret-path/);
    await press('Add a target');
    await audit('add-webhook');
    await fillDialog(page, { Name: 'mail', Type: 'Mail', Sender: 'skein@example.org', Recipients: 'ops' });
    await fillDialog(page, { 'SMTP server': '127.0.0.1', Port: new URL(hook.url).port });
    await press('Add');
    await fieldError(/mail address/);
    await audit('add-mail');
    await fillDialog(page, { Recipients: 'a@example.org, b@example.org' });
    await confirm(page, 'Add');
    await shows('a@example.org, b@example.org via');
    await audit('alerts');
    for (const name of ['chat', 'mail']) {
      await press(`Remove ${name}`);
      await confirm(page, 'Remove');
    }
    await shows('There are no alert targets');
  });

  test('a reader sees the settings and the groups, but no administration', async () => {
    await addUser(page, 'reader', password, 'Read-only');
    await page.context().clearCookies();
    await logIn(page, `${url}/ui/nodes`, 'reader', password);
    await settled(page);
    assert.equal(await page.getByRole('button', { name: 'Add a node' }).count(), 0);
    await follow('Groups');
    await page.getByRole('heading', { name: 'rack2' }).waitFor();
    await audit('groups');
    for (const tab of ['Cluster', 'High availability']) {
      await openSettings(page, tab);
      await audit(tab);
    }
    assert.deepEqual(await page.locator('.tabs a').allInnerTexts(), [
      'Cluster',
      'High availability',
      'Instance policy',
    ]);
  });

  test('axe has no serious finding, and no page had an error', () => {
    assert.deepEqual([...findings, ...visit.problems], []);
  });
});
