/**
 * Re-creates disks that are missing on the instance's node as empty disks, so their former data is lost. A
 * disk that still exists is never touched. If the node is gone too and its data has been given up, the disks
 * are created on another node, which becomes the instance's primary node.
 */

import { formerDisksOf } from '../../../config/copies/former-disks.ts';
import { waysBack } from '../../../config/copies/return-to-former.ts';
import { nodeName } from '../../../config/copies/survivors.ts';
import { isReplicated, usesProviders } from '../../../config/disk-templates.ts';
import { isDataLost } from '../../../config/ha/protected.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks } from '../../hooks/declare-hooks.ts';
import { listOf, name, nullable, optional, type Param, parser, wrongInput } from '../../params.ts';
import { built_in_allocator } from '../../planning/pick-node.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  instanceLocks,
  moveLocks,
  needInstance,
  refOf,
} from '../common/lookup.ts';
import { awaitDown, refuseUnlessDown } from '../instance/need-down.ts';
import { makeThere, planPlace } from '../move/instance-remake.ts';

/** A list of disk indices in one of Ganeti's formats: `[0, 2]` or `[[0, {}]]`. */
const indices: Param<readonly number[]> = {
  expected: 'a list of disk indices from 0 to 15 (size and mode cannot be changed)',
  required: false,
  fallback: [],
  read(value) {
    if (!Array.isArray(value)) return undefined;
    const found = value.map((each: unknown) =>
      Array.isArray(each) && each.length === 2 && JSON.stringify(each[1]) === '{}' ? each[0] : each,
    );
    return found.every((each) => Number.isSafeInteger(each) && each >= 0 && each < 16) ? found : undefined;
  },
};

const parse = parser({
  ...instance_ref,
  disks: indices,
  nodes: optional(listOf(name, 2), []),
  node_uuids: nullable(listOf(name, 2)),
  iallocator: nullable(built_in_allocator),
});

interface RecreateParams {
  readonly instance: string;
  /** The indices of the disks to re-create. An empty list means all missing disks. */
  readonly disks: readonly number[];
  /** The nodes for the new disks. Null keeps the current nodes, and an empty list lets placement choose. */
  readonly nodes: readonly string[] | null;
}

export const instanceRecreateDisks: Opcode<RecreateParams> = {
  id: 'OP_INSTANCE_RECREATE_DISKS',
  version: 1,
  hooks: instanceHooks('instance-recreate-disks'),
  rights: { kind: 'instance', verb: 'modify', params: ['disks'] },
  parse(input) {
    const { instance_name, instance_uuid, disks, iallocator, ...named } = parse(input);
    const nodes = named.node_uuids?.length ? named.node_uuids : named.nodes;
    if (nodes.length > 0 && iallocator !== null)
      throw wrongInput('specify either nodes or an iallocator, not both');
    const elsewhere = nodes.length > 0 || iallocator !== null;
    if (elsewhere && disks.length > 0)
      throw wrongInput('single disks cannot be selected: all disks are re-created on the new node');
    const instance = refOf('instance_name', instance_name, instance_uuid);
    return { instance, disks, nodes: elsewhere ? nodes : null };
  },
  summary: (given) => summary('OP_INSTANCE_RECREATE_DISKS', given.instance),
  locks: (given, state) =>
    given.nodes === null ? instanceLocks(state, given.instance) : moveLocks(state, given.instance, null),
  async run(ctx: RunContext, given) {
    if (given.nodes !== null) return recreateElsewhere(ctx, given.instance, given.nodes);
    const facts = await ctx.learn('facts', () => checked(ctx, given));
    await awaitDown(ctx, facts);
    const lost = await lostDisks(ctx, facts, given.disks);
    for (const { template, spec } of lost) {
      const undo = { verb: 'disk.remove', args: { template, disk: spec } } as const;
      await ctx.step(`create-${spec.index}`, facts.owner.node, 'disk.create', { disk: spec.uuid }, { undo });
    }
    ctx.pointOfNoReturn();
    const which = lost.map(({ spec }) => spec.index).join(', ');
    await ctx.log(
      `re-created ${lost.length === 1 ? 'disk' : 'disks'} ${which} of instance ${facts.name}, empty`,
    );
    return null;
  },
};

