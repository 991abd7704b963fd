/**
 * Takes an instance over from Ganeti, keeping its existing volumes. The instance is added to the
 * configuration only in the last step, after the checks. Until then no background loop, repair or other job
 * knows its disks, and a failure has nothing to undo.
 */

import { isTakenInPlace, usesDrbd } from '../../../config/disk-templates.ts';
import { drbdLogicalId, readDrbdId } from '../../../config/disks/drbd.ts';
import type { RunContext } from '../../engine/op-context.ts';
import {
  flag,
  listOf,
  name,
  nullable,
  optional,
  paramsByName,
  parser,
  text,
  wrongInput,
} from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { type Addition, added_object, planOf, readAddition, withPrivate } from '../cluster/cluster-import.ts';
import { cluster_shared, needNode, nodeLock } from '../common/lookup.ts';
import { placed } from '../disk/new-disks.ts';
import { judgeVolumes } from '../disk/taken-volumes.ts';
import { cannotTake } from '../move/target-check.ts';

const parse = parser({
  /** A DRBD disk comes without its secret, because everyone who may list jobs can read their parameters. */
  object: added_object,
  osparams_private: nullable(paramsByName),
  /** `master` is the Skein node that is Ganeti's master, and `master_name` is its name in Ganeti. */
  master: name,
  master_name: name,
  /** The version of Ganeti's record from which `object` was made. */
  record: text,
  /** Further nodes that can reach the disks. */
  other_nodes: listOf(name, 5_000),
  /** Only check that the instance would start here. Its guest may still run under Ganeti. */
  only_check: optional(flag, false),
});

type InstanceAddition = Extract<Addition, { type: 'instance-add' }>;
type TakeOverParams = Omit<ReturnType<typeof parse>, 'object' | 'osparams_private'> & {
  readonly addition: InstanceAddition;
};

const holdersOf = ({ instance, disks }: InstanceAddition): readonly string[] =>
  disks[0]?.mirror?.nodes ?? [instance.primary_node];

const refusal = ({ instance }: InstanceAddition, why: string): OpError =>
  new OpError('OpPrereqError', `instance ${instance.name} was not taken over: ${why}`, 'wrong_state');

export const instanceTakeOver: Opcode<TakeOverParams> = {
  id: 'OP_INSTANCE_TAKE_OVER',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { object, osparams_private, ...rest } = parse(input);
    const given = readAddition(object, 'OP_INSTANCE_TAKE_OVER: object');
    const [addition] = withPrivate([given], osparams_private ?? {});
    if (addition?.type !== 'instance-add' || !isTakenInPlace(addition.instance.disk_template))
      throw wrongInput('OP_INSTANCE_TAKE_OVER: expected an instance whose disks can be taken over in place');
    const nodes = String(holdersOf(addition));
    if (addition.disks.some(({ mirror }) => mirror !== undefined && String(mirror.nodes) !== nodes))
      throw wrongInput('OP_INSTANCE_TAKE_OVER: expected all disks on the same nodes');
    return { addition, ...rest };
  },
  summary: ({ addition }) => summary('OP_INSTANCE_TAKE_OVER', addition.instance.name),
  locks: ({ addition }) => [
    cluster_shared,
    { name: `instance/${addition.instance.name}`, exclusive: true },
    ...holdersOf(addition).map((node) => nodeLock(node, false)),
  ],
  effectOnGuest: () => 'ownership',
  async run(ctx: RunContext, given) {
    const { addition } = given;
    const { instance } = addition;
    const nodes = [...new Set([...holdersOf(addition), ...given.other_nodes])];
    const plan = await ctx.learn('plan', () => {
      for (const node of [given.master, ...nodes]) needNode(ctx.state, node);
      const taken = addition.disks.find(({ uuid }) => ctx.state.get('disks', uuid) !== undefined);
      if (taken !== undefined) throw refusal(addition, `this cluster already has its disk ${taken.uuid}`);
      return planOf(ctx.state, [addition]);
    });
    for (const warning of plan.warnings) await ctx.log(warning, 'warning');
    if (given.only_check) return await needStartable(ctx, addition);
    await needOffline(ctx, 'ganeti', given);
    const args = {
      instance: instance.uuid,
      name: instance.name,
      disks: placed(instance.name, addition.disks),
    };
    await Promise.all(nodes.map((node, at) => ctx.step(`unused-${at}`, node, 'takeover.check', args)));
    const measured = await withRealSizes(ctx, addition);
    if (usesDrbd(instance.disk_template))
      for (const [at, node] of holdersOf(addition).entries())
        await ctx.step(`clear-${at}`, node, 'takeover.clear-ends', {
          disks: placed(instance.name, measured),
        });
    // Somebody may have used the instance in Ganeti during the checks.
    const secrets = await needOffline(ctx, 'ganeti-again', given);
    const disks = measured.map((disk) => {
      const secret = secrets[disk.uuid];
      if (secret === undefined) return disk;
      return { ...disk, logical_id: drbdLogicalId({ ...readDrbdId(disk.logical_id), secret }) };
    });
    const boot = plan.boots[instance.primary_node] ?? 0;
    await ctx.commit('add', [{ ...addition, disks, boot, time: ctx.wall() }]);
    return null;
  },
};

