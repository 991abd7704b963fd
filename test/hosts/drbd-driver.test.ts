/** Each call of the DRBD driver on two real kernels, without an agent. The steps build on each other. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import type { ReplicaLink, ReplicationStatus } from '../../src/drivers/storage/replication.ts';
import { waitUntil } from '../cluster/support.ts';
import { whyNoDrbd } from './support/drbd-cluster.ts';
import { ok, type UmlHost, withUmlHosts } from './support/uml-hosts.ts';

const mib = 1 << 20;
const first_disk = {
  uuid: 'd1',
  instance_name: 'web',
  size: 16,
  logical_id: ['h1', 'h2', 11000, 11001, 11002, 'very-secret'],
  params: {
    vg: 'xenvg',
    metavg: 'xenvg',
    volume: 'd1.disk0',
    'net-custom': '--ping-int 1 --ping-timeout=20',
  },
};
let disk = first_disk;

function sideOf(host: UmlHost, peer: UmlHost) {
  const device = `/dev/drbd1100${host.name.slice(1)}`;
  const sh = async (script: string) => (await ok(host.sh(script))).trim();
  async function ask(...call: readonly unknown[]) {
    const server = connect(host.socket);
    server.write(JSON.stringify(call));
    const { value, error } = JSON.parse(await text(server));
    if (error !== undefined) throw new Error(error);
    return value;
  }
  const call = (name: string, ...args: readonly unknown[]) => ask(name, disk, ...args);
  const write = (block: number) =>
    `dd if=/dev/urandom of=${device} bs=4k seek=${block} count=1 oflag=direct,dsync`;
  return {
    ...host,
    device,
    sh,
    ask,
    call,
    link: (link: Partial<ReplicaLink> = {}) =>
      call('connect', {
        local_ip: host.address,
        peer_ip: peer.address,
        two_primaries: false,
        discard_local: false,
        ...link,
      }),
    async reaches(wanted: Partial<ReplicationStatus>) {
      const matches = (status: object) => isDeepStrictEqual(status, { ...status, ...wanted });
      const what = `${JSON.stringify(wanted)} on ${host.name}`;
      await waitUntil(async () => matches(await call('status')), what, 40_000, 200);
    },
    write: (block: number) => sh(write(block)),
    /** /run/written appears when the write is acknowledged. */
    startWrite: (block: number) =>
      sh(`rm -f /run/written; (${write(block)}; touch /run/written) >/dev/null 2>&1 &`),
    written: async () => (await host.sh('test -e /run/written')).code === 0,
    sum: () => sh(`dd if=/dev/xenvg/${disk.params.volume}_data iflag=direct bs=1M status=none | md5sum`),
    bytes: async () => Number(await sh(`cat /sys/block/${device.slice(5)}/size`)) * 512,
  };
}

