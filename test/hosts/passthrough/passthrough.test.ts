/** Real agents and real VFIO on emulated hosts. Booting them is slow, so the cases share one cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../../cluster/support.ts';
import { whyNoEmulatedHost } from '../support/emulated-host.ts';
import { ok } from '../support/uml-hosts.ts';
import { addresses, slow_ms, withIommuCluster } from './iommu-hosts.ts';

test('devices are passed through on hosts with an IOMMU', { skip: await whyNoEmulatedHost() }, async (t) => {
  const { hosts, skein } = await withIommuCluster(t);
  const [h1, h2] = hosts;
  const json = async (...args) => JSON.parse(await ok(skein('--json', ...args)));
  const until = (what, holds) => waitUntil(holds, what, slow_ms, 1_000);
  const problems = async () => (await skein('alert', 'list')).stdout;
  async function add(name, ...more) {
    await ok(
      skein(
        'instance',
        'add',
        '-t',
        'diskless',
        '--no-install',
        '--no-nics',
        '-B',
        'memory=128m',
        ...more,
        name,
      ),
    );
    await ok(skein('instance', 'start', name));
  }
  async function writesTo(host, disk) {
    const before = host.countOn(disk);
    await until(`a write to ${disk} of ${host.name}`, async () => host.countOn(disk) !== before);
  }
  async function refused(running, expected) {
    const { code, stdout, stderr } = await running;
    assert.notEqual(code, 0);
    assert.match(stdout + stderr, expected);
  }

  await t.test('a host refuses to give away its disk, its uplink, its watchdog and its console', async () => {
    for (const [address, expected] of [
      [addresses.own_disk, /has mounted or opened its disk vda/],
      [addresses.uplink, /eth1 is an uplink of br0/],
      [addresses.watchdog, /watchdog|chipset/],
      [addresses.console, /console/],
      ['0000:77:00.0', /has no device 0000:77:00.0/],
    ])
      await refused(skein('device', 'pool', 'add', 'wrong', `h1:${address}`), expected);
    assert.deepEqual(await json('device', 'pool', 'list'), []);
  });

  await t.test('a guest in the sandbox writes to a passed NVMe controller and a USB disk', async () => {
    await ok(skein('device', 'pool', 'add', 'nvme', `h2:${addresses.nvme}`));
    await ok(skein('device', 'pool', 'add', 'stick', `h2:${addresses.usb}`));
    await refused(skein('device', 'pool', 'add', 'again', `h2:${addresses.nvme}`), /already in pool nvme/);
    await refused(skein('device', 'pool', 'add', 'hub', `h2:${addresses.xhci}`), /usb-2-1 is in a pool/);
    await add('nas', '--device', 'pool=nvme', '--device', 'pool=stick');
    await writesTo(h2, 'nvme');
    await writesTo(h2, 'usb');
    const status = await ok(
      h2.sh('cd /proc/$(pgrep -f guest=nas,.*-[S]); cat status limits; ls root/dev/vfio root/dev/bus/usb/*'),
    );
    assert.match(status, /^Uid:\s+21\d{8}/m);
    assert.match(status, /^Seccomp:\s+2/m);
    assert.match(status, /^Max locked memory\s+1207959552/m);
    assert.match(status, /^root\/dev\/vfio:\n\d+\nvfio\n/m);
    await refused(skein('instance', 'failover', '-f', '-n', 'h1', 'nas'), /tied to a device/);
  });

  await t.test('a running guest gets its USB disk back in another port', async () => {
    await h2.unplugUsb();
    await until('the problem', async () => /nas has lost a device of pool stick/.test(await problems()));
    await h2.replugUsb();
    await until('the end of the problem', async () => !/pool stick/.test(await problems()));
    // The BIOS finds disks only at a boot. This kind of reboot keeps the process.
    await ok(skein('instance', 'reboot', '--type', 'soft', 'nas'));
    await writesTo(h2, 'usb');
    await ok(skein('instance', 'shutdown', '--timeout', '0', 'nas'));
  });

  await t.test('the prediction names the pool that lacks a spare', async () => {
    await ok(skein('device', 'pool', 'add', '--interchangeable', 'scratch', `h1:${addresses.scratch}`));
    await add('ml', '--device', 'pool=scratch', '-H', 'machine_version=q35');
    await writesTo(h1, 'scratch');
    assert.match((await skein('ha', 'what-if', 'h1')).stdout, /ml.*device pool scratch/s);
    await ok(skein('device', 'pool', 'modify', '--add', `h2:${addresses.scratch}`, 'scratch'));
    assert.doesNotMatch((await skein('ha', 'what-if', 'h1')).stdout, /device pool scratch/);
    await refused(skein('instance', 'migrate', '-f', 'ml'), /has a device of its host/);
  });

  await t.test('a guest fails over to a spare device after a power cut', async () => {
    assert.equal(h2.countOn('scratch'), 0);
    await h1.powerOff();
    await writesTo(h2, 'scratch');
  });

  await t.test('a host that loses its lease kills the guest before it runs on the other host', async () => {
    await h1.powerOn();
    const working = async () => (await json('device', 'pool', 'list', 'scratch'))[0].free_cnt === 1;
    await until('the device of the rebooted host', working);
    h2.setLink(false);
    await writesTo(h1, 'scratch');
    assert.equal((await h2.sh('pgrep -f guest=ml,.*-[S]')).code, 1);
    h2.setLink(true);
    await until('the device of the host that was cut off', working);
  });

  await t.test('the burn-in tests a pool', async () => {
    await ok(skein('instance', 'remove', '-f', '--shutdown-timeout', '0', 'ml'));
    await ok(
      skein('cluster', 'burnin', '--device-pool', 'scratch', '--no-hardware', '--no-disks', '--no-nics'),
    );
  });

  await t.test('a device that leaves its pool goes back to its host', async () => {
    await ok(skein('instance', 'modify', '--device', '0:remove', 'nas'));
    await ok(skein('device', 'pool', 'remove', 'nvme'));
    const driver = `readlink /sys/bus/pci/devices/${addresses.nvme}/driver`;
    await until('the driver of the host', async () => /nvme$/m.test((await h2.sh(driver)).stdout));
  });

  await t.test('a missing device raises a problem until it is removed from its pool', async () => {
    await ok(h2.sh(`echo 1 >/sys/bus/pci/devices/${addresses.scratch}/remove`));
    await until('the problem', async () => /of pool scratch cannot be used/.test(await problems()));
    await ok(skein('device', 'pool', 'modify', '--remove', `h2:${addresses.scratch}`, 'scratch'));
    await until(
      'the end of the problem',
      async () => !/of pool scratch cannot be used/.test(await problems()),
    );
  });
});
