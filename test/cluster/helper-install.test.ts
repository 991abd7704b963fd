/**
 * Tests that a real helper guest fetches an OS definition from the metadata service and runs it, and that a
 * helper which fails to do so leaves nothing behind.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { withHookedLab } from './jobs-support.ts';
import { addressesOf, cliOk, rowOf, rows, submit, submitAndWait, waitForJob, waitUntil } from './support.ts';
import { guestProcesses } from './support-guest.ts';

const busybox = fileURLToPath(new URL('../../src/drivers/os/definitions/skein-busybox', import.meta.url));
const address = '169.254.0.9';
const service = 'http://169.254.169.254/ganeti/latest/os';

/** The init script of the helper guest. */
const init = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs devtmpfs /dev
for module in $(cat /lib/first); do insmod /lib/$module; done
ip link set eth0 up
ip address add ${address}/16 dev eth0
wget -qO- ${service}/os-install-package | tar -xz
while read -r line; do export "$line"; done < environment
os/$OS_SCRIPT
poweroff -f
`;

/** Builds the helper's image from skein-busybox, with the init script above. */
function makeHelper(dir: string): string {
  const image = join(dir, 'helper.img');
  writeFileSync(image, '');
  truncateSync(image, 40 << 20);
  const env = {
    ...process.env,
    INSTANCE_NAME: 'helper',
    DISK_COUNT: '1',
    DISK_0_PATH: image,
    MTOOLS_SKIP_CHECK: '1',
  };
  execFileSync('./create', { cwd: busybox, env, timeout: 60_000 });
  writeFileSync(join(dir, 'init'), init, { mode: 0o755 });
  writeFileSync(join(dir, 'syslinux.cfg'), 'DEFAULT vmlinuz initrd=initrd.gz,more console=ttyS0 quiet\n');
  const add = `echo init | cpio --quiet -o -H newc | gzip > more && mcopy -o -i helper.img@@1M more syslinux.cfg ::`;
  execFileSync('sh', ['-c', add], { cwd: dir, env, timeout: 60_000 });
  return image;
}

/** Creates an OS definition whose script writes its environment and parameters to the disk. */
function makeDefinition(dir: string): string {
  const own = join(dir, 'os', 'foreign');
  mkdirSync(own, { recursive: true });
  const create_untrusted = `(env; wget -qO- ${service}/parameters.json) | dd of=$DISK_0_PATH conv=fsync`;
  for (const [name, text] of Object.entries({
    create_untrusted,
    import: '',
    export: '',
    rename: '',
    verify: '',
  }))
    writeFileSync(join(own, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  writeFileSync(join(own, 'ganeti_api_version'), '20\n');
  writeFileSync(join(own, 'parameters.list'), 'open\nroot_pw\npin\n');
  return join(dir, 'os');
}

test('a helper installs an untrusted OS; one that is late or is canceled is undone', {
  timeout: 400_000,
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skh-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const lab = await withHookedLab(t, { hypervisor: 'kvm', nodes: 1 }, { SKEIN_OS_PATH: makeDefinition(dir) });
  const settings = { install_image: makeHelper(dir), instance_communication_network: 'talk' };
  await submitAndWait(lab, 'n1', { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...settings });
  const create = {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: 'web',
    mode: 'create',
    hypervisor: 'kvm',
    os_type: 'foreign',
    disk_template: 'sharedfile',
    disks: [{ size: 4 }],
    beparams: { memory: 128 },
    // The helper uses this fixed address instead of DHCP.
    nics: [{ name: 'ganeti:communication:web', network: 'talk', ip: address }],
    osparams: { open: 'yes' },
    osparams_private: { root_pw: 'hunter2' },
    osparams_secret: { pin: 'sesame' },
  };
  const disks = () => globSync(join(lab.dir, 'shared/web/*'));
  async function assertNothingLeft(): Promise<void> {
    assert.deepEqual([await rows(lab, 'n1', 'instance'), disks(), guestProcesses(lab, 'web')], [[], [], []]);
    assert.doesNotMatch(String(await addressesOf(lab, 'n1')), /169\.254/);
  }

  const late = await submitAndWait(lab, 'n1', {
    ...create,
    helper_startup_timeout: 1,
    nics: [],
    instance_communication: true,
  });
  assert.match(String(late.ops[0]?.result), /did not fetch .* within 1 s/);
  await assertNothingLeft();

  const [id = 0] = await submit(lab, 'n1', [{ ops: [create] }]);
  await waitUntil(() => guestProcesses(lab, 'web').length > 0, 'the helper to run');
  await cliOk(lab, 'n1', ['job', 'cancel', String(id)]);
  assert.equal((await waitForJob(lab, 'n1', id)).status, 'canceled');
  await assertNothingLeft();

  const job = await submitAndWait(lab, 'n1', create);
  assert.equal(job.status, 'success', JSON.stringify(job.ops));
  const told = readFileSync(disks()[0]!, 'latin1');
  assert.deepEqual(told.match(/^OSP_.*/gm), ['OSP_OPEN=yes']);
  assert.deepEqual(JSON.parse(told.slice(told.lastIndexOf('{'), told.indexOf('\0'))), {
    open: ['yes', 'public'],
    root_pw: ['hunter2', 'private'],
    pin: ['sesame', 'secret'],
  });
  assert.equal(guestProcesses(lab, 'web').length, 1);
  assert.equal((await rowOf(lab, 'n1', 'os', 'foreign')).trusted, false);
  const files = globSync(join(lab.dir, 'n1/**'), { withFileTypes: true }).filter((file) => file.isFile());
  for (const { parentPath, name } of files)
    assert.doesNotMatch(readFileSync(join(parentPath, name), 'latin1'), /hunter2|sesame/, name);
});
