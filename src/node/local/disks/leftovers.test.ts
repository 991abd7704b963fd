import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  accept,
  cluster,
  init,
  instanceAdd,
  now,
  stateWith,
  step,
  submit,
  three_nodes,
} from '../../../config/testing/fixtures.ts';
import type { HypervisorDriver } from '../../../drivers/hypervisor/types.ts';
import type { MirrorDriver } from '../../../drivers/mirror/types.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import { guardVolumes } from '../../base/host/volume-guard.ts';
import { openJournal, type Undo } from '../../base/steps/journal.ts';
import { createLeftovers } from './leftovers.ts';

const key = { job: 1, op: 0, step: 2, undo: false };
const specOf = (uuid: string, path = `/srv/file/web9/${uuid}.file.disk0`): DiskSpec => ({
  uuid,
  instance_name: 'web9',
  index: 0,
  size: 64,
  mode: 'rw',
  logical_id: ['loop', path],
});
const undoOf = (disk: DiskSpec, changes: Partial<Undo> = {}): Undo => ({
  verb: 'disk.remove',
  args: { template: 'file', disk },
  generation: cluster.generation,
  ...changes,
});

async function rig() {
  const env = createTestEnv();
  const files = new Map<string, unknown>();
  const records = {
    list: async () => [...files.keys()],
    read: async (name: string) => structuredClone(files.get(name)),
    write: async (name: string, value: unknown) => void files.set(name, structuredClone(value)),
    remove: async (name: string) => void files.delete(name),
    pathOf: (name: string) => name,
  };
  const removed: string[] = [];
  const forgotten: string[] = [];
  const trouble = { of: '', fate: 'in-place', duringLookup: (): unknown => null };
  const current = { now: true, is_alone: false };
  const driver = {
    async info(disk: DiskSpec) {
      trouble.duringLookup();
      return { exists: trouble.fate === 'in-place', size: disk.size, path: String(disk.logical_id[1]) };
    },
    generations: { fateOf: async () => trouble.fate },
    async remove(disk: DiskSpec) {
      if (trouble.of !== '') throw new Error(trouble.of);
      removed.push(disk.uuid);
    },
  } as Partial<StorageDriver> as StorageDriver;
  const state = stateWith(init, instanceAdd('web1', 'file'));
  const start = async () => {
    const journal = await openJournal(records);
    const mirror = {
      forget: async (disk: string) => void forgotten.push(disk),
    } as Partial<MirrorDriver> as MirrorDriver;
    const storage = new Map([
      ['file', driver],
      ['mirror', driver],
    ]);
    const kvm = {
      endHelper: async (_name, id) => void removed.push(id),
    } as Partial<HypervisorDriver> as HypervisorDriver;
    const backup = { giveUp: async (name) => void removed.push(name) };
    const drivers = { backup, storage, mirror, hypervisors: new Map([['kvm', kvm]]) };
    return {
      journal,
      drivers,
      leftovers: createLeftovers({
        env,
        journal,
        state,
        drivers,
        volumes: guardVolumes(drivers),
        node_uuid: 'node-1',
        isCurrent: () => current.now,
        async ask(node, _method, { copies }) {
          if (current.is_alone) throw new Error('unreachable');
          return copies.map(({ id, generation }) => ({
            id,
            node,
            generation,
            owner_epoch: 0,
            problem: null,
          }));
        },
        propose: async (command) => accept(state, command),
      }),
    };
  };
  const endJob = () => {
    accept(state, submit('r'));
    accept(state, { type: 'job-cancel', time: now, job: 1 });
  };
  return { env, files, removed, forgotten, trouble, current, state, start, endJob };
}

test('the disk of a step that a crash interrupted is removed when its job has ended', async () => {
  const { files, removed, start, endJob } = await rig();
  const first = await start();
  // The host dies while it creates the disk.
  void first.journal.once(key, 'disk.create', () => new Promise(() => undefined), undoOf(specOf('aaaa')));
  await settled();
  const { leftovers } = await start();
  leftovers.tidy();
  await settled();
  assert.deepEqual([removed, files.size], [[], 1], 'the log may not have told yet how it went on');
  endJob();
  leftovers.tidy();
  leftovers.tidy();
  await settled();
  assert.deepEqual([removed, files.size], [['aaaa'], 0]);
});

