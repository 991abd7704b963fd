/**
 * Plans and creates disks that replace an instance's current disks. They belong to no instance while they are
 * created, and are complete when one Raft log entry assigns them to the instance. Each host involved is told
 * about both the old and the new disks. After the job, it can therefore delete by itself the disks that no
 * instance has.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { diskSerial } from '../../../config/hypervisors/disk-serial.ts';
import type { Disk, Instance, Params } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { needLikeSectors } from '../../planning/sector-sizes.ts';
import { OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import { clusterOf, type InstanceFacts, needNode } from '../common/lookup.ts';
import { type DiskRequest, planDisks } from '../instance/instance-spec.ts';
import { namedPoolOf, namesPlace, paramsOfCopy, withoutPlace } from './copied-pool.ts';
import { keptPoolParam } from './disk-storage.ts';
import { carriedParams } from './own-params.ts';
import { diskHomeOf } from './sub-directory.ts';

export type NewDisk = Extract<Command, { type: 'instance-disks' }>['disks'][number];

/**
 * Returns requests for disks like those of the instance. Each stays in its named pool if that can hold the
 * template.
 * @param params Parameters for each new disk, in addition to those that it takes over from the old disk.
 */
export function requestsLike(
  state: StateView,
  instance: Instance,
  template: string,
  params: Params,
): readonly DiskRequest[] {
  const disks = instance.disks.flatMap((uuid): Disk | readonly Disk[] => state.get('disks', uuid) ?? []);
  function carriedFrom(disk: Disk): Params {
    const carried = carriedParams(disk, template);
    const pool = namedPoolOf(state, disk, instance.owner.node);
    if ('pool' in params || (pool !== undefined && namesPlace(params))) return withoutPlace(carried);
    return paramsOfCopy(state, { ...disk, pool }, template, {}, carried);
  }
  return disks.map((disk) => ({
    size_mib: disk.size,
    mode: disk.mode,
    name: disk.name,
    ...(disk.role && { role: disk.role }),
    params: {
      ...carriedFrom(disk),
      ...keptPoolParam(clusterOf(state), disk, disks[0]!, template),
      ...params,
    },
  }));
}

/**
 * Plans disks with the sizes, names and parameters of the instance's current disks. Call it inside
 * `ctx.learn`.
 * @param second The UUID of the secondary node.
 * @param params Parameters for each new disk, in addition to those that it takes over from the old disk.
 */
export function planNewDisks(
  ctx: RunContext,
  instance: Instance,
  template: string,
  node: string,
  second: string | null,
  sub_directory: string | null = null,
  params: Params = {},
): readonly NewDisk[] {
  // The new disks keep the old serial numbers, by which a guest, a restore and a second site know them.
  const requests = requestsLike(ctx.state, instance, template, params).map((request, at) => ({
    ...request,
    serial: diskSerial(instance.disks[at]!),
  }));
  if (usesDiskGate(template) && requests.some(({ mode }) => mode === 'ro'))
    throw new OpError(
      'OpPrereqError',
      `instance ${instance.name} has a read-only disk (mode ro), which disk template ${template} does not support`,
      'wrong_state',
    );
  const nodes = second === null ? null : [node, second];
  const home = { ...diskHomeOf(ctx.state, instance), ...(sub_directory !== null && { sub_directory }) };
  const disks = planDisks(ctx.state, node, template, home, requests, nodes, () => ctx.draw.uuid());
  if (second !== null) needLikeSectors(ctx, { primary: node, template, disks }, second);
  return disks;
}

/** Converts the disks to the format in which they are sent to the hosts. */
export function placed(instance_name: string, disks: readonly NewDisk[]): readonly PlacedDisk[] {
  return disks.map((disk, index) => ({
    template: disk.dev_type,
    spec: volumeSpec(disk, instance_name, index),
  }));
}

/**
 * Creates the disks on `node`, and empty secondary replicas on `second`. The secondary replicas are created
 * first: if `node` then sees them too, the two nodes share their storage, which the storage check refuses.
 * @param former For each new disk, the disk whose data is copied to it. A null element leaves that disk
 * empty, and null instead of the list leaves all disks empty.
 * @param options With `copies_second`, the secondary node copies its own replicas of the former disks.
 */
export async function makeNewDisks(
  ctx: RunContext,
  facts: InstanceFacts,
  disks: readonly PlacedDisk[],
  node: string,
  second: string | null,
  former: readonly (PlacedDisk | null)[] | null,
  { copies_second, ...limit }: { readonly copies_second?: boolean; readonly rate_mib_s?: number } = {},
): Promise<void> {
  const make = async (name: string, on: string, disk: PlacedDisk, from: PlacedDisk | null): Promise<void> => {
    const undo = {
      verb: 'disk.discard',
      args: { disks: from === null ? [disk] : [disk, from] },
    } as const;
    await ctx.step(name, on, 'disk.make', { instance: facts.uuid, disk, from, ...limit }, { undo });
  };
  if (second !== null) {
    await checkStorage(ctx, 'check-second', facts, second, disks);
    for (const [at, disk] of disks.entries())
      await make(`make-second-${disk.spec.index}`, second, disk, (copies_second && former?.[at]) || null);
  }
  await checkStorage(ctx, 'check-storage', facts, node, disks);
  for (const [at, disk] of disks.entries())
    await make(`make-${disk.spec.index}`, node, disk, former?.[at] ?? null);
}

export async function checkStorage(
  ctx: RunContext,
  name: string,
  { name: instance, hypervisor }: InstanceFacts,
  node: string,
  new_disks: readonly PlacedDisk[],
): Promise<void> {
  const what = { hypervisor, disk_template: new_disks[0]!.template, os: '', memory_mib: 0 };
  const args = { ...what, hvparams: {}, nics: [], new_disks };
  const answer = await ctx.step(name, node, 'node.check', args, {
    tolerate_lost: name.startsWith('check-second'),
  });
  const problems = answer?.problems ?? [
    'it is down; wait for it, or use another secondary node (skein instance replace-disks)',
  ];
  if (problems.length === 0) return;
  throw new OpError(
    'OpPrereqError',
    `node ${needNode(ctx.state, node).name} cannot hold the new disks of instance ${instance}: ${problems.join('; ')}`,
    'environment_error',
  );
}
