/** The disk template gluster on a real Gluster server. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { commandLine, withLab } from '../cluster/support.ts';
import { runsOnce } from '../cluster/support-guest.ts';
import { addNamespace, startGluster, whyNoGluster } from './support/gluster-server.ts';
import { add_guest, SharedGuest } from './support/shared-guest.ts';

const skip = await whyNoGluster();

test('the storage contract holds on Gluster', { skip }, async (t) => {
  const address = '192.0.2.1';
  const namespace = addNamespace(t, address);
  await startGluster(t, namespace, address);
  const confined = [
    `--net=/run/netns/${namespace}`,
    'unshare',
    '--mount',
    '--pid',
    '--mount-proc',
    '--kill-child',
  ];
  const script = `mount -t tmpfs tmpfs /run; ${process.execPath} ${import.meta.dirname}/support/gluster-contract.ts ${address}; exit`;
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
  const output = await new Promise<string>((done) =>
    execFile('nsenter', [...confined, 'sh', '-ec', script], { env, timeout: 240_000 }, (_error, out, err) =>
      done(out + err),
    ),
  );
  assert.match(output, /pass [1-9]\d*\n. fail 0/);
});

test('guests on Gluster', { skip }, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const { namespace, address } = lab.client!;
  const images = join(await startGluster(t, namespace, address), 'ganeti');
  const guest = await SharedGuest.in(lab);
  await guest.skein(`cluster modify --enabled-disk-templates gluster,file -D gluster:host=${address}`);
  await guest.refused(
    `${add_guest} -n ${guest.home} --disk 0:size=64m,volume=gv1 web1`,
    /cannot mount Gluster volume gv1/,
  );

  assert.match(await guest.skein('node list-storage -t gluster'), /n3 +gluster +gv0 +\d/);
  await guest.refused('cluster modify -D gluster:access=fuse', /expected userspace or kernelspace/);

  for (const access of ['kernelspace', 'userspace'])
    await t.test(`access=${access}`, async () => {
      await guest.skein(`${add_guest} -n ${guest.home} --disk 0:size=64m,access=${access} web1`);
      await guest.countsOn(true);
      const qemu = commandLine((await runsOnce(lab, guest.leader, 'web1')).pid).join(' ');
      assert.equal(qemu.includes('"driver":"gluster"'), access === 'userspace');
      await guest.skein(`instance migrate -f -n ${guest.other} web1`);
      await guest.skein('instance grow-disk --ignore-ipolicy web1 0 8m');
      assert.equal(statSync(join(images, readdirSync(images)[0]!)).size, 72 << 20);
      await guest.countsOn();
      await guest.skein(`instance failover -f --shutdown-timeout 0 -n ${guest.home} web1`);
      await guest.countsOn();
      await guest.skein('instance remove -f --shutdown-timeout 0 web1');
      assert.throws(() => readdirSync(images), { code: 'ENOENT' });
    });
});
