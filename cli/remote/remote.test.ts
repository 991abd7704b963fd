/**
 * Tests stored remotes (the clusters that a workstation has logged in to) against small HTTPS servers with
 * real node certificates.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { needsPrograms } from '../../src/drivers/testing/needs.ts';
import { makeAuthority, makeNodeCertificate } from '../../src/node/base/secrets/make-certificate.ts';
import { runCli } from '../testing/fake-agent.ts';
import { fingerprintOf } from './authority.ts';
import { chooseRemote } from './choose.ts';
import { createRemoteClient } from './client.ts';
import { RemoteConnection } from './connection.ts';
import { remoteSettings } from './settings.ts';

const without_openssl = await needsPrograms('openssl');

/** Starts three servers. The second belongs to another cluster that has the same name. */
async function start(t) {
  const dir = mkdtempSync(join(tmpdir(), 'remotes-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const [own, foreign] = [await makeAuthority(dir, 'prod'), await makeAuthority(dir, 'prod')];
  const nodes = [];
  for (const authority of [own, foreign, own]) {
    const node = { seen: [], fault: null };
    const server = createServer(
      await makeNodeCertificate(dir, authority, ['host', 'localhost']),
      async (request, response) => {
        node.seen.push(`${request.headers.authorization} ${await text(request)}`);
        if (node.fault) return node.fault(response);
        response.setHeader('skein-nodes', nodes.map(({ address }) => address).join(','));
        response.end(
          `${JSON.stringify({ result: { jobs: [7], index: 41 }, cluster_name: 'prod', expires: null })}\n`,
        );
      },
    );
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close().closeAllConnections());
    nodes.push(Object.assign(node, { address: `127.0.0.1:${server.address().port}` }));
  }
  const env = { HOME: dir };
  const run = (line, input = 'secret\n', tty = false) =>
    runCli(null, line.split(' '), { env, input, input_ends: true, tty });
  const add = `remote add prod ${nodes[0].address} --token-file -`;
  const logIn = async () =>
    assert.match((await run(`${add} --fingerprint ${fingerprintOf(own.cert)}`)).err, /^Logged in/);
  return { env, nodes, run, add, logIn, own, foreign, file: join(dir, '.config/skein/remotes/prod.json') };
}

test('nothing is sent until the fingerprint is confirmed, and only the user can read the credentials', {
  skip: without_openssl,
}, async (t) => {
  const { nodes, run, add, logIn, foreign, file } = await start(t);
  assert.equal((await run(add)).status, 13);
  assert.equal((await run(add, 'n\n', true)).status, 13);
  assert.match(
    (await run(`${add} --fingerprint ${fingerprintOf(foreign.cert)}`)).err,
    /not the expected one/,
  );
  assert.deepEqual(nodes[0].seen, []);
  await logIn();
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert.doesNotMatch((await run('remote list --json')).out, /secret/);
  chmodSync(file, 0o644);
  assert.match((await run('--remote prod job list')).err, /other users have access/);
  assert.match((await run('--remote ../prod job list')).err, /name of the remote is invalid/);
});

const faults = {
  'dies before its answer': (response) => response.destroy(),
  'dies in its answer': (response) => response.write('\n{"res', () => response.destroy()),
  'has no leader': (response) => response.writeHead(502).end('{"code":502,"message":"no leader"}'),
};
for (const [what, fault] of Object.entries(faults))
  test(`if a node ${what}, the same submission goes to another node of that CA`, {
    skip: without_openssl,
  }, async (t) => {
    const { nodes, run, logIn } = await start(t);
    await logIn();
    nodes[0].fault = fault;
    const submit = async () =>
      assert.equal((await run('--remote prod cluster redist-conf --submit')).out, '7\n');
    await submit();
    assert.deepEqual([nodes[1].seen, nodes[2].seen], [[], [nodes[0].seen.at(-1)]]);
    nodes[0].seen = [];
    await submit();
    assert.deepEqual(nodes[0].seen, []);
  });

test('a change that is no job is not repeated, but the next command avoids the node', {
  skip: without_openssl,
}, async (t) => {
  const { nodes, run, logIn } = await start(t);
  await logIn();
  nodes[0].fault = faults['dies before its answer'];
  const revoke = () => run('--remote prod node revoke-token abc');
  assert.match((await revoke()).err, /check whether the command took effect/);
  assert.deepEqual(nodes[2].seen, []);
  assert.equal((await revoke()).status, 0);
});

test('watch continues where it began if its node dies before the first event', {
  skip: without_openssl,
}, async (t) => {
  const { nodes, run, logIn } = await start(t);
  await logIn();
  nodes[0].fault = (response) =>
    response.req.url.endsWith('/events')
      ? faults['dies in its answer'](response)
      : response.end('{"result":{"index":40}}\n');
  await run('--remote prod watch');
  assert.deepEqual(nodes[2].seen, ['Bearer secret {"since":40}']);
});

test('the provider uses the nodes and the login of a remote, and no token of the environment', {
  skip: without_openssl,
}, async (t) => {
  const { env, nodes, logIn } = await start(t);
  await logIn();
  nodes[0].fault = faults['dies before its answer'];
  await createRemoteClient(
    remoteSettings({ ...env, SKEIN_REMOTE: 'prod', SKEIN_API_TOKEN: 'other' }),
  ).request('GET', '/');
  assert.deepEqual([nodes[1].seen, nodes[2].seen], [[], ['Bearer secret ']]);
  assert.deepEqual(remoteSettings(env).endpoints, []);
});

test('a host uses a remote only if it is named, even while its agent is down', {
  skip: without_openssl,
}, async (t) => {
  const { env, logIn } = await start(t);
  await logIn();
  const choose = (is_host, more = {}, name = undefined) =>
    chooseRemote(
      name,
      { env: { ...env, ...more }, cwd: '/' },
      (path) => is_host && path === '/var/lib/skein',
    );
  assert.deepEqual(choose(false), { name: 'prod' });
  assert.deepEqual(choose(false, { SKEIN_ENDPOINTS: 'a' }), { name: undefined });
  assert.equal(choose(true, { SKEIN_ENDPOINTS: 'a' }), null);
  assert.deepEqual(choose(true, { SKEIN_REMOTE: 'prod' }, 'dr'), { name: 'dr' });
});

test('the help has a topic for every command', async () => {
  const { out } = await runCli(null, ['--help']);
  assert.match(out, /^Guests:\n +launch .*\n +instance /m);
  assert.doesNotMatch(out, /^Commands:/m);
});

test('a name that the certificate lacks is not blamed on the CA', { skip: without_openssl }, async (t) => {
  const { nodes, own, foreign } = await start(t);
  const open = (ca, server_name) =>
    new RemoteConnection({ endpoints: [nodes[0].address], token: 'secret', ca, server_name }).open(
      'GET',
      '/',
    );
  await assert.rejects(open(own.cert, 'other.test'), {
    next: /name or address that the server's certificate/,
  });
  await assert.rejects(open(foreign.cert, 'host'), { next: /SKEIN_CA_FILE/ });
});
