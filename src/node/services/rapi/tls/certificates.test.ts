/** Tests the TLS certificates of the remote API. openssl creates them, and all nodes share one CA. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { init, stateWith } from '../../../../config/testing/fixtures.ts';
import { needsPrograms } from '../../../../drivers/testing/needs.ts';
import type { NodeVerifyReport } from '../../../../ops/verbs/host-verbs.ts';
import type { Member } from '../../../base/member-types.ts';
import {
  endOf,
  makeAuthority,
  makeNodeCertificate,
  type PemPair,
  pemProblem,
  renewAuthority,
} from '../../../base/secrets/make-certificate.ts';
import { verified } from '../../problems/testing/verify.ts';
import { type AuthorityDeps, createAuthority } from './authority.ts';
import { certificateReport, createCertificates } from './certificates.ts';
import { keepAuthority } from './member-authority.ts';

const without_openssl = await needsPrograms('openssl');

const findingsOf = (report, wall_s) =>
  verified(stateWith(init), { answers: { 'node-1': report }, wall_s, codes: ['ECLUSTERCERT'] });

test('a node certificate is signed by the CA and valid for all names of the node, even long ones', {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-cert-'));
  t.after(() => rm(dir, { recursive: true }));
  const authority = await makeAuthority(dir, 'a\nCN=b');
  const long = `${'n'.repeat(60)}.${'d'.repeat(60)}.example.com`;
  const node = await makeNodeCertificate(dir, authority, [long, 'short', '192.0.2.7', '2001:db8::7']);
  const shown = new X509Certificate(node.cert);
  for (const name of [long, 'short']) assert.equal(shown.checkHost(name), name);
  assert.equal(shown.checkHost('other'), undefined);
  for (const ip of ['192.0.2.7', '2001:db8::7']) assert.ok(shown.checkIP(ip), ip);
  const signer = new X509Certificate(authority.cert);
  assert.ok(shown.verify(signer.publicKey) && signer.ca && !shown.ca);
  assert.match(signer.subject, /^CN=Remote_API_of_a_CN_b$/);
  assert.deepEqual(await readdir(dir), []);
});

/**
 * Sets up fake nodes, identified by number, of which node 1 is the leader. Certificates are plain strings.
 */
function world() {
  const keys = new Map<number, PemPair>();
  const cluster = { published: null as string | null, made: 0, now_ms: 0, down: new Set<number>() };
  const of = (own: number, leads = own === 1) =>
    createAuthority({
      published: () => cluster.published,
      publish: async (cert) => {
        assert.ok(keys.get(own)?.cert === cert, 'the key is kept before anybody is told of it');
        cluster.published = cert;
      },
      leads: () => leads,
      stored: async () => keys.get(own) ?? null,
      store: async (pair) => void keys.set(own, pair),
      make: async () => ({ cert: `c${++cluster.made}`, key: 'k' }),
      renew: async ({ key }) => ({ cert: 'renewed', key }),
      others: () => [1, 2, 3].filter((member) => member !== own),
      ask: async (member) => {
        if (cluster.down.has(member)) throw new Error('no answer');
        return keys.get(member) ?? null;
      },
      endOf: (cert) => (cert === 'ending' ? 1 : 1e9),
      now_ms: () => cluster.now_ms,
      wall_s: () => 0,
    } satisfies AuthorityDeps);
  return { keys, cluster, of };
}

test('the leader creates the CA, and other nodes fetch it from any node that has it', async () => {
  const { cluster, of } = world();
  assert.equal(await of(2)(), null);
  assert.deepEqual(await of(1)(), { cert: 'c1', key: 'k' });
  assert.deepEqual(await of(2)(), { cert: 'c1', key: 'k' });
  cluster.down.add(1);
  assert.deepEqual(await of(3)(), { cert: 'c1', key: 'k' });
  assert.equal(cluster.made, 1);
});

test('a new CA is created only after no reachable node has had the key for ten minutes', async () => {
  const { keys, cluster, of } = world();
  await of(1)();
  keys.clear();
  cluster.down.add(3);
  const leader = of(1);
  assert.equal(await leader(), null);
  cluster.now_ms = 601_000;
  assert.deepEqual(await leader(), { cert: 'c2', key: 'k' });
  assert.equal(cluster.published, 'c2');
});

