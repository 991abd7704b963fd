/** Operations that tempt the cluster to give up the last good copy of a disk (checks/last-copy.ts). */
import assert from 'node:assert/strict';
import { closeSync, fsyncSync, openSync, writeSync } from 'node:fs';
import { checkInstance, volumeOf } from '../checks/disks.ts';
import { checkLastCopies } from '../checks/last-copy.ts';
import { settle } from '../checks/settle.ts';
import { eventually } from '../cluster.ts';
import { chooseFault } from '../faults.ts';
import type { Instance } from '../model.ts';
import type { Volume } from '../site.ts';
import type { Operation, Walk } from '../walk.ts';
import { backups } from './backups.ts';
import { otherNode } from './choices.ts';
import { disks, modify } from './disks.ts';
import { moves } from './moves.ts';
import { checkAndStart, stop } from './power.ts';
import { awaitWrites, rowNow } from './replicas.ts';
import { snapshots, takeSnapshot } from './snapshots.ts';

const giving_up = [...moves, ...disks, ...backups, ...snapshots].filter(({ name }) =>
  /^(move|convert|restore-in-place|rollback|replace-disks)$/.test(name),
);

/** The guest never writes its boot sector, and does not use this byte of it. */
const damaged_byte = 504;

function damage({ path }: Volume, original: Buffer): void {
  const file = openSync(path, 'r+');
  writeSync(file, Buffer.of(original[damaged_byte]! ^ 0xff), 0, 1, damaged_byte);
  fsyncSync(file);
  closeSync(file);
}

/**
 * Starts the guest, cuts its host's power, and stops it when it runs again. Its replicas may stay out of
 * sync.
 */
async function runAndCrash(walk: Walk, instance: Instance, disk: string): Promise<void> {
  const { cluster, dice, site } = walk;
  const instance_name = instance.name;
  const awaitGuest = async (): Promise<void> => {
    const node = await eventually(async () => {
      const { pnode, status } = await rowNow(walk, instance);
      assert.equal(status, 'running', `${instance_name} is ${status}`);
      return pnode;
    });
    await awaitWrites(walk, volumeOf(await site.volumes(), disk, node));
  };
  await cluster.must({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name });
  for (const each of instance.disks) each.content = { ...each.content, bytes: null };
  await awaitGuest();
  const kind = dice.pick(['power cut', 'outage'] as const);
  await walk.strike({ kind, victim: 'primary', moment: 0 }, instance_name, [instance]);
  await awaitGuest();
  await cluster.must({ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name, timeout: 0 });
  await walk.allHealthy();
}

/** Does what the alert tells an administrator who knows that the replica on `good` is the right one. */
async function chooseReplica(walk: Walk, instance: Instance, good: string): Promise<void> {
  const { pnode, mirror } = walk.row(instance);
  const instance_name = instance.name;
  const is_kept = pnode !== good && mirror !== 'in sync';
  const failover = { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name, target_node: good };
  if (pnode !== good) await walk.job({ ...failover, skein_from_kept: is_kept }, { repeat: true });
  const mode = is_kept ? 'replace_new_secondary' : 'replace_on_secondary';
  await walk.job({ OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name, mode }, { repeat: true });
}

async function outliveDifference(walk: Walk): Promise<void> {
  const { cluster, dice, model, site } = walk;
  const instance = dice.pick(
    model.instances.filter(
      (each) => walk.row(each).disk_template === 'mirror' && each.snapshots.length === 0,
    ),
  );
  const instance_name = instance.name;
  walk.fault = null;
  if (instance.is_running) await stop(walk, instance);
  walk.view = await settle(cluster, { all_healthy: true, all_in_sync: true });
  await checkInstance(walk, instance);
  if (dice.chance(0.3)) await takeSnapshot(walk, instance);
  const { pnode, snodes, 'disk.uuids': uuids } = walk.row(instance);
  const [bad, good] = dice.chance(0.7) ? [pnode, snodes[0]!] : [snodes[0]!, pnode];
  walk.note(`the replica of ${instance_name} on ${bad} is silently damaged`);
  damage(volumeOf(await site.volumes(), uuids[0]!, bad), instance.disks[0]!.content.base);
  const { ops } = await cluster.run({ OP_ID: 'OP_INSTANCE_VERIFY_DISKS', instance_name });
  assert.match(JSON.stringify(ops[0]!.result), /differ/, 'the comparison has not found the damage');
  await runAndCrash(walk, instance, uuids[0]!);
  await checkLastCopies(walk, [instance]);

  const remote_node = otherNode(walk, bad, good);
  const dropping = dice.pick([
    modify(instance, { disk_template: 'file' }),
    { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name, mode: 'replace_new_secondary', remote_node },
  ]);
  walk.fault = { ...chooseFault(dice, site), kind: 'kill' };
  assert.ok(!(await walk.job(dropping)), `${dropping.OP_ID} has dropped a replica that may be the good one`);
  await walk.allHealthy();

  const [snapshot] = instance.snapshots;
  if (snapshot === undefined) await chooseReplica(walk, instance, good);
  else {
    walk.fault = chooseFault(dice, site);
    const rollback = { OP_ID: 'OP_SNAPSHOT_ROLLBACK', instance_name, snapshot_name: snapshot.name };
    // It is rightly refused while the fault hides a replica, and the replicas then still differ.
    if (!(await walk.job(rollback, { repeat: true }))) {
      await walk.allHealthy();
      assert.ok(await walk.job(rollback, { repeat: true }), 'the rollback is refused on healthy nodes');
    }
    for (const { disk, content } of snapshot.parts) disk.content = content;
  }
  walk.view = await settle(cluster, { all_in_sync: true });
  await checkAndStart(walk, instance);
}

export const last_copies: readonly Operation[] = [
  {
    name: 'host-dies-in-disk-job',
    weight: 2,
    opcodes: [],
    isFor: ({ has_local_files, nodes }) => has_local_files === true && nodes.length > 2,
    run(walk) {
      const { dice } = walk;
      // The end of such a job is where it gives a copy up.
      const moment = Math.sqrt(dice.fraction());
      walk.fault = { kind: 'outage', victim: dice.pick(['primary', 'target'] as const), moment };
      return dice.pick(giving_up).run(walk);
    },
  },
  {
    name: 'replicas-differ',
    weight: 1,
    opcodes: [],
    isFor: ({ has_local_files, templates }) => has_local_files === true && templates.includes('mirror'),
    run: outliveDifference,
  },
];
