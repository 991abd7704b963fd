/**
 * The remote API as a client outside sees it: on the master IP, with a token, and while certificates are
 * replaced.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import type { RequestOptions } from 'node:https';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { makeAuthority, makeNodeCertificate } from '../../src/node/base/secrets/make-certificate.ts';
import {
  allMembers,
  cli,
  cliOk,
  leaderOf,
  onClient,
  othersThan,
  patience_ms,
  submit,
  waitUntil,
  withLab,
} from './support.ts';

const probe = fileURLToPath(new URL('rapi-probe.ts', import.meta.url));

interface Answer {
  /** The HTTP status, or 0 if there was no response. `body` then has the reason. */
  readonly status: number;
  readonly body: string;
  readonly node: string;
  readonly authority: string;
}

test('the remote API of a real cluster', { timeout: 400_000 }, async (t) => {
  const lab = await withLab(t, { lease: 'default' });
  const token = await cliOk(lab, 'n2', ['token', 'add', 'ci', 'node:read,tag:n3', 'job:read,cancel']);
  const headers = { authorization: `Bearer ${token.trim()}` };
  let ca = '';
  const ask = async (host: string, path: string, more: RequestOptions = {}): Promise<Answer> =>
    JSON.parse(
      await onClient(
        lab,
        [process.execPath, probe, JSON.stringify({ host, path, ca, headers, ...more })],
        patience_ms,
      ),
    );
  const hosts = lab.nodes.map(({ address }) => address);
  const first = hosts[0]!;
  const pin = async () => {
    ca = (await ask(first, '/version', { ca: undefined, rejectUnauthorized: false })).authority;
  };
  await waitUntil(async () => {
    await pin();
    for (const host of hosts) if ((await ask(host, '/version')).status !== 200) return false;
    return true;
  }, 'every node to take the token');

  await t.test('whoever leads answers on the master IP, with a certificate for it', async () => {
    const answers = async () => {
      const { node, body } = await ask(lab.master_ip, '/2/nodes');
      return node === (await leaderOf(lab)) && body === '[{"id":"n3","uri":"/2/nodes/n3"}]\n';
    };
    await waitUntil(answers, 'the leader to answer');
    const old = await leaderOf(lab);
    await lab.node(old).call('raft.transfer', { to: othersThan(lab, old)[0]! });
    await waitUntil(async () => (await leaderOf(lab)) !== old, 'another to lead');
    await waitUntil(answers, 'the next leader to answer');
  });

  await t.test("a job's events end with the job", async () => {
    const tagged = await ask(first, '/2/nodes/n3/tags?tag=a', { method: 'PUT' });
    const slow = await submit(lab, 'n1', [{ ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 2 }] }]);
    for (const id of [...slow, Number(tagged.body)]) {
      const { body } = await ask(first, `/skein/v1/jobs/${id}/events`);
      const { job } = JSON.parse([...body.matchAll(/^event: job\ndata: (.*)$/gm)].at(-1)![1]!);
      assert.deepEqual([job.id, job.status], [id, 'success']);
    }
  });

  await t.test('a job that runs is not canceled, as in Ganeti, but with kill=1', async () => {
    const [id] = await submit(lab, 'n1', [{ ops: [{ OP_ID: 'OP_TEST_DELAY', duration: 300 }] }]);
    const status = async () => JSON.parse((await ask(first, `/2/jobs/${id}`)).body).status;
    const cancel = async (query: string) =>
      JSON.parse((await ask(first, `/2/jobs/${id}${query}`, { method: 'DELETE' })).body)[0];
    await waitUntil(async () => (await status()) === 'running', 'the job to run');
    assert.deepEqual([await cancel(''), await status()], [false, 'running']);
    assert.equal(await cancel('?kill=1'), true);
    await waitUntil(async () => (await status()) === 'canceled', 'the job to be undone');
  });

  await t.test('when renew-crypto has ended every node shows another authority', async () => {
    await allMembers(lab, 'n1');
    await cliOk(lab, 'n3', ['cluster', 'renew-crypto', '--new-rapi-certificate']);
    assert.match((await ask(first, '/version')).body, /self-signed/);
    await pin();
    for (const host of hosts) assert.equal((await ask(host, '/version')).status, 200);
  });

  await t.test(
    "an operator's certificate is shown by all until the next new one; its key is nowhere",
    async () => {
      const dir = lab.node('n3').data_dir;
      const signer = await makeAuthority(dir, 'operator');
      const { cert, key } = await makeNodeCertificate(dir, signer, ['given', ...hosts]);
      const path = join(dir, 'given.pem');
      const give = ['cluster', 'renew-crypto', '--rapi-certificate', path];
      writeFileSync(path, cert + signer.key);
      assert.match(
        (await cli(lab, 'n3', give)).stderr,
        /the private key does not match the first certificate/,
      );
      writeFileSync(path, cert + key);
      await cliOk(lab, 'n3', give);
      rmSync(path);
      ca = signer.cert;
      for (const host of hosts) assert.equal((await ask(host, '/version')).node, 'given');
      assert.match((await ask(first, '/2/jobs?bulk=1')).body, /"rapi_pem_secret":"<redacted>"/);
      const having = (text: string) =>
        spawnSync('grep', ['-rlsF', '-e', text, lab.dir], { encoding: 'utf8', timeout: patience_ms }).stdout;
      assert.notEqual(having('rapi_pem_secret'), '');
      assert.equal(having(key.split('\n')[2]!), '');

      await cliOk(lab, 'n3', ['cluster', 'renew-crypto', '--new-rapi-certificate']);
      await pin();
      assert.equal((await ask(first, '/version')).node, 'n1');
    },
  );

  await t.test("cluster verify looks at an operator's certificate", async () => {
    writeFileSync(join(lab.node('n2').data_dir, 'rapi.pem'), ca);
    const { stdout, stderr } = await cli(lab, 'n1', ['cluster', 'verify', '--error-codes']);
    assert.deepEqual(
      [...new Set(`${stdout}${stderr}`.match(/\w+:ECLUSTERCERT:node:\w+/g))],
      ['ERROR:ECLUSTERCERT:node:n2'],
    );
  });

  await t.test('a token that was removed is refused by every node at once', async () => {
    assert.match(await cliOk(lab, 'n1', ['token', 'list']), /^ci +\S+Z +node:read,tag:n3 job:read,cancel$/m);
    await cliOk(lab, 'n3', ['token', 'remove', 'ci']);
    for (const host of hosts) assert.equal((await ask(host, '/version')).status, 401);
  });
});
