/** Snapshots of logical volumes, as an administrator uses them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { add, commandsOn } from './support/lvm-host.ts';
import { whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

test('LVM snapshots of a running guest roll back', { skip: await whyNoUmlHosts() }, async (t) => {
  const host = (await withUmlHosts(t, 1))[0]!;
  const { sh, skein, fails, output, shows } = commandsOn(host);
  await sh(
    `vgcreate xenvg ${host.disks[0]}; lvcreate --type thin-pool -L 64m -n pool xenvg; lvchange --errorwhenfull y xenvg/pool`,
  );
  await skein(`cluster init c1 --primary-ip ${host.address} --vg-name xenvg --enabled-disk-templates plain`);

  for (const [kind, params] of [
    ['thick', ''],
    ['thin', ',thin-pool=pool'],
  ])
    await t.test(`on ${kind} volumes`, async () => {
      await skein(`${add} --disk 0:size=8m${params} --disk 1:size=8m${params} --no-install a`);
      const devices = (await skein('instance list --no-headers -o disk.paths a')).replace(',', ' ');
      const fill = () =>
        sh(`for d in ${devices}; do dd if=/dev/urandom of=$d bs=1M seek=1 count=7 oflag=direct; done`);
      const checksum = () =>
        sh(`for d in ${devices}; do dd if=$d bs=1M count=8 iflag=direct status=none; done | md5sum`);
      await fill();
      const sum = await checksum();
      await skein('instance start a');
      await skein('snapshot create a first');
      assert.match(await skein('snapshot list --no-headers -o method,consistency'), /^native +crash$/);
      t.diagnostic(`${kind}: paused for ${await skein('snapshot list --no-headers -o paused_ms')} ms`);
      assert.equal(await skein('instance list --no-headers -o status a'), 'running');
      assert.doesNotMatch(await output('cluster verify'), /\.snap/);
      await skein('instance stop --timeout 0 a');
      await fill();
      if (kind === 'thick')
        await fails('instance grow-disk --ignore-ipolicy a 0 4m', /remove the snapshots first/);
      else await skein('instance grow-disk --ignore-ipolicy a 0 4m');
      await skein('snapshot rollback -f a first');
      assert.equal(await checksum(), sum);
      await skein('instance remove -f a');
      assert.equal(await sh('lvs --noheadings -o lv_name xenvg'), 'pool');
    });

  await t.test('in named pools, which are recognized by their tags', async () => {
    await sh(
      `vgcreate hdd ${host.disks[1]}; lvcreate --type thin-pool -L 64m -n thin hdd; lvchange --errorwhenfull y hdd/thin`,
    );
    await skein(`${add} --disk 0:size=8m,vg=hdd --disk 1:size=8m --no-install old`);
    await shows('storage pool list', /^vg\.hdd +vg +h1 +hdd +\d/m);
    await fails('storage pool add lean --thin hdd/typo', /thin pool hdd\/typo does not exist/);
    await skein('storage pool add bulk --vg hdd');
    await skein('storage pool add lean --thin hdd/thin');
    assert.match(await skein('storage pool list'), /^lean +thin +h1 +hdd\/thin +64M +64M/m);
    await skein(`${add} --disk 0:size=8m,pool=bulk --disk 1:size=8m,pool=lean --no-install a`);
    await skein('snapshot create a first');
    const places = await sh(
      "lvs --noheadings --separator / -o vg_name,pool_lv @originstname+a | tr -d ' ' | sort",
    );
    assert.deepEqual(places.split('\n'), ['hdd/', 'hdd/', 'hdd/thin', 'hdd/thin']);
    assert.doesNotMatch(await output('cluster verify'), /orphan|storage pool/);

    await sh('vgchange --deltag $(vgs --noheadings -o vg_tags hdd) hdd');
    for (const line of [`${add} --disk 0:size=8m,pool=bulk --no-install b`, 'cluster verify'])
      await fails(line, /skein storage pool mark bulk h1/);
    await skein('storage pool mark -f bulk h1');
    await sh('lvcreate -y -L 8m -n foreign hdd');
    await skein('instance modify --ignore-ipolicy --disk add:adopt=foreign,pool=bulk old');
    await skein('instance remove -f a');
    await fails('storage pool remove bulk', /holds disk\/\d of old/);
    await skein('storage pool remove lean');
    assert.equal(await sh('lvs --noheadings -o lv_name,lv_tags hdd/thin'), 'thin');
    await waitUntil(
      async () => (await sh('vgs -o vg_tags xenvg')).includes('skein_pool+default-vg'),
      'the marker of the default pool',
    );
  });
});
