/** Asks a real QEMU where it has a guest's disks and NICs, on every kind of bus. */

import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { createUserNetworkDriver } from '../../../network/user.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { guestSpec, nicSpec } from '../../../testing/guest-spec.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import { createKvmDriver } from '../kvm-driver.ts';

const { name } = guestSpec();

async function host(t) {
  const dir = await mkdtemp(join(tmpdir(), 'addresses-'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  const network = new Map([['user', createUserNetworkDriver()]]);
  const driver = createKvmDriver({ run_dir: dir, keeper, network, accel: 'tcg', query_timeout_ms: 10_000 });
  for (const file of ['iso', ...Array(16).keys()])
    await writeFile(join(dir, String(file)), Buffer.alloc(4096));

  /** Returns the address of each disk by its serial number, and of each NIC by its MAC address. */
  const look = () =>
    withMonitor(guestFiles(dir, name), 10_000, async (client) => {
      const found = {};
      for (const { name: id } of await client.execute('qom-list', { path: '/machine/peripheral' })) {
        if (!/^dev-(disk|net|cdrom)/.test(id)) continue;
        const get = (property) =>
          client.execute('qom-get', { path: `/machine/peripheral/${id}`, property }).catch(() => null);
        const bus = String(await get('parent_bus'))
          .split('/')
          .at(-1);
        const slot = (await get('addr')) ?? (await get('scsi-id')) ?? (await get('unit'));
        found[id.startsWith('dev-cdrom') ? id : ((await get('serial')) ?? (await get('mac')))] =
          `${bus} ${slot}`;
      }
      return found;
    });

  /** @param addresses The recorded addresses, by the UUIDs of the devices. */
  function spec(hvparams, disks, nics, addresses = new Map()) {
    const placeOf = (uuid, ordinal) => ({
      ordinal,
      ...(addresses.get(uuid) && { address: addresses.get(uuid) }),
    });
    return guestSpec({
      hvparams,
      disks: disks.map((id) => ({
        uuid: `d${id}`,
        path: join(dir, String(id)),
        mode: 'rw',
        place: placeOf(`d${id}`, id),
      })),
      nics: nics.map((id) =>
        nicSpec({ uuid: `n${id}`, mac: `aa:00:00:00:00:0${id}`, place: placeOf(`n${id}`, id) }),
      ),
    });
  }

  async function boot(guest) {
    await driver.stop(name, 0);
    await driver.start(guest, { paused: true });
    const { devices, controllers } = await driver.addresses.observe(name);
    const { UUID: uuid } = await withMonitor(guestFiles(dir, name), 10_000, (client) =>
      client.execute('query-uuid'),
    );
    return {
      seen: await look(),
      uuid,
      controllers,
      devices,
      addresses: new Map(devices.map(({ uuid, address }) => [uuid, address])),
    };
  }
  return { driver, spec, boot, look, iso: join(dir, 'iso') };
}

function assertStayed(before, after, count) {
  const staying = Object.keys(after).filter((key) => key in before);
  assert.equal(staying.length, count);
  for (const key of staying) assert.equal(after[key], before[key], key);
}

const machines = {
  'the PCI bus': {},
  'the bridge of q35': { machine_version: 'q35', q35_hotplug: true },
  'the root bus of q35': { machine_version: 'q35' },
  'virtio-scsi': {
    disk_type: 'scsi-hd',
    scsi_controller_type: 'virtio-scsi-pci',
    cdrom_disk_type: 'scsi-cd',
  },
  lsi: { disk_type: 'scsi', cdrom_disk_type: 'scsi-cd' },
  SATA: { disk_type: 'sata', cdrom_disk_type: 'sata' },
  IDE: { disk_type: 'ide' },
  'the SATA controller of q35': { disk_type: 'ide', machine_version: 'q35' },
};

for (const [bus, hvparams] of Object.entries(machines))
  test(`on ${bus}, devices stay where they are when others come and go`, async (t) => {
    const { driver, spec, boot, iso } = await host(t);
    const first = spec(hvparams, [0, 1, 2], [0, 1, 2]);
    const predicted = await driver.addresses.predict(first);
    const { seen, devices, addresses } = await boot(first);
    assert.deepEqual(predicted, devices);
    assert.ok(devices.every(({ address }) => address !== undefined));
    // The first disk and NIC are removed, new ones are inserted, and other hardware is added.
    const more = { ...hvparams, cdrom_image_path: iso, soundhw: 'ac97', kvm_pci_reservations: 14 };
    const changed = await boot(spec(more, [3, 1, 2], [3, 1, 2], addresses));
    assertStayed(seen, changed.seen, 4);
    assertStayed(changed.seen, (await boot(spec(hvparams, [3, 2], [3, 2], changed.addresses))).seen, 4);
  });

test('ordinals keep devices in place before a host has reported any address', async (t) => {
  const { spec, boot } = await host(t);
  for (const hvparams of [machines['the PCI bus'], machines['virtio-scsi'], machines.SATA, machines.IDE]) {
    const { seen } = await boot(spec(hvparams, [0, 1, 2], [0, 1, 2]));
    assertStayed(seen, (await boot(spec(hvparams, [3, 2, 1], [3, 2, 1]))).seen, 4);
  }
});

test('the controller of the disks stays in its slot when other hardware is added', async (t) => {
  const { spec, boot } = await host(t);
  for (const hvparams of [
    machines['virtio-scsi'],
    machines.SATA,
    { ...machines.SATA, machine_version: 'q35' },
  ]) {
    const { controllers, addresses } = await boot(spec(hvparams, [0], [0]));
    assert.equal(controllers.length, 1);
    const changed = spec({ ...hvparams, soundhw: 'ac97' }, [0], [0], addresses);
    assert.notDeepEqual((await boot(changed)).controllers, controllers);
    assert.deepEqual((await boot({ ...changed, controllers })).controllers, controllers);
  }
});

test('a CD-ROM drive does not move into the place of a removed disk', async (t) => {
  const { spec, boot, iso } = await host(t);
  for (const bus of [machines.SATA, machines.lsi, machines.IDE]) {
    const hvparams = { ...bus, cdrom_image_path: iso };
    const { seen, addresses } = await boot(spec(hvparams, [0, 1, 2], []));
    assertStayed(seen, (await boot(spec(hvparams, [0, 2], [], addresses))).seen, 3);
  }
});

test('devices keep their addresses when their number crosses the number of hotplug slots', async (t) => {
  const { spec, boot } = await host(t);
  const all = [...Array(16).keys()];
  const few = await boot(spec({}, all, [0, 1, 2, 3]));
  const many = await boot(spec({}, all, [4, 0, 1, 2, 3], few.addresses));
  assertStayed(few.seen, many.seen, 20);
  assertStayed(many.seen, (await boot(spec({}, [1], [4], many.addresses))).seen, 2);
});

test('a device that is plugged in gets the address that the next start gives it', async (t) => {
  const { driver, spec, boot, look } = await host(t);
  for (const hvparams of [machines['the PCI bus'], machines['virtio-scsi']]) {
    await boot(spec(hvparams, [1], [1]));
    await driver.hotplug.plug(name, spec(hvparams, [2], [2]));
    const plugged = await look();
    assertStayed(plugged, (await boot(spec(hvparams, [2, 1], [2, 1]))).seen, 4);
  }
});

test('the guest sees the recorded system UUID and serial number', async (t) => {
  const { spec, boot } = await host(t);
  const guest = spec({}, [0], []);
  const system_uuid = '564d0102-0304-4506-8708-090a0b0c0d0e';
  const { seen, uuid } = await boot({
    ...guest,
    system_uuid,
    disks: [{ ...guest.disks[0], serial: 'kept' }],
  });
  assert.deepEqual([uuid, Object.keys(seen)], [system_uuid, ['kept']]);
});
