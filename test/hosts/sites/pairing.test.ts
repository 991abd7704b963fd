/** Two real labs are paired by the commands that an administrator types. */

import assert from 'node:assert/strict';
import { globSync, readFileSync, statSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseToken } from '../../../src/node/local/sites/pairing/token.ts';
import { cli, cliOk, type Lab, waitUntil, withLab } from '../../cluster/support.ts';
import { withUnpairedSites } from '../support/two-sites.ts';

const run = (lab: Lab, line: string): Promise<string> => cliOk(lab, 'n1', line.split(' '));

async function refused(lab: Lab, line: string, expected: RegExp): Promise<void> {
  const { code, stderr } = await cli(lab, 'n1', line.split(' '));
  assert.notEqual(code, 0, line);
  assert.match(stderr, expected);
}

const listens = (lab: Lab): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(1823, lab.node('n1').address).on('error', () => resolve(false));
    socket.on('connect', () => resolve(true)).on('connect', () => socket.destroy());
  });

test('pairing two sites', { timeout: 240_000 }, async (t) => {
  const { prod, dr, relay, addresses } = await withUnpairedSites(t);
  const newToken = async (line = 'site add dr'): Promise<string> =>
    /skein site join \S+ (\S+)/.exec(await run(prod, line))![1]!;
  let token = '';

  await t.test('a token that is expired, replaced, incomplete or the cluster’s own is refused', async () => {
    assert.equal(await listens(prod), false);
    const old = await newToken('site add dr --expires 1s');
    const [site] = await prod.node('n1').call('site.list', {});
    await waitUntil(() => Date.now() / 1000 > site!.token_expires!, 'the token to expire');
    await refused(dr, `site join prod ${old}`, /the token has expired/);
    token = await newToken();
    await refused(dr, `site join prod ${old}`, /does not accept the token/);
    await refused(dr, `site join prod ${token.slice(0, -6)}`, /incomplete/);
    await refused(prod, `site join prod ${token}`, /made the token itself/);
    assert.deepEqual(await dr.node('n1').call('backup-target.list', {}), []);
  });

  await t.test('it pairs although the first address is silent', async () => {
    relay.cut('silent');
    await run(dr, `site join prod ${token} --address ${addresses.prod},${prod.node('n1').address}`);
    assert.match(await run(prod, 'site list'), /dr +paired +site-dr .*:1823/);
    assert.match(await run(dr, 'site list'), /prod +paired +site-prod/);
  });

  await t.test('another cluster can use neither a used token nor one for a new key', async (inner) => {
    const third = await withLab(inner, { nodes: 1, namespaces: false });
    await refused(third, `site join prod ${token}`, /does not accept the token/);

    await refused(prod, 'site add dr', /already exists/);
    token = await newToken('site add dr --new-key');
    await refused(third, `site join prod ${token}`, /is for another cluster/);
  });

  await t.test('a new key revokes the old one, and new certificates do not affect the link', async () => {
    relay.heal();
    assert.match(await run(dr, 'site status'), /is down/);
    await run(dr, `site join prod ${token} --new-key`);
    await run(prod, 'cluster renew-crypto --new-rapi-certificate --new-cluster-domain-secret -f');
    for (const lab of [prod, dr]) assert.match(await run(lab, 'site status'), /is up/);
  });

  await t.test('a pause also applies to an open connection', async () => {
    await run(prod, 'site modify dr --pause');
    assert.match(await run(dr, 'site status'), /paused there/);
    await run(prod, 'site modify dr --resume');
    assert.match(await run(dr, 'site status'), /is up/);
  });

  await t.test('the same command finishes a pairing that only the other cluster has recorded', async () => {
    await run(dr, 'site remove prod -f');
    await waitUntil(async () => !(await listens(dr)), 'the port to close');
    await cliOk(dr, 'n1', ['site', 'join', 'prod', '--token-file', '-', '--address', addresses.prod.join()], {
      input: `${token}\r\n`,
    });
  });

  await t.test('the target takes no backups', async () => {
    await run(dr, 'instance add web -t file -s 16 --no-install --no-start');
    for (const line of [
      'create web --target site-prod',
      'target remove site-prod',
      'target modify site-prod --compress',
      'prune web --target site-prod --keep-last 1 --preview',
      'schedule add nightly --target site-prod --at 02:00 --all --keep-last 1',
    ])
      await refused(dr, `backup ${line}`, /reserved for the recovery points from site prod/);
    await refused(dr, 'backup create web', /has no backup target/);
  });

  await t.test('no file and no support bundle has the token', async () => {
    for (const lab of [prod, dr]) {
      const bundle = join(lab.dir, 'bundle.txt');
      await run(lab, `support-bundle ${bundle}`);
      const files = globSync(join(lab.node('n1').dir, '{data,log}/**')).filter((path) =>
        statSync(path).isFile(),
      );
      for (const bytes of [bundle, ...files].map((path) => readFileSync(path)))
        assert.ok(!bytes.includes(token) && !bytes.includes(parseToken(token)!.secret));
    }
  });
});
