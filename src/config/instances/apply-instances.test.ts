/**
 * Tests the commands that add, change and remove instances, and that change their owner (the primary node).
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Command } from '../commands.ts';
import type { Disk } from '../model.ts';
import {
  accept,
  apply,
  init,
  instanceAdd,
  now,
  refuses,
  stateWith,
  three_nodes,
} from '../testing/fixtures.ts';

const time = now + 100;
const web1 = 'instance-web1';
const nic = { uuid: 'nic-1', name: null, mac: 'aa:00:00:00:00:01', ip: null, network: null, nicparams: {} };
const evidence = { kind: 'stopped', text: 'shut down by the job' } as const;

function owner(changes: Partial<Extract<Command, { type: 'instance-owner' }>> = {}): Command {
  return {
    type: 'instance-owner',
    time,
    uuid: web1,
    if_epoch: 1,
    node: 'node-2',
    boot: 1,
    evidence,
    ...changes,
  };
}

describe('migration', () => {
  const begin = (
    changes: Partial<Extract<Command, { type: 'migration-begin' }>> = {},
  ): Extract<Command, { type: 'migration-begin' }> => ({
    type: 'migration-begin',
    time,
    uuid: web1,
    if_epoch: 1,
    node: 'node-2',
    boot: 1,
    job: 7,
    ...changes,
  });
  const migrated = { kind: 'migrated', text: 'sent' } as const;
  const made = () => stateWith(...three_nodes, instanceAdd('web1', 'sharedfile'));

  it('names the epoch and the guard that its copy is started with, and the switch gives these', () => {
    const state = made();
    const begun = accept(state, begin());
    assert.deepEqual(begun, { job: 7, node: 'node-2', boot: 1, epoch: 2, guarded: true });
    assert.deepEqual(accept(state, begin()), begun, 'once more: the same');
    // The values chosen at the start of the migration apply, even if the settings have changed since.
    accept(state, { type: 'cluster-set', time, changes: { ha: { autorepair: 'off' } } });
    assert.deepEqual(accept(state, owner({ evidence: migrated })), { node: 'node-2', boot: 1, epoch: 2 });
    const after = state.get('instances', web1)!;
    assert.equal(after.guarded, true);
    assert.equal('migration' in after, false);
    assert.equal(after.owner_log.at(-1)?.evidence.kind, 'migrated');
  });

  it('post-copy: the former process is recorded until its job, the next migration, or the next owner, ends that', () => {
    for (const over of [
      begin({ if_epoch: 2, node: 'node-3', job: 9 }),
      { type: 'migration-end', time, uuid: web1, job: 7 },
      owner({ if_epoch: 2, evidence: { kind: 'stopped', text: 'lost' } }),
    ] as const) {
      const state = made();
      accept(state, begin());
      accept(state, owner({ evidence: migrated, postcopy: true }));
      const { memory_from, migration } = state.get('instances', web1)!;
      assert.deepEqual(memory_from, { node: 'node-1', boot: 1, epoch: 1, job: 7 });
      assert.equal(migration, undefined);
      accept(state, { type: 'migration-end', time, uuid: web1, job: 8 });
      assert.ok(state.get('instances', web1)!.memory_from, "another job's is none of it");
      accept(state, over);
      assert.equal('memory_from' in state.get('instances', web1)!, false);
    }
  });

  it('nobody else is given an epoch that a copy was named', () => {
    const state = made();
    accept(state, begin());
    accept(state, { type: 'migration-end', time, uuid: web1, job: 8 });
    assert.ok(state.get('instances', web1)!.migration, "another job's is none of it");
    accept(state, { type: 'migration-end', time, uuid: web1, job: 7 });
    assert.equal('migration' in state.get('instances', web1)!, false);
    refuses(state, owner({ evidence: migrated }), 'stale', /not being migrated to node node2/);
    assert.deepEqual(accept(state, begin()), { job: 7, node: 'node-2', boot: 1, epoch: 3, guarded: true });
    assert.deepEqual(accept(state, owner({ node: 'node-3' })), { node: 'node-3', boot: 1, epoch: 4 });
    assert.equal('migration' in state.get('instances', web1)!, false, 'any other owner ends it');
  });

  it('refuses a switch to another node, and a migration that cannot be', () => {
    const state = made();
    accept(state, begin());
    refuses(
      state,
      owner({ node: 'node-3', evidence: migrated }),
      'stale',
      /not being migrated to node node3/,
    );
    accept(state, { type: 'node-boot', time, uuid: 'node-2', boot: 2 });
    refuses(state, owner({ evidence: migrated }), 'stale', /boot 2: expected 1/);
    refuses(state, owner({ boot: 2, evidence: migrated }), 'stale', /not being migrated .* in boot 2/);
    refuses(state, begin({ if_epoch: 2, node: 'node-3' }), 'stale', /epoch 1: expected 2/);
    refuses(state, begin({ node: 'node-1' }), 'invalid', /is already on node node1/);
    const local = stateWith(...three_nodes, instanceAdd('web1', 'file'));
    accept(local, begin());
    refuses(local, owner(), 'invalid', /its file disks are local to its node/);
    accept(local, owner({ evidence: migrated }));
  });
});

describe('instance-add', () => {
  it('creates instance and disks under epoch 1', () => {
    const state = stateWith(init);
    assert.deepEqual(accept(state, instanceAdd('web1', 'sharedfile', { nics: [nic] })), {
      node: 'node-1',
      boot: 1,
      epoch: 1,
    });
    const instance = state.get('instances', web1)!;
    assert.deepEqual(instance.owner, { node: 'node-1', boot: 1, epoch: 1 });
    assert.equal(instance.owner_log[0]?.evidence.kind, 'create');
    assert.deepEqual(instance.beparams, { maxmem: 256, minmem: 256 });
    assert.equal(state.get('disks', 'disk-web1')?.serial_no, 1);
  });

  const refused: readonly (readonly [string, Command, string, RegExp])[] = [
    [
      'a taken name',
      { ...instanceAdd('old'), instance: { ...instanceAdd('old').instance, uuid: 'another' } },
      'exists',
      /instance old/,
    ],
    [
      'a taken uuid',
      { ...instanceAdd('new'), instance: { ...instanceAdd('new').instance, uuid: 'instance-old' } },
      'exists',
      /instance-old/,
    ],
    ['a taken MAC', instanceAdd('new', 'diskless', { nics: [nic] }), 'exists', /aa:00:00:00:00:01/],
    [
      'one MAC twice',
      instanceAdd('new', 'diskless', {
        nics: [
          { ...nic, mac: 'aa:00:00:00:00:02' },
          { ...nic, mac: 'aa:00:00:00:00:02' },
        ],
      }),
      'exists',
      /same MAC/,
    ],
    [
      'a multicast MAC',
      instanceAdd('new', 'diskless', { nics: [{ ...nic, mac: 'ab:00:00:00:00:02' }] }),
      'invalid',
      /multicast/,
    ],
    [
      'a disk of another',
      { ...instanceAdd('new', 'sharedfile'), disks: instanceAdd('old', 'sharedfile').disks },
      'invalid',
      /expected the uuids of the disks given/,
    ],
    [
      'a shared file of another',
      {
        ...instanceAdd('new', 'sharedfile'),
        disks: [
          { ...instanceAdd('new', 'sharedfile').disks[0]!, logical_id: ['file:loop', '/srv/old/disk0'] },
        ],
      },
      'exists',
      /another instance/,
    ],
    [
      'disks with diskless',
      {
        ...instanceAdd('new', 'sharedfile'),
        instance: { ...instanceAdd('new', 'sharedfile').instance, disk_template: 'diskless' },
      },
      'invalid',
      /cannot have disks/,
    ],
    ['an unknown node', instanceAdd('new', 'diskless', { primary_node: 'node-9' }), 'not-found', /node-9/],
    ['another boot', { ...instanceAdd('new'), boot: 2 }, 'stale', /boot 1: expected 2/],
    [
      'a hypervisor that is not enabled',
      instanceAdd('new', 'diskless', { hypervisor: 'xen' }),
      'invalid',
      /"xen" is not enabled: expected kvm or fake/,
    ],
    ['a template that is not enabled', instanceAdd('new', 'plain'), 'invalid', /"plain" is not enabled/],
    [
      'minmem over maxmem',
      instanceAdd('new', 'diskless', { beparams: { maxmem: 100, minmem: 200 } }),
      'invalid',
      /minmem is 200/,
    ],
    [
      'memory that is no number',
      instanceAdd('new', 'diskless', { beparams: { memory: 'lots' } }),
      'invalid',
      /maxmem is "lots"/,
    ],
    [
      'an unknown backend parameter',
      instanceAdd('new', 'diskless', { beparams: { cpus: 2 } }),
      'invalid',
      /"cpus".*vcpus/,
    ],
    [
      'a bad name',
      instanceAdd('new', 'diskless', { name: 'New One' }),
      'invalid',
      /"New One" is not a valid host name/,
    ],
  ];
  for (const [what, command, code, message] of refused) {
    it(`refuses ${what}`, () => {
      refuses(stateWith(init, instanceAdd('old', 'sharedfile', { nics: [nic] })), command, code, message);
    });
  }

  it('refuses a node that is offline or hosts nothing', () => {
    const state = stateWith(...three_nodes);
    accept(state, { type: 'node-set', time, uuid: 'node-2', changes: { offline: true } });
    accept(state, { type: 'node-set', time, uuid: 'node-3', changes: { vm_capable: false } });
    refuses(state, instanceAdd('a', 'diskless', { primary_node: 'node-2' }), 'denied', /offline/);
    refuses(state, instanceAdd('a', 'diskless', { primary_node: 'node-3' }), 'denied', /vm_capable/);
  });
});

describe('instance-owner', () => {
  it('takes silence for evidence only of a guarded instance, and decides anew who is guarded', () => {
    const silence = owner({ evidence: { kind: 'horizon', text: 'silent for T' } });
    const guarded = stateWith(...three_nodes, instanceAdd('web1', 'sharedfile'));
    assert.equal(guarded.get('instances', web1)?.guarded, true);
    accept(guarded, silence);

    const tags = ['ganeti:watcher:autorepair:suspend'];
    const suspended = stateWith(...three_nodes, instanceAdd('web1', 'sharedfile', { tags }));
    assert.equal(suspended.get('instances', web1)?.guarded, false);
    accept(suspended, { type: 'tags', time, kind: 'instance', uuid: web1, add: [], remove: tags });
    refuses(suspended, silence, 'invalid', /web1.* is not HA-managed/);
    accept(suspended, owner());
    assert.equal(suspended.get('instances', web1)?.guarded, true);
  });

  it('moves ownership under the next epoch', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1', 'sharedfile'));
    assert.deepEqual(accept(state, owner()), { node: 'node-2', boot: 1, epoch: 2 });
    const instance = state.get('instances', web1)!;
    assert.equal(instance.primary_node, 'node-2');
    assert.deepEqual(instance.owner_log.at(-1), {
      node: 'node-2',
      boot: 1,
      epoch: 2,
      time,
      evidence,
      from: { node: 'node-1', boot: 1, epoch: 1 },
    });
    refuses(state, owner({ node: 'node-3' }), 'stale', /epoch 2: expected 1/);
  });

  it('of two proposals for one epoch exactly one wins', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1'));
    const outcomes = [apply(state, owner({ node: 'node-2' })), apply(state, owner({ node: 'node-3' }))];
    assert.deepEqual(
      outcomes.map(({ ok }) => ok),
      [true, false],
    );
    assert.equal(state.get('instances', web1)?.owner.node, 'node-2');
  });

  it('is for the current boot of a node that may host', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1'));
    accept(state, { type: 'node-boot', time, uuid: 'node-2', boot: 5 });
    refuses(state, owner({ boot: 1 }), 'stale', /boot 5: expected 1/);
    refuses(state, owner({ boot: 6 }), 'stale', /boot 5: expected 6/);
    accept(state, { type: 'node-set', time, uuid: 'node-2', changes: { offline: true } });
    refuses(state, owner({ boot: 5 }), 'denied', /offline/);
    refuses(state, owner({ node: 'node-9' }), 'not-found', /node-9/);
    // A rebooted node gets its own instance back only under a new epoch.
    accept(state, { type: 'node-boot', time, uuid: 'node-1', boot: 2 });
    assert.deepEqual(accept(state, owner({ node: 'node-1', boot: 2 })), {
      node: 'node-1',
      boot: 2,
      epoch: 2,
    });
  });

  it('does not leave local disks behind', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1', 'file'));
    refuses(state, owner(), 'invalid', /file disks are local to its node/);
    accept(state, owner({ node: 'node-1' }));
  });

  it('keeps the last eight changes', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1'));
    for (let epoch = 1; epoch <= 10; epoch++)
      accept(state, owner({ if_epoch: epoch, node: epoch % 2 === 0 ? 'node-2' : 'node-3' }));
    assert.deepEqual(
      state.get('instances', web1)!.owner_log.map((change) => change.epoch),
      [4, 5, 6, 7, 8, 9, 10, 11],
    );
  });
});

describe('disks-set and instance-rename', () => {
  type NewDisk = Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>;
  const own = { name: null, dev_type: 'file', size: 128, mode: 'rw', instance: web1 } as const;
  const disk = (uuid: string, changes: Partial<NewDisk> = {}): NewDisk => ({
    ...own,
    uuid,
    logical_id: ['loop', `/srv/web1/${uuid}`],
    iv_name: 'disk/9',
    ...changes,
  });
  const set = (...disks: NewDisk[]): Command => ({
    type: 'disks-set',
    time,
    uuid: web1,
    if_epoch: 1,
    disks,
  });

  it('adds, changes and forgets disks, and numbers them anew', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1', 'file'));
    const [had] = state.list('disks');
    const kept = disk(had!.uuid, { name: 'root', logical_id: ['elsewhere'] });
    accept(state, set(disk('disk-new'), kept));
    const [first, second] = state.get('instances', web1)!.disks.map((uuid) => state.get('disks', uuid)!);
    assert.deepEqual([first?.iv_name, first?.serial_no], ['disk/0', 1]);
    assert.deepEqual(
      [second?.iv_name, second?.name, second?.logical_id],
      ['disk/1', 'root', had!.logical_id],
    );
    accept(state, set(disk('disk-new')));
    assert.deepEqual(
      state.list('disks').map(({ uuid }) => uuid),
      ['disk-new'],
    );
  });

  it('refuses none, one twice, one of another type or instance, a stale epoch, and while it moves', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1', 'file'), instanceAdd('web2', 'file'));
    const taken = state.get('instances', 'instance-web2')!.disks[0]!;
    refuses(state, set(), 'invalid', /no disks/);
    refuses(state, set(disk('x'), disk('x')), 'exists', /same UUID/);
    refuses(state, set(disk('x', { dev_type: 'sharedfile' })), 'invalid', /of type/);
    refuses(state, set(disk(taken)), 'exists', /already used by another disk/);
    refuses(state, { ...set(disk('x')), if_epoch: 2 } as Command, 'stale', /epoch/);
    accept(state, {
      type: 'migration-begin',
      time,
      uuid: web1,
      if_epoch: 1,
      node: 'node-2',
      boot: 1,
      job: 7,
    });
    refuses(state, set(disk('x')), 'in-use', /being migrated/);
  });

  it('a name is taken once', () => {
    const state = stateWith(...three_nodes, instanceAdd('web1', 'file'), instanceAdd('web2', 'file'));
    const rename = (name: string): Command => ({
      type: 'instance-rename',
      time,
      uuid: web1,
      if_epoch: 1,
      name,
    });
    refuses(state, rename('web2'), 'exists', /instance web2 already exists/);
    refuses(state, rename('no spaces'), 'invalid', /host name/);
    accept(state, rename('web3'));
    assert.equal(state.get('instances', web1)!.name, 'web3');
    const there = { node: 'node-2', boot: 1, job: 7 };
    accept(state, { type: 'migration-begin', time, uuid: web1, if_epoch: 1, ...there });
    refuses(state, rename('web4'), 'in-use', /being migrated/);
  });
});

describe('instance-set and instance-remove', () => {
  it('set replaces parameter sets, knows `memory`, and can be conditional', () => {
    const state = stateWith(init, instanceAdd('web1'));
    accept(state, {
      type: 'instance-set',
      time,
      uuid: web1,
      if_epoch: 1,
      changes: { beparams: { memory: 512, vcpus: 2 }, admin_state: 'down' },
    });
    const instance = state.get('instances', web1)!;
    assert.deepEqual(instance.beparams, { maxmem: 512, minmem: 512, vcpus: 2 });
    assert.deepEqual([instance.admin_state, instance.serial_no, instance.mtime], ['down', 2, time]);
    refuses(state, { type: 'instance-set', time, uuid: web1, if_epoch: 2, changes: {} }, 'stale', /epoch 1/);
    refuses(
      state,
      { type: 'instance-set', time, uuid: web1, if_epoch: null, changes: { beparams: { vcpus: 0 } } },
      'invalid',
      /vcpus is 0/,
    );
    refuses(
      state,
      {
        type: 'instance-set',
        time,
        uuid: web1,
        if_epoch: null,
        changes: { owner: {} },
      } as unknown as Command,
      'invalid',
      /owner/,
    );
    refuses(
      state,
      { type: 'instance-set', time, uuid: 'none', if_epoch: null, changes: {} },
      'not-found',
      /none/,
    );
  });

  it('offline only from down', () => {
    const state = stateWith(init, instanceAdd('web1'));
    const set = (admin_state: 'down' | 'offline'): Command => ({
      type: 'instance-set',
      time,
      uuid: web1,
      if_epoch: null,
      changes: { admin_state },
    });
    refuses(state, set('offline'), 'invalid', /must be stopped/);
    accept(state, set('down'));
    accept(state, set('offline'));
  });

  it('remove takes the disks along', () => {
    const state = stateWith(init, instanceAdd('web1', 'sharedfile'));
    refuses(state, { type: 'instance-remove', time, uuid: web1, if_epoch: 3 }, 'stale', /epoch 1/);
    accept(state, { type: 'instance-remove', time, uuid: web1, if_epoch: 1 });
    assert.deepEqual([state.count('instances'), state.count('disks')], [0, 0]);
  });
});
