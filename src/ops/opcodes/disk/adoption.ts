/**
 * Adoption gives an instance a volume that exists already, with its data. Unlike the creation of a disk, it
 * registers no undo action that removes the disk. Neither the rollback of a failed job nor a node's clean-up
 * after such jobs can therefore delete the volume.
 */

import type { StateView } from '../../../config/api.ts';
import { listTemplates, poolLocation, templateOf } from '../../../config/disk-templates.ts';
import { paramsInPool } from '../../../config/storage/pools.ts';
import type { LogicalId } from '../../../config/value-types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import { clusterOf, needInstance, needNode } from '../common/lookup.ts';
import type { CreateParams } from '../instance/create/create-params.ts';
import { type DiskRequest, readDisk } from '../instance/instance-spec.ts';
import type { DeviceChange } from '../instance/modify/device-changes.ts';
import { requestedPool } from './requested-pool.ts';

interface Source {
  readonly node: string;
  readonly template: string;
  readonly volume: LogicalId;
}

function sourceOf(
  state: StateView,
  node: string,
  template: string,
  { adopt = '', params }: DiskRequest,
): Source {
  const row = templateOf(template);
  if (row.adoption === undefined)
    throw wrongInput(
      `disk template ${template} cannot adopt a volume: expected ${listTemplates((each) => templateOf(each).adoption !== undefined)}`,
    );
  const location = poolLocation(clusterOf(state), template);
  const unnamed = { uuid: '', instance_name: '', sub_directory: null };
  const pool = params && requestedPool(state, template, params);
  const own = pool ? paramsInPool(pool, template, params) : params;
  const [place = ''] = row.logicalId({ ...unnamed, location, ...(own && { params: own }) });
  // The name of each volume that Skein creates, also of a replica or a temporary one, begins with its disk's
  // UUID. Volumes from Ganeti have other names.
  const base = adopt.replace(/_(data|meta)$/, '');
  const owner = state
    .list('disks')
    .find(
      ({ uuid, logical_id }) =>
        adopt.startsWith(uuid) || [adopt, base].some((name) => logical_id.indexOf(name) > 0),
    );
  if (owner === undefined) return { node, template, volume: [place, adopt] };
  const holder = state.get('instances', owner.instance)?.name;
  throw new OpError(
    'OpPrereqError',
    `volume ${adopt} already belongs to ${holder === undefined ? `detached disk ${owner.uuid}` : `instance ${holder}`}`,
    'resource_not_unique',
  );
}

async function sizeOf(ctx: RunContext, at: number, source: () => Source): Promise<number> {
  const { node, ...args } = await ctx.learn(`adopt-source-${at}`, source);
  const { size_mib } = await ctx.step(`adopt-size-${at}`, node, 'disk.inspect', args);
  if (size_mib < 1) throw wrongInput(`volume ${args.volume[1]} is smaller than 1 MiB`);
  return size_mib;
}

/** The request with the sizes of the volumes that it adopts. */
export async function withAdoptedSizes(ctx: RunContext, given: CreateParams): Promise<CreateParams> {
  const disks: DiskRequest[] = [];
  for (const [at, disk] of given.disks.entries()) {
    const source = (): Source => {
      const template = given.disk_template ?? clusterOf(ctx.state).enabled_disk_templates[0]!;
      return sourceOf(ctx.state, needNode(ctx.state, given.pnode!).uuid, template, disk);
    };
    disks.push(disk.adopt === undefined ? disk : { ...disk, size_mib: await sizeOf(ctx, at, source) });
  }
  return { ...given, disks };
}

/** Like {@link withAdoptedSizes}, for disks that are added to an instance. */
export async function withAddedSizes<
  T extends { readonly instance: string; readonly disks: readonly DeviceChange[] },
>(ctx: RunContext, given: T): Promise<T> {
  const disks = [...given.disks];
  for (const [at, change] of given.disks.entries()) {
    if (change.fields.adopt == null) continue;
    if (change.verb !== 'add') throw wrongInput('adopt is only valid for a disk that is added');
    const size = await sizeOf(ctx, at, () => {
      const { owner, disk_template, forthcoming } = needInstance(ctx.state, given.instance);
      if (forthcoming) throw wrongInput('a forthcoming instance cannot adopt a volume');
      return sourceOf(ctx.state, owner.node, disk_template, readDisk(change.fields, at));
    });
    disks[at] = { ...change, fields: { ...change.fields, size } };
  }
  return { ...given, disks };
}

/** Takes the place of the step that creates the disk. */
export async function adoptVolume(
  ctx: RunContext,
  node: string,
  disk: PlacedDisk,
  name: string,
): Promise<void> {
  const args = { disk, volume: [disk.spec.logical_id[0]!, name] };
  await ctx.step(`adopt-${disk.spec.uuid}`, node, 'disk.adopt', args, {
    undo: { verb: 'disk.give-back', args },
  });
}
