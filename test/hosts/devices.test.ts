/**
 * Linux uses the devices of Windows and VMware guests on mirrored disks, through snapshots, hotplug and
 * migrations.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { bootSector } from '../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { allMembers, cli, cliOk, suiteLab, waitUntil } from '../cluster/support.ts';
import { consoleLog } from '../cluster/support-guest.ts';
import { deviceGuest } from './support/device-guest.ts';

const theLab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
const limit = { timeout_ms: 180_000 };
const run = (line: string) => cliOk(theLab(), 'n1', line.split(' '), limit);
const shape = '-t mirror -s 16m -n n2:n3 -B memory=256m --net 0:mode=user';

/** UEFI flushes about 16,000 writes at its first boot, and each of them waits for both replicas. */
const first_uefi_boot_ms = 300_000;

async function works(node: string, name: string, devices: string, timeout_ms = 90_000): Promise<void> {
  const log = () => consoleLog(theLab(), node, name);
  const before = log().length;
  await waitUntil(() => log().includes(`works: ${devices} end`, before), devices, timeout_ms).catch(() =>
    assert.fail(`${name} does not use ${devices}:\n${[...new Set(log().split('\n'))].slice(-30).join('\n')}`),
  );
  assert.doesNotMatch(log(), /DAMAGED/);
}

async function changeAndMigrate(name: string, devices: string, no_disk_hotplug: RegExp): Promise<void> {
  await run(`snapshot create ${name} first`);
  await run(`instance modify --hotplug --net add:mode=user ${name}`);
  await works('n2', name, devices);
  const disk = await cli(
    theLab(),
    'n1',
    `instance modify --hotplug --disk add:size=16m ${name}`.split(' '),
    limit,
  );
  assert.match(disk.stdout + disk.stderr, no_disk_hotplug);
  await run(`instance migrate -f ${name}`);
  await works('n3', name, devices);
}

test('SATA, e1000e and two ISOs', async (t) => {
  const { dir } = theLab();
  await allMembers(theLab(), 'n1');
  for (const name of ['install', 'drivers']) {
    execFileSync('genisoimage', ['-quiet', '-V', name, '-o', `${dir}/${name}.iso`, import.meta.filename], {
      timeout: 60_000,
    });
    await run(`image add ${name} ${dir}/${name}.iso --copies 1`);
  }
  await run(`instance add ${shape} --guest windows --iso install --iso drivers -H ${deviceGuest(dir)} win`);
  t.after(() => run('instance shutdown --timeout 0 win'));
  await works('n2', 'win', 'ahci e1000e drivers install', first_uefi_boot_ms);
  await changeAndMigrate('win', 'ahci e1000e e1000e drivers install', /disk_type is sata, but hotplug needs/);
  await run('instance failover -f --shutdown-timeout 0 win');
  await works('n2', 'win', 'ahci e1000e e1000e drivers install');
  await run('instance eject win');
  await run('image remove drivers');
  await run('instance migrate -f win');
  await works('n3', 'win', 'ahci e1000e e1000e');
});

test('pvscsi and vmxnet3', async () => {
  await allMembers(theLab(), 'n1');
  const devices = 'disk_type=scsi,scsi_controller_type=pvscsi,nic_type=vmxnet3';
  await run(`instance add ${shape} --no-install -H ${devices},${deviceGuest(theLab().dir)} vmw`);
  await run('instance startup vmw');
  await works('n2', 'vmw', 'vmw_pvscsi vmxnet3');
  await changeAndMigrate(
    'vmw',
    'vmw_pvscsi vmxnet3 vmxnet3',
    /scsi_controller_type is pvscsi, but hotplug needs/,
  );
});

test('the firmware finds disks on SATA and pvscsi', async () => {
  await allMembers(theLab(), 'n1');
  const image = `${theLab().dir}/boot.raw`;
  writeFileSync(image, Buffer.concat([bootSector('BOOTED', 'tick')], 1 << 20));
  for (const [name, options, expected] of [
    ['sata', '-H kernel_path=,disk_type=sata', /BOOTED/],
    ['pvscsi', '-H kernel_path=,disk_type=scsi,scsi_controller_type=pvscsi', /BOOTED/],
    ['secure', '--guest windows', /UEFI QEMU HARDDISK.*Sata/],
  ] as const) {
    await run(
      `instance add -t file -s 16m -n n1 -B memory=256m --no-nics --image ${image} ${options} ${name}`,
    );
    await waitUntil(() => expected.test(consoleLog(theLab(), 'n1', name)), `the firmware of ${name}`, 60_000);
    await run(`instance remove -f --shutdown-timeout 0 ${name}`);
  }
});
