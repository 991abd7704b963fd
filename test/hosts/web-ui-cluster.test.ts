/**
 * The cluster pages of the web interface, in Chromium against a lab. The tests build on each other, and end
 * without a quorum.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { namespaceFile } from '../../cli/lab/layout.ts';
import { type LabUrls, labWeb } from '../../cli/lab/web.ts';
import { allMembers, cliOk, leaderOf, rows, submit, suiteLab, waitUntil } from '../cluster/support.ts';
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

const password = 'long password';

describe('the cluster pages', { skip: no_browser }, () => {
  const theLab = suiteLab({ lease: 'default' });
  let browser: Browser;
  let urls: LabUrls;
  let visit: Visit;
  let page: Page;

  const skein = (line: string) => cliOk(theLab(), 'n1', line.split(' '));
  const add = (name: string, node: string, vcpus = 1, disks = 'sharedfile') =>
    skein(
      `instance add -t ${disks} -s 16m -o noop --no-nics --ignore-ipolicy -B memory=128,vcpus=${vcpus} -n ${node} ${name}`,
    );
  const placement = async () =>
    Object.fromEntries((await rows(theLab(), 'n1', 'instance')).map(({ name, pnode }) => [name, pnode]));
  const button = (name: string) => page.getByRole('button', { name, exact: true });
  const sees = (text: string | RegExp) => page.getByText(text).first().waitFor();

  async function open(path: string, node = 'n1'): Promise<void> {
    await page.goto(`${urls[node]}/ui/${path}`);
    await settled(page);
  }

  /** Also saves a screenshot, if SKEIN_TEST_SHOTS names a directory. */
  async function checkPage(name: string): Promise<void> {
    await settled(page);
    const dir = process.env['SKEIN_TEST_SHOTS'];
    if (dir) await page.screenshot({ path: join(dir, `${name}.png`), fullPage: true });
    assert.deepEqual(await axeFindings(page), []);
    const overflows = await page.evaluate('document.documentElement.scrollWidth > innerWidth');
    assert.equal(overflows, false, `${name} is wider than the window`);
  }

  /** The target of each instance in the plan on the page. Of several moves, the last one counts. */
  async function shownTargets(): Promise<Record<string, string>> {
    await page.locator('.steps li').first().waitFor();
    const steps = await page.locator('.steps li', { hasText: 'Migrate' }).allInnerTexts();
    return Object.fromEntries(steps.map((step) => /^Migrate (\S+) from \S+ to (\S+)/.exec(step)!.slice(1)));
  }

  let broken = false;
  /** After a failure the later steps are skipped, because each would only wait until it times out. */
  function step(name: string, run: (t: TestContext) => Promise<void>): void {
    test(name, async (t) => {
      if (broken) return t.skip('an earlier step has failed');
      broken = true;
      await run(t).catch(async (error: Error) => {
        throw new Error(`${error.message}\nThe page shows:\n${await page.locator('body').innerText()}`, {
          cause: error,
        });
      });
      broken = false;
    });
  }

  before(async () => {
    await theLab()
      .node('n1')
      .call('user.add', { name: 'alice', password, rights: ['admin'] });
    await allMembers(theLab(), 'n1');
    urls = await labWeb(theLab());
    browser = await launchBrowser();
    visit = await newVisit(browser);
    page = visit.page;
    await logIn(page, `${urls['n1']}/ui/`, 'alice', password);
  });
  after(() => browser?.close());

  step('a drain is planned, refused once its plan has changed, run and followed', async () => {
    for (const name of ['web1', 'web2']) await add(name, 'n2');
    await open('nodes/n2');
    await page.getByRole('link', { name: 'Plan a drain' }).click();
    assert.deepEqual(Object.keys(await shownTargets()), ['web1', 'web2']);
    await sees('skein node drain n2');
    await add('web3', 'n2');
    await button('Drain n2').click();
    await sees('The plan has changed since it was shown');
    await checkPage('drain-changed');
    assert.deepEqual(await placement(), { web1: 'n2', web2: 'n2', web3: 'n2' });

    // A job that holds the node's lock keeps the first step waiting.
    const shown = await shownTargets();
    const [blocker] = await submit(theLab(), 'n1', [
      { ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 600, on_nodes: ['n2'], no_locks: false }] },
    ]);
    await button('Drain n2').click();
    await sees('0 of 4 steps done');
    await page
      .locator('.steps li')
      .first()
      .getByText(/Waiting|Queued/)
      .waitFor();
    await checkPage('drain-running');
    const followed = page.url();
    await page.locator('.steps li').first().getByRole('link', { name: /^Job/ }).click();
    await sees(new RegExp(`job ${blocker}\\b`));
    await checkPage('job-waiting');
    await open(`jobs/${blocker}`);
    await button('Cancel the job').click();
    await sees(`skein job cancel ${blocker}`);
    await button(`Cancel job ${blocker}`).click();
    await sees('Canceled');

    await page.goto(followed);
    await sees('The plan was carried out as it was shown.');
    await sees('4 of 4 steps done');
    assert.deepEqual(await placement(), shown);
    await open('nodes/n2');
    await button('Undrain').click();
    await confirm(page, 'Undrain');
    await sees('Online');
    assert.deepEqual(await placement(), { web1: 'n2', web2: 'n2', web3: 'n2' });
  });

  step('a rebalance makes the moves that were shown', async () => {
    await open('maintenance/balance');
    const shown = await shownTargets();
    assert.deepEqual(Object.values(shown).sort(), ['n1', 'n3']);
    await checkPage('rebalance');
    const before = await placement();
    await button('Rebalance').click();
    await sees('The plan was carried out as it was shown.');
    assert.deepEqual(await placement(), { ...before, ...shown });
  });

  step('a rolling reboot is paused, resumed and followed to its end', async () => {
    const before = await placement();
    await open('maintenance/reboot?nodes=n3');
    await sees('Plan: 5 steps');
    await button('Start the rolling reboot').click();
    await button('Pause').click();
    await page.getByRole('button', { name: /^Pause job/ }).click();
    await sees('The job is waiting to be resumed');
    await checkPage('reboot-paused');
    await button('Resume').click();
    await page.getByRole('button', { name: /^Resume job/ }).click();
    await page.getByText('5 of 5 steps done').waitFor({ timeout: 240_000 });
    await sees(/The plan was carried out|The plan has changed/);
    await checkPage('reboot-done');
    assert.deepEqual(await placement(), before);
  });

  step('a network is added, connected and removed', async () => {
    await open('networks');
    await sees('There are no networks');
    await button('Add a network').click();
    await page.getByLabel('Name').fill('lan');
    await page.getByLabel('IPv4 subnet').fill('192.0.2.0/24');
    await page.getByLabel('Reserved addresses').fill('192.0.2.10-192.0.2.19');
    await checkPage('network-add');
    await page.getByLabel('Connect it to a node group').uncheck();
    await confirm(page, 'Add');
    await sees('244 free of 256');
    await page.getByRole('link', { name: 'lan', exact: true }).click();
    await button('Actions').click();
    await button('Connect…').click();
    await confirm(page, 'Connect');
    await sees('(bridged, br0)');
    await checkPage('network-connected');
    await button('Actions').click();
    await button('Remove…').click();
    await sees('Its connection to the node group default');
    await confirm(page, 'Remove');
    await sees('There are no networks');
  });

  step('an image is downloaded with progress, and removed', async (t) => {
    const { client } = theLab();
    if (!client) return t.skip('needs network namespaces');
    // The server sends the second half slowly, and the rest of it when its standard input ends. A page that
    // begins to watch a job gets only the progress that is reported from then on.
    const program = `const half = Buffer.alloc(4 << 20, 1);
      require('node:http').createServer((_, response) => {
        response.writeHead(200, { 'content-length': 2 * half.length }).write(half);
        let sent = 0;
        const timer = setInterval(() => response.write(half.subarray(sent, (sent += 8192))), 500);
        process.stdin.resume().on('end', () => {
          clearInterval(timer);
          response.end(half.subarray(sent));
        });
      }).listen(8080, '${client.address}', () => console.log('ready'));`;
    const server = spawn('nsenter', [
      `--net=${namespaceFile(client.namespace)}`,
      process.execPath,
      '-e',
      program,
    ]);
    t.after(() => server.kill());
    await once(server.stdout, 'data', { signal: AbortSignal.timeout(60_000) });
    await open('images');
    await button('Add an image').click();
    await page.getByLabel('Name').fill('tiny');
    await page.getByLabel('URL').fill(`http://${client.address}:8080/tiny.raw`);
    await button('Download').click();
    await button('Continue in the background').click();
    await page.locator('main progress[value]').waitFor();
    await checkPage('image-download');
    server.stdin.end();
    await page.getByRole('row', { name: /tiny raw 8 MiB/ }).waitFor();
    await page.locator('main progress').waitFor({ state: 'detached' });
    await checkPage('image-added');
    await button('Remove tiny').click();
    await sees('The image tiny, on all nodes');
    await confirm(page, 'Remove');
    await sees('There are no images');
  });

  step('the what-if agrees with the failover, whose timeline outlasts the leader', async () => {
    for (const name of Object.keys(await placement())) await skein(`instance remove -f ${name}`);
    // The loads differ clearly, because the free memory of the lab's hosts changes all the time.
    await add('resident', 'n2');
    await add('api', 'n3', 4);
    await add('cache', 'n3');
    await add('local', 'n3', 1, 'file');
    if ((await leaderOf(theLab())) !== 'n1') await theLab().node('n1').call('raft.transfer', { to: 'n1' });
    await open('nodes/n3/what-if');
    await sees('2 guests would restart on other nodes, and 1 would stay down.');
    await page.getByRole('row', { name: 'local Stays down Its disks (file) exist only on n3.' }).waitFor();
    await checkPage('what-if');
    const cells = await page.getByRole('row', { name: /Restarts on/ }).allInnerTexts();
    const predicted = Object.fromEntries(
      cells.map((row) => /^(\S+)\s+Restarts on (\S+)/.exec(row)!.slice(1)),
    );
    assert.deepEqual(predicted, { api: 'n1', cache: 'n2' });

    await open('failovers');
    await labPowerOff(theLab(), 'n3');
    await page.getByText('2 of 3 guests restarted').waitFor({ timeout: 120_000 });
    assert.deepEqual(await placement(), { ...predicted, resident: 'n2', local: 'n3' });
    const timeline = () => page.locator('details[open] .timeline strong').allInnerTexts();
    const entries = await timeline();
    assert.deepEqual(entries.slice(0, 2), ['Last heartbeat from n3', 'n3 was declared lost']);
    assert.match(entries[2]!, /^n3 was known to be fenced, because its lease had expired/);
    assert.deepEqual(entries.slice(3).sort(), ['api restarted on n1', 'cache restarted on n2']);
    await sees('Not restarted: local');

    await theLab().node('n1').call('raft.transfer', { to: 'n2' });
    await waitUntil(async () => (await leaderOf(theLab())) === 'n2', 'n2 to lead');
    await open('failovers', 'n2');
    assert.deepEqual(await timeline(), entries);
    assert.match(await skein('ha history'), /Failure of n3.*api restarted on n1.*local was not restarted/s);
  });

  step('axe finds nothing serious on any page, in either theme or on a phone', async () => {
    await skein('network add --network 192.0.2.0/24 --gateway 192.0.2.1 --network6 2001:db8::/64 lan');
    await skein('instance add -t mirror -s 16m -o noop --no-nics --ignore-ipolicy -n n1:n2 db');
    await skein(`backup target add --shared nightly ${join(theLab().dir, 'shared', 'backups')}`);
    await open('storage');
    await page.getByRole('row', { name: /^default-shared-dir Shared Shared directory .* %/ }).waitFor();
    await page.getByRole('row', { name: /^nightly .* Not used yet/ }).waitFor();
    await sees('Replicas that need attention: 1 of 1');
    await open('maintenance/reboot?nodes=n2');
    await sees('The job proceeds only while the cluster is healthy, but node n3 is lost.');
    const paths = [
      '',
      'nodes',
      'nodes/n1',
      'nodes/n3',
      'nodes/n1/what-if',
      'storage',
      'networks',
      'images',
      'jobs',
      'jobs/1',
      'maintenance/drain?node=n2',
      'maintenance/balance',
      'maintenance/reboot?nodes=n2',
      'failovers',
    ];
    const looks = [
      ['light', 'light', 1360],
      ['dark', 'dark', 1360],
      ['phone', 'light', 390],
    ] as const;
    for (const [look, colorScheme, width] of looks) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      for (const path of paths) {
        await open(path);
        await checkPage(`${look}-${path.replace(/\W+/g, '-') || 'overview'}`);
      }
    }
    await page.setViewportSize({ width: 1360, height: 800 });
  });

  step('the overview works without a quorum, also after a new login', async () => {
    await open('');
    await sees(/Node n3 is down/);
    await labPowerOff(theLab(), 'n2');
    await sees(/The cluster has no leader.*local data of n1, which is .+ old/);
    const other = await newVisit(browser);
    page = other.page;
    await logIn(page, `${urls['n1']}/ui/`, 'alice', password);
    await sees(/local data of n1, which is .+ old/);
    await sees('1 of 3 voters reachable');
    await checkPage('overview-no-quorum');
    assert.deepEqual([...visit.problems, ...other.problems], []);
  });
});
