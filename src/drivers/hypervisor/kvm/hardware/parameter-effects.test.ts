/**
 * Tests the effect of hypervisor parameters on a real QEMU, as reported by its monitor and by the kernel. The
 * guests have no operating system.
 */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFile, mkdtemp, readdir, readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { connect } from 'node:tls';
import { send_capabilities, sound_cards } from '../../../../config/hypervisors/kvm-values.ts';
import { createBridgedNetworkDriver } from '../../../network/bridged.ts';
import { run } from '../../../network/host-commands.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { guestSpec, nicSpec } from '../../../testing/guest-spec.ts';
import { inNamespaces } from '../../../testing/in-namespace.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestSpec } from '../../types.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import { bootSector } from '../host/boot-sector.ts';
import { createKvmDriver } from '../kvm-driver.ts';
import { dh_params } from '../migration/dh-params.ts';

const name = 'web1';

async function host(t: TestContext) {
  await run('ip', 'link', 'set', 'lo', 'up');
  const dir = await mkdtemp(join(tmpdir(), 'kvm,'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  const network = new Map([['bridged', createBridgedNetworkDriver()]]);
  const driver = createKvmDriver({ run_dir: dir, keeper, network, accel: 'tcg', query_timeout_ms: 10_000 });
  const files = guestFiles(dir, name);
  const image = join(dir, 'image');
  await writeFile(image, Buffer.alloc(1440 * 1024), { mode: 0o600 });
  const ask = async (command: string, args?: Record<string, unknown>) =>
    JSON.stringify(await withMonitor(files, 10_000, (client) => client.execute(command, args)));
  return {
    dir,
    driver,
    files,
    image,
    ask,
    info: (what: string) => ask('human-monitor-command', { 'command-line': `info ${what}` }),
    async start(hvparams: GuestSpec['hvparams'], more: Partial<GuestSpec> = {}) {
      await driver.stop(name, 0);
      await driver.start(guestSpec({ name, hvparams, protected: false, ...more }), { paused: true });
      return (await driver.list())[0]!;
    },
  };
}

/**
 * Creates a CA and a server certificate under the file names that VNC and SPICE expect, and a file `secret`.
 */
async function credentials(dir: string): Promise<void> {
  const at = (file: string) => join(dir, `${file}.pem`);
  const make = (who: string, ...more: string[]) =>
    run(
      'openssl',
      'req',
      '-x509',
      '-nodes',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-subj',
      `/CN=${who}`,
      '-keyout',
      at(`${who}-key`),
      '-out',
      at(`${who}-cert`),
      ...more,
    );
  await make('ca');
  await make('server', '-CA', at('ca-cert'), '-CAkey', at('ca-key'), '-addext', 'basicConstraints=CA:FALSE');
  await writeFile(at('dh-params'), dh_params);
  await writeFile(at('spice'), [await readFile(at('server-key')), await readFile(at('server-cert'))]);
  await copyFile(at('ca-cert'), at('spice-ca'));
  await writeFile(join(dir, 'secret'), 'word\n');
}

await inNamespaces(import.meta.url, ['qemu-system-x86_64', 'openssl'], () => {
  test('guest agent, USB, floppy and CD-ROM are there, on both machine types', async (t) => {
    const { start, info, ask, image, files } = await host(t);
    for (const [machine_version, cdrom_disk_type, cdrom] of [
      ['pc', 'scsi-cd', 'scsi-cd'],
      ['q35', 'paravirtual', 'virtio-blk-pci'],
    ] as const) {
      await start({
        machine_version,
        cdrom_disk_type,
        cdrom_image_path: image,
        use_guest_agent: true,
        floppy_image_path: image,
        boot_order: 'floppy',
        usb_devices: 'keyboard host:fffe:0001',
      });
      const tree = await info('qtree');
      const wanted = [`dev: ${cdrom}`, 'dev: floppy', 'dev: usb-kbd', 'vendorid = 65534'];
      for (const text of [...wanted, 'org.qemu.guest_agent.0']) assert.ok(tree.includes(text), text);
      assert.match(await info('block floppy0'), /image \(raw, read-only\)/);
      assert.ok((await ask('query-chardev')).includes(files.guest_agent));
    }
    await assert.rejects(start({ usb_devices: 'host:099.010' }), /usb device 99:10/);
  });

  test('a floppy boots before the disk', async (t) => {
    const { start, driver, dir, image, files } = await host(t);
    const path = join(dir, 'disk');
    await writeFile(image, bootSector('FLOPPY.', 'tick'), { flag: 'r+' });
    await writeFile(path, Buffer.concat([bootSector('DISK.', 'tick')], 1 << 20));
    await start(
      { floppy_image_path: image, boot_order: 'floppy,disk' },
      { disks: [{ path, mode: 'rw', uuid: 'disk' }] },
    );
    await driver.resume(name);
    await waitFor('boot', 20_000, async () => (await readFile(files.console_log, 'utf8')).includes('FLOPPY'));
  });

  test('a guest boots from a URL, as does a helper; disks and CD-ROMs pass for each other', async (t) => {
    const { start, driver, info, image, files } = await host(t);
    const bytes = Buffer.concat([bootSector('REMOTE.', 'tick')], 1 << 20);
    const server = createServer(({ headers: { range } }, answer) => {
      const [first = 0, last = bytes.length] = range?.match(/\d+/g)?.map(Number) ?? [];
      const part = bytes.subarray(first, last + 1);
      answer
        .writeHead(range ? 206 : 200, { 'Accept-Ranges': 'bytes', 'Content-Length': part.length })
        .end(part);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close());
    const cdrom_image_path = `http://127.0.0.1:${(server.address() as AddressInfo).port}/a,b.iso`;
    await start(
      { cdrom_image_path, cdrom_disk_type: 'scsi-hd', disk_type: 'scsi-cd', boot_order: 'cdrom' },
      { disks: [{ path: image, mode: 'rw', uuid: 'disk' }] },
    );
    assert.match(await info('qtree'), /dev: scsi-cd, id ..dev-disk0/);
    await driver.resume(name);
    await waitFor('boot', 20_000, async () => (await readFile(files.console_log, 'utf8')).includes('REMOTE'));

    await driver.stop(name, 0);
    await writeFile(files.console_log, '');
    await start({}, { helper: { id: 'h', image: cdrom_image_path } });
    await driver.resume(name);
    await waitFor('helper', 20_000, async () =>
      (await readFile(files.console_log, 'utf8')).includes('REMOTE'),
    );
  });

  test('each sound card', async (t) => {
    const { start, info } = await host(t);
    const heard = async () => (await info('qtree')).match(/audiodev = ..audio0/g)?.length;
    for (const soundhw of Object.keys(sound_cards)) {
      await start({ soundhw });
      assert.match(await info('qtree'), new RegExp(`dev: (isa-)?${soundhw}`, 'i'));
      assert.equal(await heard(), 1, soundhw);
    }
    await start({ soundhw: 'hda,ac97' });
    assert.equal(await heard(), 2);
    await start({ soundhw: 'all' });
    assert.equal(await heard(), 8);
  });

  test('NICs have their queues, also one that comes later', async (t) => {
    const { start, info, ask, driver } = await host(t);
    await run('ip', 'link', 'add', 'br-test', 'type', 'bridge');
    const nic = nicSpec({ mode: 'bridged', link: 'br-test' });
    await start({ virtio_net_queues: 3 }, { nics: [nic] });
    await driver.hotplug.plug(name, { disks: [], nics: [{ ...nic, uuid: 'later' }] });
    assert.equal((await info('network')).match(/type=tap/g)?.length, 6);
    assert.equal(await ask('qom-get', { path: 'dev-net30', property: 'mq' }), 'true');
    await start({ virtio_net_queues: 3, nic_type: 'e1000' }, { nics: [nic] });
    assert.equal((await info('network')).match(/type=tap/g)?.length, 1);
  });

  test('VNC on a socket, an interface and an address; with TLS, and with certificates', async (t) => {
    const { start, ask, dir, driver } = await host(t);
    await credentials(dir);
    assert.throws(() => driver.validate({ vnc_bind_address: 'eth9' }), /"eth9": expected an IP address/);
    assert.equal((await start({ vnc_bind_address: dir })).screen_port, undefined);
    assert.ok((await ask('query-vnc')).includes(join(dir, 'web1.vnc')));
    assert.equal((await start({ vnc_bind_address: 'lo', vnc_tls: true })).screen_port, 5900);
    assert.match(await ask('query-vnc'), /vencrypt\+tls\+none/);
    await start({
      vnc_bind_address: '::1',
      vnc_password_file: join(dir, 'secret'),
      vnc_tls: true,
      vnc_x509_path: dir,
      vnc_x509_verify: true,
    });
    assert.match(await ask('query-vnc'), /vencrypt\+x509\+vnc/);
    assert.equal(await ask('qom-get', { path: 'vnctls', property: 'verify-peer' }), 'true');
  });

  test('SPICE with TLS has no other port, and does not start without its certificate', async (t) => {
    const { start, ask, info, dir, files } = await host(t);
    const tls = { spice_bind: 'lo', spice_ip_version: 4, spice_use_tls: true };
    await assert.rejects(start(tls), /spice\.pem/);
    await credentials(dir);
    const { screen_port } = await start({
      ...tls,
      spice_password_file: join(dir, 'secret'),
      spice_tls_ciphers: 'HIGH:-DES',
      spice_image_compression: 'quic',
      spice_jpeg_wan_compression: 'never',
      spice_zlib_glz_wan_compression: 'always',
      spice_streaming_video: 'filter',
    });
    const { auth, port } = JSON.parse(await ask('query-spice'));
    assert.deepEqual([auth, port, await readFile(files.password, 'utf8')], ['spice', undefined, 'word']);
    assert.match(await info('qtree'), /com.redhat.spice.0.*dev: qxl-vga/);
    const ca = await readFile(join(dir, 'spice-ca.pem'));
    const socket = connect({ host: '127.0.0.1', port: screen_port!, servername: 'server', ca });
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(10_000) });
    socket.destroy();
  });

  test('guests that start at once get a user of the pool each, which nobody else has', async (t) => {
    const [{ driver }, other] = [await host(t), await host(t)];
    const hvparams = { security_model: 'pool' };
    const uid_pool = [
      [64_100, 64_101],
      [64_200, 64_200],
    ] as const;
    const start = (guest: string) =>
      driver.start(guestSpec({ name: guest, hvparams, uid_pool, protected: false }), { paused: true });
    const userOf = async ({ pid }: { pid: number }) =>
      /Uid:\t(\d+)/.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1];
    await other.start(hvparams, { uid_pool });
    await Promise.all([start('a'), start('b')]);
    assert.deepEqual((await Promise.all((await driver.list()).map(userOf))).sort(), ['64101', '64200']);
    await assert.rejects(start('c'), /all users of the UID pool are in use/);
    await driver.stop('a', 0);
    await start('c');
  });

  const user = { security_model: 'user', security_domain: 'nobody' };
  const devices = { spice_bind: '127.0.0.1', soundhw: 'hda', use_guest_agent: true, kvm_pci_reservations: 0 };
  for (const use_chroot of [false, true])
    test(`as another user, use_chroot=${use_chroot}: migrated with its disk, balloon and devices`, async (t) => {
      const [source, target] = [await host(t), await host(t)];
      const disks = [{ path: source.image, mode: 'rw', uuid: 'disk' }] as const;
      await writeFile(source.image, 'mark', { flag: 'r+' });
      const capabilities = use_chroot ? send_capabilities.filter((each) => each !== 'postcopy-ram') : [];
      const migration_caps = capabilities.join(':');
      await source.start(
        { ...user, migration_caps, ...devices, vga: 'none', use_chroot },
        { disks, balloon: true },
      );
      assert.match(
        String(await source.driver.hotplug.problem(name, { disks: true, nics: false, more: 1 })),
        /cannot open new disks/,
      );
      const guest = await source.driver.describe(name);
      const copy = { ...guest, epoch: 2, disks: [{ ...guest.disks[0]!, path: target.image }] };
      await target.driver.migration.receive(copy, true, '127.0.0.1', 0);
      const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: false, capabilities };
      await source.driver.migration.send(
        name,
        await target.driver.migration.endpoint(name),
        limits,
        () => undefined,
        t.signal,
      );
      assert.equal(
        /return-path: on.*multifd: on/.test(await source.info('migrate_capabilities')),
        use_chroot,
      );
      await target.driver.migration.arrive(name, 10_000, new Map());
      await target.driver.resume(name);
      const { pid } = (await target.driver.list())[0]!;
      assert.match(await readFile(`/proc/${pid}/status`, 'utf8'), /Uid:(\t65534){4}/);
      assert.equal(await readlink(`/proc/${pid}/root`), use_chroot ? target.files.jail : '/');
      assert.deepEqual(await readdir(target.files.jail), [], 'the key is forgotten');
      assert.ok((await readFile(target.image, 'latin1')).startsWith('mark'));
      assert.equal(await target.ask('query-balloon'), `{"actual":${4 << 20}}`);
    });

  test('a guest that was started without a balloon is described without, and says what to do', async (t) => {
    const { start, ask, driver } = await host(t);
    await start({ machine_version: 'isapc' });
    assert.equal((await driver.describe(name)).balloon, undefined);
    await assert.rejects(ask('query-balloon'), /DeviceNotActive/);
    await assert.rejects(driver.balloon.resize(name, 2), /started without a balloon/);
  });
});
