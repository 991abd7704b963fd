/**
 * Ganeti's OP_NODE_QUERYVOLS: the logical volumes of nodes, with one row for each device that holds a part of
 * one.
 */

import type { StateView } from '../../../config/api.ts';
import { presentAndFormerDisks } from '../../../config/copies/former-disks.ts';
import { isPoolEnabled } from '../../../config/disk-templates.ts';
import { volumeOwners } from '../../../config/disks/volume-owners.ts';
import type { LvmReport } from '../../../drivers/storage/lvm/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { listOf, name, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, clusterOf } from '../common/lookup.ts';
import { nodesToAsk, readFields, rowsOfNodes } from './storage-query.ts';

const fields = ['node', 'phys', 'vg', 'name', 'size', 'instance'] as const;
type Field = (typeof fields)[number];

const parse = parser({ output_fields: listOf(name, 100), nodes: optional(listOf(name, 1_000), []) });

/**
 * Returns a function that gives the name of the instance that owns a logical volume, or undefined if there is
 * none.
 */
export function instanceOfVolume(state: StateView): (group: string, name: string) => string | undefined {
  const ownerOf = volumeOwners(presentAndFormerDisks(state), state.list('snapshots'));
  return (group, volume) => state.get('instances', ownerOf(group, volume)?.instance ?? '')?.name;
}

/** As in Ganeti, every row has the size of the whole volume. A thin volume has its pool as its device. */
function rowsOf(node: string, { groups }: LvmReport) {
  return groups
    .flatMap(({ name: vg, volumes }) =>
      volumes.flatMap(({ name: volume, size_mib, parts, in_pool }) =>
        (parts.length === 0 ? [in_pool || '-'] : parts.map(({ device }) => device)).map((phys) => ({
          node,
          phys,
          vg,
          name: volume,
          size: Math.floor(size_mib),
        })),
      ),
    )
    .sort((a, b) => a.phys.localeCompare(b.phys, 'en', { numeric: true }));
}

export const nodeQueryVolumes: Opcode<{
  readonly fields: readonly Field[];
  readonly nodes: readonly string[];
}> = {
  id: 'OP_NODE_QUERYVOLS',
  version: 1,
  rights: {
    public: false,
    permit(check, op) {
      if (check.mayAll('cluster', 'modify')) return op;
      for (const kind of ['node', 'instance'] as const) check.needAll(kind, 'read', 'the volumes of nodes');
      check.needParams(op, ['nodes', 'output_fields']);
      return op;
    },
  },
  parse(input) {
    const { output_fields, nodes } = parse(input);
    return { fields: readFields(fields, output_fields), nodes };
  },
  summary: () => summary('OP_NODE_QUERYVOLS', null),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const nodes = await ctx.learn('volumes', () => {
      const named = nodesToAsk(ctx, given.nodes);
      return isPoolEnabled(clusterOf(ctx.state), 'volume-group') ? named : [];
    });
    const rows = await rowsOfNodes(ctx, nodes, async (step, node) => {
      const report: LvmReport | null = await ctx.step(
        step,
        node.uuid,
        'lvm.report',
        {},
        { tolerate_lost: true },
      );
      return report && rowsOf(node.name, report);
    });
    const instanceOf = instanceOfVolume(ctx.state);
    return rows
      .map((row) => ({ ...row, instance: instanceOf(row.vg, row.name) ?? '-' }))
      .map((row) => given.fields.map((field) => row[field]));
  },
};
