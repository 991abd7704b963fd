/** The disk template plain on real LVM, as an administrator uses it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { add, commandsOn } from './support/lvm-host.ts';
import { ok, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

const skip = await whyNoUmlHosts();
const mib = 1 << 20;

test('the storage contract holds on LVM', { skip }, async (t) => {
  const host = (await withUmlHosts(t, 1, `${import.meta.dirname}/support/no-agent.sh`))[0]!;
  await ok(host.sh(`vgcreate contract ${host.disks.join(' ')}`));
  assert.match(await ok(host.sh(`node ${import.meta.dirname}/support/lvm-contract.ts`)), /pass [1-9]/);
});

test('instances on logical volumes', { skip }, async (t) => {
  const host = (await withUmlHosts(t, 1))[0]!;
  const { sh, skein, fails, shows, deviceOf } = commandsOn(host);
  const volumes = () => sh('lvs --noheadings -o lv_name xenvg');
  const nonZeroBytes = async (device: string) => Number(await sh(`tr -d '\\0' <${device} | wc -c`));
  const checksum = (path: string) => sh(`cat ${path} | md5sum`);

  await t.test('plain needs a volume group', async () => {
    await skein(`cluster init c1 --primary-ip ${host.address}`);
    await fails('cluster modify --enabled-disk-templates plain,file', /needs a volume group/);
    await fails('cluster modify --vg-name=-a', /invalid volume group name/);
    await skein('cluster modify --enabled-disk-templates plain,file --vg-name xenvg');
    await fails(`${add} -n h1 -s 16m --no-install a`, /volume group xenvg does not exist/);
  });

  await t.test('nodes report the space of the volume group', async () => {
    await sh(`pvcreate --yes --setphysicalvolumesize 201m ${host.disks[0]}; vgcreate xenvg ${host.disks[0]}`);
    await sh(
      `lvcreate -L 64m -n old xenvg; yes | head -c ${64 * mib} >/dev/xenvg/old; lvremove --yes xenvg/old`,
    );
    await shows('node list --no-headers -o dfree --units m', /^200$/);
    assert.match(await skein('node list-storage -t lvm-vg --units m'), /xenvg +200 +0 +200/);
  });

  await t.test('a new or grown volume shows no earlier data', async () => {
    await skein(`${add} -s 13m --no-install --no-start a`);
    const device = await deviceOf('a');
    assert.match(device, /^\/dev\/xenvg\/[-0-9a-f]{36}\.disk0$/);
    await skein('instance grow-disk --ignore-ipolicy a 0 5m');
    assert.equal(await skein('instance list --no-headers --units m -o disk.size/0'), '24');
    assert.equal(await sh(`blockdev --getsize64 ${device}`), String(24 * mib));
    assert.equal(await nonZeroBytes(device), 0);
  });

  await t.test('a grow that was interrupted is zeroed before the guest starts', async () => {
    const device = await deviceOf('a');
    await sh(`lvchange --addtag skein_zero_from+24 ${device}; lvextend -L 32m ${device}`);
    assert.notEqual(await nonZeroBytes(device), 0);
    await skein('instance start a');
    assert.equal(await nonZeroBytes(device), 0);
    await skein('instance grow-disk --ignore-ipolicy --absolute a 0 32m');
  });

  await t.test('what does not fit is refused and leaves nothing', async () => {
    const before = await volumes();
    await fails(`${add} -s 400m --no-install b`, /disk|space/);
    await fails(`${add} -n h1 --disk 0:size=8m --disk 1:size=400m --no-install b`, /disk|not enough space/);
    await fails(
      'instance grow-disk --ignore-ipolicy a 0 400m',
      /xenvg: 400 MiB are needed, 168 MiB are free/,
    );
    await fails('cluster modify --vg-name other', /have disks in xenvg: a/);
    assert.equal(await volumes(), before);
    await skein('instance remove --force --shutdown-timeout 0 a');
    assert.equal(await volumes(), '');
  });

  await t.test('an installed guest runs, grows, and runs again after a power loss', async () => {
    await skein(`${add} -s 64m web`);
    await skein('instance grow-disk --ignore-ipolicy web 0 4m');
    await sh('sync');
    await host.powerOff();
    await host.powerOn();
    const running = async () =>
      /^running/.test((await host.skein('instance', 'list', '-o', 'status', '--no-headers')).stdout);
    await waitUntil(running, 'the guest', 120_000, 2_000);
    // A guest counts as running before QEMU has opened its disks.
    await shows('instance console --log web', /SYSLINUX|Linux|SKEIN-GUEST/);
    assert.match(await sh('lvs --noheadings -o lv_attr xenvg'), /^-wi-ao/);
    await skein('instance remove --force --shutdown-timeout 0 web');
  });

  await t.test('a backup and a conversion keep the data', async () => {
    await skein(`${add} -s 16m --no-install --no-start web`);
    const device = await deviceOf('web');
    await sh(`dd if=/dev/urandom of=${device} bs=1M seek=6 count=10 conv=fsync`);
    const sum = await checksum(device);
    await skein('backup export --force -n h1 web');
    await skein('instance remove --force web');
    // Under another name, the OS definition's rename script would change the disk.
    await skein('backup import -t plain --src-node h1 --src-dir web -n h1 --ignore-ipolicy web');
    assert.equal(await checksum(await deviceOf('web')), sum);
    await skein('instance stop --timeout 0 web');
    await skein('instance modify --ignore-ipolicy -t file web');
    assert.deepEqual([await volumes(), await checksum('/srv/skein/file-storage/web/*')], ['', sum]);
    await skein('instance modify --ignore-ipolicy -t plain web');
    assert.equal(await checksum(await deviceOf('web')), sum);
    await skein('instance remove --force web');
    assert.equal(await volumes(), '');
  });

  await t.test('a conversion rounds the size up', async () => {
    await skein(`${add} -t file -s 10m --no-install --no-start web`);
    await skein('instance modify --ignore-ipolicy -t plain web');
    assert.equal(await skein('instance list --no-headers --units m -o disk.size/0'), '12');
  });

  await t.test('a hanging LVM fails the jobs that need it, and no others', async () => {
    // Every LVM command waits for this lock. It is held until the host is removed, so this test comes last.
    await sh(
      "flock /run/lock/lvm/V_xenvg -c 'echo $$; exec sleep 300 >/dev/null' 2>/dev/null </dev/null >/run/holder & until test -s /run/holder; do sleep 0.1; done; cat /run/holder",
    );
    const hanging = fails(`${add} -n h1 -s 8m --no-install a`, /LVM does not answer/);
    await skein(`${add} -t file -s 8m --no-install b`);
    await hanging;
    assert.equal(await skein('instance list --no-headers -o status b'), 'ADMIN_down');
  });
});
