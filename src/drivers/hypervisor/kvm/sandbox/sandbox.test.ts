/** A real QEMU in its sandbox, with all of its files in a directory that only root can enter. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import {
  chmod,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  truncate,
  writeFile,
} from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { createBridgedNetworkDriver } from '../../../network/bridged.ts';
import { run } from '../../../network/host-commands.ts';
import { tapName } from '../../../network/tap.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { isOpenInProcess } from '../../../storage/open-devices.ts';
import { guestSpec, nicSpec } from '../../../testing/guest-spec.ts';
import { inNamespaces } from '../../../testing/in-namespace.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { guestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { bootSector } from '../host/boot-sector.ts';
import { createKvmDriver } from '../kvm-driver.ts';
import { instanceId } from './identity.ts';

const { name, uuid } = guestSpec();
const id = instanceId(uuid);

async function host(t: TestContext) {
  await run('ip', 'link', 'set', 'lo', 'up');
  const dir = await mkdtemp(join(tmpdir(), 'sand box,'));
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    await rm(dir, { recursive: true });
  });
  const network = new Map([['bridged', createBridgedNetworkDriver()]]);
  const driver = createKvmDriver({ run_dir: dir, keeper, network, accel: 'tcg', query_timeout_ms: 10_000 });
  const files = guestFiles(dir, name);
  const proc = async (path: string) => `/proc/${(await keeper.list())[0]!.pid}/${path}`;
  return {
    dir,
    driver,
    files,
    status: async () => readFile(await proc('status'), 'utf8'),
    /** The path by which the test reaches what QEMU has at `path`. */
    inside: (path: string) => proc(`root${path}`),
    async disk(disk_uuid: string): Promise<GuestDisk> {
      const path = join(dir, disk_uuid);
      await writeFile(path, Buffer.concat([bootSector('UP', 'write')], 1 << 20), { mode: 0o600 });
      return { path, mode: 'rw', uuid: disk_uuid };
    },
    start: (hvparams: GuestSpec['hvparams'], more: Partial<GuestSpec> = {}, paused = true) =>
      driver.start(guestSpec({ hvparams: { sandbox: true, ...hvparams }, ...more }), { paused }),
    async writes(path: string) {
      const written = async () => (await readFile(path)).subarray(512).some((byte) => byte !== 0);
      await waitFor(`a write to ${path}`, 30_000, written);
      await driver.pause(name, 10_000);
    },
  };
}