test('a withdrawn CA is not published again, even by a new leader', async () => {
  const { cluster, of } = world();
  await of(1)();
  await of(2)();
  cluster.published = null;
  assert.equal((await of(2, true)())?.cert, 'c2');
  assert.equal((await of(1, false)())?.cert, 'c2');
});

test('an expiring CA is renewed with the same key, even if the first renewal was not published', async () => {
  const { keys, cluster, of } = world();
  keys.set(2, { cert: 'ending', key: 'old' });
  for (const round of ['first', 'again']) {
    cluster.published = 'ending';
    assert.deepEqual([(await of(1)())?.key, cluster.published], ['old', 'renewed'], round);
    keys.delete(2);
  }
});

test('a client that pins the CA trusts certificates of the renewed CA, but not of a new one', {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-cert-'));
  t.after(() => rm(dir, { recursive: true }));
  const former = await makeAuthority(dir, 'c');
  await writeFile(join(dir, 'pinned'), former.cert);
  const trust = async (signer: PemPair) => {
    assert.notEqual(signer.cert, former.cert);
    await writeFile(join(dir, 'chain'), (await makeNodeCertificate(dir, signer, ['n1'])).cert);
    execFileSync('openssl', ['verify', '-CAfile', 'pinned', '-untrusted', 'chain', 'chain'], {
      cwd: dir,
      stdio: 'pipe',
    });
  };
  await trust(await renewAuthority(dir, former));
  await assert.rejects(trust(await makeAuthority(dir, 'c')), /verification failed/);
});

test('cluster verify reports a certificate that expires, is from a former CA, or is invalid', {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-cert-'));
  t.after(() => rm(dir, { recursive: true }));
  const signer = await makeAuthority(dir, 'c');
  const { cert, key } = await makeNodeCertificate(dir, signer, ['n1']);
  const path = join(dir, 'rapi.pem');
  const found = async (left_days: number, authority = signer.cert) => {
    const report = { certificate: await certificateReport(path, cert, authority) } as NodeVerifyReport;
    return findingsOf(report, endOf(cert) - left_days * 86_400).join();
  };
  assert.equal(await found(30), '');
  assert.match(await found(29), /^WARNING,ECLUSTERCERT,node,node1,.* expires in 29 days; renew/);
  assert.match(await found(30, ''), /^WARNING.*not signed by the current CA/);
  await writeFile(path, cert + key);
  assert.equal(await found(30, ''), '');
  assert.match(await found(6), /^ERROR.*rapi.pem expires in 6 days/);
  assert.match(await found(-1), /^ERROR.*rapi.pem has expired/);
  for (const wrong of [cert + signer.key, cert, '']) {
    await writeFile(path, wrong);
    assert.match(await found(30), /^ERROR.*rapi.pem is not a valid certificate and key/);
  }
});

test('a custom certificate is accepted only with its own key, and while it is valid', {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-cert-'));
  t.after(() => rm(dir, { recursive: true }));
  const { cert, key } = await makeAuthority(dir, 'c');
  const other = generateKeyPairSync('ed25519').privateKey;
  const as_pem = { type: 'pkcs8', format: 'pem' } as const;
  for (const [pem, expected] of [
    [cert + key, /^$/],
    [key + cert, /^$/],
    [cert, /no private key/],
    [key, /contains no certificate/],
    [cert + other.export(as_pem), /does not match the first/],
    [cert + other.export({ ...as_pem, cipher: 'aes-256-cbc', passphrase: 'word' }), /./],
  ] as const)
    assert.match(pemProblem(pem, endOf(cert) - 1), expected);
  for (const wall_s of [0, endOf(cert)]) assert.match(pemProblem(cert + key, wall_s), /only valid from/);
});