test('a host that was down during a removal deletes the volumes that no disk has after the job', async () => {
  const { env, state, current, removed, start, endJob } = await rig();
  accept(state, { type: 'cluster-set', time: now, changes: { feature_level: 6 } });
  const kept = state.list('disks')[0];
  const disks = [specOf('aaaa'), specOf(kept.uuid)].map((spec) => ({ template: 'file', spec }));
  accept(state, { type: 'removal-announce', time: now, removal: { id: 'a', job: 1, node: 'node-1', disks } });
  const { leftovers } = await start();
  leftovers.tidy();
  await settled();
  assert.deepEqual(removed, [], 'the job may still be rolled back');
  current.now = false;
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual(removed, [], 'the state is not current');
  current.now = true;
  await env.advance(1_000);
  await settled();
  assert.deepEqual([removed, state.list('pending_removals')], [['aaaa'], []]);
});

for (const [what, guest_state, is_switched, stops] of [
  ['is restarted if it is paused', 'paused', true, 1],
  ['keeps running', 'running', true, 0],
  ['is left alone if the old disks still count', 'paused', false, 0],
])
  test(`a guest that cannot finish a move ${what}`, async (t) => {
    const { env, state, start, endJob } = await rig();
    const { journal, drivers, leftovers } = await start();
    const { uuid, name, hypervisor, disks, owner } = state.list('instances')[0];
    const stop = t.mock.fn();
    Object.assign(drivers.mirror, { lead: async () => null, release: async () => null });
    drivers.hypervisors.set(hypervisor, {
      list: async () => [{ uuid, name, epoch: owner.epoch, state: guest_state }],
      diskMoves: { settle: () => Promise.reject(new Error('Input/output error')) },
      stop,
    });
    const args = {
      instance: uuid,
      volumes: is_switched ? disks : ['new'],
      replaced: is_switched ? ['old'] : disks,
    };
    const undo = { verb: 'disk.settle', args, generation: cluster.generation };
    await journal.once(key, 'disk.mirror', async () => ({ ok: true, value: null }), undo);
    endJob();
    leftovers.tidy();
    await settled();
    assert.equal(stop.mock.callCount(), 0);
    await env.advance(30_000);
    await settled();
    assert.equal(stop.mock.callCount(), stops);
  });

test('a helper that outlived its job is ended, also in a recovered cluster', async () => {
  const { removed, start, endJob } = await rig();
  const { journal, leftovers } = await start();
  const undo = {
    verb: 'helper.end',
    args: { name: 'web1', hypervisor: 'kvm', id: 'h' },
    generation: cluster.generation - 1,
  };
  await journal.once(key, 'helper.run', async () => ({ ok: true, value: null }), undo);
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual(removed, ['h']);
});

test('an unfinished export is removed, but not while another job may be writing one', async () => {
  const { env, state, removed, start, endJob } = await rig();
  const { journal, leftovers } = await start();
  const undo = { verb: 'export.discard', args: { name: 'web1' }, generation: cluster.generation };
  const done = async () => ({ ok: true, value: null });
  await journal.once(key, undo.verb, done, undo);
  await journal.once({ ...key, job: 2 }, undo.verb, done);
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual(removed, []);
  accept(state, submit('s'));
  accept(state, { type: 'job-cancel', time: now, job: 2 });
  await env.advance(1_000);
  await settled();
  assert.deepEqual(removed, ['web1']);
});

test('a disk is never removed if its UUID or path is configured, or its generation differs', async () => {
  const { files, removed, state, start, endJob } = await rig();
  const [known] = state.list('disks');
  assert.ok(known);
  const { journal, leftovers } = await start();
  const undos = [
    undoOf(specOf(known.uuid)),
    undoOf(specOf('bbbb', String(known.logical_id[1]))),
    undoOf(specOf('cccc'), { generation: cluster.generation + 1 }),
    undoOf(specOf('dddd'), { verb: 'instance.cleanup' }),
    undefined,
  ];
  for (const [step, undo] of undos.entries())
    await journal.once({ ...key, step }, 'disk.create', async () => ({ ok: true, value: null }), undo);
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual([removed, files.size], [[], 0]);
});

test('a failed removal is retried, and is repeated after a step that outlives its job', async () => {
  const { env, files, removed, trouble, start, endJob } = await rig();
  const { journal, leftovers } = await start();
  const gate = Promise.withResolvers<{ ok: true; value: null }>();
  const acted = journal.once(key, 'disk.create', () => gate.promise, undoOf(specOf('aaaa')));
  await settled();
  endJob();
  trouble.of = 'the mount is gone';
  leftovers.tidy();
  await env.advance(29_000);
  assert.deepEqual([removed, files.size], [[], 1]);
  assert.match(env.complaints.join(), /cannot remove the leftovers.*the mount is gone/);
  trouble.of = '';
  await env.advance(1_000);
  assert.deepEqual([removed, files.size], [['aaaa'], 1], 'it runs still');
  gate.resolve({ ok: true, value: null });
  await acted;
  await env.advance(1_000);
  assert.deepEqual([removed, files.size], [['aaaa', 'aaaa'], 0], 'and may have made it after that');
  leftovers.stop();
  assert.equal(env.timers, 0);
});

