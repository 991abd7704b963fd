/** Debian's Ansible reads the inventory through the script of the guide. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { packageRoot } from '../../cli/lab/host.ts';
import { awaitRemoteApi } from '../../cli/lab/web.ts';
import { installed } from '../cluster/installation.ts';
import { cliOk, leaderOf, patience_ms, waitUntil, withLab } from '../cluster/support.ts';

async function authorityOf(host) {
  const socket = connect({ host, port: 5080, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const pem = socket.getPeerX509Certificate().issuerCertificate.toString();
  socket.destroy();
  return pem;
}

test('Ansible gets the instances that a token may read, also after the leader has died', async (t) => {
  const lab = await withLab(t, { namespaces: false });
  const skein = (line, ...more) => cliOk(lab, 'n1', [...line.split(' '), ...more]);
  const leader = await leaderOf(lab);
  await skein('network add --network 192.0.2.0/24 lan');
  await skein('network connect --nic-parameters mode=routed,link=100 lan');
  const add = `instance add -t sharedfile -s 16M -o noop -n ${leader}`;
  await skein(`${add} --net 0:network=lan,ip=pool --tags env:prod web.shop --description`, '{{ 6 * 7 }}');
  await skein(`${add} --no-start db.shop`);
  await skein(`${add} other`);
  assert.deepEqual(JSON.parse(await skein('inventory')).skein.hosts, ['db.shop', 'other', 'web.shop']);

  const dir = mkdtempSync(join(tmpdir(), 'skein-ansible-'));
  t.after(() => rmSync(dir, { recursive: true }));
  await awaitRemoteApi(lab);
  writeFileSync(join(dir, 'cluster.pem'), await authorityOf(lab.node('n1').address));
  writeFileSync(join(dir, 'token.txt'), await skein('token add ansible instance:read:*.shop'));
  const [script] = /#!\/bin\/sh[^`]+/.exec(
    readFileSync(join(packageRoot(), 'docs/guide/ansible.md'), 'utf8'),
  );
  const endpoints = [lab.node(leader), ...lab.nodes].map(({ address }) => address).join();
  writeFileSync(join(dir, 'skein.sh'), script.replace('host1,host2,host3', endpoints), { mode: 0o755 });
  const env = {
    PATH: `${dirname(installed('skein'))}:${process.env.PATH}`,
    HOME: dir,
    LC_ALL: 'C.UTF-8',
    ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED: 'true',
  };
  const run = (program, ...args) =>
    promisify(execFile)(program, ['-i', 'skein.sh', ...args], { cwd: dir, env, timeout: patience_ms });
  const list = async () => JSON.parse((await run('ansible-inventory', '--list')).stdout);

  const { group_default, skein_not_running } = await list();
  assert.deepEqual([group_default.hosts, skein_not_running.hosts], [['db.shop', 'web.shop'], ['db.shop']]);
  const shown = await run(
    'ansible',
    'tag_env_prod',
    '-m',
    'debug',
    '-a',
    'msg="{{ ansible_host }} {{ skein_description }}"',
  );
  assert.match(shown.stdout, /"msg": "192\.0\.2\.1 \{\{ 6 \* 7 \}\}"/);
  assert.equal(shown.stderr, '');

  await labPowerOff(lab, leader);
  await waitUntil(
    async () => (await list())._meta.hostvars['web.shop'].skein_node !== leader,
    'the failover',
  );

  writeFileSync(join(dir, 'token.txt'), 'skein_ansible_wrong');
  await assert.rejects(list(), /skein:\s[\s\S]*token/i);
});