async function recreateElsewhere(ctx: RunContext, ref: string, nodes: readonly string[]): Promise<null> {
  const plan = await ctx.learn('place', () => {
    const instance = needInstance(ctx.state, ref);
    const facts = instanceFacts(ctx.state, ref);
    const refuse = (why: string) =>
      new OpError('OpPrereqError', `instance ${facts.name} ${why}`, 'wrong_state');
    if (facts.admin_state === 'up')
      throw refuse(
        `is marked as running; stop it first: skein instance shutdown --ignore-offline ${facts.name}`,
      );
    const disks = instance.disks.flatMap((uuid) => ctx.state.get('disks', uuid) ?? []);
    if (!isDataLost(instance, disks, (uuid) => ctx.state.get('nodes', uuid)))
      throw refuse(
        `has its disks on node ${facts.node_name}, and they may still be recoverable; to give them up, every node that holds them must be confirmed as powered off (skein node confirm-off) and marked offline`,
      );
    const copies = isReplicated(instance.disk_template) ? 2 : 1;
    if (nodes.length > 0 && nodes.length !== copies)
      throw wrongInput(
        `disk template ${instance.disk_template} needs ${counted(copies, 'node')}, not ${nodes.length}`,
      );
    return planPlace(ctx, instance, nodes);
  });
  const { facts, target } = plan;
  const { epoch } = await makeThere(ctx, plan, false);
  await ctx.log(
    `instance ${facts.name} now has empty disks on node ${target.name} (epoch ${epoch}); install an OS: skein instance reinstall ${facts.name}`,
    'warning',
  );
  return null;
}

/** An empty disk would pass for the successor of the former disks, so their host would delete them. */
function refuseWithFormerDisks({ state }: RunContext, facts: InstanceFacts): void {
  const [record] = formerDisksOf(state.list('former_disks'), facts.uuid);
  if (record === undefined) return;
  const places = record.volumes.map(({ disk, node }) => {
    const { logical_id } = record.disks.find(({ uuid }) => uuid === disk)!;
    return `${logical_id[1]} on node ${nodeName(state, node ?? facts.owner.node)}`;
  });
  const [remedy = `save what you need from these volumes, and delete them: ${places.join(', ')}`] = waysBack(
    state,
    needInstance(state, facts.uuid),
  );
  throw new OpError(
    'OpPrereqError',
    `instance ${facts.name} still has former disks, which may be the last copy of its data; ${remedy}`,
    'wrong_state',
  );
}

function checked(ctx: RunContext, { instance, disks }: RecreateParams): InstanceFacts {
  const facts = instanceFacts(ctx.state, instance);
  refuseUnlessDown(facts);
  if (isReplicated(facts.disk_template))
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} has disk template ${facts.disk_template}, so a lost replica is rebuilt from the other one: skein instance replace-disks`,
      'wrong_state',
    );
  refuseWithFormerDisks(ctx, facts);
  if (usesProviders(facts.disk_template) && disks.length === 0)
    throw wrongInput(
      `a storage provider does not tell a lost volume from an unreachable one; name the lost disks: skein instance recreate-disks --disk INDEX ${facts.name}`,
    );
  const unknown = disks.find((index) => facts.disks[index] === undefined);
  if (unknown === undefined && facts.disks.length > 0) return facts;
  throw new OpError(
    'OpPrereqError',
    `instance ${facts.name} has no disk ${unknown ?? 0}: it has ${counted(facts.disks.length, 'disk')}`,
    'wrong_input',
  );
}

/**
 * Returns the disks that are missing on the node.
 * @throws OpError if a requested disk still exists, or if no disk is missing.
 */
async function lostDisks(
  ctx: RunContext,
  facts: InstanceFacts,
  wanted: readonly number[],
): Promise<InstanceFacts['disks']> {
  const lost: InstanceFacts['disks'][number][] = [];
  for (const disk of facts.disks) {
    const { uuid, index } = disk.spec;
    if (wanted.length > 0 && !wanted.includes(index)) continue;
    const { exists, path } = await ctx.step(`look-${index}`, facts.owner.node, 'disk.info', { disk: uuid });
    if (!exists) lost.push(disk);
    else if (wanted.length > 0)
      throw new OpError(
        'OpPrereqError',
        `disk ${index} of instance ${facts.name} still exists (${path}); only missing disks can be re-created`,
        'wrong_state',
      );
  }
  if (lost.length > 0) return lost;
  throw new OpError('OpPrereqError', `instance ${facts.name} has no missing disks`, 'wrong_state');
}
