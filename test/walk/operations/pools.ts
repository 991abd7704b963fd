/** Moving disks between storage pools, and draining, removing and adding a pool. */
import { usesDrbd } from '../../../src/config/disk-templates.ts';
import { diskSerial } from '../../../src/config/hypervisors/disk-serial.ts';
import type { OpInput } from '../../../src/config/model.ts';
import { eventually } from '../cluster.ts';
import { chooseFault } from '../faults.ts';
import type { Site, SitePool } from '../site.ts';
import type { Operation, Walk } from '../walk.ts';
import { poolsFor } from './choices.ts';
import { whileStopped } from './power.ts';
import { poolGrants, project_name } from './projects.ts';
import { usuallyRemoveSnapshots } from './snapshots.ts';

const isFor = ({ pools }: Site): boolean => pools !== undefined;

export const addPool = ({ name, kind, location }: SitePool): OpInput => ({
  OP_ID: 'OP_POOL_ADD',
  pool_name: name,
  kind,
  location,
});

const isEmpty = ({ view }: Walk, { name }: SitePool): boolean => !view.disk.some(({ pool }) => pool === name);

async function moveDisks(walk: Walk): Promise<void> {
  const { dice, model, site } = walk;
  const instance = dice.pick(model.instances);
  const { disk_template, 'disk.pools': before } = walk.row(instance);
  const first = dice.pick([...before.keys()]);
  const pool = dice.pick(poolsFor(site, disk_template).filter((name) => name !== before[first]));
  const disks = [...before.keys()].filter((at) => at === first || (before[at] !== pool && dice.chance(0.4)));
  if (dice.chance(0.25)) walk.fault = { ...chooseFault(dice, site), kind: 'power cut' };
  await usuallyRemoveSnapshots(walk, instance);
  async function move(if_running: RegExp | false): Promise<void> {
    const op = { OP_ID: 'OP_INSTANCE_MOVE_DISK', instance_name: instance.name, disks, pool };
    const has_snapshot = instance.snapshots.some(({ parts }) =>
      parts.some(({ disk }) => disks.includes(instance.disks.indexOf(disk))),
    );
    const refusal = has_snapshot ? /snapshot|running|stop/ : if_running;
    const happened = (): boolean => walk.row(instance)['disk.pools'][first] === pool;
    if (await walk.job(op, { refusal, happened })) for (const at of disks) instance.disks[at]!.pool = pool;
  }
  await (usesDrbd(disk_template) ? whileStopped(walk, instance, move) : move(false));
}

async function drainPool(walk: Walk): Promise<void> {
  const pool = walk.dice.pick(walk.site.pools!);
  const pool_name = pool.name;
  const removal = { OP_ID: 'OP_POOL_REMOVE', pool_name };
  const users = walk.model.instances.filter((each) => walk.row(each)['disk.pools'].includes(pool_name));
  if (!isEmpty(walk, pool))
    await walk.calmly(async () => void (await walk.job(removal, { refusal: /holds/ })));
  for (const instance of users) await usuallyRemoveSnapshots(walk, instance);
  for (const disk of users.flatMap(({ disks }) => disks)) if (disk.pool === pool_name) delete disk.pool;
  const is_blocked = users.some(
    (each) => each.snapshots.length > 0 || (each.is_running && usesDrbd(walk.row(each).disk_template)),
  );
  await walk.job(
    { OP_ID: 'OP_POOL_DRAIN', pool_name },
    { ...(is_blocked && { excuse: /snapshot|must be stopped/ }), happened: () => isEmpty(walk, pool) },
  );
  followDetached(walk);
  if (!isEmpty(walk, pool)) return;
  await walk.allHealthy();
  // A host that was down during the drain deletes its old volumes in the background.
  await eventually(() => walk.cluster.must(removal));
  await walk.cluster.must(addPool(pool));
  if (walk.view.project.length > 0)
    await walk.cluster.must({ OP_ID: 'OP_PROJECT_SET_PARAMS', project_name, ...poolGrants(walk) });
}

/** A moved disk has a new UUID with the same serial number. */
function followDetached({ model, view }: Walk): void {
  for (const [before, disk] of [...model.detached]) {
    const now = view.disk.find(({ uuid, detached }) => detached && diskSerial(uuid) === diskSerial(before));
    model.detached.delete(before);
    model.detached.set(now?.uuid ?? before, disk);
  }
}

async function moveDetached(walk: Walk): Promise<void> {
  const disk = walk.dice.pick(walk.view.disk.filter(({ detached }) => detached));
  const pool = walk.dice.pick(poolsFor(walk.site, disk.dev_type).filter((name) => name !== disk.pool));
  const happened = (): boolean =>
    walk.view.disk.some((row) => diskSerial(row.uuid) === diskSerial(disk.uuid) && row.pool === pool);
  await walk.job({ OP_ID: 'OP_DISK_MOVE', disk: disk.uuid, pool }, { happened });
  followDetached(walk);
}

export const pools: readonly Operation[] = [
  { name: 'move-disk', weight: 22, opcodes: ['OP_INSTANCE_MOVE_DISK'], isFor, run: moveDisks },
  { name: 'move-detached-disk', weight: 4, opcodes: ['OP_DISK_MOVE'], isFor, run: moveDetached },
  {
    name: 'drain-pool',
    weight: 3,
    opcodes: ['OP_POOL_ADD', 'OP_POOL_DRAIN', 'OP_POOL_REMOVE'],
    isFor,
    run: drainPool,
  },
];
