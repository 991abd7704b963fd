/** Ganeti's OP_NODE_MODIFY_STORAGE, for physical volumes, and OP_REPAIR_NODE_STORAGE, for volume groups. */
import type { LogicalVolume } from '../../../drivers/storage/lvm/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, isObject, name, nullable, optional, type Param, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, findNode, needNode, node_ref, nodeLock } from '../common/lookup.ts';
import { storage_type, unitOf } from './node-query-storage.ts';
import { instanceOfVolume } from './node-volumes.ts';
import type { AskedNode } from './storage-query.ts';

const changes: Param<Readonly<Record<string, unknown>>> = {
  expected: 'an object',
  required: true,
  read: (value) => (isObject(value) ? value : undefined),
};

const unit = { ...node_ref, storage_type, name: nullable(name) };
const parseModify = parser({ ...unit, changes });
const parseRepair = parser({ ...unit, ignore_consistency: optional(flag, false) });

type Unit = Omit<ReturnType<typeof parseModify>, 'changes'>;

const nodeRef = (given: Unit): string => given.node_uuid ?? given.node_name;

/**
 * Resolves the node and the storage unit. Call it inside `ctx.learn`. As in Ganeti, a wrong storage type
 * fails the job, not its submission.
 */
function targetOf(
  { state }: RunContext,
  given: Unit,
  type: string,
  what: string,
): AskedNode & { readonly unit: string } {
  unitOf(clusterOf(state), given.storage_type);
  if (given.storage_type !== type)
    throw wrongInput(`storage units of type ${given.storage_type} cannot be ${what}`);
  if (given.name === null) throw wrongInput(`the name of the storage unit is missing`);
  const node = needNode(state, nodeRef(given));
  return { uuid: node.uuid, name: node.name, unit: given.name };
}

export const nodeModifyStorage: Opcode<ReturnType<typeof parseModify>> = {
  id: 'OP_NODE_MODIFY_STORAGE',
  version: 1,
  rights: 'internal',
  parse: parseModify,
  summary: (given) => summary('OP_NODE_MODIFY_STORAGE', nodeRef(given)),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const node = await ctx.learn('unit', () => targetOf(ctx, given, 'lvm-pv', 'modified'));
    const { allocatable, ...others } = given.changes;
    if (typeof allocatable !== 'boolean' || Object.keys(others).length > 0)
      throw wrongInput('the only change of a physical volume is allocatable, which must be true or false');
    ctx.pointOfNoReturn();
    await ctx.step('modify', node.uuid, 'lvm.allocatable', { device: node.unit, allocatable });
    return null;
  },
};

/**
 * Checks that the repair may delete the damaged volumes, and returns a description of them. Call it inside
 * `ctx.learn`.
 * @throws OpError if it may not delete them.
 */
function allowLoss(
  ctx: RunContext,
  { name: node, unit: group }: ReturnType<typeof targetOf>,
  damaged: readonly LogicalVolume[],
  ignore_consistency: boolean,
): string {
  const instanceOf = instanceOfVolume(ctx.state);
  const describe = (volumes: readonly LogicalVolume[]): string =>
    volumes
      .map(({ name: volume }) => [volume, instanceOf(group, volume)])
      .map(([volume, instance]) => (instance === undefined ? volume : `${volume} (instance ${instance})`))
      .join(', ');
  const refuse = (text: string): never => {
    throw new OpError(
      'OpPrereqError',
      `repairing volume group ${group} on node ${node} ${text}`,
      'wrong_state',
    );
  };
  if (damaged.length > 0 && !ignore_consistency)
    refuse(
      `would delete the volumes that are partly on a missing device: ${describe(damaged)}; reconnect the device, or use --ignore-consistency to delete them`,
    );
  // Thin pools do not count as in use, because LVM itself keeps them open.
  const open = damaged.filter((volume) => volume.open && volume.pool === undefined);
  if (open.length > 0)
    refuse(`would delete volumes that are in use: ${describe(open)}; stop their instances first`);
  return describe(damaged);
}

export const nodeRepairStorage: Opcode<ReturnType<typeof parseRepair>> = {
  id: 'OP_REPAIR_NODE_STORAGE',
  version: 1,
  rights: 'internal',
  parse: parseRepair,
  summary: (given) => summary('OP_REPAIR_NODE_STORAGE', nodeRef(given)),
  locks(given, state) {
    const node = findNode(state, nodeRef(given));
    return node === undefined ? [cluster_shared] : [cluster_shared, nodeLock(node.uuid, true)];
  },
  async run(ctx: RunContext, given) {
    const node = await ctx.learn('unit', () => targetOf(ctx, given, 'lvm-vg', 'repaired'));
    const { groups } = await ctx.step('look', node.uuid, 'lvm.report', {});
    const group = groups.find((each) => each.name === node.unit);
    if (group === undefined)
      throw new OpError(
        'OpPrereqError',
        `node ${node.name} has no volume group ${node.unit}`,
        'unknown_entity',
      );
    if (!group.physical.some(({ missing }) => missing)) {
      await ctx.log(`volume group ${group.name} is complete and needs no repair`);
      return null;
    }
    const damaged = group.volumes.filter((volume) => volume.damaged);
    const lost = await ctx.learn('lost', () => allowLoss(ctx, node, damaged, given.ignore_consistency));
    if (lost !== '') await ctx.log(`deleting the damaged volumes ${lost}`, 'warning');
    const may_delete = given.ignore_consistency ? damaged.map((volume) => volume.name) : null;
    ctx.pointOfNoReturn();
    await ctx.step('repair', node.uuid, 'lvm.repair', { group: group.name, may_delete });
    await ctx.log(`removed the missing physical volumes from volume group ${group.name}`);
    return null;
  },
};
