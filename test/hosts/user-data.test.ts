/** The largest user data and many SSH keys reach the cloud-init volume, wherever the instance goes. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { namespaceFile } from '../../cli/lab/layout.ts';
import { allMembers, cliOk, withLab } from '../cluster/support.ts';

test('the volume survives a clone, a backup, an export, a migration and a failover', async (t) => {
  const lab = await withLab(t, { nodes: 2, hypervisor: 'kvm', lease: 'default' });
  const run = (line: string) => cliOk(lab, 'n1', line.split(/\s+/), { timeout_ms: 120_000 });
  const volumeOf = async (node: string, instance: string) => {
    const uuid = (await run(`instance list --no-headers -o uuid ${instance}`)).trim();
    return globSync(join(lab.dir, node, '**', `${uuid}.iso`))[0]!;
  };
  const fileOf = async (node: string, instance: string, name = 'user-data') =>
    execFileSync('isoinfo', ['-R', '-i', await volumeOf(node, instance), '-x', `/${name}`], {
      timeout: 30_000,
    });
  const binary = Buffer.concat([Buffer.of(0x80, 0x80), randomBytes((256 << 10) - 2)]);
  const text = Buffer.from('#cloud-config\n'.padEnd(256 << 10, '# comment\n'));
  const keys = Array.from({ length: 20 }, (_, at) => `ssh-rsa ${'A'.repeat(716)} user${at}`);
  for (const [name, data] of Object.entries({ binary, text, keys: keys.join('\n') }))
    writeFileSync(join(lab.dir, name), data);
  await allMembers(lab, 'n1');
  for (const [at, mtu] of ['1400', '9000'].entries()) {
    const enter = [`--net=${namespaceFile(lab.nodes[at]!.namespace!)}`, '--'];
    execFileSync('nsenter', [...enter, 'ip', 'link', 'add', 'br9', 'up', 'mtu', mtu, 'type', 'bridge'], {
      timeout: 30_000,
    });
  }

  await run(`instance add -t sharedfile -s 8m -n n1 -B memory=32 -H kernel_path=,initrd_path= --net 0:link=br9
    --no-install --user-data ${lab.dir}/binary --ssh-key ${lab.dir}/keys web`);
  await run('instance startup web');
  await run('instance clone -n n2 web cloned');
  mkdirSync(join(lab.dir, 'backups'));
  await run(`backup target add --node n2 store ${lab.dir}/backups`);
  await run('backup create web');
  await run('backup restore -n n2 --as restored web');
  await run('backup export -f --noshutdown -n n2 web');
  await run('backup import -n n2 --src-node n2 --src-dir web imported');
  await run(`instance modify --user-data ${lab.dir}/text web`);
  await run('instance startup --force-multiple web restored imported');
  await run('instance migrate -f -n n2 web');
  for (const name of ['web', 'cloned', 'restored', 'imported']) {
    assert.ok(binary.equals(await fileOf('n2', name)), `the user data of ${name}`);
    assert.deepEqual(JSON.parse(String(await fileOf('n2', name, 'meta-data')))['public-keys'], keys);
  }
  assert.match(String(await fileOf('n2', 'web', 'network-config')), /"mtu":1400/);
  assert.match(String(await fileOf('n2', 'cloned', 'network-config')), /"mtu":9000/);

  await run('instance failover -f --shutdown-timeout 0 -n n1 web');
  assert.ok(text.equals(await fileOf('n1', 'web')));

  // The oldest releases neither stored a volume's contents nor added the boot hook.
  assert.match(String(await fileOf('n2', 'cloned', 'vendor-data')), /cloud-boothook/);
  rmSync(`${await volumeOf('n2', 'cloned')}.json`);
  await run('instance migrate -f -n n1 cloned');
  const without_hook = /^#cloud-config\n.*"updates".*\n$/;
  assert.match(String(await fileOf('n1', 'cloned', 'vendor-data')), without_hook);

  await run('cluster upgrade --to 6');
  await run('instance failover -f --shutdown-timeout 0 -n n2 web');
  await run('cluster upgrade');
  await run('instance migrate -f -n n1 web');
  assert.match(String(await fileOf('n1', 'web', 'vendor-data')), without_hook);
});
