/**
 * Operations that damage either replica of a mirrored guest. The checks after the step prove that the guest
 * runs and has all its data.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { sourceOf } from '../checks/copies.ts';
import { checkInstance, volumeOf } from '../checks/disks.ts';
import { settle } from '../checks/settle.ts';
import { eventually, type InstanceRow } from '../cluster.ts';
import { fresh } from '../content.ts';
import { headOf, sector_bytes } from '../guest.ts';
import { os_name } from '../media.ts';
import type { Instance } from '../model.ts';
import type { Volume } from '../site.ts';
import type { Operation, Walk } from '../walk.ts';
import { addNewBackups } from './backups.ts';
import { instanceWith, otherNode } from './choices.ts';
import { create, plan, remove } from './instances.ts';
import { start, stop } from './power.ts';

type Role = 'primary' | 'secondary';

interface Victim {
  readonly instance: Instance;
  readonly role: Role;
  /** The node whose replica is harmed, and the other one. */
  readonly node: string;
  readonly other: string;
  /** The damaged and the intact replica of one disk. */
  readonly harmed: Volume;
  readonly intact: Volume;
}

const isMirror = (template: string): boolean => template === 'mirror';

export async function rowNow({ cluster }: Walk, { name }: Instance): Promise<InstanceRow> {
  return (await cluster.rows('instance')).find((row) => row.name === name)!;
}

export async function awaitWrites({ site }: Walk, volume: Volume): Promise<void> {
  const last = async (): Promise<number> => headOf((await site.read([volume], 2 * sector_bytes))[0]!).n;
  const earlier = await last();
  await eventually(async () => assert.ok((await last()) > earlier + 1, `no guest writes to ${volume.path}`));
}

/** Adds a mirrored guest whose disk is mostly holes, so that it soon needs more space. */
async function addGuest(walk: Walk, role: Role, node: string): Promise<Instance> {
  const other = otherNode(walk, node);
  const [pnode, snode] = role === 'primary' ? [node, other] : [other, node];
  const params = { os_type: os_name, disk_template: 'mirror', pnode, snode, disks: [{ size: 18 }] };
  const planned = plan(walk, walk.installs.os, params, walk.model.unused_names);
  const instance = await create(walk, { ...planned, contents: [fresh(walk.installs.os, 18)] });
  assert.ok(instance, `${planned.name} was not created`);
  await start(walk, instance);
  return instance;
}

/**
 * Replaces a replica with an earlier copy of itself. Stopping the guest advances the generations, so the copy
 * is recognizably outdated.
 */
async function rollBack(walk: Walk, { instance, harmed }: Victim): Promise<void> {
  const [dir, copy] = [dirname(harmed.path), join(walk.site.media_dir, 'earlier')];
  await eventually(async () => void execFileSync('cp', ['-aT', dir, copy]));
  await awaitWrites(walk, harmed);
  await stop(walk, instance);
  await checkInstance(walk, instance);
  rmSync(dir, { recursive: true });
  execFileSync('cp', ['-aT', copy, dir]);
  rmSync(copy, { recursive: true });
  await start(walk, instance);
}

async function removeImage(walk: Walk, { instance, harmed, intact }: Victim): Promise<void> {
  await stop(walk, instance);
  await checkInstance(walk, instance);
  await walk.site.destroy(harmed);
  const instance_name = instance.name;
  await walk.cluster.must({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name });
  await awaitWrites(walk, intact);
  // Replace the replica explicitly. Automatic repair would do so too, but only after minutes.
  await walk.cluster.must({
    OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
    instance_name,
    mode: 'replace_on_secondary',
  });
  // The guest already runs, so this only updates the model.
  await start(walk, instance);
}

/** Waits until the guest works on the intact replica alone. A snapshot and a backup must then succeed. */
async function outlive(walk: Walk, { instance, other, intact }: Victim): Promise<void> {
  const { cluster, site } = walk;
  const instance_name = instance.name;
  await eventually(async () => {
    const { pnode, status } = await rowNow(walk, instance);
    assert.deepEqual([pnode, status], [other, 'running'], `${instance_name} is ${status} on ${pnode}`);
  });
  const [source, target] = [sourceOf(instance), site.targets[0]!.name];
  for (const op of [
    { OP_ID: 'OP_BACKUP_CREATE', instance_name, target },
    { OP_ID: 'OP_SNAPSHOT_CREATE', instance_name, snapshot_name: 'degraded' },
  ]) {
    walk.note(op.OP_ID);
    await cluster.must(op);
  }
  await awaitWrites(walk, intact);
  walk.note(`${instance_name} writes on ${other}`);
  walk.view = await cluster.view();
  await addNewBackups(walk, target, [source], true);
}

