/**
 * The Xen driver and the keeper with real Xen, in emulated hosts. Booting is slow, so the steps share their
 * hosts and guests.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { default_hvparams } from '../../src/config/hypervisors/index.ts';
import type { GuestSpec } from '../../src/drivers/hypervisor/types.ts';
import { parseDomains } from '../../src/drivers/hypervisor/xen/xl.ts';
import { xlConfig } from '../../src/drivers/hypervisor/xen/xl-config.ts';
import { whyNoEmulatedHost } from './support/emulated-host.ts';
import { bootDriverHost, bundlePrograms, type XenDriverHost } from './support/xen-driver-host.ts';

const address = '192.0.2.10';
const awkward_text = String.raw`a="b" c='d' e=\ ", memory=1 #`;
const web: GuestSpec = {
  uuid: '11111111-2222-4333-8444-555555555555',
  name: 'web',
  epoch: 1,
  memory_mib: 192,
  vcpus: 1,
  hvparams: {
    ...default_hvparams['xen-pvm'],
    kernel_path: '/image/vmlinux',
    initrd_path: '/image/guest.initrd',
    kernel_args: `quiet mitigations=off cryptomgr.notests address=${address}/24`,
    blockdev_prefix: 'xvd',
    cpu_mask: '1',
  },
  disks: [
    { uuid: 'block', path: '/dev/vda', mode: 'rw', shared: true },
    { uuid: 'file', path: '/run/a, "disk"', mode: 'rw' },
  ],
  nics: [
    {
      uuid: 'nic',
      index: 0,
      name: null,
      mac: 'aa:00:00:00:00:01',
      ip: null,
      mode: 'bridged',
      link: 'br0',
      vlan: '',
    },
  ],
  tags: [],
  protected: false,
};
const guarded: GuestSpec = { ...web, protected: true };
const run = { paused: false };
const long_ms = 590_000;

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const until_ms = Date.now() + 400_000; !(await holds()); await sleep(1_000))
    assert.ok(Date.now() < until_ms, `timed out waiting until ${what}`);
}

const domains = async (host: XenDriverHost) =>
  parseDomains(await host.sh('xl list -v')).filter(({ id }) => id > 0);
const isEmpty = async (host: XenDriverHost) =>
  (await domains(host)).length + (await host.call('list')).length === 0;
const answersPing = (host: XenDriverHost) =>
  host.sh(`until busybox ping -c 1 -W 2 ${address}; do :; done`, 400_000);
const printed = (host: XenDriverHost, pattern: RegExp) =>
  until(`the guest prints ${pattern}`, async () => pattern.test(await host.call('output', 'web')));

/**
 * Retries holding the guest, as the agent would, because under emulation a single attempt of the keeper may
 * time out.
 */
const hold = (host: XenDriverHost) =>
  until('the guest is held', () =>
    host.call('hold', 'web').then(
      () => true,
      () => false,
    ),
  );

