/**
 * Two Linux guests are rehearsed, and then promoted although the host of their standbys is dead. The tests
 * build on each other.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { before, describe, test } from 'node:test';
import { labPowerOff } from '../../../cli/lab/faults.ts';
import { missingForNamespaces } from '../../../src/drivers/testing/in-namespace.ts';
import { cli, cliOk, suiteLab, waitUntil } from '../../cluster/support.ts';
import { runInGuest } from '../../cluster/support-guest.ts';
import { pairLabs } from '../support/namespace-sites.ts';

const skip = await missingForNamespaces('nft', 'conntrack', 'dnsmasq', 'qemu-system-x86_64');

describe('standbys of Linux guests', { skip, timeout: 600_000 }, () => {
  const labs = { prod: suiteLab({ hypervisor: 'kvm', nodes: 1 }), dr: suiteLab({ hypervisor: 'kvm' }) };
  const prod = (line: string): Promise<string> => cliOk(labs.prod(), 'n1', line.split(' '));
  const dr = (line: string): Promise<string> => cliOk(labs.dr(), 'n1', line.split(' '));
  const field = async (name: string, instance: string): Promise<string> =>
    (await dr(`instance list --no-headers -o ${name} ${instance}`)).trim();
  const sh = (guest: string, command: string): Promise<string> => runInGuest(labs.dr(), 'n1', guest, command);
  const reaches = async (guest: string, host: string): Promise<boolean> =>
    /1 packets received/.test(await sh(guest, `ping -c1 -W2 ${host}`));
  const inSync = () =>
    waitUntil(async () => (await field('mirror', 'app')) === 'in sync', 'the replicas of app');
  const sums = (): readonly string[] =>
    globSync(`${labs.dr().node('n3').disk_dir}/db/*`)
      .sort()
      .map((path) => createHash('sha1').update(readFileSync(path)).digest('hex'));
  const hardware =
    'cat /sys/class/dmi/id/product_uuid /sys/block/vda/serial /sys/class/net/eth0/address; nproc';
  let original = '';

  before(async () => {
    await pairLabs(labs.prod(), labs.dr());
    for (const [skein, name] of [
      [prod, 'office'],
      [dr, 'spare'],
    ] as const) {
      await skein(`network add --network 10.77.0.0/24 --dhcp ${name}`);
      await skein(`network connect --nic-parameters mode=bridged,link=br0 ${name}`);
    }
    await dr('site modify prod --network office=spare');
    await prod('cluster modify -B vcpus=2');
    const add =
      'instance add -t file -s 64m -o skein-busybox+default -B memory=128m --net 0:network=office,ip=10.77.0.';
    await prod(`${add}61 --tags skein:priority:1 db`);
    await prod(`${add}62 app`);
    await prod('instance add -t file -s 1m --no-install --no-start --no-nics -B memory=32m blank');
    original = await runInGuest(labs.prod(), 'n1', 'db', hardware);
    await prod('replication add --to dr --all --every 1d');
    await prod('replication run');
    for (const [name, node] of [
      ['db', 'n3'],
      ['app', 'n2'],
    ] as const)
      if ((await field('pnode', name)) !== node) await dr(`instance move -f -n ${node} ${name}`);
    await dr('instance modify -t mirror -n n3 app');
    await prod('replication run app');
    await labPowerOff(labs.prod(), 'n1');
  });

  test('copies on different hosts reach each other with their own addresses, and nothing else', async () => {
    const earlier = sums();
    const { code, stderr: report } = await cli(
      labs.dr(),
      'n1',
      'site rehearse prod app db --keep'.split(' '),
    );
    assert.equal(code, 0, report);
    assert.match(report, /app has booted.*db has booted/s);
    await waitUntil(() => reaches('rehearsal.app', '10.77.0.61'), 'the copies to reach each other');
    assert.ok(await reaches('rehearsal.db', 'app'));
    for (const { address } of [labs.dr().client!, labs.dr().node('n2')])
      assert.ok(!(await reaches('rehearsal.app', address)), address);
    assert.deepEqual([sums(), earlier.length], [earlier, 1]);
  });

  test('a guest that does not boot fails the rehearsal, which still cleans up', async () => {
    await assert.rejects(
      dr('site rehearse prod blank --boot-timeout 2s'),
      /the rehearsal has failed for blank/,
    );
    assert.doesNotMatch((await dr('instance list')) + (await dr('network list')), /rehearsal/);
    assert.match(await dr('site status prod'), /^app .* passed .*\nblank .* failed /m);
  });

  test('standbys on a dead host are promoted with their identity, and become redundant again', async () => {
    await inSync();
    await dr('instance failover -f app');
    await labPowerOff(labs.dr(), 'n3');
    await dr('site promote prod --force app db');
    assert.equal(await sh('db', hardware), original);
    await waitUntil(
      () => reaches('app', labs.dr().client!.address),
      'the promoted guest to reach the real network',
    );
    if ((await field('snodes', 'app')) === 'n3') await dr('instance replace-disks -n n1 app');
    await inSync();
  });
});