test('the disks of a migrated guest are removed only on a former owner with a current state', async () => {
  const { env, files, removed, trouble, current, state, start, endJob } = await rig();
  const [known] = state.list('disks');
  assert.ok(known);
  const spec = { ...specOf(known.uuid), logical_id: known.logical_id };
  const args = { instance: known.instance, name: 'web1', epoch: 2, disks: [{ template: 'file', spec }] };
  const undo: Undo = { verb: 'instance.unreceive', args, generation: cluster.generation };
  const { journal, leftovers } = await start();
  const keep = async (job: number, verb: string) =>
    journal.once({ ...key, job }, 'instance.receive', async () => ({ ok: true, value: null }), {
      ...undo,
      verb,
    });
  await keep(1, 'instance.unreceive');
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual([removed, files.size], [[], 0], 'it is the copy that counts');

  for (const command of three_nodes.slice(1)) accept(state, command);
  const begin = {
    type: 'migration-begin',
    time: now,
    uuid: known.instance,
    if_epoch: 1,
    boot: 1,
    job: 9,
  } as const;
  accept(state, { ...begin, node: 'node-2' });
  const evidence = { kind: 'migrated', text: 'sent' } as const;
  const owner = { type: 'instance-owner', time: now, uuid: known.instance, evidence, boot: 1 } as const;
  accept(state, { ...owner, if_epoch: 1, node: 'node-2' });
  current.now = false;
  await keep(1, 'instance.stay');
  leftovers.tidy();
  await env.advance(3_000);
  assert.deepEqual([removed, files.size], [[], 1], 'the state may be an old one');
  current.now = true;
  await env.advance(3_000);
  assert.deepEqual([removed, files.size], [[known.uuid], 0]);

  trouble.duringLookup = () => accept(state, { ...begin, if_epoch: 2, node: 'node-1' });
  await keep(1, 'instance.stay');
  leftovers.tidy();
  await env.advance(3_000);
  assert.deepEqual([removed, files.size], [[known.uuid], 0], 'it began to come back during a slow lookup');

  await keep(1, 'instance.unreceive');
  leftovers.tidy();
  await env.advance(3_000);
  assert.deepEqual(removed, [known.uuid], 'what is to come here is not removed');
});

test('after a job that replaces disks, only those that are not configured are removed', async () => {
  const { state, removed, start, endJob } = await rig();
  const [known] = state.list('disks');
  const disks = [specOf('new1'), specOf(known!.uuid, String(known!.logical_id[1]))];
  const undo = undoOf(disks[0]!, {
    verb: 'disk.discard',
    args: { disks: disks.map((spec) => ({ template: 'file', spec })) },
  });
  const { journal, leftovers } = await start();
  await journal.once(key, 'disk.make', async () => ({ ok: true, value: null }), undo);
  leftovers.tidy();
  await settled();
  assert.deepEqual(removed, [], 'the job may still put it in their place');
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual(removed, ['new1']);
});

test('the disk gate forgets a mirrored disk that is removed as a leftover', async () => {
  const { removed, forgotten, start, endJob } = await rig();
  const disk = specOf('new1');
  const undo = undoOf(disk, { args: { template: 'mirror', disk } });
  const { journal, leftovers } = await start();
  await journal.once(key, 'disk.create', async () => ({ ok: true, value: null }), undo);
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual([forgotten, removed], [['new1'], ['new1']]);
});

test('the rollback of a job never removes a detached disk', async () => {
  const { state, removed, start, endJob } = await rig();
  const { serial_no: _serial, ctime: _born, mtime: _changed, ...known } = state.list('disks')[0]!;
  const disks = [{ ...known, uuid: 'other', logical_id: ['loop', '/other'] }];
  accept(state, {
    type: 'disks-set',
    time: now,
    uuid: known.instance,
    if_epoch: 1,
    disks,
    detach: [{ uuid: known.uuid, name: null, mode: 'rw' }],
  });
  const spec = specOf(known.uuid, String(known.logical_id[1]));
  const args = { template: 'file', disk: spec, disks: [{ template: 'file', spec }] };
  const undos = ['disk.remove', 'disk.discard', 'instance.unreceive'].map((verb) =>
    undoOf(spec, { verb, args }),
  );
  const { journal, leftovers } = await start();
  for (const [step, undo] of [...undos, undoOf(specOf('new1'))].entries())
    await journal.once({ ...key, step }, 'disk.make', async () => ({ ok: true, value: null }), undo);
  endJob();
  leftovers.tidy();
  await settled();
  assert.deepEqual(removed, ['new1']);
});