async function breakStorage(walk: Walk, victim: Victim, how: 'fill' | 'fail' | 'hang'): Promise<void> {
  const { instance, role, node, intact } = victim;
  const instance_name = instance.name;
  const boots = async (): Promise<number> => headOf((await walk.site.read([intact]))[0]!).boots.length;
  const boots_before = await boots();
  const restarts = how === 'hang' && role === 'primary';
  const repair = walk.site.storage![how](node);
  // Fail over explicitly. Automatic repair would do so too, but only after minutes.
  if (restarts)
    await walk.cluster.must({ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name, shutdown_timeout: 0 });
  await outlive(walk, victim);
  if (!restarts) assert.equal(await boots(), boots_before, `${instance_name} was restarted`);
  if (how === 'fail')
    await walk.strike({ kind: 'outage', victim: { node }, moment: 0, whileOff: async () => repair() });
  else repair();
  await walk.cluster.must({ OP_ID: 'OP_SNAPSHOT_REMOVE', instance_name, snapshot_name: 'degraded' });
}

const harms: Readonly<Record<string, (walk: Walk, victim: Victim) => Promise<void>>> = {
  'roll-back': rollBack,
  remove: removeImage,
  fill: (walk, victim) => breakStorage(walk, victim, 'fill'),
  fail: (walk, victim) => breakStorage(walk, victim, 'fail'),
  hang: (walk, victim) => breakStorage(walk, victim, 'hang'),
};

async function harmReplica(walk: Walk, harm: string, role: Role): Promise<void> {
  const { dice, model, site } = walk;
  // Disable the step's own fault, because a mirror survives only one fault at a time.
  walk.fault = null;
  await walk.allHealthy();
  const unprotected = walk.view.instance.filter(({ disk_template }) => !isMirror(disk_template));
  const node = dice.pick(site.nodes.filter((each) => !unprotected.some(({ pnode }) => pnode === each)));
  const fitting = model.running.filter(
    (each) => (role === 'primary' ? walk.row(each).pnode : walk.row(each).snodes[0]) === node,
  );
  const is_new = harm === 'fill' || fitting.length === 0;
  const instance = is_new ? await addGuest(walk, role, node) : dice.pick(fitting);
  await checkInstance(walk, instance);
  const row = walk.row(instance);
  const other = role === 'primary' ? row.snodes[0]! : row.pnode;
  const disk = dice.pick(row['disk.uuids'].filter((_uuid, at) => !instance.disks[at]!.is_idle));
  const all = await site.volumes();
  const [harmed, intact] = [volumeOf(all, disk, node), volumeOf(all, disk, other)];
  walk.note(`${harm}: the ${role} replica of ${instance.name} on ${node}`);
  await harms[harm]!(walk, { instance, role, node, other, harmed, intact });
  walk.view = await settle(walk.cluster, { all_in_sync: true });
  assert.ok(instance.is_running, `${instance.name} was not started`);
  await checkInstance(walk, instance);
  if (model.instances.length > site.most_instances) await remove(walk, instance);
}

export const replicas: readonly Operation[] = [
  ...Object.keys(harms).flatMap((harm) =>
    (['primary', 'secondary'] as const).map(
      (role): Operation => ({
        name: `replica-${harm}-${role}`,
        weight: 1,
        opcodes: [],
        isFor: ({ storage }) => storage !== undefined,
        run: (walk) => harmReplica(walk, harm, role),
      }),
    ),
  ),
  {
    name: 'power-off-inside',
    weight: 1,
    opcodes: [],
    isFor: ({ powerOffGuest, templates }) => powerOffGuest !== undefined && templates.some(isMirror),
    async run(walk) {
      const instance = instanceWith(walk, isMirror, walk.model.running);
      const { pnode, 'disk.uuids': disks } = walk.row(instance);
      walk.note(`${instance.name} powers itself off`);
      await walk.site.powerOffGuest!(pnode, instance.name);
      await awaitWrites(walk, volumeOf(await walk.site.volumes(), disks[0]!, pnode));
      walk.view = await settle(walk.cluster);
    },
  },
];