await inNamespaces(import.meta.url, ['qemu-system-x86_64', 'losetup'], () => {
  test('QEMU has no privileges, and has only its own files', async (t) => {
    const { start, disk, writes, status, inside, files, dir, driver } = await host(t);
    const [own, other, iso] = [await disk('own'), await disk('other'), await disk('iso')];
    await writeFile(join(dir, 'secret'), 'word\n', { mode: 0o600 });
    const memory = join(dir, 'memory');
    await mkdir(memory);
    const screen = { vnc_bind_address: dir, vnc_password_file: join(dir, 'secret') };
    const open_iso = await disk('open');
    await chmod(open_iso.path, 0o666);
    await start(
      { ...screen, cdrom_image_path: iso.path, cdrom2_image_path: open_iso.path, mem_path: memory },
      { disks: [own] },
      false,
    );
    await writes(own.path);
    const shown = await status();
    for (const line of [`Uid:(\t${id}){4}`, `Gid:(\t${id}){4}`, 'NoNewPrivs:\t1', 'Seccomp:\t2'])
      assert.match(shown, new RegExp(`^${line}$`, 'm'));
    assert.equal(shown.match(/^Cap(Inh|Prm|Eff|Bnd|Amb):\t0+$/gm)?.length, 5);
    assert.equal(existsSync(await inside(other.path)), false);
    await assert.rejects(writeFile(await inside(open_iso.path), ''), { code: 'EROFS' });
    const ownership = async (path: string) => {
      const { uid, gid, mode } = await stat(path);
      return [uid, gid, mode & 0o7777];
    };
    assert.deepEqual(await ownership(files.directory), [0, id, 0o750]);
    assert.deepEqual(await ownership(files.record), [0, 0, 0o600]);
    assert.deepEqual(await ownership(iso.path), [0, 0, 0o600]);
    assert.ok((await stat(join(dir, `${name}.vnc`))).isSocket());
    await driver.stop(name, 0);
    assert.deepEqual(await readdir(memory), []);

    await driver.start(guestSpec({ disks: [own] }), { paused: true });
    assert.match(await status(), /^Uid:(\t0){4}$/m, 'a guest without the parameter runs as root');
  });

  test('a guest writes to a block device, which keeps its owner and counts as open', async (t) => {
    const { start, disk, writes, files, inside } = await host(t);
    const image = await disk('image');
    const device = (await run('losetup', '--find', '--show', image.path)).trim();
    t.after(() => run('losetup', '--detach', device));
    const { gid } = await stat(device);
    // Like a logical volume, the disk is a symbolic link to a device. The directory is private to this test's
    // mount namespace.
    await run('mount', '-t', 'tmpfs', 'test', '/dev/pts');
    const path = '/dev/pts/volume';
    await symlink(device, path);
    await start({}, { disks: [{ ...image, path }] }, false);
    await writes(image.path);
    assert.equal((await stat(device)).gid, gid);
    assert.equal(await isOpenInProcess(device), true);
    const record = await needGuestRecord(files);
    await writeGuestRecord(files, { ...record, guest: { ...record.guest, disks: [] } });
    assert.equal(existsSync(await inside(device)), false);
  });

  test('private files below a system directory are found, and stay when they are taken away', async (t) => {
    const { start, driver, files } = await host(t);
    await run('mount', '-t', 'tmpfs', '-o', 'mode=700', 'test', '/usr/src');
    const [cdrom_image_path, path] = ['/usr/src/large.iso', '/usr/src/disk'];
    for (const file of [cdrom_image_path, path]) {
      await writeFile(file, '', { mode: 0o600 });
      await truncate(file, 100 << 20);
    }
    await start({ cdrom_image_path });
    const before = await needGuestRecord(files);
    await driver.hotplug.plug(name, { disks: [{ path, mode: 'rw', uuid: 'added' }], nics: [] });
    await writeGuestRecord(files, before);
    assert.deepEqual((await readdir('/usr/src')).sort(), ['disk', 'large.iso']);
  });

  test('a running guest gains and loses paths with its record, and follows a new socket', async (t) => {
    const { start, disk, driver, inside, files, dir } = await host(t);
    await run('ip', 'link', 'add', 'br-test', 'type', 'bridge');
    const nic = nicSpec({ mode: 'bridged', link: 'br-test' });
    await start({ virtio_net_queues: 2 }, { nics: [nic] });
    const before = await needGuestRecord(files);
    const added = await disk('added');
    await driver.hotplug.plug(name, { disks: [added], nics: [{ ...nic, uuid: 'later' }] });
    assert.match(await run('ip', '-d', 'link', 'show', tapName('later')), new RegExp(`group ${id}`));
    await writeGuestRecord(files, before);
    assert.equal((await stat(await inside(added.path))).size, 0);

    const socket = join(dir, 'gate');
    const listen = async () => {
      await rm(socket, { force: true });
      const server = createServer().unref();
      await new Promise<void>((resolve) => server.listen(socket, resolve));
    };
    const isCurrent = async () => (await stat(await inside(socket))).ino === (await stat(socket)).ino;
    await listen();
    const disks = [{ ...added, mirror: { socket, size_bytes: 1 << 20, epoch: 1 } }];
    await writeGuestRecord(files, { ...before, guest: { ...before.guest, disks } });
    assert.ok(await isCurrent());
    await listen();
    await driver.list();
    await waitFor('the new socket', 30_000, isCurrent);
  });

  test('a guest of another user migrates with its disk', async (t) => {
    const [source, target] = [await host(t), await host(t)];
    const [from, to] = [await source.disk('disk'), await target.disk('disk')];
    await writeFile(from.path, 'mark', { flag: 'r+' });
    await source.start({ security_model: 'user', security_domain: 'nobody' }, { disks: [from] });
    const guest = await source.driver.describe(name);
    const copy = { ...guest, epoch: 2, disks: [{ ...guest.disks[0]!, path: to.path }] };
    await target.driver.migration.receive(copy, true, '127.0.0.1', 0);
    const limits = { bandwidth_mib_s: 0, downtime_ms: 300, live: false, capabilities: [] };
    const endpoint = await target.driver.migration.endpoint(name);
    await source.driver.migration.send(name, endpoint, limits, () => undefined, t.signal);
    await target.driver.migration.arrive(name, 30_000, new Map());
    await target.driver.resume(name);
    assert.match(await target.status(), /^Uid:(\t65534){4}$/m);
    assert.ok((await readFile(to.path, 'latin1')).startsWith('mark'));
  });
});