test('Xen', { skip: await whyNoEmulatedHost() }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'xen-'));
  const hosts: XenDriverHost[] = [];
  t.after(async () => {
    for (const host of hosts) await host.powerOff();
    rmSync(dir, { recursive: true });
  });
  async function boot(n: 1 | 2, watchdog: string): Promise<XenDriverHost> {
    const host = await bootDriverHost(dir, n);
    hosts.push(host);
    await host.sh(`truncate -s 8M '${web.disks[1]!.path}'`);
    await host.call('startKeeper', watchdog);
    return host;
  }
  /** A step depends on the ones before it, so the first failure ends the test. */
  async function step(name: string, body: () => Promise<void>): Promise<void> {
    const done = body();
    await t.test(name, () => done);
    await done.catch((error: Error) => {
      const logs = hosts.map((_, at) => readFileSync(join(dir, `server${at + 1}.log`), 'utf8'));
      throw new Error([error.message, ...logs].join('\n'));
    });
  }
  /** Returns the count that the guest last wrote to the disk that both hosts share. */
  const count = (): number =>
    Number(/^count (\d+)/.exec(readFileSync(join(dir, 'disk'), 'latin1'))?.[1] ?? 0);
  const writes = (before = count()) => until('the guest writes', async () => count() !== before);

  bundlePrograms(dir);
  const a = await boot(1, 'none');

  await step('xl reads the configurations of PVH and HVM guests, and text stays in its value', async () => {
    const read = async (hypervisor: 'xen-pvm' | 'xen-hvm', given: GuestSpec['hvparams']) => {
      const guest = { ...web, vcpus: 2, hvparams: { ...default_hvparams[hypervisor], ...given } };
      const config = xlConfig(hypervisor, guest, { devices: ['/dev/vda', '/dev/a,b'], vnc_password: 'a"b' });
      return JSON.parse(await a.sh(`cat >/run/cfg <<'END'\n${config}END\nxl create -q -n /run/cfg`));
    };
    const pvh = await read('xen-pvm', {
      pvh_mode: true,
      kernel_args: awkward_text,
      cpu_mask: '0:all',
      cpu_cap: 50,
    });
    assert.equal(pvh.c_info.type, 'pvh');
    assert.equal(pvh.b_info.cmdline, `root=/dev/xvda1 ${awkward_text}`);
    assert.equal(pvh.b_info.target_memkb, 192 * 1024);
    assert.deepEqual(pvh.b_info.vcpu_hard_affinity[0], [0]);
    assert.equal(pvh.b_info.sched_params.cap, 50);
    assert.equal(pvh.disks[1].pdev_path, '/dev/a,b');
    const hvm = await read('xen-hvm', {
      cdrom_image_path: '/cd.iso',
      pci_pass: '0000:03:00.0',
      cpuid: 'host,sse3=0',
    });
    assert.equal(hvm.c_info.type, 'hvm');
    assert.equal(hvm.b_info['type.hvm'].vnc.passwd, 'a"b');
    assert.equal(hvm.nics[0].model, 'rtl8139');
    assert.equal(hvm.disks[2].is_cdrom, 1);
    assert.equal(hvm.pcidevs[0].bus, 3);
  });

  await step('a start that fails says why and leaves nothing', async () => {
    const broken = { ...web, hvparams: { ...web.hvparams, kernel_path: '/etc/passwd' } };
    await assert.rejects(a.call('start', broken, run), /cannot start web: .*xl create/s);
    assert.ok(await isEmpty(a));
    await a.call('lease', long_ms);
    await assert.rejects(a.call('start', guarded, run), /needs a watchdog/);
  });

  await step('a PV guest has its disks, NIC, console and CPU, and its memory comes from Xen', async () => {
    // dom0 has only half of the host's memory, so a larger total must come from Xen.
    await until('Xen has answered', async () => (await a.call('resources')).total_memory_mib > 3000);
    const before = await a.call('resources');
    await a.call('start', web, run);
    await a.call('start', web, run);
    assert.ok((await a.call('resources')).free_memory_mib <= before.free_memory_mib - 192);
    await answersPing(a);
    await writes(0);
    await a.call('type', 'web', 'echo hello > /dev/xvdb; sync; echo $((6 * 7))nd\n');
    await printed(a, /42nd/);
    assert.match(await a.sh(`head -c 5 '${web.disks[1]!.path}'`), /hello/);
    assert.match(await a.sh('xl vcpu-list web'), / 1 \/ all/);
    await until('the guest returns memory', async () => (await a.call('resize', 'web', 176)) === 176);
  });

  await step('it reboots as a new domain, and a power-off is reported as one', async () => {
    const [before] = await domains(a);
    await a.call('type', 'web', '/sbin/reboot\n');
    await printed(a, /guest is up.*guest is up/s);
    assert.notEqual((await domains(a))[0]?.id, before?.id);
    await answersPing(a);
    await a.call('stop', 'web', 300_000);
    assert.ok(await isEmpty(a));
    assert.partialDeepStrictEqual((await a.call('exits')).at(-1), { name: 'guest/web', code: 0 });
    assert.equal(await a.sh('losetup; bridge link | grep -v eth0 || true'), '');
  });

  await step(
    'a start replaces the target of a failed migration, whose late kill spares the guest',
    async () => {
      await a.call('receive', web, false, a.address, 8002);
      await a.call('start', { ...web, epoch: 2 }, { paused: true });
      await a.call('stop', 'web', 0, false, '', web.epoch);
      assert.partialDeepStrictEqual(await a.call('list'), [{ name: 'web', epoch: 2 }]);
    },
  );

  await step('the next keeper destroys the domains of one that was killed', async () => {
    await a.call('killKeeper');
    assert.equal((await domains(a)).length, 1);
    await a.call('startKeeper', '/dev/watchdog');
    assert.ok(await isEmpty(a));
  });

  await step('the keeper pauses a guest, and resumes it only under a lease', async () => {
    await a.call('lease', long_ms);
    await a.call('start', guarded, run);
    await writes();
    await hold(a);
    const held_at = count();
    await a.call('expireLease');
    await assert.rejects(a.call('letGo', 'web'), /stays frozen/);
    assert.equal((await domains(a))[0]?.paused, true);
    assert.equal(count(), held_at);
    await a.call('lease', long_ms);
    await a.call('letGo', 'web');
    await writes(held_at);
  });

  const b = await boot(2, '/dev/watchdog');
  async function prepareCopy(guest: GuestSpec) {
    for (const host of hosts) await host.call('lease', long_ms);
    await b.call('receive', { ...guest, epoch: 2 }, false, b.address, 8002);
    return await b.call('endpoint', 'web');
  }

  async function migrateAndTakeBack(guest: GuestSpec, live: boolean): Promise<void> {
    const endpoint = await prepareCopy(guest);
    const wrong = { ...endpoint, key: '00'.repeat(32) };
    await assert.rejects(a.call('send', 'web', wrong, live), /connection to the target/);
    assert.equal(await a.call('abort', 'web'), 'running');
    await a.call('send', 'web', endpoint, live);
    const sent_at = count();
    for (const host of hosts)
      assert.partialDeepStrictEqual(await domains(host), [{ paused: true, shutdown: null }]);
    await b.call('stop', 'web', 0);
    assert.equal(await a.call('abort', 'web'), 'paused');
    assert.equal(count(), sent_at);
    await a.call('resume', 'web');
    await writes(sent_at);
    await answersPing(a);
  }

  async function migrate(guest: GuestSpec, live: boolean): Promise<void> {
    t.diagnostic(JSON.stringify(await a.call('send', 'web', await prepareCopy(guest), live)));
    const sent_at = count();
    await b.call('arrive', 'web');
    await b.call('resume', 'web');
    await a.call('stop', 'web', 0);
    await writes(sent_at);
    assert.ok(count() > sent_at);
    await answersPing(a);
  }

  // Debian's Xen cannot migrate PV guests live.
  await step('a PV guest migrates while it is paused', async () => {
    await a.call('type', 'web', 'kept=$((6 * 7))\n');
    await migrate(guarded, false);
    await b.call('type', 'web', 'echo "kept $kept"\n');
    await printed(b, /kept 42/);
  });

  await step('the keeper destroys a running guest when the lease expires', async () => {
    await b.call('expireLease');
    await until('the domain is gone', () => isEmpty(b));
    await b.call('cleanup', 'web');
  });

  const pvh = { ...guarded, hvparams: { ...web.hvparams, pvh_mode: true } };
  await step(
    'a live migration of a PVH guest needs the key, leaves both sides paused, and can be taken back',
    async () => {
      await a.call('start', pvh, run);
      await writes();
      await migrateAndTakeBack(pvh, true);
    },
  );

  // The guest's console stays silent after this migration, which docs/guide/xen.md lists as a known fault.
  await step('a PVH guest migrates live with its disk and its NIC', async () => {
    await migrate(pvh, true);
    await b.powerOff();
  });

  await step('the watchdog resets a host whose xl hangs while its guest is to be fenced', async () => {
    await a.call('lease', long_ms);
    await a.call('start', { ...guarded, epoch: 3 }, run);
    await a.sh('kill -STOP "$(cat /run/xenstored.pid)"');
    await a.call('lease', 0, 0);
    await Promise.race([a.ended, sleep(400_000, undefined, { ref: false })]);
    assert.match(readFileSync(join(dir, 'console1'), 'utf8'), /watchdog/i);
  });
});