async function needStartable(ctx: RunContext, addition: InstanceAddition): Promise<null> {
  const { osparams_private: _, ...instance } = addition.instance;
  const { hypervisor, disk_template, primary_node } = instance;
  const refuse = (node: string, problems: readonly string[]): never => {
    throw cannotTake(needNode(ctx.state, node).name, instance.name, problems);
  };
  const needs = { hypervisor, disk_template, os: '', memory_mib: 0, hvparams: {}, nics: [] };
  for (const [at, node] of holdersOf(addition).entries()) {
    const { problems } = await ctx.step(`node-${at}`, node, 'node.check', needs);
    if (problems.length > 0) refuse(node, problems);
  }
  const args = { instance, disks: addition.disks };
  const { problem, unchecked } = await ctx.step('dry-start', primary_node, 'takeover.dry-start', args);
  if (problem !== null) refuse(primary_node, [problem]);
  for (const warning of unchecked) await ctx.log(warning, 'warning');
  return null;
}

/** Reads the live configuration on Ganeti's master. Resolves to the secrets of the DRBD disks. */
async function needOffline(
  ctx: RunContext,
  step: string,
  given: TakeOverParams,
): Promise<Readonly<Record<string, string>>> {
  const { addition } = given;
  const { uuid, name: own_name } = addition.instance;
  const { master, record } = await ctx.step(step, given.master, 'takeover.record', { instance: uuid });
  const outdated = 'import the current config.data';
  if (master !== given.master_name) throw refusal(addition, `Ganeti's master is now ${master}; ${outdated}`);
  if (record === null) throw refusal(addition, 'Ganeti no longer has it');
  if (record.admin_state !== 'offline')
    throw refusal(
      addition,
      `it is ${record.admin_state} in Ganeti; stop it, and run gnt-instance modify --offline --ignore-ipolicy ${own_name}`,
    );
  if (record.disks_active)
    throw refusal(addition, `Ganeti keeps its disks active; run gnt-instance deactivate-disks ${own_name}`);
  if (record.version !== given.record) throw refusal(addition, `it has changed in Ganeti; ${outdated}`);
  return record.secrets;
}

async function withRealSizes(
  ctx: RunContext,
  addition: InstanceAddition,
): Promise<InstanceAddition['disks']> {
  const args = { disks: placed(addition.instance.name, addition.disks) };
  const found = await Promise.all(
    holdersOf(addition).map((node, at) => ctx.step(`measure-${at}`, node, 'takeover.measure', args)),
  );
  const disks = [];
  for (const [index, disk] of addition.disks.entries()) {
    const verdict = judgeVolumes(
      disk.size,
      found.map((volumes) => volumes[index]!),
    );
    if ('problem' in verdict) throw refusal(addition, `disk ${index} ${verdict.problem}`);
    const { size, is_behind } = verdict;
    if (size !== disk.size)
      await ctx.log(
        `disk ${index} is recorded with its real size of ${size} MiB, instead of ${disk.size} MiB`,
      );
    if (is_behind)
      await ctx.log(`the secondary replica of disk ${index} is out of date, and will be resynced`, 'warning');
    disks.push({ ...disk, size });
  }
  return disks;
}
