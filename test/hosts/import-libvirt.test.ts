/**
 * Imports a BIOS guest with a chain of snapshots and a UEFI guest with a TPM, from Debian's real libvirt over
 * a real SSH server. The tests build on each other.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import { bios, diskXml, domainXml } from '../../cli/import/libvirt/testing/samples.ts';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { packageRoot } from '../../cli/lab/host.ts';
import { allMembers, cli, cliOk, onClient, rowOf, rows, suiteLab, waitUntil } from '../cluster/support.ts';
import { consoleLog, countOnConsole, runInGuest, runsOnce } from '../cluster/support-guest.ts';
import { images, type LibvirtHost, suiteLibvirt, why_no_libvirt } from './support/libvirt-host.ts';
import { defineTpmIndex, withShell } from './support/uefi-guest.ts';

const timeout_ms = 240_000;

const guests = ['web1', 'db1'].map((name, index) => ({
  name,
  address: `10.77.0.6${index}`,
  mac: `52:54:00:12:ab:0${index}`,
  uuid: `0f1e2d3c-4b5a-4978-8796-a5b4c3d2e1f${index}`,
}));
type Guest = (typeof guests)[number];
const [web, db] = guests as [Guest, Guest];

/** The guest writes each number to its disk before it prints it, and continues from there after a boot. */
const countsIn = (log: string): readonly number[] =>
  [...log.matchAll(/COUNT (\d+)\r?\n/g)].map(([, count]) => Number(count));

function lastCount({ dir }: LibvirtHost, { name }: Guest): number {
  const path = join(dir, `${name}.log`);
  return existsSync(path) ? (countsIn(readFileSync(path, 'latin1')).at(-1) ?? 0) : 0;
}

async function countsOn(kvm: LibvirtHost, guest: Guest): Promise<void> {
  const from = lastCount(kvm, guest);
  await waitUntil(
    () => lastCount(kvm, guest) >= from + 2,
    `${guest.name} to count under libvirt`,
    timeout_ms,
  );
}

async function install(
  kvm: LibvirtHost,
  { name, address, mac, uuid }: Guest,
  os: string,
  more: string,
): Promise<void> {
  const disk = `${images}/${name}.raw`;
  await kvm.sh(`truncate -s 64M ${disk}; cd ${packageRoot()}/src/drivers/os/definitions/skein-busybox
    INSTANCE_NAME=${name} DISK_COUNT=1 DISK_0_PATH=${disk} OSP_IP=${address}/24 ./create`);
  const devices = `${diskXml(disk)}${more}
    <interface type='bridge'><source bridge='lan'/><mac address='${mac}'/><model type='virtio'/></interface>
    <serial type='unix'><source mode='bind' path='${kvm.dir}/${name}.sock'/><log file='${kvm.dir}/${name}.log'/></serial>`;
  await kvm.define(domainXml(devices, `<uuid>${uuid}</uuid>${os}<features><acpi/></features>`, name));
}

async function startBiosGuest(kvm: LibvirtHost): Promise<void> {
  await kvm.sh(
    'echo second disk >data; truncate -s 8M data; qemu-img convert -f raw -O qcow2 data data.qcow2',
  );
  await install(kvm, web, bios, diskXml(`${images}/data.qcow2`, 'vdb'));
  await kvm.sh('virsh start web1');
  for (const snapshot of ['first', 'second']) {
    await countsOn(kvm, web);
    await kvm.sh(`virsh snapshot-create-as web1 ${snapshot} --disk-only --atomic`);
  }
  await countsOn(kvm, web);
}

/** Returns a UEFI boot entry for the kernel. The disk has no loader, so it boots only with this variable. */
function bootEntry({ name, address }: Guest): string {
  const text = (words: string): string => Buffer.from(`${words}\0`, 'utf16le').toString('hex');
  const path = `04041600${text('\\vmlinuz')}7fff0400`;
  const options = `initrd=initrd.gz console=ttyS0 quiet skein.hostname=${name} skein.ip=${address}/24`;
  return `010000001a00${text('Linux')}${path}${text(options)}`;
}

async function startUefiGuest(kvm: LibvirtHost): Promise<void> {
  const os = `<os firmware='efi'><type arch='x86_64' machine='q35'>hvm</type>
    <firmware><feature name='secure-boot' enabled='no'/></firmware></os>`;
  await install(kvm, db, os, "<tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>");
  const script = `setvar Boot0042 -nv -bs -rt =${bootEntry(db)}\r\nsetvar BootOrder -nv -bs -rt =4200\r\n`;
  writeFileSync(join(kvm.dir, 'entry.nsh'), script);
  await kvm.sh(`mcopy -i db1.raw@@1M ${kvm.dir}/entry.nsh ::; virsh start db1`);
  await withShell(join(kvm.dir, 'db1.sock'), async (shell) => {
    assert.equal(await defineTpmIndex(shell, 1), 0);
    await shell('fs0:\\entry.nsh');
  });
  await kvm.sh('virsh reset db1');
  await countsOn(kvm, db);
}

/** Prints the response code of TPM2_NV_ReadPublic for the index that the guest defined under libvirt. */
const read_tpm_index =
  '(echo 80010000000e0000016901500001 | xxd -r -p >&3; dd bs=99 count=1 <&3 2>/dev/null | xxd -p -l 10 | cut -c13-) 3<>/dev/tpm0';

