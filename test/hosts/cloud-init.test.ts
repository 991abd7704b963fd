/**
 * From an image to a login: Debian with its own cloud kernel, cloud-init and OpenSSH, as a compressed qcow2.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import { allMembers, cliOk, onClient, waitUntil, withLab } from '../cluster/support.ts';
import { consoleLog } from '../cluster/support-guest.ts';
import { bootableCloudImage } from './support/cloud-image.ts';
import { debianRoot } from './support/systemd-container.ts';

const slow_ms = 1_200_000;
const programs = await Promise.all(['mmdebstrap', 'ssh'].map((name) => findProgram(name)));
const skip =
  (process.getuid?.() !== 0 || programs.includes(null)) && 'needs root, mmdebstrap and openssh-client';

/** The image has no boot loader, so the host provides the kernel. */
async function cloudImage(): Promise<{ readonly root: string; readonly image: string }> {
  const packages = ['linux-image-cloud-amd64', 'cloud-init', 'openssh-server', 'ifupdown', 'udev', 'sudo'];
  // cloud-init only recommends the programs with which it grows the root file system.
  const root = await debianRoot('bookworm', [...packages, 'e2fsprogs', 'cloud-guest-utils']);
  const image = `${root}.qcow2.zst`;
  const script = `mke2fs -q -F -t ext4 -d "$0" "$0.raw" 1g; qemu-img convert -O qcow2 "$0.raw" "$0.qcow2"
    zstd -q -f -1 --rm "$0.qcow2"; rm "$0.raw"`;
  if (!existsSync(image)) execFileSync('sh', ['-ec', script, root], { timeout: slow_ms });
  return { root, image };
}

/** Starts a node with the image `debian` and the network `lan`, and writes the key and user data for web1. */
async function labWith(t: TestContext, image: string, user_data_contents: string | Buffer) {
  const lab = await withLab(t, { nodes: 1, hypervisor: 'kvm', lease: 'default' });
  const run = (line: string) => cliOk(lab, 'n1', line.split(/\s+/), { timeout_ms: slow_ms });
  const [key, user_data] = [join(lab.dir, 'key'), join(lab.dir, 'user-data')];
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  writeFileSync(user_data, user_data_contents);
  await allMembers(lab, 'n1');
  await run('network add --network 10.77.0.0/24 --gateway 10.77.0.1 lan');
  await run('network connect --nic-parameters mode=bridged,link=br0 lan');
  await run(`image add debian ${image}`);

  const options = [
    'StrictHostKeyChecking=no',
    'UserKnownHostsFile=/dev/null',
    'BatchMode=yes',
    'ConnectTimeout=20',
  ];
  const ssh = ['ssh', '-F', 'none', '-i', key, ...options.map((option) => `-o${option}`)];
  const showConsole = (error: unknown) => {
    t.diagnostic(consoleLog(lab, 'n1', 'web1').slice(-8_000));
    throw error;
  };
  const inGuest = (address: string, command: string) => {
    const logIn = () => onClient(lab, [...ssh, `debian@${address}`, command], 60_000).catch(() => null);
    return waitUntil(logIn, 'a login by SSH', slow_ms, 5_000).catch(showConsole);
  };
  const printed = (text: string) =>
    waitUntil(async () => consoleLog(lab, 'n1', 'web1').includes(text), text, slow_ms, 200).catch(
      showConsole,
    );
  return { run, key, user_data, inGuest, printed };
}

test('a Debian guest gets its name, address and user data, grows its root, accepts its SSH key, and follows a change of address', {
  skip,
}, async (t) => {
  const { root, image } = await cloudImage();
  const { run, key, user_data, inGuest } = await labWith(
    t,
    image,
    gzipSync('#cloud-config\nssh_genkeytypes: [ed25519]\nwrite_files: [{path: /note, content: grüß}]\n'),
  );
  await run(`instance add -t file --image debian -s 2g --ssh-key ${key}.pub --user-data ${user_data} -B memory=768
    --net 0:network=lan,ip=10.77.0.150 -H kernel_path=${root}/vmlinuz,initrd_path=${root}/initrd.img,root_path=/dev/vda,kernel_args=rw web1`);

  const said = await inGuest('10.77.0.150', 'hostname; cat /note; echo; df -m --output=size /');
  assert.match(said, /^web1\ngrüß\n/);
  assert.ok(Number(/(\d+)\s*$/.exec(said)![1]) > 1_800, `the root file system has not grown: ${said}`);

  const show_key = 'sync; cat /etc/ssh/ssh_host_ed25519_key.pub';
  const host_key = await inGuest('10.77.0.150', show_key);
  await run('instance shutdown --timeout 0 web1');
  await run('instance modify --net 0:ip=10.77.0.151 --net add:mode=routed,link=main,ip=2001:db8::5 web1');
  await run('instance startup web1');
  assert.equal(await inGuest('10.77.0.151', show_key), host_key);
  assert.match(
    await inGuest('10.77.0.151', 'ip -6 address; ip -6 route'),
    /2001:db8::5\/128.*default via fe80::1 dev eth1/s,
  );
});

/**
 * Returns a command that holds the boot once. Syncing one file commits the journal, as ext4 does every five
 * seconds, so the names of cloud-init's new files are on the disk while their contents are not.
 */
const holdOnce = (name: string) =>
  `[ -e /${name} ] || { touch /${name}; sync /${name}; echo "holding $(ls /${name})" >/dev/console; sleep 1200; }`;

test('a guest that loses power twice in its first boot accepts its SSH key, and a later power cut repeats nothing', {
  skip,
}, async (t) => {
  const config = {
    cloud_init_modules: ['set_hostname', 'users_groups', 'ssh', 'bootcmd'],
    cloud_final_modules: ['scripts_user'],
    bootcmd: [holdOnce('after-keys')],
    runcmd: ['echo once >>/runs; sync /runs'],
  };
  const parts = [
    { type: 'text/cloud-boothook', content: `#!/bin/sh\n${holdOnce('after-network')}\n` },
    { type: 'text/cloud-config', content: `#cloud-config\n${JSON.stringify(config)}` },
  ];
  const { run, key, user_data, inGuest, printed } = await labWith(
    t,
    await bootableCloudImage(),
    `#cloud-config-archive\n${JSON.stringify(parts)}`,
  );
  const cutPower = async () => {
    await run('instance shutdown --timeout 0 web1');
    await run('instance startup web1');
  };
  await run(`instance add -t file --image debian -s 2g --ssh-key ${key}.pub --user-data ${user_data} -B memory=768
    --net 0:network=lan,ip=10.77.0.150 -O cloud-init-network=first-boot -H kernel_path=,initrd_path= web1`);
  for (const moment of ['after-network', 'after-keys']) {
    await printed(`holding /${moment}`);
    await cutPower();
  }

  const report = `until [ -e /run/cloud-init/result.json ]; do sleep 1; done
    hostname; cat /runs /etc/ssh/ssh_host_ed25519_key.pub`;
  const said = await inGuest('10.77.0.150', report);
  assert.match(said, /^web1\nonce\nssh-ed25519 /);
  await cutPower();
  assert.equal(await inGuest('10.77.0.150', report), said);
});
