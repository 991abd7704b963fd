/** Adoption of real logical volumes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { ok, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

test('adoption of logical volumes', { skip: await whyNoUmlHosts() }, async (t) => {
  const host = (await withUmlHosts(t, 1))[0]!;
  const sh = async (script: string) => (await ok(host.sh(script))).trim();
  const skein = async (line: string) => (await ok(host.skein(...line.split(' ')))).trim();
  async function fails(line: string, message: RegExp): Promise<void> {
    const { code, stdout, stderr } = await host.skein(...line.split(' '));
    assert.notEqual(code, 0, stdout);
    assert.match(stderr + stdout, message);
  }
  const add = 'instance add -t plain -n h1 --ignore-ipolicy -B memory=64m';
  const failing = `${add} --disk 0:adopt=old -H kvm:kvm_extra=-no-such-option`;
  const names = async () => (await sh('lvs --noheadings -o lv_name')).split(/\s+/).sort();
  const checksum = (path: string) => sh(`md5sum <${path}`);

  await skein(`cluster init c1 --primary-ip ${host.address}`);
  await sh(`vgcreate xenvg ${host.disks[0]}; vgcreate other ${host.disks[1]}
    lvcreate -L 16m -n old xenvg; lvcreate -l 100%FREE -n full xenvg; lvcreate -L 8m -n data other
    dd if=/dev/urandom of=/dev/xenvg/old bs=1M count=16 conv=fsync`);
  await skein('cluster modify --enabled-disk-templates plain,file --vg-name xenvg');
  const sum = await checksum('/dev/xenvg/old');
  const isUntouched = async () =>
    assert.deepEqual([await names(), await checksum('/dev/xenvg/old')], [['data', 'full', 'old'], sum]);

  await t.test('a volume that is missing or open is refused', async () => {
    await fails(`${add} --disk 0:adopt=none web`, /xenvg\/none does not exist/);
    const holder = await sh('exec 3</dev/xenvg/old; sleep 600 >/dev/null 2>&1 & echo $!');
    await fails(`${add} --disk 0:adopt=old web`, /xenvg\/old is in use/);
    await sh(`kill ${holder}`);
  });

  await t.test('a failing start gives the volume back', async () => {
    await fails(`${failing} web`, /no-such-option/);
    await isUntouched();
  });

  await t.test('so does a leader that is killed after it has taken the volume', async () => {
    const killed = sh(`until [ ! -e /dev/xenvg/old ]; do sleep 0.05; done
      kill -9 $(grep -l 'dist/agent[.]mjs' /proc/[0-9]*/cmdline | cut -d/ -f3 | sort -n | tail -n 1)`);
    const job = /\d+/.exec(await skein(`${failing} --submit web`))![0];
    await killed;
    const status = async () => (await host.skein('job', 'list', '--no-headers', '-o', 'status', job)).stdout;
    await waitUntil(async () => /error/.test(await status()), 'the job to fail', 180_000, 1_000);
    await isUntouched();
  });

  await t.test('an adopted volume keeps its data, even in a full volume group', async () => {
    await skein(`${add} --no-start --disk 0:adopt=old web`);
    await skein('instance modify --ignore-ipolicy --disk add:adopt=data,vg=other web');
    assert.equal(
      await skein('instance list --no-headers --units m -o disk.size/0,disk.size/1 --separator :'),
      '16:8',
    );
    const [name = ''] = (await sh('ls /dev/xenvg')).split('\n').filter((each) => each.endsWith('.disk0'));
    assert.equal(await checksum(`/dev/xenvg/${name}`), sum);
    await fails(`${add} --disk 0:adopt=${name} web2`, /already belongs to instance web/);
    await skein('instance remove --force web');
    assert.deepEqual(await names(), ['full']);
  });
});