describe('import from libvirt', { skip: why_no_libvirt }, () => {
  const kvm = suiteLibvirt();
  const lab = suiteLab({ hypervisor: 'kvm', lease: 'default' });
  before(() => Promise.all([startBiosGuest(kvm()), startUefiGuest(kvm())]));

  // Commands go through n3, which never loses power.
  const run = (line: string) => cliOk(lab(), 'n3', line.split(' '), { timeout_ms });
  const row = (name: string) => rowOf(lab(), 'n3', 'instance', name);
  const instances = async () => (await rows(lab(), 'n3', 'instance')).map(({ name }) => String(name)).sort();
  const checksums = (paths: string) => kvm().sh(`find ${paths} -type f | sort | xargs sha256sum`);

  async function importing(line: string, succeeds = true): Promise<string> {
    const { destination, env } = kvm().server;
    const args = ['import', 'libvirt', destination, '--network', 'lan=br0', ...line.split(' ')];
    await allMembers(lab(), 'n3');
    const { code, stdout, stderr } = await cli(lab(), 'n3', args, { timeout_ms, env });
    assert.equal(code === 0, succeeds, stdout + stderr);
    return stdout + stderr;
  }

  async function assertCountsFrom(name: string, last: number): Promise<void> {
    const { node } = await runsOnce(lab(), 'n3', name);
    await countOnConsole(lab(), 'n3', name, 1, timeout_ms);
    const first = countsIn(consoleLog(lab(), node, name))[0]!;
    assert.ok(first > last, `${name} counts from ${first} after ${last}`);
  }

  async function assertWorks(guest: Guest, last: number): Promise<void> {
    const { name, address, mac, uuid } = guest;
    await assertCountsFrom(name, last);
    const [probe, expected] =
      guest === db ? [read_tpm_index, '00000000'] : ['head -n 1 /dev/vdb', 'second disk'];
    const command = `cat /sys/class/net/eth0/address /sys/class/dmi/id/product_uuid; ${probe}`;
    assert.equal(await runInGuest(lab(), 'n3', name, command), `${mac}\n${uuid}\n${expected}\n`);
    const ping = () => onClient(lab(), ['busybox', 'ping', '-c', '1', '-W', '2', address]).catch(() => null);
    await waitUntil(ping, `an answer from ${name}`);
  }

  test('--list shows running guests and what they would lose', async () => {
    const text = await importing('--list');
    for (const expected of [/web1/, /db1/, /running/, /2 snapshots/]) assert.match(text, expected);
  });

  test('a guest that runs or starts automatically is refused', async () => {
    assert.match(await importing('web1', false), /it is running/);
    await kvm().sh('virsh autostart web1; virsh autostart db1; virsh shutdown db1');
    await waitUntil(
      async () => (await kvm().sh('virsh list --name')) === 'web1',
      'db1 to stop',
      timeout_ms,
      250,
    );
    assert.match(await importing('db1', false), /starts automatically/);
    await kvm().sh('virsh autostart --disable db1');
    assert.deepEqual(await instances(), []);
  });

  test('--shutdown stops the guest only after the other checks', async () => {
    assert.match(await importing('web1 --shutdown -t sharedfile -n n9', false), /n9/);
    assert.equal(await kvm().sh('virsh list --autostart --name'), 'web1');
    const bases = 'web1.raw web1.first data.qcow2 data.first';
    const unchanged = await checksums(bases);
    await importing('web1 --shutdown --test-boot -t sharedfile -n n1');
    assert.equal(await kvm().sh('virsh list --name; virsh list --all --autostart --name'), '');
    assert.equal(await checksums(bases), unchanged);
  });

  test('--test-boot has started a copy without a network', async () => {
    const copy = (await instances()).find((name) => name !== 'web1')!;
    await assertCountsFrom(copy, lastCount(kvm(), web));
    assert.equal(await runInGuest(lab(), 'n3', copy, 'echo /sys/class/net/*'), '/sys/class/net/lo\n');
    await run(`instance remove -f --shutdown-timeout 0 ${copy}`);
  });

  test("an import changes none of the source's files, and leaves the instance stopped", async () => {
    const everything = '/var/lib/libvirt /etc/libvirt';
    const unchanged = await checksums(everything);
    await importing('db1 -t mirror -n n1:n2');
    assert.equal(await checksums(everything), unchanged);
    for (const { name } of guests) assert.equal((await row(name)).status, 'ADMIN_down');
  });

  test('the guests boot with their data, identity and network', async () => {
    await run('instance startup --force-multiple web1 db1');
    await Promise.all(guests.map((guest) => assertWorks(guest, lastCount(kvm(), guest))));
  });

  test('they fail over after a power cut', async () => {
    await waitUntil(async () => (await row('db1')).mirror === 'in sync', 'the replicas');
    const counts = guests.map(({ name }) => countsIn(consoleLog(lab(), 'n1', name)).at(-1)!);
    await labPowerOff(lab(), 'n1');
    for (const [index, guest] of guests.entries()) {
      await waitUntil(async () => (await row(guest.name)).pnode !== 'n1', 'the failover', timeout_ms, 500);
      await assertWorks(guest, counts[index]!);
    }
  });
});