test('the DRBD driver', { skip: await whyNoDrbd() }, async (t) => {
  const [h1, h2] = (await withUmlHosts(t, 2, join(import.meta.dirname, 'support/drbd-server.ts'))) as [
    UmlHost,
    UmlHost,
  ];
  const [a, b] = [sideOf(h1, h2), sideOf(h2, h1)];
  const both = <T>(act: (side: typeof a) => Promise<T>) => Promise.all([act(a), act(b)]);
  const in_sync = {
    connection: 'connected',
    data: 'up-to-date',
    peer_data: 'up-to-date',
    out_of_sync_bytes: 0,
  } as const;
  const asked = (side: typeof a) =>
    waitUntil(async () => (await side.ask('questions')).includes(disk.uuid), 'the handler', 40_000, 200);
  async function bothHave(sum: string): Promise<void> {
    await both((side) => side.reaches({ ...in_sync, frozen: false }));
    assert.deepEqual(await both((side) => side.sum()), [sum, sum]);
  }
  let failed = false;
  const step = (name: string, run: () => Promise<void>) =>
    t.test(name, { skip: failed }, () =>
      run().catch(async (error: unknown) => {
        failed = true;
        console.log(
          (await both((side) => side.sh('cat /proc/drbd; dmesg | grep drbd | tail -30'))).join('\n\n'),
        );
        throw error;
      }),
    );

  await step('new replicas are in sync without a resync', async () => {
    await both((side) =>
      side.sh('vgcreate xenvg /dev/ubdb; modprobe drbd usermode_helper=/var/tmp/earlier-helper'),
    );
    await both((side) => side.call('create'));
    assert.equal(await a.call('status'), null);
    await both((side) => side.call('up'));
    await assert.rejects(a.call('initialize'), /not connected/);
    await both((side) => side.link());
    await both((side) => side.reaches({ connection: 'connected', data: 'inconsistent' }));
    await assert.rejects(a.call('promote'), /UpToDate/);
    await a.call('initialize');
    await both((side) => side.reaches(in_sync));
    await both(async (side) => [await side.call('up'), await side.link(), await side.call('initialize')]);
    assert.deepEqual(await a.call('activate'), { kind: 'block', path: a.device });
    const hashes = () => both((side) => side.call('hash', 0, mib, mib));
    const [, before] = await hashes();
    await a.write(0);
    const after = await hashes();
    assert.deepEqual(after[1], after[0]);
    assert.notDeepEqual(after[1], before);
    await bothHave(await a.sum());
    assert.doesNotMatch(await a.sh('dmesg'), /Began resync/);
  });

  await step("another program's device keeps its helper and its minor", async () => {
    await a.sh(`printf '#!/bin/sh\\nexit 5\\n' >/var/tmp/earlier-helper; chmod +x /var/tmp/earlier-helper`);
    await a.sh('drbdsetup new-resource resource7; drbdsetup new-minor resource7 7 0');
    const helper = '$(cat /sys/module/drbd/parameters/usermode_helper)';
    const codes = ['fence-peer resource7', 'split-brain minor-7', 'before-resync-source minor-11001'].map(
      async (event) => (await h1.sh(`${helper} ${event}`)).code,
    );
    assert.deepEqual(await Promise.all(codes), [5, 5, 0]);
    const other = { ...disk, uuid: 'd2', logical_id: ['h1', 'h2', 11001, 7, 7, 's'] };
    await assert.rejects(a.ask('up', other), /in use for something other/);
    await a.ask('down', other);
    assert.match(await a.sh('cat /proc/drbd; drbdsetup down resource7'), /7: cs:Unconfigured/);
  });

  await step('an open device is neither demoted nor taken down', async () => {
    const pid = await a.sh(`exec 3<${a.device}; sleep 600 >/dev/null 2>&1 & echo $!`);
    await assert.rejects(a.call('demote'), /held open/);
    await assert.rejects(a.call('down'), /held open/);
    await a.call('deactivate');
    await a.reaches({ ...in_sync, role: 'primary' });
    await a.sh(`kill ${pid}`);
  });

  await step('after a cut, writes stay frozen until they are resumed', async () => {
    b.setLink(false);
    await a.startWrite(1);
    await asked(a);
    await a.reaches({ frozen: true, connection: 'connecting', peer_data: null });
    await b.reaches({ frozen: false, connection: 'connecting', data: 'up-to-date' });
    await assert.rejects(b.call('promote'), /may not be written alone/);
    await a.call('up');
    assert.equal(await a.written(), false);
    await a.call('resume');
    await waitUntil(a.written, 'the write');
    await Promise.all([a.link({ discard_peer: true }), b.link({ discard_local: true })]);
    await a.write(2);
    b.setLink(true);
    await bothHave(await a.sum());
  });

  await step('a connection is not dropped for a link with other addresses', async () => {
    assert.equal(await a.link({ peer_ip: '127.0.0.2' }), false);
    assert.equal(await a.link(), true);
    const { connection, frozen } = await a.call('status');
    assert.deepEqual([connection, frozen], ['connected', false]);
  });

  await step('a device is found even if the disk no longer names its minor', async () => {
    const renumbered = { ...disk, logical_id: disk.logical_id.with(3, 77).with(4, 77) };
    assert.equal(await b.ask('status', renumbered), null);
    assert.equal((await b.ask('anyStatus', renumbered)).peer_role, 'primary');
  });

  await step('a flush that is in flight completes when the primary leaves its peer', async () => {
    const volume = `/dev/xenvg/${disk.params.volume}_data`;
    await a.sh(`dmsetup suspend ${volume}; rm -f /run/written`);
    await a.sh(`(sync ${a.device}; touch /run/written) >/dev/null 2>&1 &`);
    await waitUntil(async () => / ap:1 /.test(await a.sh('cat /proc/drbd')), 'the flush to be in flight');
    await a.call('leave');
    await a.sh(`dmsetup resume ${volume}`);
    await a.call('resume');
    await waitUntil(a.written, 'the flush');
    await a.call('up');
    assert.match(await a.sh('drbdsetup show all'), /fencing\s+resource-and-stonith/);
    await a.write(3);
    await Promise.all([a.link({ discard_peer: true }), b.link({ discard_local: true })]);
    await bothHave(await a.sum());
  });

  await step('taking the secondary down makes the primary ask, and an allowance lets it write', async () => {
    await a.ask('allow', true);
    await b.call('down');
    await asked(a);
    // The write goes to the last 256 KiB on purpose, because DRBD forgets a change there when the device
    // comes up again.
    await a.write(4095);
    await a.ask('allow', false);
    await a.call('down');
    await a.call('up');
    await a.reaches({ data: 'up-to-date', connection: 'standalone' });
    await assert.rejects(a.call('promote'), /may not be written alone/);
    await b.call('up');
    await b.reaches({ data: 'consistent' });
    const sum = await a.sum();
    await Promise.all([a.link({ discard_peer: true }), b.link({ discard_local: true })]);
    await bothHave(sum);
  });

  await step('a cut freezes both of two primaries, and the link decides the split brain', async () => {
    await a.call('promote');
    await assert.rejects(b.call('promote'), /Multiple primaries/);
    await both((side) => side.link({ two_primaries: true }));
    await b.call('promote');
    await both((side) => side.ask('questions'));
    b.setLink(false);
    await both((side) => side.startWrite(side === a ? 4 : 5));
    await both(asked);
    await both((side) => side.reaches({ frozen: true }));
    await a.call('disconnect');
    await both((side) => side.call('resume'));
    await both((side) => waitUntil(side.written, 'the write'));
    await a.call('demote');
    b.setLink(true);
    await both((side) => side.link());
    await both((side) => side.reaches({ connection: 'standalone' }));
    const sum = await b.sum();
    await Promise.all([a.link({ discard_local: true }), b.link({ discard_peer: true })]);
    await bothHave(sum);
  });

  await step('a crashed primary is overwritten, even by a replica that was never promoted', async () => {
    await b.write(6);
    const sum = await a.sum();
    await b.sh(`dd if=/dev/urandom of=/dev/xenvg/d1.disk0_data bs=4k seek=7 count=1 oflag=direct; sync`);
    await b.powerOff();
    await a.reaches({ connection: 'connecting' });
    await b.powerOn();
    await b.call('up');
    // The replicas cannot connect until `a` is also told to discard the peer's data.
    await a.link();
    await b.link({ discard_local: true });
    const states = () => both(async (side) => (await side.call('status')).connection);
    await waitUntil(async () => (await states()).includes('standalone'), 'the refusal', 40_000, 200);
    await a.reaches({ data: 'up-to-date', peer_data: null });
    await a.link({ discard_peer: true });
    await b.link({ discard_local: true });
    await bothHave(sum);
  });

  await step('it grows while it is active, or else at the next activation', async () => {
    await a.call('activate');
    disk = { ...disk, size: 24 };
    await b.call('grow');
    assert.equal(await a.bytes(), 16 * mib);
    await a.call('grow');
    await waitUntil(async () => (await a.bytes()) === 24 * mib, 'the new size');
    await a.call('deactivate');
    disk = { ...disk, size: 32 };
    await both((side) => side.call('grow'));
    await b.call('activate');
    assert.equal(await b.bytes(), 32 * mib);
    await b.write(8000);
    await b.call('deactivate');
    await bothHave(await b.sum());
  });

  await step('an invalidated replica and a new one get all data', async () => {
    const sum = await a.sum();
    await b.sh('dd if=/dev/urandom of=/dev/xenvg/d1.disk0_data bs=4k seek=5000 count=1 oflag=direct');
    await b.call('invalidate');
    await bothHave(sum);
    for (const name of ['remove', 'create', 'up']) await b.call(name);
    await b.link({ discard_local: true });
    await a.link({ discard_peer: true });
    await bothHave(sum);
  });

  await step('a copy is the source of the first sync', async () => {
    await both((side) => side.call('remove'));
    disk = first_disk;
    const sum = await a.sh('head -c 16M /dev/urandom | tee /run/source | md5sum');
    await Promise.all([a.call('copyFile', '/run/source'), b.call('create')]);
    await both(async (side) => [await side.call('up'), await side.link()]);
    await bothHave(sum);
  });

  await step('a failure and a removal leave nothing behind', async () => {
    await both((side) => side.call('remove'));
    await assert.rejects(a.ask('create', { ...disk, size: 4096 }), /not enough space/);
    const params = { ...disk.params, 'disk-custom': '--fenc=dont-care' };
    await assert.rejects(a.ask('create', { ...disk, params }), /cannot set "fenc"/);
    const left = 'lvs --noheadings xenvg; drbdsetup show all; ls /run/skein-drbd';
    assert.deepEqual(await both((side) => side.sh(left)), ['previous-helper', 'previous-helper']);
  });
});

test('the storage contract holds on DRBD', { skip: await whyNoDrbd() }, async (t) => {
  const host = (await withUmlHosts(t, 1, join(import.meta.dirname, 'support/drbd-server.ts')))[0]!;
  await ok(host.sh(`vgcreate near ${host.disks[0]}; vgcreate far ${host.disks[1]}`));
  assert.match(await ok(host.sh(`node ${import.meta.dirname}/support/drbd-contract.ts`)), /pass [1-9]/);
});
