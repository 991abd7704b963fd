/** Certificates from a real ACME server, for a lab of three nodes. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { randomBytes, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import type { AcmeStatus } from '../../src/node/services/acme/acme-methods.ts';
import {
  assertCommits,
  cliOk,
  leaderOf,
  othersThan,
  patience_ms,
  sameState,
  waitUntil,
  withLab,
} from '../cluster/support.ts';
import { curl, startIn, startPebble, writeInLab } from './support/pebble.ts';

test('certificates from ACME', { timeout: 400_000 }, async (t) => {
  const lab = await withLab(t);
  let alive = othersThan(lab);
  const secret = randomBytes(32).toString('base64url');
  const records = {
    'api.test': lab.master_ip,
    'two.test': lab.node('n2').address,
    'three.test': lab.node('n3').address,
  };
  const bound = { externalAccountBindingRequired: true, externalAccountMACKeys: { ops: secret } };
  let ca = await startPebble(lab, bound, records);
  t.after(() => ca.stop());

  const acme = (...args: string[]) => cliOk(lab, alive[0]!, ['cluster', 'acme', ...args]);
  const enable = (...args: string[]) => acme('enable', ...ca.options, '--domain', ...args);
  const status = async () => (await lab.node(alive[0]!).call('acme.status', {})) as AcmeStatus;
  const problem = async () =>
    (await lab.node(alive[0]!).call('alert.list', {})).problems.find(
      ({ kind }) => kind === 'certificate-expiring',
    );
  async function chain(node: string, name: string, ...options: string[]): Promise<readonly string[]> {
    const target = ['--connect-to', `::${lab.node(node).address}:`, `https://${name}:5080/version`];
    const text = await curl(lab, ...options, '-w', '%{certs}', ...target);
    return text.match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g) ?? [];
  }
  async function assertServed(name: string): Promise<void> {
    const { certificate } = await status();
    await sameState(lab, alive);
    for (const node of alive)
      for (const version of ['1.2', '1.3']) {
        const [leaf] = await chain(node, name, '--cacert', ca.root_file, '--tls-max', version);
        assert.equal(new X509Certificate(leaf!).serialNumber, certificate?.serial);
      }
  }
  const own_chain = await waitUntil(() => chain('n1', 'n1', '-k').catch(() => null), 'the remote API');
  const cluster_ca = writeInLab(lab, 'cluster-ca.pem', own_chain.at(-1)!);

  await t.test('bad settings are refused', async () => {
    await assert.rejects(enable('n2'), /n2 is the name of a node/);
    await assert.rejects(enable('*.test'), /expected a DNS name/);
    await assert.rejects(acme('renew'), /ACME is not enabled/);
  });

  await t.test('all nodes answer HTTP-01 for a bound account, and serve one certificate', async () => {
    await assert.rejects(enable('api.test'), /externalAccountBinding/);
    const binding = ['--eab-key-id', 'ops', '--eab-key-file', writeInLab(lab, 'eab', `${secret}\n`)];
    await enable(...Object.keys(records), '--email', 'ops@example.com', ...binding);
    await assertServed('api.test');
    assert.equal(ca.issued(), 1);
    assert.equal(await problem(), undefined);
    for (const { name, address, dir } of lab.nodes) {
      for (const host of [name, address]) await chain(name, host, '--cacert', cluster_ca);
      await assert.rejects(curl(lab, `http://${address}/`), /Failed to connect/);
      const grep = ['-rlsF', '--exclude-dir=rapi', '-e', secret, '-e', 'BEGIN PRIVATE KEY', dir];
      assert.equal(spawnSync('grep', grep, { encoding: 'utf8', timeout: patience_ms }).stdout, '');
    }
  });

  await t.test('a port that another program uses is reported', async (t) => {
    const listen = "net.createServer().listen(80, () => console.log('listening'))";
    const other = startIn(lab.node('n3').namespace!, [process.execPath, '-e', listen]);
    t.after(() => other.stop());
    await waitUntil(() => other.output().includes('listening'), 'the other program to listen');
    await assert.rejects(acme('renew'), /on node n3, another program uses port 80/);
  });

  await t.test('new settings end an open order, and DNS-01 works through a script', async () => {
    const hanging = writeInLab(lab, 'hanging', '#!/bin/sh\ntouch "$0.started"\nsleep 600\n');
    await enable('old.test', '--dns-script', hanging, '--no-wait');
    await waitUntil(() => existsSync(`${hanging}.started`), 'the script to start');
    const script = writeInLab(
      lab,
      'dns',
      `#!/bin/sh
      echo "$1 $2" >> "$0.log"
      if [ "$1" = add ]; then action=set; else action=clear; fi
      printf '{"host":"%s.","value":"%s"}' "$2" "$3" | curl -fsS --noproxy '*' -d @- ${ca.dns_api}/$action-txt`,
    );
    await enable('dns.test', '--dns-script', script);
    await assertServed('dns.test');
    assert.equal(
      readFileSync(`${script}.log`, 'utf8'),
      'add _acme-challenge.dns.test\nremove _acme-challenge.dns.test\n',
    );
    assert.equal(ca.issued(), 2);
  });

  await t.test('a dead CA harms nothing, and the next leader keeps the backoff', async () => {
    await ca.stop();
    await assert.rejects(acme('renew'), /the request to the CA .* ECONNREFUSED/);
    const failed = await status();
    const old = await leaderOf(lab);
    await lab.node(old).call('raft.transfer', { to: othersThan(lab, old)[0]! });
    await leaderOf(lab, { among: othersThan(lab, old) });
    await assertCommits(lab, 'n1');
    await assertServed('dns.test');
    assert.match(await acme('status'), /Failed orders: 1 .*\nLast error: .*ECONNREFUSED/);
    assert.equal((await problem())?.severity, 'warning');
    assert.deepEqual(await status(), failed);
  });

  await t.test('there is exactly one automatic renewal although the leader dies', async () => {
    ca = await startPebble(lab, { certificateValidityPeriod: 30, httpPort: 8080 }, records);
    await acme('disable');
    await enable('api.test', '--http-port', '8080');
    const first = (await status()).certificate!;
    assert.ok(first.ends - first.starts <= 30, JSON.stringify(first));
    const leader = await leaderOf(lab);
    await labPowerOff(lab, leader);
    alive = othersThan(lab, leader);
    await waitUntil(
      async () => (await status()).certificate?.serial !== first.serial,
      'the renewal',
      patience_ms,
      250,
    );
    assert.ok((await status()).certificate!.starts >= first.ends - 11);
    await waitUntil(() => Date.now() / 1000 > first.ends, 'the first certificate to expire');
    assert.equal(ca.issued(), 2);
    await assertServed('api.test');
  });

  await t.test('after disable, the nodes serve their own certificates again', async () => {
    await acme('disable');
    assert.equal(await acme('status'), 'ACME is not enabled.\n');
    assert.equal((await chain(alive[0]!, 'api.test', '-k')).at(-1), own_chain.at(-1));
  });
});
