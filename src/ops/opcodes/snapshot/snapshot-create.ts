/**
 * Takes a snapshot of all disks of an instance at one instant. If it fails, the node deletes what it has
 * written.
 */

import { doubtOf } from '../../../config/copies/doubt.ts';
import { withoutData } from '../../../config/copies/permitted.ts';
import { templateOf } from '../../../config/disk-templates.ts';
import { unfitSource } from '../../../config/ha/good-replica.ts';
import { checkSnapshotName, planSnapshotVolume, snapshotsOf } from '../../../config/snapshots/snapshots.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, name, nullable, optional, parser, text, wrongInput } from '../../params.ts';
import { needNamedPools } from '../../planning/pool-claims.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { warnOfDoubtfulCopy } from '../backup/doubt-warning.ts';
import {
  clusterOf,
  diskLocks,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  needInstance,
  refOf,
} from '../common/lookup.ts';
import { needRecordedSizes } from '../disk/whole-volumes.ts';
import { holdQuotaFor } from '../project/project-limits.ts';
import { copySnapshot, secondaryFault, setCopy } from './snapshot-copies.ts';
import { isReachable, nodeName } from './snapshot-lookup.ts';

const parse = parser({
  ...instance_ref,
  snapshot_name: nullable(name),
  description: optional(text, ''),
  freeze: optional(flag, true),
});

const description_chars = 1_000;

export interface SnapshotRequest {
  /** The snapshot's name, or null to name it after the current time. */
  readonly name: string | null;
  readonly description: string;
  readonly freeze: boolean;
  /** A temporary snapshot does not count toward a project's quota. */
  readonly temporary?: boolean;
}

/** @throws OpError unless the instance's disks can be read now */
export function needReadableDisks({ state }: RunContext, facts: InstanceFacts): void {
  if (!isReachable(state, facts.owner.node)) {
    const text = `node ${facts.node_name} of instance ${facts.name} is down or offline`;
    throw new OpError('OpPrereqError', text, 'wrong_state', because('node-down', { node: facts.node_name }));
  }
  const problem = unfitSource(state, needInstance(state, facts.uuid));
  if (problem !== null) throw new OpError('OpPrereqError', problem, 'wrong_state');
}

/** `snap-YYYYMMDD-HHMMSS` in UTC, with a number added if that is taken. */
export function defaultSnapshotName(wall_s: number, taken: readonly string[]): string {
  const time = new Date(wall_s * 1000).toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-');
  let chosen = `snap-${time}`;
  for (let count = 2; taken.includes(chosen); count++) chosen = `snap-${time}-${count}`;
  return chosen;
}

function planSnapshot(ctx: RunContext, facts: InstanceFacts, request: SnapshotRequest) {
  const { state } = ctx;
  const refuse = (why: string) => new OpError('OpPrereqError', why, 'wrong_state');
  if (clusterOf(state).feature_level < 3)
    throw refuse('snapshots need feature level 3; run skein cluster upgrade');
  if (facts.disks.length === 0) throw refuse(`instance ${facts.name} has no disks`);
  if (templateOf(facts.disk_template).adoption === 'only')
    throw refuse(
      `instance ${facts.name} has disk template ${facts.disk_template}, which has no storage for a snapshot`,
    );
  needReadableDisks(ctx, facts);
  const disks = facts.disks.map(({ spec }) => state.get('disks', spec.uuid)!);
  const taken = snapshotsOf(state, facts.uuid).map((each) => each.name);
  needNamedPools(ctx, facts.owner.node, disks);
  return {
    uuid: ctx.draw.uuid(),
    name: request.name ?? defaultSnapshotName(ctx.wall(), taken),
    description: request.description,
    ...(request.temporary && { temporary: true as const }),
    instance: facts.uuid,
    volumes: disks.map((disk, index) => planSnapshotVolume(disk, index, ctx.draw.uuid())),
  };
}

/**
 * Copies the snapshot to the secondary node. Resolves to null if that succeeded, and otherwise to a message
 * that says why it has no copy.
 */
