/** Settings with which a real QEMU could not start. */
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { test } from 'node:test';
import { cli, withLab } from './support.ts';

test('a setting that prevents a start is refused, and a dry run finds one that was forced', {
  timeout: 300_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', nodes: 1 });
  async function expect(code: number, line: string, text = /^/): Promise<void> {
    const done = await cli(lab, 'n1', line.split(' '));
    assert.equal(done.code, code, `${line}: ${done.stderr}`);
    assert.match(done.stdout + done.stderr, text, line);
  }
  const add = 'instance add -t sharedfile -s 8m -o noop -B memory=32m';
  await expect(1, `${add} --dry-run -H kvm:kernel_path=/nosuch vm`, /nosuch/);
  await expect(1, `${add} --dry-run -H kvm:kvm_extra=-nosuch vm`, /nosuch/);
  await expect(0, `${add} --no-start -H kvm:initrd_path=/unused vm`);
  await expect(0, 'instance startup --dry-run vm');
  await expect(1, 'instance startup --dry-run -H kernel_path=/nosuch vm', /nosuch/);
  for (const change of [
    '-B memory=64t',
    '-B vcpus=999',
    '-H cdrom_image_path=/nosuch',
    '-H cpu_type=nosuch',
    '-H machine_version=nosuch',
    '-H kvm_extra=-nosuch',
    '--net add:mode=bridged,link=nosuch',
  ])
    await expect(1, `instance modify --ignore-ipolicy ${change} vm`, /use --force/);
  await expect(1, 'cluster modify -H kvm:kvm_extra=-nosuch', /vm could no longer start/);

  await expect(0, 'instance modify --force -H cpu_type=nosuch vm', /cannot start on its node/);
  await expect(1, 'instance startup --dry-run vm', /nosuch/);
  await expect(0, 'instance modify -H boot_order=network vm', /cannot start on its node/);
  await expect(0, 'instance modify -H cpu_type=default vm');

  await expect(0, 'instance modify --force -H kernel_path=/nosuch vm');
  mkdirSync(`${lab.dir}/backups`);
  await expect(0, `backup target add --shared vault ${lab.dir}/backups`);
  await expect(0, 'backup create vm');
  await expect(0, 'backup restore --as copy vm', /cannot start on its node.*nosuch/);
  await expect(0, 'instance modify -H kernel_path= vm');

  await expect(0, 'instance startup vm');
  await expect(1, 'instance modify -H kvm_extra=-nosuch vm', /use --force/);
  await expect(0, 'instance modify --force --net add:mode=bridged,link=nosuch vm', /next start/);
  await expect(1, 'instance reboot --dry-run vm', /nosuch/);
});
