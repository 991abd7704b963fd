/**
 * Moves an instance from a real Ganeti to Skein with Ganeti's tool `move-instance`, using the exact commands
 * of docs/guide/move-instance.md, and compares its disks byte by byte. Then the instance is moved
 * back. Finally the whole configuration makes the same round trip.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Lab } from '../../cli/lab/lab.ts';
import { NoGanetiError, type RealGaneti, startGaneti } from '../conformance/ganeti/real-ganeti.ts';
import { roundTrip } from '../conformance/ganeti/round-trip.ts';
import { cliOk, rows, withLab } from './support.ts';
import { isPoolFile } from './support-pools.ts';

const timeout_ms = 300_000;

/**
 * Connects Ganeti's host to n2 with a veth pair on a separate subnet, because both clusters use the address
 * 10.77.0.1 in separate networks.
 */
async function connect(real: RealGaneti, lab: Lab): Promise<void> {
  const namespace = lab.node('n2').namespace!;
  const ip = (line: string) => execFileSync('ip', ['-n', namespace, ...line.split(' ')], { stdio: 'pipe' });
  ip(`link add cable type veth peer name cable netns ${real.pid}`);
  ip('addr add 10.78.0.2/24 dev cable');
  ip('link set cable up');
  // For an import, Ganeti announces its own address, which n1 also has. So its traffic is routed by a port
  // range that nothing else uses.
  ip('route add 10.77.0.1/32 via 10.78.0.1 src 10.78.0.2 table 7');
  ip('rule add dport 61000-62000 table 7');
  for (const line of [
    'sysctl net.ipv4.ip_local_port_range=61000\t62000',
    'ip addr add 10.78.0.1/24 dev cable',
    'ip link set cable up',
    'ip route add 10.77.0.2/32 dev cable src 10.78.0.1',
  ])
    assert.equal((await real.run(line.split(' '))).code, 0, line);
}

test('a real Ganeti gives an instance to Skein', { timeout: 900_000 }, async (t) => {
  const real = await startGaneti().catch((error: Error) => error);
  if (real instanceof NoGanetiError && !process.env.CI) return t.skip(real.message);
  if (real instanceof Error) throw real;
  t.after(() => real.close());
  const lab = await withLab(t, { nodes: 2, lease: 'default' });
  await connect(real, lab);

  const run = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await real.run(['sh', '-ec', line], timeout_ms);
    assert.equal(code, 0, `${line}\n${stdout}${stderr}`);
    return stdout;
  };
  const { data_dir, disk_dir } = lab.node('n2');
  const hashesHere = () =>
    readdirSync(disk_dir!, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && !isPoolFile(entry.name))
      .map(({ parentPath, name }) => createHash('sha256').update(readFileSync(join(parentPath, name))))
      .map((hash) => hash.digest('hex'))
      .sort();
  const hashesThere = async () =>
    (await run('find /srv/ganeti/file -type f -exec sha256sum {} +'))
      .split('\n')
      .flatMap((line) => line.split(' ')[0] || [])
      .sort();

  mkdirSync(join(data_dir, 'rapi'), { recursive: true });
  writeFileSync(join(data_dir, 'rapi', 'users'), 'writer pw write\n', { mode: 0o600 });
  const secret = join(lab.dir, 'cluster-domain-secret');
  writeFileSync(secret, await run('cat /var/lib/ganeti/cluster-domain-secret'), { mode: 0o600 });
  await cliOk(lab, 'n2', ['cluster', 'renew-crypto', '--cluster-domain-secret', secret]);

  await run(
    'gnt-instance add -t file --disk 0:size=20m --disk 1:size=8m -o noop --no-name-check --no-ip-check -B memory=64m ' +
      '-n n1 --no-start --net 0:mode=routed,link=main,ip=10.77.0.50 web1',
  );
  // As on LVM, a disk is a little larger than it was asked to be. On the way back Ganeti rounds sizes up to 4
  // MiB.
  await run(
    'for f in /srv/ganeti/file/web1/*; do head -c $(($(stat -c %s $f) + 4194304)) /dev/urandom > $f; done',
  );
  await run('printf "10.77.0.2 skein\\n10.77.0.50 web1\\n" >> /etc/hosts; printf pw > /root/password');
  for (const host of ['localhost', 'skein'])
    await run(
      `echo | openssl s_client -showcerts -connect ${host}:5080 2>/dev/null | sed -n "/BEGIN CERT/,/END CERT/p" > /root/${host}.pem`,
    );
  const move = (from: string, to: string, node: string) =>
    real.run(
      [
        '/usr/lib/ganeti/tools/move-instance',
        '--verbose',
        '--opportunistic-tries=0',
        '--compress=gzip',
        `--src-ca-file=/root/${from}.pem`,
        `--dest-ca-file=/root/${to}.pem`,
        '--src-username=writer',
        '--src-password-file=/root/password',
        `--dest-primary-node=${node}`,
        from,
        to,
        'web1',
      ],
      timeout_ms,
    );

  await run(
    'cp -r /usr/share/ganeti/os/noop /usr/share/ganeti/os/own; gnt-instance modify --os-type=own web1',
  );
  const refused = await move('localhost', 'skein', 'n2');
  assert.notEqual(refused.code, 0);
  assert.match(refused.stderr, /gnt-instance modify --os-type=noop/);
  assert.deepEqual(await rows(lab, 'n2', 'instance'), []);

  await run('gnt-instance modify --os-type=noop web1; gnt-instance startup web1');
  const disks = await hashesThere();
  const moved = await move('localhost', 'skein', 'n2');
  assert.equal(moved.code, 0, moved.stderr);
  assert.deepEqual(hashesHere(), disks);
  assert.deepEqual(await hashesThere(), []);
  const [web1] = await rows(lab, 'n2', 'instance');
  assert.deepEqual([web1?.name, web1?.status, web1?.pnode], ['web1', 'running', 'n2']);

  await t.test('and takes it back', async () => {
    const back = await move('skein', 'localhost', 'n1');
    assert.equal(back.code, 0, back.stderr);
    assert.deepEqual(await hashesThere(), disks);
    assert.deepEqual(hashesHere(), []);
    assert.deepEqual(await rows(lab, 'n2', 'instance'), []);
    assert.equal(
      await run('gnt-instance list --no-headers --separator=, -o name,status,be/maxmem,nic.ips --units=m'),
      'web1,running,64,10.77.0.50\n',
    );
  });
  await t.test('its configuration comes here, and goes back', () => roundTrip(real, lab));
});
