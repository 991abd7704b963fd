/** The disk templates ext and blockdev with real guests on loop devices. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labCut, labHeal } from '../../cli/lab/faults.ts';
import {
  attachLoopDevice,
  loopDevicesIn,
  loopDirectory,
  tracedProvider,
  whyNoLoopDevices,
} from '../../src/drivers/storage/testing/loop-devices.ts';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { commandLine, rowOf, submitAndWait, waitUntil } from '../cluster/support.ts';
import { runInGuest, runsOnce } from '../cluster/support-guest.ts';
import { add_guest, SharedGuest } from './support/shared-guest.ts';

const mib = 1 << 20;

test('guests on external storage', { skip: whyNoLoopDevices() }, async (t) => {
  // The lab must end before its loop devices are removed.
  const later: (() => Promise<void>)[] = [];
  const directory = loopDirectory({ after: (act) => later.push(act) });
  const provider = tracedProvider(directory);
  const env = { SKEIN_EXTSTORAGE_PATH: provider.search_path, LOOPFILE_DIR: provider.volumes };
  const lab = await withHookedLab(t, { hypervisor: 'kvm' }, env).finally(() => {
    for (const act of later) t.after(act);
  });
  const guest = await SharedGuest.in(lab);
  const { home, other, leader } = guest;
  const calls = () =>
    provider
      .calls()
      .map((call) => call.replace(home, 'A').replace(other, 'B'))
      .join(', ');
  const volume = () => fs.readFileSync(join(provider.volumes, fs.readdirSync(provider.volumes).sort()[0]!));
  await guest.skein('cluster modify --enabled-disk-templates ext,blockdev,file');

  await t.test('the providers are listed', async () => {
    assert.match(await guest.skein('storage list'), /loopfile +Y +[\d.]+[MGT] +[\d.]+[MGT]\ntraced +Y/);
    assert.match(
      await guest.skein('storage info traced'),
      /nodegroups:\n +default\n.*\n +pool: A subdirectory\n/,
    );
    assert.match(await guest.skein('storage diagnose'), /Node: n3, status: valid .*parameters: pool, tier/);
    const op = {
      OP_ID: 'OP_EXT_STORAGE_DIAGNOSE',
      output_fields: ['name', 'nodegroup_status'],
      names: ['traced'],
    };
    assert.deepEqual((await submitAndWait(lab, leader, [op])).ops[0]?.result, [
      ['traced', { default: true }],
    ]);
  });

  await t.test('a wrong request and a hanging provider leave nothing', async () => {
    await guest.refused(`${add_guest} -s 64m web1`, /has no storage provider/);
    await guest.refused(`${add_guest} --disk 0:size=64m,provider=traced,teir=1 web1`, /no parameter "teir"/);
    provider.before('setinfo', 'sleep 600');
    await guest.refused(
      `${add_guest} --disk 0:size=64m,provider=traced,script-timeout=3 web1`,
      /provider traced: script "setinfo" did not finish within 3 s/,
    );
    provider.before('setinfo', '');
    assert.deepEqual([fs.readdirSync(provider.volumes), loopDevicesIn(directory)], [[], []]);
  });

  await t.test('a guest is installed, and bypasses the page cache', async () => {
    await guest.skein(`${add_guest} -n ${home} --disk 0:size=64m,provider=traced,tier=gold,name=root web1`);
    await guest.countsOn(true);
    const { EXTP_TIER, VOL_CNAME } = provider.environment('open');
    assert.deepEqual([EXTP_TIER, VOL_CNAME], ['gold', 'root']);
    const qemu = commandLine((await runsOnce(lab, leader, 'web1')).pid);
    assert.match(qemu.find((word) => word.includes('host_device')) ?? '', /"direct":true/);
  });

  await t.test('it migrates and fails over', async () => {
    calls();
    await guest.skein(`instance migrate -f -n ${other} web1`);
    assert.equal(
      calls(),
      'A attach, A open False, B attach, B close, B open False, A close, A detach, B attach, B open True',
    );
    await guest.countsOn();
    await guest.skein(`instance failover -f --shutdown-timeout 0 -n ${home} web1`);
    assert.match(calls(), /^B close, B detach, (A attach, )+A open True$/);
    await guest.countsOn();
  });

  await t.test('it grows while it runs, unless the provider refuses', async () => {
    provider.before('grow', 'echo the array is full >&2; exit 1');
    await guest.refused('instance grow-disk --ignore-ipolicy web1 0 8m', /the array is full/);
    assert.deepEqual((await rowOf(lab, leader, 'instance', 'web1'))['disk.sizes'], [64]);
    provider.before('grow', '');
    await guest.skein('instance grow-disk --ignore-ipolicy web1 0 8m');
    assert.ok(
      volume()
        .subarray(64 * mib)
        .equals(Buffer.alloc(8 * mib)),
    );
    assert.equal(Number(await runInGuest(lab, leader, 'web1', 'cat /sys/block/vda/size')) * 512, 72 * mib);
  });

  await t.test(
    'it restarts elsewhere when its node is cut off, and that node detaches the volume',
    async () => {
      await labCut(lab, home);
      await waitUntil(
        async () => (await rowOf(lab, leader, 'instance', 'web1')).pnode !== home,
        'the failover',
      );
      await guest.countsOn();
      await labHeal(lab, home);
      await waitUntil(() => loopDevicesIn(directory).length === 1, 'the old node to detach the volume');
    },
  );

  await t.test('it is backed up, restored onto loopfile, converted and removed', async () => {
    await guest.skein('instance stop --timeout 0 web1');
    const data = volume();
    assert.match(await guest.skein('instance activate-disks web1'), /:disk\/0:\/dev\/loop\d+/);
    await guest.skein('instance deactivate-disks web1');
    assert.deepEqual(loopDevicesIn(directory), []);
    await guest.skein(`backup export --force -n ${other} web1`);
    await guest.skein('instance remove -f web1');
    assert.deepEqual([fs.readdirSync(provider.volumes), loopDevicesIn(directory)], [[], []]);
    const disk = '--disk 0:size=72m,provider=loopfile';
    await guest.skein(
      `backup import -t ext ${disk} --src-node ${other} --src-dir web1 -n ${other} --ignore-ipolicy web1`,
    );
    await guest.skein('instance stop --timeout 0 web1');
    await guest.skein('instance modify --ignore-ipolicy -t file web1');
    await guest.skein('instance modify --ignore-ipolicy -t ext --disk-parameters provider=loopfile web1');
    assert.ok(volume().equals(data));
    await guest.skein('instance start web1');
    await guest.countsOn();
    for (const target of ['file', 'ext --disk-parameters provider=traced'])
      await guest.skein(`instance modify --ignore-ipolicy -t ${target} web1`);
    await guest.countsOn();
    await guest.skein('instance stop --timeout 0 web1');
    fs.writeFileSync(join(directory, 'installed'), volume());
    await guest.skein('instance remove -f web1');
    assert.deepEqual([fs.readdirSync(provider.volumes), loopDevicesIn(directory)], [[], []]);
  });

  await t.test(
    'a block device is adopted, and keeps its data when its instance fails or is removed',
    async (t) => {
      const data = fs.readFileSync(join(directory, 'installed'));
      const device = attachLoopDevice(join(directory, 'lun'), data);
      const links = `/dev/disk/skein-test-${process.pid}`;
      const created = fs.mkdirSync(links, { recursive: true })!;
      t.after(() => fs.rmSync(created, { recursive: true }));
      for (const name of ['lun', 'alias']) fs.symlinkSync(device, join(links, name));
      const adopt = (name: string) => `${add_guest} -t blockdev -n ${other} --disk 0:adopt=${links}/${name}`;

      await guest.refused(`${add_guest} -t blockdev -s 64m web1`, /can only adopt/);
      await guest.refused(`${adopt('lun')} -H kvm:kvm_extra=-no-such-option web1`, /no-such-option/);
      assert.ok(fs.readFileSync(device).equals(data));
      await guest.skein(`${adopt('lun')} web1`);
      await guest.countsOn();
      await guest.refused(`${adopt('alias')} web2`, /already belongs to instance web1/);
      await guest.refused('instance grow-disk web1 0 8m', /cannot grow/);
      await guest.skein(`instance migrate -f -n ${leader} web1`);
      await guest.countsOn();
      await guest.skein(`instance failover -f --shutdown-timeout 0 -n ${other} web1`);
      await guest.countsOn();
      await guest.skein('instance stop --timeout 0 web1');
      const written = fs.readFileSync(device);
      await guest.skein('instance remove -f web1');
      assert.ok(fs.readFileSync(device).equals(written));
    },
  );
});
