/** Moving instances and replicas between nodes. None of it may change what a disk holds. */
import assert from 'node:assert/strict';
import { isReplicated, usesDiskGate } from '../../../src/config/disk-templates.ts';
import { movesSnapshots } from '../../../src/config/snapshots/snapshots.ts';
import { volumeOf } from '../checks/disks.ts';
import type { Instance } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { instanceWith, isLocal, otherNode } from './choices.ts';
import { usuallyRemoveSnapshots } from './snapshots.ts';

export async function move(
  walk: Walk,
  instance: Instance,
  OP_ID: string,
  params: object = {},
): Promise<void> {
  const { pnode, snodes, disk_template } = walk.row(instance);
  const target_node = snodes[0] ?? otherNode(walk, pnode);
  const snapshots_forbid = isLocal(disk_template) && !movesSnapshots(disk_template);
  if (snapshots_forbid) await usuallyRemoveSnapshots(walk, instance);
  const refusal = snapshots_forbid && instance.snapshots.length > 0 && /snapshot/;
  // Check the new node only without a fault, because a fault on the target may send the instance back.
  const happened = walk.fault === null && { happened: () => walk.row(instance).pnode === target_node };
  await walk.job({ OP_ID, instance_name: instance.name, target_node, ...params }, { refusal, ...happened });
  if (isLocal(disk_template)) checkSnapshotsFollow(walk, instance);
}

/**
 * Checks that the snapshots are on the instance's primary node, also after a failed move. The checks after
 * each step read the volumes on the nodes that are listed here.
 */
function checkSnapshotsFollow(walk: Walk, instance: Instance): void {
  for (const { name, nodes } of walk.view.snapshot.filter((row) => row.instance === instance.name))
    assert.deepEqual(
      nodes,
      [walk.row(instance).pnode],
      `the nodes with snapshot ${name} of ${instance.name}`,
    );
}

/** Checks that the replaced replica still exists on `node`, unless its successor is in sync. */
async function checkKept(walk: Walk, instance: Instance, node: string): Promise<void> {
  const volumes = await walk.site.volumes();
  const row = (await walk.cluster.rows('instance')).find(({ name }) => name === instance.name)!;
  if (row.mirror !== 'in sync') for (const uuid of row['disk.uuids']) volumeOf(volumes, uuid, node);
}

export const moves: readonly Operation[] = [
  {
    name: 'migrate',
    weight: 8,
    opcodes: ['OP_INSTANCE_MIGRATE'],
    async run(walk) {
      const instance = walk.dice.pick(walk.model.running);
      const { pnode } = walk.row(instance);
      await move(walk, instance, 'OP_INSTANCE_MIGRATE');
      // Sometimes migrate back at once, which overlaps with the clean-up of the first migration.
      if (instance.is_running && walk.row(instance).pnode !== pnode && walk.dice.chance(0.3))
        await walk.job({ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: instance.name, target_node: pnode });
    },
  },
  {
    name: 'migrate-to-third-node',
    weight: 4,
    opcodes: ['OP_INSTANCE_MIGRATE'],
    async run(walk) {
      const instance = instanceWith(walk, usesDiskGate, walk.model.running);
      const { pnode, snodes } = walk.row(instance);
      const target_node = otherNode(walk, pnode, ...snodes);
      await usuallyRemoveSnapshots(walk, instance);
      const refusal =
        instance.snapshots.some(({ parts }) => parts.some(({ disk }) => instance.disks.includes(disk))) &&
        /snapshot/;
      const happened = walk.fault === null && { happened: () => walk.row(instance).pnode === target_node };
      await walk.job(
        { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: instance.name, target_node, allow_new_replica: true },
        { refusal, ...happened },
      );
    },
  },
  {
    name: 'failover',
    weight: 5,
    opcodes: ['OP_INSTANCE_FAILOVER'],
    run(walk) {
      const instance = instanceWith(walk, (template) => !isLocal(template));
      return move(walk, instance, 'OP_INSTANCE_FAILOVER', { shutdown_timeout: 0 });
    },
  },
  {
    name: 'move',
    weight: 4,
    opcodes: ['OP_INSTANCE_MOVE'],
    run: (walk) => move(walk, instanceWith(walk, isLocal), 'OP_INSTANCE_MOVE', { shutdown_timeout: 0 }),
  },
  {
    name: 'replace-disks',
    weight: 7,
    opcodes: ['OP_INSTANCE_REPLACE_DISKS', 'OP_INSTANCE_AWAIT_SYNC'],
    async run(walk) {
      const instance = instanceWith(walk, isReplicated);
      const { pnode, snodes } = walk.row(instance);
      const elsewhere = { mode: 'replace_new_secondary', remote_node: otherNode(walk, pnode, ...snodes) };
      const how = walk.dice.pick([
        elsewhere,
        elsewhere,
        { ...elsewhere, early_release: true },
        { mode: 'replace_on_secondary' },
        { mode: 'replace_auto' },
      ]);
      const kept = how === elsewhere && { at_once: () => checkKept(walk, instance, snodes[0]!) };
      await walk.job(
        { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name: instance.name, ...how },
        { ...kept },
      );

      await walk.job({ OP_ID: 'OP_INSTANCE_AWAIT_SYNC', instance_name: instance.name });
    },
  },
  {
    name: 'compare-replicas',
    weight: 2,
    opcodes: ['OP_INSTANCE_VERIFY_DISKS'],
    async run(walk) {
      const { name } = instanceWith(walk, isReplicated, walk.model.running);
      await walk.job({ OP_ID: 'OP_INSTANCE_VERIFY_DISKS', instance_name: name });
    },
  },
];