/** Job 1 has created a replica on this node, and has ended without listing it or rolling it back. */
async function abandonedReplica() {
  const world = await rig();
  const { state } = world;
  for (const command of three_nodes.slice(1)) accept(state, command);
  accept(state, {
    type: 'cluster-set',
    time: now,
    changes: { feature_level: 4, enabled_disk_templates: ['file', 'mirror'] },
  });
  const add = instanceAdd('db', 'mirror', { primary_node: 'node-2' });
  const mirror = { nodes: ['node-2', 'node-3'], epoch: 1, in_sync: ['node-2'], since: 1 };
  accept(state, { ...add, disks: [{ ...add.disks[0]!, mirror }] });
  const disk = specOf('disk-db');
  const { journal, leftovers } = await world.start();
  const undo = undoOf(disk, { args: { template: 'mirror', disk } });
  await journal.once(key, 'disk.create', async () => ({ ok: true, value: null }), undo);
  world.endJob();
  return {
    ...world,
    moveSecondary: (node: string) =>
      accept(state, {
        type: 'mirror-secondary',
        time: now,
        uuid: 'instance-db',
        if_epoch: 1,
        node,
        keep: 'all',
      }),
    async tidy() {
      leftovers.tidy();
      await world.env.advance(3_000);
      return { removed: world.removed, pending: world.files.size };
    },
  };
}

test('a replica that its job never listed is removed when the state is current', async () => {
  const { current, tidy } = await abandonedReplica();
  current.now = false;
  assert.deepEqual(await tidy(), { removed: [], pending: 1 });
  current.now = true;
  assert.deepEqual(await tidy(), { removed: ['disk-db'], pending: 0 });
});

test('a secondary replica and a kept replica are not leftovers', async () => {
  for (const secondaries of [['node-1'], ['node-1', 'node-3']]) {
    const { moveSecondary, tidy } = await abandonedReplica();
    for (const node of secondaries) moveSecondary(node);
    assert.deepEqual(await tidy(), { removed: [], pending: 0 });
  }
});

test('a replica that a later job begins to create during the lookup stays', async () => {
  const { state, trouble, moveSecondary, tidy } = await abandonedReplica();
  accept(state, submit('later'));
  accept(state, { type: 'job-start', time: now, job: 2, locks: [] });
  accept(state, { type: 'op-start', time: now, job: 2, op: 0, version: 1 });
  const create = step(2, 0, { node: 'node-1', verb: 'disk.create', args: { disk: 'disk-db' } });
  trouble.duringLookup = () => accept(state, { type: 'step-begin', time: now, step: create });
  assert.deepEqual(await tidy(), { removed: [], pending: 1 });
  moveSecondary('node-1');
  assert.deepEqual(await tidy(), { removed: [], pending: 0 });
});

async function movedToSilentTarget(fate) {
  const { env, removed, trouble, current, state, start, endJob } = await rig();
  trouble.fate = fate;
  const [known] = state.list('disks');
  const spec = { ...specOf(known.uuid), logical_id: known.logical_id };
  const args = { instance: known.instance, epoch: 1, disks: [{ template: 'file', spec }] };
  const { journal, leftovers } = await start();
  const undo = { verb: 'instance.stay', args, generation: cluster.generation };
  await journal.once(key, 'instance.state', async () => ({ ok: true, value: null }), undo);
  for (const command of three_nodes.slice(1)) accept(state, command);
  accept(state, { type: 'cluster-set', time: now, changes: { feature_level: 7 } });
  const change = { time: now, uuid: known.instance, if_epoch: 1, node: 'node-2', boot: 1 };
  accept(state, { type: 'migration-begin', ...change, job: 1 });
  accept(state, { type: 'instance-owner', ...change, evidence: { kind: 'migrated', text: 'copied' } });
  endJob();
  current.is_alone = true;
  leftovers.tidy();
  await settled();
  return { env, removed, trouble, current, state, known };
}

test('a former disk stays listed while its storage is unmounted, and is forgotten once it is deleted', async () => {
  const { env, trouble, state } = await movedToSilentTarget('unmounted');
  assert.equal(state.count('former_disks'), 1);
  trouble.fate = 'displaced';
  await env.advance(5_000);
  await settled();
  assert.equal(state.count('former_disks'), 0);
});

test('the source of a move keeps its disk while the target does not answer, and deletes it afterwards', async () => {
  const { env, removed, current, state, known } = await movedToSilentTarget('in-place');
  assert.deepEqual([removed, state.count('former_disks')], [[], 1]);
  current.is_alone = false;
  await env.advance(5_000);
  await settled();
  assert.deepEqual([removed, state.count('former_disks')], [[known.uuid], 0]);
});
