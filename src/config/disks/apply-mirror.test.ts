/** Tests the commands for mirrored disks: which replicas count as in sync, and under which epoch. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Command } from '../commands.ts';
import type { DiskMirror } from '../model.ts';
import { accept, instanceAdd, now, refuses, stateWith, three_nodes } from '../testing/fixtures.ts';

const time = now + 100;
const uuid = 'instance-web1';
const disk = 'disk-web1';
const evidence = { kind: 'horizon', text: 'silent' } as const;

function add(changes: Partial<DiskMirror> = {}): Command {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1, ...changes };
  return { ...command, disks: command.disks.map((each) => ({ ...each, mirror })) };
}

function made(...more: readonly Command[]): ReturnType<typeof stateWith> {
  const enable: Command = { type: 'cluster-set', time, changes: { enabled_disk_templates: ['mirror'] } };
  return stateWith(...three_nodes, enable, add(), ...more);
}

const mirrorOf = (state: ReturnType<typeof stateWith>): DiskMirror => state.get('disks', disk)!.mirror!;
const inSync = (if_disk_epoch = 1, if_epoch = 1): Command => ({
  type: 'mirror-in-sync',
  time,
  uuid,
  if_epoch,
  disk,
  if_disk_epoch,
});
const alone = (if_disk_epoch = 1, if_epoch = 1): Command => ({
  type: 'mirror-alone',
  time,
  uuid,
  if_epoch,
  disks: [{ uuid: disk, if_epoch: if_disk_epoch }],
});
const owner = (node: string, if_epoch = 1): Command => ({
  type: 'instance-owner',
  time,
  uuid,
  if_epoch,
  node,
  boot: 1,
  evidence,
});

describe('mirrored disks', () => {
  it('a replica is marked in sync under the current epoch, and losing sync raises the epoch', () => {
    const state = made();
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 1,
      in_sync: ['node-1'],
      since: 1,
    });
    accept(state, inSync());
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 1,
      in_sync: ['node-1', 'node-2'],
      since: 1,
    });
    accept(state, alone());
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 2,
      in_sync: ['node-1'],
      since: 1,
    });
    refuses(state, inSync(1), 'stale', /epoch 2: expected 1/);
    refuses(state, alone(1), 'stale', /epoch 2: expected 1/);
    accept(state, inSync(2));
    refuses(state, inSync(2, 2), 'stale', /instance web1 is in epoch 1: expected 2/);
  });

  it('a new owner needs a replica in sync, and the other replica then goes out of sync', () => {
    const state = made();
    refuses(state, owner('node-2'), 'invalid', /disk\/0 is in sync only on node1/);
    accept(state, inSync());
    refuses(state, owner('node-3'), 'invalid', /in sync only on node1 and node2/);
    accept(state, owner('node-2'));
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 2,
      in_sync: ['node-2'],
      since: 1,
    });
    refuses(state, inSync(1, 1), 'stale', /epoch 2: expected 1/);
    refuses(state, alone(1, 1), 'stale', /epoch 2: expected 1/);
    refuses(state, owner('node-1', 2), 'invalid', /in sync only on node2/);
    accept(state, inSync(2, 2));
    accept(state, owner('node-1', 2));
    assert.deepEqual(mirrorOf(state).in_sync, ['node-1']);
  });

  it('a restart on the same node after a reboot marks the secondary replica out of sync', () => {
    const state = made(inSync());
    accept(state, { type: 'node-boot', time, uuid: 'node-1', boot: 2 });
    accept(state, { ...owner('node-1'), boot: 2, evidence: { kind: 'boot', text: '' } } as Command);
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 2,
      in_sync: ['node-1'],
      since: 1,
    });
  });

  it('replicas that are marked as identical stay so through a failover, until one goes out of sync', () => {
    const even = (if_disk_epoch: number, if_epoch = 1): Command => ({
      type: 'mirror-even',
      time,
      uuid,
      if_epoch,
      disks: [{ uuid: disk, if_epoch: if_disk_epoch }],
    });
    const state = made();
    refuses(state, even(1), 'invalid', /one replica in sync: expected two/);
    accept(state, inSync());
    refuses(state, even(2), 'stale', /epoch 1: expected 2/);
    refuses(state, even(1, 2), 'stale', /epoch 1: expected 2/);
    accept(state, even(1));
    assert.equal(mirrorOf(state).even, true);
    accept(state, owner('node-2'));
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 2,
      in_sync: ['node-1', 'node-2'],
      since: 1,
      even: true,
    });
    accept(state, alone(2, 2));
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 3,
      in_sync: ['node-2'],
      since: 1,
    });
    refuses(state, even(2, 2), 'stale', /epoch 3: expected 2/);
    accept(state, inSync(3, 2));
    accept(state, even(3, 2));
    accept(state, { type: 'mirror-secondary', time, uuid, if_epoch: 2, node: 'node-3' });
    assert.equal(mirrorOf(state).even, undefined);
    accept(state, inSync(4, 2));
    accept(state, even(4, 2));
    accept(state, { type: 'cluster-recover', time, generation: 1, node: 'node-2', words: [] });
    assert.equal(mirrorOf(state).even, undefined);
  });

  it('a disk cannot shrink, and growing it needs a full resync unless the replicas are identical', () => {
    const grow = (size: number, if_epoch = 1): Command => ({
      type: 'disk-grow',
      time,
      uuid,
      if_epoch,
      disk,
      size,
    });
    const state = made(inSync());
    refuses(state, grow(1024), 'invalid', /expected more than its current 1024 MiB/);
    refuses(state, grow(1000), 'invalid', /expected more than its current 1024 MiB/);
    refuses(state, grow(2048, 2), 'stale', /epoch 1: expected 2/);
    refuses(state, { ...grow(2048), disk: 'disk-other' } as Command, 'not-found', /no disk disk-other/);
    accept(state, grow(2048));
    assert.equal(state.get('disks', disk)!.size, 2048);
    const { epoch, in_sync, since } = mirrorOf(state);
    assert.deepEqual({ epoch, in_sync, since }, { epoch: 2, in_sync: ['node-1'], since: 2 });
    accept(state, inSync(2));
    accept(state, {
      type: 'mirror-even',
      time,
      uuid,
      if_epoch: 1,
      disks: [{ uuid: disk, if_epoch: 2 }],
    });
    accept(state, grow(4096));
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      in_sync: ['node-1', 'node-2'],
      epoch: 3,
      since: 2,
      even: true,
    });
  });

  it('a new secondary starts out of sync, and the former node must remove its replica before reuse', () => {
    const state = made(inSync());
    const other = (node: string | null): Command => ({
      type: 'mirror-secondary',
      time,
      uuid,
      if_epoch: 1,
      node,
    });
    refuses(state, other('node-1'), 'invalid', /the secondary replica needs a different node/);
    refuses(state, other('node-9'), 'not-found', /node-9/);
    accept(state, other('node-3'));
    assert.deepEqual(mirrorOf(state).stale, ['node-2'], 'it has a copy still');
    const gone = (node: string): Command => ({ type: 'mirror-copy-gone', time, disk, node });
    refuses(state, other('node-2'), 'in-use', /has not yet removed/);
    accept(state, gone('node-1'));
    assert.deepEqual(mirrorOf(state).stale, ['node-2']);
    accept(state, gone('node-2'));
    accept(state, gone('node-2'));
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-3'],
      epoch: 2,
      in_sync: ['node-1'],
      since: 2,
    });
    refuses(state, owner('node-2'), 'invalid', /in sync only on node1/);
  });

  it('the secondary replica can be removed, and a new one can be added later', () => {
    const state = made(inSync());
    const second = (node: string | null): Command => ({
      type: 'mirror-secondary',
      time,
      uuid,
      if_epoch: 1,
      node,
    });
    accept(state, second(null));
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1'],
      epoch: 2,
      in_sync: ['node-1'],
      since: 2,
      stale: ['node-2'],
    });
    refuses(state, owner('node-2'), 'invalid', /in sync only on node1/);
    accept(state, second('node-3'));
    assert.deepEqual(mirrorOf(state).nodes, ['node-1', 'node-3']);
  });

  it('a migration needs a replica in sync on the target, and keeps both in sync under a new epoch', () => {
    const begin = { type: 'migration-begin', time, uuid, if_epoch: 1, boot: 1, job: 7 } as const;
    const arrives: Command = {
      type: 'instance-owner',
      time,
      uuid,
      if_epoch: 1,
      node: 'node-2',
      boot: 1,
      evidence: { kind: 'migrated', text: 'sent' },
    };
    refuses(made(), { ...begin, node: 'node-2' }, 'invalid', /in sync only on \S+/);
    const state = made(inSync());
    refuses(state, { ...begin, node: 'node-3' }, 'invalid', /cannot move to node/);
    accept(state, { ...begin, node: 'node-2' });
    accept(state, arrives);
    const { epoch, in_sync } = mirrorOf(state);
    assert.deepEqual([epoch, in_sync], [2, ['node-1', 'node-2']]);

    // The replica on the source node has returned an error, so only the new owner's replica stays in sync.
    const differs = made(inSync(), { ...begin, node: 'node-2' });
    accept(differs, { ...arrives, alone: true });
    assert.deepEqual(mirrorOf(differs).in_sync, ['node-2']);

    // The target's replica falls out of sync during the migration, so the guest must stay on its node.
    const degraded = made(inSync());
    accept(degraded, { ...begin, node: 'node-2' });
    accept(degraded, alone());
    refuses(degraded, arrives, 'invalid', /cannot move to node/);
  });

  it('a node that has a secondary replica cannot be removed', () => {
    const state = made(inSync());
    refuses(
      state,
      { type: 'node-remove', time, uuid: 'node-2' },
      'in-use',
      /secondary replica of disk\/0 of instance web1/,
    );
    accept(state, { type: 'node-remove', time, uuid: 'node-3' });
  });

  it('after a cluster recovery, only the primary replica is in sync, under a much higher epoch', () => {
    const state = made(inSync());
    accept(state, { type: 'cluster-recover', time, generation: 1, node: 'node-3', words: [] });
    assert.deepEqual(mirrorOf(state).in_sync, ['node-1']);
    assert.ok(mirrorOf(state).epoch > 1_000_000);
    // The lost voters may have given the disk another secondary replica, which alone has the writes of that
    // time. So `since` is reset to the new epoch.
    assert.equal(mirrorOf(state).since, mirrorOf(state).epoch);
  });

  it('a failover to a doubted replica needs a fence confirmation for an owner unseen since recovery', () => {
    const recover: Command = { type: 'cluster-recover', time, generation: 1, node: 'node-2', words: [] };
    const onWord = (node: string, kind = 'word') =>
      ({ ...owner(node), evidence: { kind, text: 'said' }, doubted: true }) as Command;
    const seen: Command = { type: 'node-seen', time, uuid: 'node-1' };
    for (const before of [
      [inSync()],
      [recover],
      [inSync(), recover, seen],
      [inSync(), { ...recover, node: 'node-1' }],
    ])
      refuses(made(...before), onWord('node-2'), 'invalid', /in sync when the cluster was recovered/);
    const state = made(inSync(), recover, { ...recover, generation: 2 }, { ...seen, uuid: 'node-2' });
    refuses(state, onWord('node-3'), 'invalid', /in sync when the cluster was recovered/);
    refuses(state, onWord('node-2', 'horizon'), 'invalid', /must be powered off, or confirmed to be off/);
    accept(state, onWord('node-2'));
    assert.deepEqual([mirrorOf(state).in_sync, mirrorOf(state).doubted], [['node-2'], undefined]);
  });

  it('a new disk must have two different nodes, epoch 1, and only its primary replica in sync', () => {
    const enable: Command = {
      type: 'cluster-set',
      time,
      changes: { enabled_disk_templates: ['mirror', 'file'] },
    };
    const state = stateWith(...three_nodes, enable);
    refuses(state, add({ nodes: ['node-2', 'node-1'] }), 'invalid', /the primary node, then a different one/);
    refuses(state, add({ nodes: ['node-1', 'node-1'] }), 'invalid', /the primary node, then a different one/);
    refuses(state, add({ in_sync: ['node-1', 'node-2'] }), 'invalid', /only the primary replica in sync/);
    refuses(state, add({ epoch: 2 }), 'invalid', /expected epoch 1/);
    refuses(state, add({ nodes: ['node-1', 'node-9'] }), 'not-found', /node-9/);
    refuses(state, instanceAdd('web1', 'mirror'), 'invalid', /a disk has replica nodes if/);
    const file = add() as Extract<Command, { type: 'instance-add' }>;
    const of_file = file.disks.map((each) => ({ ...each, dev_type: 'file' }));
    const instance = { ...file.instance, disk_template: 'file' };
    refuses(state, { ...file, instance, disks: of_file }, 'invalid', /and only if/);
  });
});

describe('a failed primary replica', () => {
  const of_web = { time, uuid, if_epoch: 1 };
  const failed: Command = { type: 'mirror-failed', ...of_web, disk };
  const giving_up: readonly Command[] = [
    alone(),
    owner('node-1'),
    { type: 'mirror-secondary', ...of_web, node: 'node-3' },
    { type: 'disk-grow', ...of_web, disk, size: 100_000 },
  ];

  it('the good secondary replica cannot be given up unless its node is marked offline', () => {
    for (const command of giving_up) {
      const state = made(inSync(), failed);
      refuses(
        state,
        command,
        'denied',
        /has failed on its primary node, and the only good replica is on node/,
      );
      accept(state, { type: 'node-set', time, uuid: 'node-2', changes: { offline: true } });
      accept(state, command);
    }
  });

  it('after a cluster recovery, the administrator must choose which replica to keep', () => {
    const seen: Command = { type: 'node-seen', time, uuid: 'node-1' };
    const evidence = { kind: 'stopped', text: 'by a job' };
    const answers = [giving_up[2]!, { ...owner('node-2'), evidence, doubted: true } as Command];
    for (const node of ['node-1', 'node-3'])
      for (const answer of answers) {
        const state = made(
          inSync(),
          failed,
          { type: 'cluster-recover', time, generation: 1, node, words: [] },
          seen,
        );
        for (const command of giving_up.toSpliced(2, 1))
          refuses(state, command, 'denied', /either use that replica/);
        accept(state, answer);
        assert.equal(mirrorOf(state).doubted, undefined);
      }
  });

  it('the secondary can be marked out of sync only until it has caught up with the failed primary', () => {
    refuses(made(failed, alone(), inSync(2)), alone(2), 'denied', /fail the instance over/);
  });

  it('a failover marks the failed replica out of sync, even if both were marked as identical', () => {
    const even: Command = { type: 'mirror-even', ...of_web, disks: [{ uuid: disk, if_epoch: 1 }] };
    const state = made(inSync(), failed, even, owner('node-2'));
    assert.deepEqual(mirrorOf(state), {
      nodes: ['node-1', 'node-2'],
      epoch: 2,
      in_sync: ['node-2'],
      since: 1,
    });
    refuses(state, failed, 'stale', /epoch 2: expected 1/);
  });
});

describe('detaching from a mirrored instance, and attaching to one', () => {
  const fresh = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const place = (id: string) => ({ uuid: id, logical_id: ['loop', `/srv/${id}`] });
  const only = (id: string, mirror = fresh) =>
    ({
      type: 'disks-set',
      time,
      uuid,
      if_epoch: 1,
      disks: [{ ...instanceAdd('web1', 'mirror').disks[0]!, ...place(id), mirror }],
    }) as const;
  const data = { uuid: disk, name: 'data', mode: 'rw' } as const;
  const detach = (as = 'loose'): Command => ({ ...only('other'), detach: [{ ...data, copy: place(as) }] });
  const attach = (copy = 'anew', if_serial = 1, mirror = fresh): Command => ({
    ...only(copy, mirror),
    attach: [{ uuid: 'loose', if_serial, copy }],
  });
  const admin = (admin_state: 'up' | 'down'): Command => ({
    type: 'instance-set',
    time,
    uuid,
    if_epoch: 1,
    changes: { admin_state },
  });
  const failed = (id: string): Command => ({ type: 'mirror-failed', time, uuid, if_epoch: 1, disk: id });

  it('a detached disk becomes a plain file, and is attached again as a new mirrored disk', () => {
    const state = made(admin('down'), inSync());
    refuses(state, { ...only('other'), detach: [data] }, 'invalid', /a disk is copied/);
    refuses(state, detach(disk), 'exists', /is already used/);
    accept(state, detach());
    const { dev_type, mirror, detached, logical_id } = state.get('disks', 'loose')!;
    assert.deepEqual(
      [dev_type, mirror, detached?.node, logical_id[1]],
      ['file', undefined, 'node-1', '/srv/loose'],
    );
    refuses(state, attach('other'), 'exists', /is already used/);
    refuses(state, attach('anew', 2), 'in-use', /in the meantime/);
    refuses(
      state,
      attach('anew', 1, { ...fresh, in_sync: fresh.nodes }),
      'invalid',
      /only the primary replica/,
    );
    accept(state, attach());
    assert.deepEqual(
      state.list('disks').map((each) => [each.uuid, each.mirror]),
      [['anew', fresh]],
    );
    refuses(state, inSync(), 'not-found', /no mirrored disk/);
    refuses(state, owner('node-2'), 'invalid', /only on node1/);
  });

  it('no disk can be added while the choice between a failed and a doubted replica is open', () => {
    const state = made(inSync(), failed(disk), {
      type: 'cluster-recover',
      time,
      generation: 9,
      node: 'node-3',
      words: [],
    });
    refuses(
      state,
      { ...only('more'), disks: [...only(disk).disks, ...only('more').disks] },
      'denied',
      /either use that replica/,
    );
  });

  it('a detach or attach is refused if the instance runs, or its replica may be outdated or failed', () => {
    const after = (...more: Command[]) => made(admin('down'), inSync(), ...more);
    const recover: Command = { type: 'cluster-recover', time, generation: 9, node: 'node-3', words: [] };
    refuses(after(admin('up')), detach(), 'invalid', /must be stopped/);
    refuses(after(owner('node-2')), detach(), 'stale', /epoch/);
    refuses(after(failed(disk)), detach(), 'denied', /has failed/);
    refuses(after(recover), detach(), 'denied', /may be out of date/);
    refuses(after(detach(), admin('up')), attach(), 'invalid', /must be stopped/);
    refuses(after(detach(), failed('other')), attach(), 'denied', /has failed/);
  });
});
