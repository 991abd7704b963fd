/**
 * Records the actual sizes of disks whose files were enlarged by hand. A recorded size never shrinks: a
 * smaller file only causes a warning.
 */

import type { StateView } from '../../../config/api.ts';
import { isReplicated } from '../../../config/disk-templates.ts';
import { jobKey } from '../../../config/keys.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { listOf, name, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, findInstance, instanceFacts, needInstance } from '../common/lookup.ts';
import { isInProject } from '../project/project-limits.ts';

const parse = parser({ instances: optional(listOf(name, 10_000), []) });

/** One element of the result, in Ganeti's format. */
type Change = readonly [instance: string, disk: number, what: 'size', size_mib: number];

function namesOf(state: StateView, refs: readonly string[]): readonly string[] {
  if (refs.length === 0) return state.list('instances').map((instance) => instance.name);
  return [...new Set(refs.map((ref) => findInstance(state, ref)?.name ?? ref))];
}

export const clusterRepairDiskSizes: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_CLUSTER_REPAIR_DISK_SIZES',
  version: 1,
  rights: 'internal',
  parse,
  summary: () => summary('OP_CLUSTER_REPAIR_DISK_SIZES', null),
  locks: ({ instances }, state) => [
    cluster_shared,
    ...namesOf(state, instances).map((each) => ({ name: `instance/${each}`, exclusive: true })),
  ],
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, { instances }) {
    const uuids = await ctx.learn('instances', () => {
      // Instances that were created after the locks were taken are skipped, because this job does not hold
      // their locks.
      const held = new Set(ctx.state.get('jobs', jobKey(ctx.job))?.locks.map((lock) => lock.name));
      const found =
        instances.length === 0
          ? ctx.state.list('instances')
          : instances.map((ref) => needInstance(ctx.state, ref));
      return [...new Set(found)]
        .filter((each) => !each.forthcoming && held.has(`instance/${each.name}`))
        .map(({ uuid }) => uuid);
    });
    const changes: Change[] = [];
    for (const uuid of uuids) changes.push(...(await repair(ctx, uuid)));
    return changes;
  },
};

async function repair(ctx: RunContext, uuid: string): Promise<readonly Change[]> {
  const facts = await ctx.learn(`facts-${uuid}`, () => instanceFacts(ctx.state, uuid));
  const { node, epoch: if_epoch } = facts.owner;
  const changes: Change[] = [];
  for (const { template, spec } of facts.disks) {
    const { uuid: disk, index } = spec;
    const what = `disk ${index} of instance ${facts.name}`;
    const found = facts.node_offline
      ? null
      : await ctx.step(`info-${disk}`, node, 'disk.info', { disk }, { tolerate_lost: true });
    if (!found?.exists) {
      await ctx.log(
        `${what}: node ${facts.node_name} ${found ? 'does not have it' : 'is unreachable or offline'}`,
        'warning',
      );
      continue;
    }
    const size = Math.ceil(found.size_mib);
    if (size === spec.size) continue;
    const differs = `${what} has ${size} MiB, not ${spec.size} MiB`;
    // A disk that is too small is only reported. So is a mirrored disk, because its replicas count as in sync
    // but would differ in the added part.
    if (size < spec.size || isReplicated(template)) {
      const why =
        size < spec.size
          ? 'it will be extended when the instance next starts'
          : 'use skein instance grow-disk for mirrored disks';
      await ctx.log(`${differs}: ${why}`, 'warning');
      continue;
    }
    await ctx.commit(`size-${disk}`, [
      {
        type: 'disk-grow',
        time: ctx.wall(),
        uuid,
        if_epoch,
        disk,
        size,
        ...(isInProject(ctx, uuid) && { measured: true }),
      },
    ]);
    // A running guest is told the new size, because it could not be migrated to a disk whose size differs
    // from the one it knows.
    await ctx.step(`grow-${disk}`, node, 'disk.grow', { disk }, { tolerate_lost: true });
    await ctx.log(`${differs}: recorded`);
    changes.push([facts.name, index, 'size', size]);
  }
  return changes;
}