async function copyToSecondary(ctx: RunContext, facts: InstanceFacts, uuid: string): Promise<string | null> {
  const { owner, disks } = facts;
  const unusable = 'no secondary node is reachable and has working storage';
  const second = await ctx.learn('snapshot-second', () => {
    const nodes = ctx.state.get('disks', disks[0]!.spec.uuid)?.mirror?.nodes ?? [];
    const node = nodes.find((each) => each !== owner.node && isReachable(ctx.state, each));
    return node !== undefined && secondaryFault(ctx, facts.uuid, node) === null ? node : null;
  });
  if (second === null) return unusable;
  try {
    return (await copySnapshot(ctx, uuid, owner.node, second, { optional: true })) ? null : unusable;
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    // The cause may be that the primary node has died with the only copy. This step then fails the job.
    await ctx.step('snapshot-source', owner.node, 'instance.state', {
      instance: facts.uuid,
      hypervisor: facts.hypervisor,
    });
    return error.message;
  }
}

/** @param replicate Whether a snapshot of replicated disks is also copied to the secondary node. */
export async function takeSnapshot(
  ctx: RunContext,
  facts: InstanceFacts,
  request: SnapshotRequest,
  replicate: boolean,
): Promise<{ readonly uuid: string; readonly name: string }> {
  const { node, epoch } = facts.owner;
  const plan = await ctx.learn('snapshot-plan', () => planSnapshot(ctx, facts, request));
  const { uuid, instance, volumes } = plan;
  await needRecordedSizes(ctx, facts);
  const add = (method: 'native' | 'copy') =>
    ({ type: 'snapshot-add', time: ctx.wall(), snapshot: { ...plan, method }, if_epoch: epoch }) as const;
  await holdQuotaFor(ctx, instance, [add('copy')]);
  const { method } = await ctx.step('snapshot-method', node, 'snapshot.method', { instance, volumes });
  await ctx.commit(
    'snapshot-add',
    [add(method)],
    [withoutData({ type: 'snapshot-remove', time: ctx.wall(), uuid })],
  );
  const taken = await ctx.step(
    'snapshot-take',
    node,
    'snapshot.take',
    { snapshot: uuid, freeze: request.freeze },
    {
      commit: () => [setCopy(ctx, uuid, node, 'complete')],
    },
  );
  const cause =
    replicate && facts.disks[0]!.others !== undefined && (await copyToSecondary(ctx, facts, uuid));
  if (cause)
    await ctx.log(
      `the snapshot is only on node ${nodeName(ctx.state, node)}, because ${cause}; to copy it later: skein instance replace-disks --auto ${facts.name}`,
      'warning',
    );
  await ctx.commit('snapshot-ready', [{ type: 'snapshot-ready', time: ctx.wall(), uuid, ...taken }]);
  // Below feature level 7, the snapshot carries no mark.
  const doubt =
    ctx.state.get('snapshots', uuid)?.doubt ?? doubtOf(ctx.state, ctx.state.get('instances', instance));
  await warnOfDoubtfulCopy(ctx, 'this snapshot', doubt, facts.name);
  if (taken.consistency === 'crash' && request.freeze)
    await ctx.log('no guest agent froze the file systems, so the disks are saved as after a power failure');
  return plan;
}

export const snapshotCreate: Opcode<SnapshotRequest & { readonly instance: string }> = {
  id: 'OP_SNAPSHOT_CREATE',
  version: 1,
  rights: { kind: 'instance', verb: 'modify', params: ['snapshot_name', 'description', 'freeze'] },
  parse(input) {
    const { instance_name, instance_uuid, snapshot_name, description, freeze } = parse(input);
    const wrong = snapshot_name === null ? null : checkSnapshotName(snapshot_name);
    if (wrong !== null) throw wrongInput(wrong);
    if (description.length > description_chars || /\p{Cc}/u.test(description))
      throw wrongInput(`invalid description: expected one line of at most ${description_chars} characters`);
    return {
      instance: refOf('instance_name', instance_name, instance_uuid),
      name: snapshot_name,
      description,
      freeze,
    };
  },
  summary: (given) => summary('OP_SNAPSHOT_CREATE', given.instance),
  locks: (given, state) => diskLocks(state, given.instance),
  effectOnGuest: () => 'none',
  async run(ctx: RunContext, given) {
    const facts = await ctx.learn('facts', () => instanceFacts(ctx.state, given.instance));
    return (await takeSnapshot(ctx, facts, given, true)).name;
  },
};
