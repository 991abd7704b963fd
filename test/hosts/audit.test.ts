/** The audit trail of a lab with fake guests. The tests are the steps of one history. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { globSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { labWeb } from '../../cli/lab/web.ts';
import type { AuditFilter } from '../../src/node/services/audit/record.ts';
import { Browser as ApiClient } from '../../src/node/services/rapi/testing/browser.ts';
import { cli, cliOk, killAgent, suiteLab, waitForVoters, waitUntil } from '../cluster/support.ts';
import { axeFindings, launchBrowser, logIn, newVisit, no_browser } from './browser.ts';

const password = 'SECRET horse battery';

describe('the audit trail', () => {
  const theLab = suiteLab({ nodes: 4, namespaces: false, hypervisor: 'fake' });
  let urls: Readonly<Record<string, string>>;
  let forwarded = '';
  let token = '';
  const syslog = createServer((socket) =>
    socket
      .unref()
      .on('error', () => undefined)
      .on('data', (bytes) => (forwarded += bytes)),
  );

  const skein = (line: string) => cliOk(theLab(), 'n2', line.split(' '));
  const list = async (filter: Partial<AuditFilter> = {}) =>
    (
      await theLab()
        .node('n2')
        .call('audit.list', { limit: 1000, ...filter })
    ).records;
  const filesOf = (node: string) => globSync(join(theLab().node(node).data_dir, 'audit/*/*'));
  const stored = (node: string) =>
    filesOf(node)
      .map((path) => readFileSync(path, 'utf8'))
      .join('');
  const recorded = (pattern: RegExp) =>
    waitUntil(
      async () =>
        (await list()).some(({ kind, user, address, action, objects, result }) =>
          pattern.test([kind, user, address, action, ...objects, result].filter(Boolean).join(' ')),
        ),
      `a record that matches ${pattern}`,
    );

  async function holdsAll(node: string): Promise<void> {
    const records = await list();
    await waitUntil(
      () => records.every(({ id }) => stored(node).includes(id)),
      `${node} to hold the whole trail`,
    );
  }

  async function clientOf(node: string, user: string): Promise<ApiClient> {
    const client = new ApiClient(urls[node]!);
    await waitUntil(() => client.status('GET /version').catch(() => null), 'the API');
    assert.equal((await client.logIn(user, password)).status, 200);
    return client;
  }

  before(async () => {
    await once(syslog.listen(0, '127.0.0.1'), 'listening');
    await waitForVoters(theLab(), 3);
    await skein(`cluster modify --audit-syslog tcp://127.0.0.1:${(syslog.address() as AddressInfo).port}`);
    await theLab()
      .node('n1')
      .call('user.add', { name: 'alice', password, rights: ['admin'] });
    await theLab()
      .node('n4')
      .call('user.add', { name: 'bob', password, rights: ['read-only'] });
    await skein('instance add -t diskless -o noop --no-nics --ignore-ipolicy -B memory=128 -n n1 web1');
    urls = await labWeb(theLab());
  });
  after(() => void syslog.close());

  test('records jobs, changes, logins, consoles and refusals', async () => {
    const [alice, bob] = [await clientOf('n1', 'alice'), await clientOf('n4', 'bob')];
    token = (
      await theLab()
        .node('n2')
        .call('api-token.add', { name: 'ci', rights: ['admin'], expires_s: null })
    ).token;
    await alice.ask('PUT /2/instances/web1/tags?tag=a&reason=SECRET', undefined, {
      authorization: `Bearer ${token}`,
    });
    // A fake guest has no console to attach to, so console-socket.test.ts covers an open WebSocket.
    await theLab().node('n2').call('instance.console', { instance: 'web1', attach: false });
    await bob.console('web1', 'serial').closed;
    assert.equal(await bob.status('PUT /2/instances/web1/shutdown'), 403);
    assert.equal(await bob.status('GET /skein/v1/audit'), 403);
    assert.equal(await new ApiClient(urls['n1']!).status('GET /skein/v1/audit'), 401);
    assert.equal(await alice.status('GET /skein/v1/audit?since=never'), 400);
    await bob.ask('PUT /skein/v1/session/password', { password, new_password: `${password}!` });
    await bob.logIn('bob', password);
    await alice.ask('DELETE /skein/v1/session');
    await recorded(/^change local root socket cluster.init success/);
    await recorded(/^change local root socket user.add bob success/);
    await recorded(/^job local \S+ socket INSTANCE_CREATE web1 n1 submitted/);
    await recorded(/^job token ci 127\S+ TAGS_SET web1 submitted/);
    await recorded(/^job token ci TAGS_SET web1 success/);
    await recorded(/^login user alice 127\S+ login success/);
    await recorded(/^login user alice 127\S+ logout success/);
    await recorded(/^change user bob 127\S+ PUT \S+password success/);
    await recorded(/^refusal user bob 127\S+ INSTANCE_SHUTDOWN web1 forbidden/);
    await recorded(/^refusal user bob 127\S+ GET \S+audit forbidden/);
    await recorded(/^refusal user bob 127\S+ console.serial web1 forbidden/);
    await recorded(/^refusal user bob 127\S+ login unauthorized/);
    await recorded(/^console local root socket instance.console web1 success/);
  });

  test('the command filters, and refuses bad input', async () => {
    assert.match(
      await skein('audit --object bob --since 1h --details'),
      /^Time .*\n.* n4 +user.add +bob .*rights=.*\s*$/,
    );
    for (const line of ['audit --since soon', 'audit --kind x', 'cluster modify --audit-syslog nonsense'])
      assert.match((await cli(theLab(), 'n2', line.split(' '))).stderr, /invalid|expected/i);
  });

  test('jobs and other changes have their old and new values, whichever node takes them', async () => {
    await skein('instance modify -B maxmem=256 --ignore-ipolicy --no-hotplug --description SECRET web1');
    await theLab()
      .node('n3')
      .call('user.set', { name: 'bob', password, rights: ['instance:read'] });
    await recorded(/INSTANCE_SET_PARAMS web1 success/);
    const text = await skein('audit --sentences');
    assert.match(
      text,
      /changed instance web1\.\n +description: \(none\) → <redacted>\n +beparams.maxmem: 128 → 256\n/,
    );
    assert.match(text, /changed user bob\.\n +rights: \S+ → instance:read\n +password: changed/);
    assert.doesNotMatch(text, /asked to/);
  });

  test('survives the loss of the host that took a request, and records the failover', async () => {
    const alice = await clientOf('n1', 'alice');
    assert.equal(await alice.status('DELETE /skein/v1/tokens/ci'), 200);
    await labPowerOff(theLab(), 'n1');
    await recorded(/^change user alice 127\S+ api-token.remove ci success/);
    await recorded(/^job cluster repair \S+ web1 .*success/);
    for (const node of ['n2', 'n3', 'n4']) await holdsAll(node);
  });

  test('a node that lost its copy or was away catches up', async () => {
    for (const path of filesOf('n3')) rmSync(path);
    await killAgent(theLab(), 'n3');
    await holdsAll('n3');
    await theLab().node('n2').call('user.remove', { name: 'bob' });
    await labPowerOn(theLab(), 'n1');
    await holdsAll('n1');
  });

  test('the page lists, pages and filters', { skip: no_browser }, async (t) => {
    for (let at = 0; at < 50; at++) await theLab().node('n2').call('queue.drain', { drained: false });
    const browser = await launchBrowser();
    t.after(() => browser.close());
    const { page, problems } = await newVisit(browser);
    const row = (name: RegExp) => page.getByRole('row', { name }).first();
    await logIn(page, `${urls['n2']}/ui/settings/audit`, 'alice', password);
    await row(/User alice logged in.*via n2/).waitFor();
    await page.getByRole('button', { name: 'Older' }).click();
    await row(/removed user bob/).waitFor();
    assert.deepEqual(await axeFindings(page), []);
    await page.getByLabel('User or token').fill('ci');
    await page.getByRole('button', { name: 'Search', exact: true }).click();
    await row(/removed user bob/).waitFor({ state: 'detached' });
    await row(/Token ci added tag a to the instance web1\. tags: \(none\) → a 127\S+ via n1/).waitFor();
    assert.equal(await page.getByRole('row', { name: /tag a/ }).count(), 1);
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: 'Export as CSV' }).click(),
    ]);
    assert.equal(
      readFileSync(await download.path(), 'utf8').trim(),
      (await skein('audit --user ci --csv')).trim(),
    );
    await page.getByLabel('Last day').fill('2001-01-01');
    await page.getByRole('button', { name: 'Search', exact: true }).click();
    await page.getByText('No record matches').waitFor();
    assert.deepEqual(problems, []);
  });

  test("a project's admin reads only its records, and not those of an earlier project with its name", async () => {
    await skein('cluster modify --require-authentication yes');
    await theLab().node('n2').call('user.add', { name: 'carol', password, rights: [] });
    for (const project of ['shop', 'blog']) {
      await skein(`project add ${project}`);
      await skein(
        `instance add --project ${project} -t diskless -o noop --no-nics --ignore-ipolicy -B memory=128 --no-start ${project}1`,
      );
    }
    await skein('project grant shop user:carol admin');
    const carol = await clientOf('n4', 'carol');
    const seen = async () =>
      JSON.stringify((await carol.ask('GET /skein/v1/audit?project=shop')).body.records);
    await skein('instance remove --force shop1');
    await recorded(/INSTANCE_REMOVE shop1 success/);
    assert.match(await skein('audit --project shop'), /INSTANCE_REMOVE +shop1 +\d+ +success/);
    assert.match(await seen(), /shop1/);
    assert.doesNotMatch(await seen(), /blog|web1|alice/);
    for (const query of ['', '?project=blog', '?project=none'])
      assert.equal(await carol.status(`GET /skein/v1/audit${query}`), 403);
    assert.equal(await carol.status('PUT /2/instances/blog1/startup'), 403);
    await recorded(/^refusal user carol \S+ INSTANCE_STARTUP blog1/);
    assert.doesNotMatch(await skein('audit --project blog'), /carol/);

    for (const line of ['remove shop', 'add shop', 'grant shop user:carol admin'])
      await skein(`project ${line}`);
    assert.doesNotMatch(await seen(), /shop1/);
    assert.match(await skein('audit --project shop'), /shop1/);
  });

  test("a project's trail names the instance of a member's job, and shows that it was moved away", async () => {
    const carol = await clientOf('n4', 'carol');
    await skein('project assign shop blog1');
    await recorded(/INSTANCE_SET_PROJECT blog1 success/);
    const of_blog = await skein('audit --project blog');
    assert.match(of_blog, /INSTANCE_SET_PROJECT +blog1 +\d+ +success/);
    assert.doesNotMatch(await skein('audit --project blog --json'), /shop/);
    assert.equal(await carol.status('DELETE /2/instances/blog1'), 200);
    await recorded(/INSTANCE_REMOVE blog1 success/);
    assert.match((await carol.ask('GET /skein/v1/audit')).body.message, /the parameter project/);
  });

  test('a member who floods the trail is refused on every node, and can still read', async () => {
    await skein('cluster modify --audit-size 16');
    const [carol, elsewhere] = [await clientOf('n4', 'carol'), await clientOf('n2', 'carol')];
    const create = async (client) =>
      (await client.ask('POST /skein/v1/tokens', { name: 'flood', project: 'shop', role: 'viewer' })).status;
    let rounds = 0;
    while (
      rounds < 1000 &&
      (await create(carol)) === 200 &&
      (await carol.status('DELETE /skein/v1/tokens/flood')) === 200
    )
      rounds += 1;
    assert.ok(rounds > 100 && rounds < 1000, `${rounds} rounds`);
    assert.deepEqual([await create(carol), await create(elsewhere)], [429, 429]);
    assert.equal(await carol.status('GET /2/instances'), 200);
    await skein('cluster modify --audit-size 256');
    assert.notEqual(await create(carol), 429);
  });

  // The flood blocks logins from this address, so it comes after them.
  test('a flood of failed logins makes few records and no Raft entries', async () => {
    const commit = async () => (await theLab().node('n3').call('status', {})).commit;
    const first = await commit();
    const client = new ApiClient(urls['n3']!);
    for (let at = 0; at < 200; at++) await client.logIn(`SECRET${at}`, password);
    await recorded(/^refusal 127\S+ login unauthorized/);
    assert.ok((await list({ kind: 'refusal' })).filter(({ node }) => node === 'n3').length <= 6);
    // The cluster writes a few entries by itself.
    const entries = (await commit()) - first;
    assert.ok(entries < 10, `${entries} entries during the flood`);
  });

  test('syslog gets each record once, and no secret is stored or sent', async () => {
    const lines = forwarded.trimEnd().split('\n');
    for (const line of lines) assert.match(line, /^<109>1 \S+ n\d skein - \w+ - \{.*\}$/);
    for (const { id } of [...(await list({ user: 'alice' })), ...(await list({ user: 'ci' }))])
      assert.equal(lines.filter((line) => line.includes(id)).length, 1);
    const everything =
      forwarded +
      theLab()
        .nodes.map(({ name }) => stored(name))
        .join('');
    assert.doesNotMatch(everything, /SECRET/);
    assert.ok(!everything.includes(token));
  });
});
