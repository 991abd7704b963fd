/** Single sign-on in Chromium, against oidc-provider and slapd. Each test builds on the earlier ones. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { labWeb } from '../../cli/lab/web.ts';
import { Browser as ApiClient } from '../../src/node/services/rapi/testing/browser.ts';
import { installed } from '../cluster/installation.ts';
import { allMembers, cliOk, suiteLab, waitUntil } from '../cluster/support.ts';
import { axeFindings, launchBrowser, newVisit, no_browser } from './browser.ts';
import {
  base_dn,
  bind_dn,
  type Directory,
  type OpenIdProvider,
  provider_secret,
  slapd_path,
  startDirectory,
  startOpenIdProvider,
  writeCertificate,
} from './support/identity-providers.ts';

const password = 'correct horse battery';
const session = '/skein/v1/session';
const skip = no_browser || (!existsSync(slapd_path) && 'needs the package slapd');

describe('single sign-on', { skip }, () => {
  const theLab = suiteLab({ nodes: 2, namespaces: false, lease: 'default' });
  let [dir, first, second] = ['', '', ''];
  let browser: Browser;
  let provider: OpenIdProvider;
  let directory: Directory;
  let of_oidc: ApiClient;
  let of_ldap: ApiClient;

  const skein = (line: string) => cliOk(theLab(), 'n1', line.split(' '), { input: `${provider_secret}\n` });
  const whoIs = async (client: ApiClient) => (await client.ask(`GET ${session}`)).body;
  const bearer = (token: string) => ({ authorization: `Bearer ${token}` });
  const tokenStatus = (token: string) =>
    new ApiClient(second).status('GET /2/info', undefined, bearer(token));
  const ldapLogin = (name: string, given = password) =>
    new ApiClient(first).ask(`POST ${session}`, { name, password: given, realm: 'staff' });
  const ends = (client: ApiClient) =>
    waitUntil(async () => (await client.status(`GET ${session}`)) === 401, 'the session to be refused');

  async function addToken(client: ApiClient, name: string, right: string, headers = {}): Promise<string> {
    const answer = await client.ask(
      'POST /skein/v1/tokens',
      { name, rights: [right], expires_s: null },
      headers,
    );
    assert.equal(answer.status, 200, answer.text);
    return String(answer.body['token']);
  }

  /** Waits for the login, and continues its session without the browser. */
  async function sessionOf(page: Page): Promise<ApiClient> {
    await page.getByRole('banner').or(page.getByRole('alert')).first().waitFor();
    assert.equal(await page.getByRole('banner').count(), 1, await page.innerText('body'));
    const client = new ApiClient(second);
    client.cookie = (await page.context().cookies(page.url()))
      .map(({ name, value }) => `${name}=${value}`)
      .join('; ');
    client.csrf_token = String((await whoIs(client))['csrf_token']);
    await page.context().close();
    return client;
  }

  async function signOn(subject: string, prepare?: (page: Page) => Promise<unknown>): Promise<Page> {
    const { page } = await newVisit(browser);
    await prepare?.(page);
    provider.subject = subject;
    await page.goto(`${first}/ui/nodes`);
    await page.getByRole('button', { name: 'Continue with corp' }).click();
    await page.getByRole('button', { name: 'Allow' }).click();
    return page;
  }

  before(async () => {
    await allMembers(theLab(), 'n1');
    [first = '', second = ''] = Object.values(await labWeb(theLab()));
    for (const url of [first, second])
      await waitUntil(() => new ApiClient(url).status('GET /version').catch(() => null), 'the API');
    dir = mkdtempSync(join(tmpdir(), 'skein-sign-on-'));
    writeCertificate(dir);
    provider = await startOpenIdProvider(dir, [`${first}/ui/sign-on`]);
    directory = await startDirectory(dir);
    browser = await launchBrowser();
    await theLab()
      .node('n1')
      .call('user.add', { name: 'alice', password, rights: ['read-only'] });
    const common = `--secret-file - --ca-file ${dir}/cert.pem --valid-for 15`;
    await skein(`realm add corp --issuer ${provider.issuer} --client-id skein --prompt consent ${common}`);
    await skein(
      `realm add staff --url ${directory.ldaps} --base-dn ${base_dn} --bind-dn ${bind_dn} ${common}`,
    );
    await skein('realm grant corp admins admin');
    await skein('realm grant corp readers read-only');
    await skein(`realm grant staff CN=Admins,${base_dn} admin`);
    await skein(`realm grant staff cn=readers,${base_dn} read-only`);
  });
  after(async () => {
    directory?.signal('SIGKILL');
    provider?.close();
    await browser?.close();
    rmSync(dir, { recursive: true, force: true });
  });

  test('refuses bad settings, and lists no secret', async () => {
    await assert.rejects(
      skein('realm add plain --issuer http://127.0.0.1 --client-id a'),
      /expected an https URL/,
    );
    await assert.rejects(skein('realm add half --url ldaps://127.0.0.1'), /needs --base-dn/);
    await assert.rejects(skein('realm modify corp --issuer https://127.0.0.1'), /cannot be changed/);
    assert.match(await skein('realm list'), /corp .* admins +\*:\*/);
    assert.doesNotMatch(await skein('realm list --json'), /secret/);
  });

  test('another node finishes an OpenID login, but only with its cookie and its state', async () => {
    provider.groups.set('one', { id_token: ['admins'], userinfo: ['readers'] });
    let query = '';
    const page = await signOn('one', (opened) =>
      opened.route(`${first}${session}/oidc/finish`, (route) => {
        query = route.request().postDataJSON().query;
        return route.abort();
      }),
    );
    await page.getByText('does not answer').waitFor();
    assert.equal(await new ApiClient(second).status(`POST ${session}/oidc/finish`, { query }), 401);
    // Behind one host name, the browser would send the cookie to both nodes by itself.
    const cookies = await page.context().cookies(first);
    await page
      .context()
      .addCookies(cookies.map((cookie) => ({ ...cookie, domain: new URL(second).hostname })));
    await page.goto(`${second}/ui/sign-on${query.replace('state=', 'state=x')}`);
    await page.getByText('was begun in another browser').waitFor();
    await page.goto(`${second}/ui/sign-on${query}`);
    of_oidc = await sessionOf(page);
    const { name, rights } = await whoIs(of_oidc);
    assert.match(String(name), /^corp:alice:[0-9a-f]{8}$/);
    assert.deepEqual(rights, ['*:*', '*:read']);
    const foreign = { origin: provider.issuer };
    assert.equal(await of_oidc.status(`POST ${session}/oidc/begin`, { realm: 'corp' }, foreign), 403);
  });

  test('a subject of the same name needs its own group, and its session ends with its account', async () => {
    provider.groups.set('two', { userinfo: ['guests'] });
    await (await signOn('two')).getByText('None of your groups has rights').waitFor();
    provider.groups.set('two', { userinfo: ['readers'] });
    const page = await signOn('two');
    await page.waitForURL(`${first}/ui/nodes`);
    const other = await sessionOf(page);
    assert.notEqual((await whoIs(other))['name'], (await whoIs(of_oidc))['name']);
    provider.groups.delete('two');
    await ends(other);
  });

  test('realm test takes a login through the browser, and shows its claims and rights', async () => {
    await assert.rejects(skein('realm modify corp --auth-params state=1'), /that Skein controls/);
    await skein('realm modify corp --auth-params access_type=offline');
    provider.subject = 'tester';
    provider.groups.set('tester', { userinfo: ['readers'] });
    const words = ['--socket', theLab().node('n1').socket, 'realm', 'test', 'corp', '--login', first];
    const running = promisify(execFile)(installed('skein'), words, {
      timeout: 90_000,
    });
    let asked = '';
    running.child.stderr!.on('data', (text) => (asked += text));
    const url = await waitUntil(() => /^(https:.*)\n/m.exec(asked)?.[1], 'the login page');
    assert.match(url, /access_type=offline/);
    const { page } = await newVisit(browser);
    await page.goto(url);
    await page.getByRole('button', { name: 'Allow' }).click();
    await page.getByText('Copy the address of this page').waitFor();
    running.child.stdin!.end(`${page.url()}\n`);
    await page.context().close();
    const { stdout } = await running;
    assert.match(stdout, /UserInfo: .*"groups":\["readers"\].*confirmed the groups.*Rights: +\*:read/s);
    for (const secret of [provider_secret, new URL(url).searchParams.get('nonce')!])
      assert.ok(!stdout.includes(secret));
  });

  test('logs in to a directory, and refuses empty passwords, patterns and users without a group', async () => {
    for (const uid of ['alice', 'bob']) await directory.addUser(uid, password);
    for (const group of ['admins', 'readers'] as const) await directory.setMembers(group, ['alice']);
    const { page, problems } = await newVisit(browser);
    await page.goto(`${first}/ui/`);
    await page.getByLabel('Realm').selectOption('staff');
    await page.getByLabel('User name').fill('ALICE');
    await page.getByLabel('Password').fill(password);
    assert.deepEqual(await axeFindings(page), []);
    await page.getByRole('button', { name: 'Log in' }).click();
    of_ldap = await sessionOf(page);
    assert.deepEqual(problems, []);
    assert.equal((await ldapLogin('alice', '')).status, 401);
    assert.equal((await ldapLogin('ali*')).status, 401);
    assert.equal((await ldapLogin('bob')).status, 403);
    for (const name of ['bob', 'Bob', 'BOB', 'bob ', 'boB'])
      assert.equal((await ldapLogin(name, 'wrong')).status, 401);
    assert.equal((await ldapLogin('bob')).status, 429);
  });

  test('the audit trail names the users of realms, and does not take them for the local user', async () => {
    const trail = await skein('audit --json');
    for (const realm of ['corp', 'staff']) assert.match(trail, new RegExp(`user ${realm}:alice:`));
    assert.match(await skein('audit --user staff:alice'), /login/);
    assert.doesNotMatch(trail, new RegExp(`(?<!"add )user alice|${provider_secret}`));
  });

  test('the command line logs in through the provider and through the directory', async () => {
    const client = (line: string) =>
      promisify(execFile)(installed('skein'), line.split(' '), {
        env: { PATH: process.env['PATH'], SKEIN_CONFIG_DIR: dir },
        timeout: 90_000,
      });
    const fingerprint = (await skein('remote fingerprint')).trim();
    const adding = client(`remote add prod ${first} --fingerprint ${fingerprint} --realm corp`);
    let asked = '';
    adding.child.stderr!.on('data', (text) => (asked += text));
    provider.subject = 'one';
    const { page } = await newVisit(browser);
    await page.goto(await waitUntil(() => /^(https:.*)\n/m.exec(asked)?.[1], 'the login page'));
    await page.getByRole('button', { name: 'Allow' }).click();
    await page.getByText('paste it into skein remote').waitFor();
    adding.child.stdin!.end(`${page.url()}\n`);
    await page.context().close();
    assert.match((await adding).stderr, /as user corp:alice/);
    assert.match((await client('--remote prod node list')).stdout, /^n2 /m);

    const again = client('remote login --realm staff --user alice');
    again.child.stdin!.end(`${password}\n`);
    assert.match((await again).stderr, /as user staff:alice/);
    assert.match((await client('--remote prod node list')).stdout, /^n2 /m);
  });

  test('checks the certificate of the directory, also with StartTLS', async () => {
    for (const url of [directory.ldaps, directory.starttls]) {
      await skein(`realm modify staff --url ${url} --ca-file /dev/null`);
      assert.equal((await ldapLogin('alice')).status, 503);
      await skein(`realm modify staff --ca-file ${dir}/cert.pem`);
      assert.equal((await ldapLogin('alice')).status, 200);
    }
  });

  test('someone who leaves a group loses its rights and tokens, and could make nothing that lasts', async () => {
    const cases = [
      ['oidc', of_oidc, () => provider.groups.set('one', { userinfo: ['readers'] })],
      ['ldap', of_ldap, () => directory.setMembers('admins', [])],
    ] as const;
    for (const [name, client, leave] of cases) {
      const parent = await addToken(client, `${name}-parent`, 'admin');
      const child = await addToken(client, `${name}-child`, 'admin', bearer(parent));
      const reader = await addToken(client, `${name}-reader`, 'read-only', bearer(child));
      for (const headers of [{}, bearer(child)]) {
        assert.match((await client.ask('PUT /skein/v1/realms/corp', {}, headers)).text, /depends on a realm/);
        const user = { name: 'spare', password, rights: ['admin'] };
        assert.match((await client.ask('POST /skein/v1/users', user, headers)).text, /depends on a realm/);
        assert.match(
          (await client.ask('POST /skein/v1/join-tokens', {}, headers)).text,
          /depends on a realm/,
        );
      }
      assert.equal(await client.status(`PUT ${session}/password`, { password, new_password: password }), 403);
      assert.equal(await client.status(`POST ${session}/totp`), 403);
      assert.match((await client.ask('DELETE /skein/v1/users/alice')).text, /depends on a realm/);
      await leave();
      await waitUntil(async () => String((await whoIs(client))['rights']) === '*:read', 'the loss of rights');
      assert.deepEqual(await Promise.all([parent, child, reader].map(tokenStatus)), [401, 401, 200]);
      assert.match(await skein(`audit --object ${name}-child`), /cluster access.*api-token.remove/);
    }
  });

  test('hung providers hold up nobody else, and their users have no rights until they are back', async () => {
    await skein('realm grant corp readers admin');
    const token = await addToken(of_oidc, 'paused', 'admin');
    provider.hangs = true;
    directory.signal('SIGSTOP');
    const answers: string[] = [];
    const waiting = [...'abcde'].map(async (name) => answers.push((await ldapLogin(name)).text));
    await Promise.race(waiting);
    assert.match(answers[0]!, /Too many logins are waiting/);
    assert.deepEqual((await new ApiClient(first).logIn('alice', password)).body['rights'], ['*:read']);
    assert.equal(answers.length, 1);
    assert.equal(await new ApiClient(second).status(`POST ${session}/oidc/begin`, { realm: 'corp' }), 503);
    await Promise.all([...waiting, ends(of_oidc), ends(of_ldap)]);
    assert.match(answers[4]!, /is not available/);
    assert.equal(await tokenStatus(token), 401);
    provider.hangs = false;
    directory.signal('SIGCONT');
    await waitUntil(async () => (await tokenStatus(token)) === 200, 'the token to work again');
    await waitUntil(async () => (await whoIs(of_ldap))['name'], 'the session to work again');
  });

  test('a new entry with the same DN is another user', async () => {
    await directory.removeUser('alice');
    await directory.addUser('alice', password);
    assert.equal((await ldapLogin('alice')).status, 200);
    await ends(of_ldap);
  });

  test("a group's role in a project allows a login, and its tokens end with it", async () => {
    await skein('cluster modify --require-authentication yes');
    await skein('project add shop');
    await skein('project grant shop group:corp:sellers admin');
    await skein(`project grant shop group:staff:CN=Readers,${base_dn} viewer`);
    assert.deepEqual((await ldapLogin('alice')).body['projects'], [{ name: 'shop', role: 'viewer' }]);
    provider.groups.set('three', { userinfo: ['sellers'] });
    const seller = await sessionOf(await signOn('three'));
    const { rights, projects } = await whoIs(seller);
    assert.deepEqual([rights, projects], [[], [{ name: 'shop', role: 'admin' }]]);
    const { body } = await seller.ask('POST /skein/v1/tokens', {
      name: 'till',
      project: 'shop',
      role: 'operator',
    });
    assert.equal(await seller.status('GET /2/instances', undefined, bearer(String(body['token']))), 200);
    provider.groups.set('three', { userinfo: [] });
    await ends(seller);
    assert.doesNotMatch(await skein('token list'), /till/);
  });

  test('revoking a grant or removing a realm removes sessions and tokens at once', async () => {
    await skein('realm revoke corp readers admin');
    assert.deepEqual((await skein('token list')).match(/paused|\w+-reader/g)?.sort(), [
      'ldap-reader',
      'oidc-reader',
    ]);
    await skein('realm revoke corp readers');
    assert.equal(await of_oidc.status(`GET ${session}`), 401);
    await skein('realm remove staff');
    assert.doesNotMatch(await skein('token list'), /reader/);
    assert.doesNotMatch(await skein('project info shop'), /staff/);
  });
});
