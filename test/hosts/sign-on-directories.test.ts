/** The LDAP presets and `skein realm test`, against slapd, 389 Directory Server and Samba. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { Attribute, Change } from 'ldapts';
import { labWeb } from '../../cli/lab/web.ts';
import { Browser } from '../../src/node/services/rapi/testing/browser.ts';
import { allMembers, cliOk, suiteLab, waitUntil } from '../cluster/support.ts';
import { dirsrv_path, samba_path, start389, startSamba } from './support/directory-servers.ts';
import { base_dn, slapd_path, startDirectory, writeCertificate } from './support/identity-providers.ts';

const password = 'Correct-horse-7';
const session = '/skein/v1/session';
const dn = (start: string): string => `${start},${base_dn}`;
const change = (type: string, value: string): Change =>
  new Change({ operation: 'replace', modification: new Attribute({ type, values: [value] }) });
const needs = (path: string) => ({
  skip: !(existsSync(path) && process.getuid?.() === 0) && `needs root and ${path}`,
});

describe('directories', () => {
  const theLab = suiteLab({ nodes: 1, namespaces: false, lease: 'default' });
  let web = '';
  const skein = (line: string, ...more: string[]) =>
    cliOk(theLab(), 'n1', [...line.split(' '), ...more], { input: `${password}\n` });
  const logIn = (realm: string, name: string, given = password) =>
    new Browser(web).ask(`POST ${session}`, { realm, name, password: given });

  before(async () => {
    await allMembers(theLab(), 'n1');
    [web = ''] = Object.values(await labWeb(theLab()));
    await waitUntil(() => new Browser(web).status('GET /version').catch(() => null), 'the API');
  });

  test('OpenLDAP: POSIX groups, spellings of a DN, and simultaneous logins', needs(slapd_path), async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'skein-directory-'));
    writeCertificate(dir);
    const { ldaps, client, addUser, signal } = await startDirectory(dir);
    t.after(() => {
      signal('SIGKILL');
      rmSync(dir, { recursive: true, force: true });
    });
    for (const uid of ['paul', 'оля']) await addUser(uid, password);
    await client.add(dn('cn=unix'), { objectClass: 'posixGroup', gidNumber: '1000', memberUid: 'paul' });
    await client.add(dn('cn=Büro\\, Berlin'), { objectClass: 'groupOfNames', member: dn('uid=оля') });
    await skein(
      `realm add staff --preset openldap --url ${ldaps} --base-dn ${base_dn} --ca-file ${dir}/cert.pem`,
    );
    assert.match(await skein('realm test staff'), /Base DN.*\nNo login was tested/);
    await assert.rejects(skein('realm test staff --user paul'), /none of the groups.*Group: +cn=unix/s);
    await skein('realm grant staff', dn('cn=unix'), 'read-only');
    const logins = await Promise.all(Array.from({ length: 8 }, () => logIn('staff', 'PAUL')));
    assert.deepEqual(
      logins.map(({ status }) => status),
      Array(8).fill(200),
    );

    await skein('cluster modify --require-authentication yes');
    await skein('project add shop');
    await skein('realm grant staff', dn('CN=BÜRO\\, Berlin'), 'admin');
    await skein('project grant shop', `group:${dn('cn = Büro\\, Berlin')}`, 'viewer');
    const browser = new Browser(web);
    const { body, headers } = await browser.ask(`POST ${session}`, { realm: 'staff', name: 'оля', password });
    assert.match(String(body['name']), /^staff:оля:/);
    assert.deepEqual([body['rights'], body['projects']], [['*:*'], [{ name: 'shop', role: 'viewer' }]]);
    browser.cookie = String(headers['set-cookie']).split(';')[0]!;
    browser.csrf_token = String(body['csrf_token']);
    assert.equal(await browser.status('PUT /2/tags?tag=tried'), 200);
    assert.match(await skein('audit --user staff:оля'), /login/);
    await skein('realm revoke staff', dn('cn=büro\\2C berlin'));
    await skein('project grant shop', `group:${dn('cn=büro\\2C berlin')}`, 'none');
    assert.equal(await browser.status(`GET ${session}`), 401);

    await skein('realm modify staff --group-base-dn', dn('ou=missing'));
    await assert.rejects(skein('realm test staff'), /cannot read ou=missing/);
    await assert.rejects(skein('realm test staff --user paul'), /cannot read ou=missing.*has no such entry/);
    await skein('realm modify staff --name-attribute mail --group-base-dn', '');
    await assert.rejects(skein('realm test staff --user paul'), /cannot read the mail of uid=paul/);
    await assert.rejects(skein('realm modify staff --preset google'), /does not apply/);
  });

  test(
    '389 Directory Server in the layout of FreeIPA: nested groups and locked accounts',
    needs(dirsrv_path),
    async (t) => {
      const { url, ca_file, client } = await start389(t);
      const type = "( 2.16.840.1.113730.3.8.3.1 NAME 'ipaUniqueID' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )";
      const modification = new Attribute({ type: 'attributeTypes', values: [type] });
      await client.modify('cn=schema', new Change({ operation: 'add', modification }));
      const readable = 'objectClass || uid || cn || member || memberOf || nsAccountLock || ipaUniqueID';
      const aci = `(targetattr="${readable}")(version 3.0; acl "read"; allow (read,search) userdn="ldap:///all";)`;
      await client.add(base_dn, { objectClass: 'domain', aci });
      for (const cn of ['accounts', 'compat'])
        await client.add(dn(`cn=${cn}`), { objectClass: 'nsContainer' });
      const user = (uid: string): string => dn(`uid=${uid},cn=accounts`);
      for (const uid of ['skein', 'ann', 'bob']) {
        const objectClass = ['inetOrgPerson', 'extensibleObject'];
        await client.add(user(uid), {
          objectClass,
          cn: uid,
          sn: uid,
          userPassword: password,
          ipaUniqueID: `id-${uid}`,
        });
        await client.add(dn(`uid=${uid},cn=compat`), { objectClass: 'account' });
      }
      await client.add(dn('cn=inner'), { objectClass: 'groupOfNames', member: ['ann', 'bob'].map(user) });
      await client.add(dn('cn=outer'), { objectClass: 'groupOfNames', member: dn('cn=inner') });
      await skein(
        `realm add ipa --preset freeipa --url ${url} --base-dn ${base_dn} --ca-file ${ca_file} --secret-file - --bind-dn`,
        user('skein'),
      );
      await skein('realm grant ipa', dn('cn=outer'), 'read-only');
      assert.deepEqual((await logIn('ipa', 'ann')).body['rights'], ['*:read']);
      const report = await skein('realm test ipa --user ann --ask-password');
      assert.match(report, /Password: +accepted\nSubject: +id-ann.*Rights: +\*:read/s);
      assert.ok(!report.includes(password));

      for (const given of ['wrong', 'wrong', password])
        assert.equal((await logIn('ipa', 'bob', given)).status, 401);
      await assert.rejects(skein('realm test ipa --user bob --ask-password'), /too many attempts/);
      await client.modify(user('ann'), change('nsAccountLock', 'TRUE'));
      await assert.rejects(skein('realm test ipa --user ann'), /no entry matches/);
      await skein('realm modify ipa --user-filter (cn={name})');
      await assert.rejects(skein('realm test ipa --user ann --ask-password'), /account is disabled/);
    },
  );

  test('Samba as a domain controller: nested groups and disabled accounts', needs(samba_path), async (t) => {
    const { url, ca_file, client } = await startSamba(t);
    const ann = dn('cn=Müller\\, Ann (IT),cn=Users');
    for (const [name, entry] of Object.entries({ ann, skein: dn('cn=skein,cn=Users') })) {
      const unicodePwd = Buffer.from(`"${password}"`, 'utf16le').toString();
      await client.add(entry, {
        objectClass: 'user',
        sAMAccountName: name,
        userAccountControl: '512',
        unicodePwd,
      });
    }
    await client.add(dn('cn=inner,cn=Users'), { objectClass: 'group', member: ann });
    await client.add(dn('cn=Büro\\, Berlin,cn=Users'), {
      objectClass: 'group',
      member: dn('cn=inner,cn=Users'),
    });
    await skein(
      `realm add ad --preset active-directory --url ${url} --base-dn ${base_dn} --ca-file ${ca_file} --secret-file - --bind-dn skein@example.org`,
    );
    await skein('realm grant ad', dn('CN=BÜRO\\2C Berlin,CN=Users'), 'read-only');
    assert.match(await skein('realm test ad --user ann'), /Subject: +[0-9a-f]{32}\n/);
    assert.deepEqual((await logIn('ad', 'ANN')).body['rights'], ['*:read']);
    assert.equal((await logIn('ad', 'ann', 'wrong')).status, 401);
    await client.modify(ann, change('userAccountControl', '514'));
    await assert.rejects(skein('realm test ad --user ann'), /no entry matches/);
  });
});
