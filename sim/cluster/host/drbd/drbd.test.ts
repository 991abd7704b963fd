/** The model behaves as DRBD does where Skein depends on it, including where DRBD gives no protection. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ReplicaLink } from '../../../../src/drivers/storage/replication.ts';
import { Knobs } from '../../../kit/knobs.ts';
import { VirtualTime } from '../../virtual-time.ts';
import type { Kernel } from '../kernel.ts';
import type { Device } from './device.ts';
import { DrbdNet, type DrbdObserver } from './net.ts';
import { newVolume } from './volume.ts';

type Name = 'a' | 'b';

class Pair {
  readonly time = new VirtualTime((next) => void setImmediate(next));
  readonly failing = new Map<string, { readonly keeps: boolean }>();
  readonly net: DrbdNet;
  readonly acknowledged: number[] = [];
  readonly asked: Name[] = [];
  cut = false;
  allows = false;

  constructor() {
    const world = {
      time: this.time,
      fork: () => new Knobs(1),
      reaches: () => !this.cut,
      habits: {},
      mirrors: { failing: this.failing },
    };
    this.net = new DrbdNet(world, new Proxy({} as DrbdObserver, { get: () => () => undefined }));
  }

  /** Boots a host, either for the first time or after a crash. */
  boot(name: Name): void {
    Object.assign(this.net.hosts.get(name)?.kernel ?? {}, { on: false });
    const kernel = { host: name, on: true, frozen: false, whenOn: (act: () => void) => act() };
    this.net.booted(kernel as Kernel, [name]);
    const host = this.net.hosts.get(name)!;
    host.askAgent = async () => this.asked.push(name) > 0 && this.allows;
    if (!host.volumes.has('disk')) host.volumes.set('disk', newVolume(8));
    this.net.addDevice(host, 'disk', host.volumes.get('disk')!);
  }

  get a(): Device {
    return this.net.hosts.get('a')!.devices.get('disk')!;
  }

  get b(): Device {
    return this.net.hosts.get('b')!.devices.get('disk')!;
  }

  connect(name: Name, options: Partial<ReplicaLink> = {}): void {
    const link = { local_ip: name, peer_ip: name === 'a' ? 'b' : 'a' };
    this[name].connect({ ...link, two_primaries: false, discard_local: false, ...options });
  }

  async settle(): Promise<void> {
    await this.time.run(30_000);
  }

  async promote(name: Name): Promise<void> {
    await Promise.all([this[name].promote(), this.settle()]);
  }

  async write(name: Name, record: number): Promise<void> {
    this[name].write(record, (ok) => ok && this.acknowledged.push(record));
    await this.settle();
  }
}

/** Returns a connected pair in which `a` is primary and both hosts have record 1. */
async function connected(): Promise<Pair> {
  const pair = new Pair();
  for (const name of ['a', 'b'] as const) {
    pair.boot(name);
    pair.connect(name);
  }
  await pair.settle();
  assert.equal(pair.a.initialize(), true);
  await pair.promote('a');
  await pair.write('a', 1);
  assert.deepEqual([pair.acknowledged, pair.b.volume.blocks[0], pair.asked], [[1], 1, []]);
  return pair;
}

test('writes freeze when the peer is lost, and continue when it returns', async () => {
  const pair = await connected();
  pair.cut = true;
  await pair.write('a', 2);
  assert.deepEqual([pair.a.frozen, pair.acknowledged, pair.asked], [true, [1], ['a']]);
  pair.cut = false;
  await pair.settle();
  assert.deepEqual([pair.acknowledged, pair.b.volume.blocks[1]], [[1, 2], 2]);
});

test('what was written alone is copied later, and a cut during the resync freezes nothing', async () => {
  const pair = await connected();
  pair.cut = true;
  await pair.write('a', 2);
  pair.a.resume();
  assert.deepEqual([pair.acknowledged, pair.b.volume.blocks[1]], [[1, 2], 0]);
  pair.cut = false;
  await pair.time.run(30_000, () => pair.b.data === 'inconsistent');
  pair.cut = true;
  await pair.write('a', 4);
  assert.deepEqual([pair.acknowledged, pair.asked], [[1, 2, 4], ['a']]);
  pair.cut = false;
  await pair.settle();
  assert.deepEqual([pair.b.data, pair.b.volume.blocks], ['up-to-date', pair.a.volume.blocks]);
});

test('a promotion without the peer needs the handler, and a split brain needs a side that discards', async () => {
  const pair = await connected();
  pair.cut = true;
  await pair.write('a', 2);
  await assert.rejects(pair.promote('b'), /could not be fenced/);
  pair.allows = true;
  await pair.promote('b');
  await pair.write('b', 4);
  pair.a.resume();
  pair.a.demote();
  pair.cut = false;
  await pair.settle();
  assert.deepEqual([pair.a.link, pair.b.link], [null, null]);
  pair.connect('a', { discard_local: true });
  pair.connect('b');
  await pair.settle();
  assert.deepEqual(pair.a.volume.blocks.slice(0, 3), [1, 0, 4]);
});

test('a crashed primary is the source although it discards, unless the peer counts as changed', async () => {
  for (const discard_peer of [false, true]) {
    const pair = await connected();
    pair.boot('a');
    await pair.settle();
    pair.connect('a', { discard_local: true });
    pair.b.disconnect();
    pair.connect('b', { discard_peer });
    await pair.time.run(30_000, () => pair.a.connection !== null);
    assert.equal(pair.a.status.connection, discard_peer ? 'sync-target' : 'sync-source');
  }
});

test('two primaries need the consent of both, and a cut freezes both', async () => {
  const pair = await connected();
  pair.connect('b', { two_primaries: true });
  await assert.rejects(pair.promote('b'), /two primaries/);
  pair.connect('a', { two_primaries: true });
  await pair.promote('b');
  assert.throws(() => pair.connect('a'), /both sides are primary/);
  pair.cut = true;
  await pair.settle();
  assert.deepEqual([pair.a.frozen, pair.b.frozen, pair.asked.toSorted()], [true, true, ['a', 'b']]);
});

test('a failing disk is detached without the handler, and gets what it missed when it is back', async () => {
  const pair = await connected();
  pair.failing.set('b', { keeps: true });
  await pair.write('a', 2);
  assert.deepEqual([pair.a.status.peer_data, pair.acknowledged, pair.asked], ['detached', [1, 2], []]);
  pair.failing.clear();
  pair.boot('b');
  pair.connect('b');
  await pair.settle();
  assert.deepEqual([pair.b.data, pair.b.volume.blocks[1]], ['up-to-date', 2]);
});
