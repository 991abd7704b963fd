/** Tells a choice among the cluster's storage pools from a parameter that could name any storage. */
import type { StateView } from '../../config/api.ts';
import { poolOf, templateOf } from '../../config/disk-templates.ts';
import type { OpInput } from '../../config/model.ts';
import { kindServes } from '../../config/storage/pool-kinds.ts';
import { configuredPools } from '../../config/storage/pools.ts';
import { findNamedInstance } from '../engine/full-names.ts';
import { clusterOf } from '../opcodes/common/lookup.ts';

/**
 * Whether the disk parameter `pool` of this opcode can only mean one of the cluster's pools. An `rbd` or
 * `ext` disk would pass the name of another kind of pool on to Ceph or to its provider.
 */
export function namesOwnPool(state: StateView, op: OpInput, name: unknown): boolean {
  const cluster = clusterOf(state);
  const pool = configuredPools(cluster).find((each) => each.name === name);
  if (pool === undefined) return false;
  const instance =
    op.OP_ID === 'OP_INSTANCE_CREATE' ? undefined : findNamedInstance(state, String(op['instance_name']));
  const known = [op['disk_template'], instance?.disk_template].filter((each) => typeof each === 'string');
  return (known.length > 0 ? known : cluster.enabled_disk_templates).every(
    (template) =>
      kindServes(pool.kind, template) ||
      !(poolOf(template)?.parameter === 'pool' || templateOf(template).any_params),
  );
}
