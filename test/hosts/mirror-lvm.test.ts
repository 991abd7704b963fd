/**
 * A guest with mirrored disks on logical volumes gets in sync, grows and fails over, and loses no record that
 * it acknowledged.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import { recordGuest } from '../long/record-guest.ts';
import { ok, type UmlHost, whyNoUmlHosts, withUmlHosts } from './support/uml-hosts.ts';

test('a mirrored guest on logical volumes keeps its data through host and storage failures', {
  skip: await whyNoUmlHosts(),
}, async (t) => {
  const hosts = await withUmlHosts(t, 3);
  const [h1, h2, h3] = hosts as [UmlHost, UmlHost, UmlHost];
  const skein = async (line: string) => (await ok(h1.skein(...line.split(' ')))).trim();
  const field = (name: string) => skein(`instance list --no-headers -o ${name} a`);
  const until = (what: string, holds: () => Promise<boolean>) => waitUntil(holds, what, 120_000, 500);
  const inSync = () =>
    until('the resync', async () => (await field('mirror')) === 'in sync').catch(async (error: Error) => {
      for (const host of hosts) {
        const logs = await host.sh('tail -n 20 /var/log/skein/*.log').catch(() => null);
        t.diagnostic(logs?.stdout ?? `${host.name} does not answer`);
      }
      throw new Error(`${error.message}: ${await field('mirror')}`);
    });
  /**
   * Returns the record numbers that the guest has printed on a host after `letter`: A for a written record, F
   * for the last record found at boot.
   */
  const said = async (host: UmlHost, letter: string): Promise<readonly number[]> => {
    const { stdout } = await host.sh('cat /run/skein/kvm/a/console.log');
    return [...stdout.matchAll(new RegExp(`${letter} ([0-9a-f]{8})\n`, 'g'))].map(([, hex = '']) =>
      Number.parseInt(hex, 16),
    );
  };
  const volumesOn = async (host: UmlHost) =>
    (await ok(host.sh('lvs --noheadings --units m -o lv_size xenvg'))).trim();

  await Promise.all(hosts.map((host) => ok(host.sh(`vgcreate xenvg ${host.disks[0]}`))));
  await t.test('the storage contract holds', async () => {
    assert.match(await ok(h1.sh(`node ${import.meta.dirname}/support/mirror-lvm-contract.ts`)), /pass [1-9]/);
  });
  await skein(`cluster init c1 --primary-ip ${h1.address}`);
  for (const host of [h2, h3]) await ok(host.skein('join', JSON.parse(await skein('--json node add')).token));
  await skein(
    'cluster modify --vg-name xenvg --enabled-disk-templates mirror,plain,file -D mirror:storage=lvm',
  );
  // These hosts copy slowly, so the disk is small. It is large enough for ten minutes of records.
  await skein(
    `instance add -t mirror -s 13m -n h2:h3 --no-install --no-start --ignore-ipolicy -B memory=32m a`,
  );
  await assert.rejects(
    skein('instance add -t mirror -s 1200m --no-install --ignore-ipolicy b'),
    /needs 1200 MiB of disk/,
  );
  const path = await field('disk.paths');
  assert.deepEqual([await volumesOn(h2), await volumesOn(h3)], ['16.00m', '16.00m']);
  await ok(h2.sh(`echo ${recordGuest().toString('base64')} | base64 -d | dd of=${path} conv=fsync`));
  await ok(h2.sh(`dd if=/dev/urandom of=${path} bs=1M seek=14 count=2 conv=fsync`));
  const tail = (host: UmlHost) =>
    ok(host.sh(`dd if=${path} bs=1M skip=14 iflag=direct status=none | sha256sum`));
  await skein('instance start a');
  await inSync();
  await skein('instance grow-disk --ignore-ipolicy a 0 1m');
  await inSync();
  assert.deepEqual([await volumesOn(h2), await volumesOn(h3)], ['20.00m', '20.00m']);
  assert.equal(await tail(h3), await tail(h2));
  await skein('instance verify-disks a');
  assert.doesNotMatch((await h1.skein('cluster', 'verify')).stdout, /xenvg/);

  await until('records on h2', async () => (await said(h2, 'A')).length > 3);
  await inSync();
  const acknowledged = (await said(h2, 'A')).at(-1)!;
  await h2.powerOff();
  await until('records on h3', async () => (await said(h3, 'A')).length > 3);
  const [found = 0] = await said(h3, 'F');
  assert.ok(found >= acknowledged, `it acknowledged record ${acknowledged}, and found ${found} on h3`);

  await skein('instance replace-disks -n h1 a');
  await inSync();
  assert.equal(await tail(h1), await tail(h3));
  await h2.powerOn();
  await until('h2 to remove its old replica', async () => (await volumesOn(h2)) === '');

  // The primary's physical volume is restored from a copy that was made while the guest ran.
  const copy = (from: string, to: string) => `dd if=${from} of=${to} bs=1M count=24 conv=fsync`;
  await ok(h3.sh(`${copy(h3.disks[0], '/run/earlier')} iflag=direct`));
  const records = (await said(h3, 'A')).length;
  await until('later records', async () => (await said(h3, 'A')).length > records + 3);
  const latest = (await said(h3, 'A')).at(-1)!;
  await skein('instance shutdown --timeout 0 a');
  await ok(h3.sh(copy('/run/earlier', h3.disks[0])));
  await skein('instance start a');
  assert.equal(await field('pnode'), 'h1');
  await until('records on h1', async () => (await said(h1, 'A')).length > 0);
  assert.ok((await said(h1, 'F'))[0]! >= latest);
  await skein('instance remove -f --shutdown-timeout 0 a');
  assert.deepEqual([await volumesOn(h1), await volumesOn(h3)], ['', '']);
});