test("a node's certificate is renewed by the same CA 60 days before it expires", {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-cert-'));
  t.after(() => rm(dir, { recursive: true }));
  const signer = await makeAuthority(dir, 'c');
  await writeFile(join(dir, 'authority.json'), JSON.stringify(signer));
  let wall_s = 0;
  const member = {
    state: { get: (table: string) => (table === 'cluster' ? { rapi_authority: signer.cert } : undefined) },
    mesh: { handle: () => undefined },
    replica: { status: () => ({ role: 'follower' }) },
    env: { wall_s: () => wall_s, now_ms: () => 0, log: () => undefined },
    file: { node_name: 'n1' },
  } as unknown as Member;
  const shown = createCertificates(member, dir, join(dir, 'rapi.pem'));
  const first = await shown();
  wall_s = endOf(first.cert) - 60 * 86_400 - 1;
  assert.equal((await shown()).cert, first.cert);
  wall_s++;
  const { cert } = await shown();
  assert.notEqual(cert, first.cert);
  assert.ok(new X509Certificate(cert).verify(new X509Certificate(signer.cert).publicKey));
  // Reset the fake clock, because openssl has dated the new certificate by the real one.
  wall_s = 0;
  assert.equal((await shown()).cert, cert, 'the new one is kept');
});

test('a leader that does not serve the API creates one CA for the nodes that ask', {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-cert-'));
  t.after(() => rm(dir, { recursive: true }));
  const handlers = new Map<string, () => Promise<unknown>>();
  const published: string[] = [];
  const asked: Promise<unknown>[] = [];
  const memberOf = (id: number) =>
    ({
      state: {
        get: (table: string) => (table === 'cluster' ? { rapi_authority: published.at(-1) } : undefined),
        list: () => [{ member: 1 }],
      },
      mesh: {
        handle: (method: string, handler: () => Promise<unknown>) => handlers.set(`${id} ${method}`, handler),
        call: (to: number, method: string) => handlers.get(`${to} ${method}`)!(),
      },
      leader: {
        async call(method: string, { command }: { command?: { changes: { rapi_authority: string } } }) {
          if (command) published.push(command.changes.rapi_authority);
          else asked.push(handlers.get(`1 ${method}`)!());
        },
      },
      replica: { status: () => ({ role: id === 1 ? 'leader' : 'follower', established: true }) },
      env: { wall_s: () => 0, now_ms: () => 0, log: () => undefined },
      file: { node_name: `n${id}`, cluster_name: 'c', member: id },
    }) as unknown as Member;
  keepAuthority(memberOf(1), join(dir, '1'));
  const others = [2, 3].map((id) => createCertificates(memberOf(id), join(dir, `${id}`), join(dir, 'none')));
  await Promise.all(others.map((shown) => assert.rejects(shown(), /no CA/)));
  await Promise.all(asked);
  assert.equal(published.length, 1);
  for (const shown of others) assert.ok((await shown()).cert.endsWith(published[0]!));
});

test('a certificate and a CA that are not yet valid are replaced, and cluster verify names a given one', {
  skip: without_openssl,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'rapi-cert-'));
  t.after(() => rm(dir, { recursive: true }));
  const signer = await makeAuthority(dir, 'c');
  await writeFile(join(dir, 'authority.json'), JSON.stringify(signer));
  const cluster = { rapi_authority: signer.cert };
  const status = { role: 'follower', established: true };
  let wall_s = Date.now() / 1000;
  const member = {
    state: { get: (table: string) => (table === 'cluster' ? cluster : undefined) },
    mesh: { handle: () => undefined },
    leader: {
      call: async (_method: string, { command }: { command?: { changes: object } }) =>
        Object.assign(cluster, command?.changes),
    },
    replica: { status: () => status },
    env: { wall_s: () => wall_s, now_ms: () => 0, log: () => undefined },
    file: { node_name: 'n1' },
  } as unknown as Member;
  const path = join(dir, 'rapi.pem');
  const shown = createCertificates(member, dir, path);
  const first = await shown();
  // openssl dates certificates by the real clock. Setting the fake clock back simulates that they were issued
  // by a clock that was ahead.
  wall_s -= 2 * 86_400;
  assert.notEqual((await shown()).cert, first.cert);
  status.role = 'leader';
  await shown();
  assert.notEqual(cluster.rapi_authority, signer.cert);
  assert.ok(new X509Certificate(cluster.rapi_authority).verify(new X509Certificate(signer.cert).publicKey));
  await writeFile(path, first.cert + first.key);
  const report = { certificate: await certificateReport(path, '', '') } as NodeVerifyReport;
  const found = findingsOf(report, wall_s);
  assert.match(found.join(), /^ERROR.*rapi.pem is not yet valid/);
});
