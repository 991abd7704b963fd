/**
 * The opcodes' one door to placement: a node for a new instance, a target for a failover, and whether an
 * instance may be where somebody wants it.
 */

import { clusterParameter } from '../../config/cluster/cluster-parameters.ts';
import { isReplicated } from '../../config/disk-templates.ts';
import { nodesInSync } from '../../config/ha/protected.ts';
import type { Cluster, Disk, Instance, Node } from '../../config/model.ts';
import {
  type AdmitAsk,
  type AllocateAsk,
  explainRefusals,
  type PlacementAnswer,
  type RefusedFor,
  type WantedInstance,
} from '../../placement/placement-ask.ts';
import { describeLoss, readLoss } from '../../placement/redundancy/loss.ts';
import type { Loss } from '../../placement/redundancy/redundancy-model.ts';
import type { RunContext } from '../engine/op-context.ts';
import { projectOfJob } from '../members/scope.ts';
import { keepReserve } from '../opcodes/burnin/reserve.ts';
import { clusterOf, needNode } from '../opcodes/common/lookup.ts';
import type { PassedOver } from '../opcodes/move/target-check.ts';
import { oneOf, type Param, wrongInput } from '../params.ts';
import type { Choice, ChosenInstance, NewChoice } from '../placement-types.ts';
import { OpError } from '../types.ts';
import { awaitNodeReports, needHeard } from './await-node-reports.ts';
import { asksByBallooning, firstAnswer } from './balloon-asks.ts';
import { countedMemory, leastMemory } from './ballooning.ts';
import { noCapacity, noNodeFits } from './no-capacity.ts';
import { wantedInstance } from './placement-view.ts';
import { type PolicySubject, violationsIn, violationsText } from './policy-check.ts';
import type { SizedDisk } from './pool-space.ts';
import { unlikeSectors } from './sector-sizes.ts';
import { keepStandbyMemory, nodesKeptForStandbys } from './standby-memory.ts';

/** A node, and what the job's log has to say of it; '' if nothing. */
export interface Picked {
  readonly node: Node;
  readonly warning: string;
}

export interface PickedNew extends Picked {
  /** Where the second copy of mirrored disks goes; null: they have none. */
  readonly second: Node | null;
}

export interface NewInstance {
  readonly instance: ChosenInstance;
  readonly disks: readonly Pick<Disk, 'size'>[];
  readonly starts: boolean;
}

/** Parameter `iallocator`: there is one that chooses nodes, and it is built in. */
export const built_in_allocator: Param<string> = {
  // Ganeti's `.` is the cluster's default.
  ...oneOf('hail', '.'),
  expected: 'hail, the built-in allocator (external allocators are not supported)',
};

/** What the cluster wants to be asked of N+1. */
export const admissionOf = (cluster: Cluster) => ({
  admission: clusterParameter(cluster, 'admission'),
  loss: readLoss(clusterParameter(cluster, 'admission_loss')),
});

/**
 * Throws `insufficient_resources` saying of every node why it will not do.
 * @param group uuid of the only one that will do
 * @param subject what has to keep to the policy of its group; null: nothing has
 * @param locked uuids of nodes that other jobs have: where it would do only with them,
 * `temp_insufficient_resources` is thrown
 */
export async function pickNode(
  ctx: RunContext,
  wanted: NewInstance,
  group: string | null,
  subject: PolicySubject | null,
  locked: readonly string[],
  passed: PassedOver = [],
): Promise<PickedNew> {
  const cluster = clusterOf(ctx.state);
  const mirrored = isReplicated(wanted.instance.disk_template);
  const kept = wanted.starts ? await nodesKeptForStandbys(ctx, wanted.instance, rowOf(cluster, wanted)) : [];
  const against_policy = subject === null ? [] : againstPolicy(ctx, cluster, subject);
  const excluded_for = new Map<string, RefusedFor>([
    ...kept.map(([node]) => [node, 'memory'] as const),
    ...against_policy.map(([node]) => [node, 'policy'] as const),
  ]);
  const ask: AllocateAsk = {
    type: 'allocate',
    instance: rowOf(cluster, wanted),
    node_count: mirrored ? 2 : 1,
    group,
    exclude: [...against_policy, ...passed, ...kept],
    ...admissionOf(cluster),
    // Done above, in words that say by how much.
    check_policy: false,
  };
  const asks = asksByBallooning(ctx.state, ask, wanted.instance);
  const choose = () =>
    firstAnswer(asks, (one) =>
      ctx.ports.placement.choose(
        { ...one, exclude: [...one.exclude, ...locked.map((uuid) => [uuid, 'is locked'] as const)] },
        (node, second) => newChoice(ctx, wanted, node, mirrored ? second : undefined),
      ),
    );
  let answer = await choose();
  const unheard = answer.refused.filter(({ code }) => code === 'no-live-data').map(({ node }) => node);
  if (answer.nodes === null && unheard.length > 0) {
    await awaitNodeReports(ctx, () => unheard);
    answer = await choose();
  }
  if (answer.nodes === null && locked.length > 0) {
    const unlocked = await firstAnswer(asks, (one) => ctx.ports.placement.choose(one, () => null));
    // Throws where waiting would not help either.
    picked(ctx, unlocked, excluded_for);
    throw new OpError(
      'OpPrereqError',
      `all suitable nodes are locked by other jobs; try again later (capacity is available on ${unlocked.nodes?.map(({ name }) => name).join(' and ')})`,
      'temp_insufficient_resources',
    );
  }
  const [first] = answer.nodes ?? [];
  // Another job may have chosen the same node meanwhile.
  if (first && wanted.starts)
    await keepStandbyMemory(
      ctx,
      { ...ask.instance, memory_mib: leastMemory(ctx.state, wanted.instance, first.node) },
      first.node,
    );
  const second = mirrored ? answer.nodes?.[1] : undefined;
  return {
    ...picked(ctx, answer, excluded_for),
    second: second === undefined ? null : needNode(ctx.state, second.node),
  };
}

/**
 * A new instance on a node that somebody named. Throws if the node may not own it or has not the memory.
 * @param second_name where the second copy of its disks is to be; null: they have none
 */
export async function pickNamed(
  ctx: RunContext,
  wanted: NewInstance,
  name: string,
  second_name: string | null,
): Promise<PickedNew> {
  const cluster = clusterOf(ctx.state);
  const node = needUsableNode(needNode(ctx.state, name));
  const second = second_name === null ? null : needUsableNode(needNode(ctx.state, second_name));
  if (second?.uuid === node.uuid)
    throw wrongInput(`node ${node.name} was given twice; the primary and secondary nodes must differ`);
  const answer = await ctx.ports.placement.choose(
    {
      type: 'admit',
      instance: { ...rowOf(cluster, wanted), memory_mib: leastMemory(ctx.state, wanted.instance, node.uuid) },
      node: node.uuid,
      ...(second === null ? {} : { second: second.uuid }),
      ...(wanted.instance.forthcoming && { reserves: true }),
      ...admissionOf(cluster),
    },
    () => newChoice(ctx, wanted, node.uuid, second?.uuid),
  );
  if (wanted.instance.burnin) await keepReserve(ctx, wanted.instance, node.uuid);
  return { ...picked(ctx, answer), second };
}

/**
 * An instance is to take more memory where it is. Answers what there is to say of it, '' if nothing; throws
 * where the cluster's parameter `admission` says so.
 */
export async function admitGrowth(ctx: RunContext, grown: Instance): Promise<string> {
  const choice = { kind: 'grow', job: ctx.job, op: ctx.op, instance: grown } as const;
  const answer = await admitWhereItIs(ctx, grown, admissionOf(clusterOf(ctx.state)), choice);
  // Its node has not got that much: that is for its next start to fail on, or to be mended before.
  if (answer.refused.length > 0) return explainRefusals(answer.refused);
  return warningOf(ctx, answer);
}

/**
 * Why the node of a running instance cannot hold it with these vCPUs and memory right now; null if it can.
 */
export async function refusalOfResize(ctx: RunContext, resized: Instance): Promise<string | null> {
  const choice = { kind: 'grow', job: ctx.job, op: ctx.op, instance: resized } as const;
  const { refused } = await admitWhereItIs(ctx, resized, { admission: 'off' }, choice);
  return refused.length === 0 ? null : explainRefusals(refused);
}

/**
 * An instance that is down is to run where it is. Throws when its node lacks the memory, beside all that is
 * to run there and all that is on its way there: a job that chose the node before may still wait for another
 * host.
 * @param is_new_load whether `--admission refuse` applies; it does not to a guest that the cluster brings
 * back
 */
export async function admitStart(ctx: RunContext, instance: Instance, is_new_load = false): Promise<void> {
  const { uuid } = instance;
  const choice = {
    kind: 'making',
    job: ctx.job,
    op: ctx.op,
    instance: uuid,
    starts: true,
    disk_mib: 0,
  } as const;
  const rule = admissionOf(clusterOf(ctx.state));
  // N+1 is a search of the whole group, which a mere warning is not worth at every start.
  const judges = is_new_load && rule.admission === 'refuse';
  const answer = await admitWhereItIs(ctx, instance, judges ? rule : { admission: 'off' }, choice);
  if (answer.unsafe !== null) throw admissionRefusal(rule.loss, answer.unsafe);
  if (instance.burnin && is_new_load) await keepReserve(ctx, instance, instance.owner.node);
  if (answer.refused.length === 0) return;
  throw noNodeFits(`instance ${instance.name} does not fit on its current node`, answer.refused);
}

/**
 * A forthcoming instance is to be made and started: N+1 has not counted it so far. Answers and throws as
 * {@link admitGrowth}, and throws for want of memory.
 */
export async function admitReserved(
  ctx: RunContext,
  { forthcoming: _so_far, ...instance }: Instance,
): Promise<string> {
  const { job, op, state } = ctx;
  const choice = { kind: 'making', job, op, instance: instance.uuid, starts: true, disk_mib: 0 } as const;
  return picked(ctx, await admitWhereItIs(ctx, instance, admissionOf(clusterOf(state)), choice)).warning;
}

/**
 * A forthcoming instance as it is to be, on these nodes.
 * @throws OpError unless they have that much unreserved room
 */
export async function admitReservation(
  ctx: RunContext,
  instance: Instance,
  disks: readonly Pick<Disk, 'size' | 'mirror'>[],
  node = instance.owner.node,
): Promise<void> {
  const row = {
    ...rowOf(clusterOf(ctx.state), { instance, disks, starts: false }),
    memory_mib: leastMemory(ctx.state, instance, node),
  };
  const second = disks[0]?.mirror?.nodes[1];
  const ask = { type: 'admit', instance: row, node, reserves: true, admission: 'off' } as const;
  picked(ctx, await ctx.ports.placement.choose({ ...ask, ...(second && { second }) }, () => null));
}

/**
 * To a new leader that has no reports yet, every group would seem to lack redundancy, and so would refuse
 * nothing.
 */
export function awaitCapacity(ctx: RunContext): Promise<void> {
  return awaitNodeReports(ctx, () =>
    ctx.state.list('nodes').flatMap((node) => (whyUnusable(node).length === 0 ? node.uuid : [])),
  );
}

/** Whether an instance may run where it is. */
async function admitWhereItIs(
  ctx: RunContext,
  instance: Instance,
  admission: Pick<AdmitAsk, 'admission' | 'loss'>,
  choice: Choice,
): Promise<PlacementAnswer> {
  const { state, ports } = ctx;
  if (admission.admission === 'refuse') await awaitCapacity(ctx);
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const row = runningRow(ctx, instance, disks);
  const answer = await ports.placement.choose(
    { type: 'admit', instance: row, node: instance.owner.node, ...admission },
    () => choice,
  );
  await keepStandbyMemory(ctx, row, instance.owner.node);
  return answer;
}

/** Nodes of the groups whose policy an instance would break, and how. */
function againstPolicy(
  { state }: RunContext,
  cluster: Cluster,
  subject: PolicySubject,
): readonly (readonly [string, string])[] {
  const broken = new Map(
    state.list('groups').map((group) => [group.uuid, violationsIn(cluster, group, subject)]),
  );
  return state.list('nodes').flatMap((node) => {
    const violations = broken.get(node.group) ?? [];
    return violations.length === 0
      ? []
      : [[node.uuid, `is excluded by policy: ${violationsText(violations)}`] as const];
  });
}

/**
 * An existing instance that is to run in its group, with the memory that the group's ballooning policy counts
 * for it.
 */
export function runningRow(
  { state, ports }: RunContext,
  instance: Instance,
  disks: readonly SizedDisk[],
): WantedInstance {
  const { node } = instance.owner;
  const guest = ports.live(node)?.guests.find(({ uuid }) => uuid === instance.uuid);
  const memory_mib = countedMemory(state, instance, node, guest);
  return { ...wantedInstance(clusterOf(state), instance, disks, 'running'), memory_mib };
}

/** A reservation goes where the instance could run now. */
function rowOf(cluster: Cluster, { instance: { forthcoming, ...instance }, disks, starts }: NewInstance) {
  return wantedInstance(cluster, instance, disks, starts || forthcoming ? 'running' : 'ADMIN_down');
}

function newChoice(
  ctx: RunContext,
  wanted: NewInstance,
  node: string,
  second: string | undefined,
): NewChoice {
  const choice = { kind: 'new', job: ctx.job, op: ctx.op, node, ...wanted } as const;
  return second === undefined ? choice : { ...choice, second };
}

function moveChoice({ job, op }: RunContext, { uuid }: Instance, node: string, passed: PassedOver): Choice {
  return { kind: 'move', job, op, node, instance: uuid, ...(passed.length > 0 && { again: true }) };
}

/** @param excluded_for For each node that was excluded beforehand: what it lacks. */
function picked(
  ctx: RunContext,
  answer: PlacementAnswer,
  excluded_for?: ReadonlyMap<string, RefusedFor>,
): Picked {
  const warning = warningOf(ctx, answer);
  const [first] = answer.nodes ?? [];
  if (first !== undefined) return { node: needNode(ctx.state, first.node), warning };
  const refused = answer.refused.map((one) => ({ ...one, code: excluded_for?.get(one.node) ?? one.code }));
  throw noNodeFits('no suitable node', refused);
}

/** @throws OpError where what the answer warns of is not to be */
export function warningOf(ctx: RunContext, { nodes, unsafe }: PlacementAnswer): string {
  if (unsafe === null) return '';
  const { loss } = admissionOf(clusterOf(ctx.state));
  if (nodes === null) throw admissionRefusal(loss, unsafe);
  const warning = `the cluster can no longer survive the failure of ${describeLoss(loss)}`;
  // The details describe nodes and the guests of other projects.
  return projectOfJob(ctx) ? warning : `${warning}: ${unsafe}`;
}

export function admissionRefusal(loss: Loss, unsafe: string): OpError {
  return noCapacity(
    `the cluster could no longer survive the failure of ${describeLoss(loss)}: ${unsafe} (refused because the cluster has --admission refuse)`,
  );
}

/** A node that may own an instance; throws naming what is against it. `drained` nodes take nothing new. */
export function needUsableNode(node: Node): Node {
  const against = whyUnusable(node);
  if (against.length === 0) return node;
  throw new OpError('OpPrereqError', `node ${node.name} ${against.join(' and ')}`, 'wrong_state');
}

/**
 * Where an instance goes whose disks are its node's own, and are copied: to any node of its group that has
 * room for all of it.
 */
export async function pickTargetWithDisks(
  ctx: RunContext,
  instance: Instance,
  wanted: string | null,
  passed: PassedOver = [],
): Promise<Picked> {
  const { state, ports } = ctx;
  const named = wanted === null ? null : needUsableNode(needNode(state, wanted));
  const { node: from } = instance.owner;
  if (named?.uuid === from)
    throw new OpError(
      'OpPrereqError',
      `instance ${instance.name} is already on node ${named.name}`,
      'wrong_state',
    );
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const row = runningRow(ctx, instance, disks);
  const others = state.list('nodes').filter(({ uuid }) => named !== null && uuid !== named.uuid);
  const answer = await ports.placement.choose(
    {
      type: 'allocate',
      instance: row,
      node_count: 1,
      group: (named ?? needNode(state, from)).group,
      exclude: [
        [from, 'is already its primary node'],
        ...passed,
        ...others.map(({ uuid }) => [uuid, 'is not the requested node'] as const),
      ],
      admission: 'off',
      check_policy: false,
    },
    (node) => moveChoice(ctx, instance, node, passed),
  );
  const { node } = picked(ctx, answer);
  if (instance.burnin) await keepReserve(ctx, instance, node.uuid);
  // Asked apart: the search has counted it twice, where it is and where it goes.
  return { node, warning: await placeWarning(ctx, instance, { node: node.uuid }) };
}

/** What becomes of N+1 with an instance on these nodes in place of its own; '' if it is no worse. */
export async function placeWarning(
  ctx: RunContext,
  instance: Instance,
  where: Pick<AdmitAsk, 'node' | 'second'>,
): Promise<string> {
  return warningOf(ctx, await tryPlace(ctx, instance, where));
}

function tryPlace(
  ctx: RunContext,
  instance: Instance,
  where: Pick<AdmitAsk, 'node' | 'second'>,
): Promise<PlacementAnswer> {
  const { state, ports } = ctx;
  const disks = instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []);
  const row = runningRow(ctx, instance, disks);
  return ports.placement.choose(
    { type: 'admit', instance: row, ...where, ...warningOnly(ctx, instance) },
    () => null,
  );
}

/** Where a failover goes whose disks are mirrored: where the other copy is, if that is in sync. */
export async function pickCopy(
  ctx: RunContext,
  instance: Instance,
  copies: ReadonlySet<string>,
  named: Node | null,
  may_stay: boolean,
  passed: PassedOver = [],
): Promise<Picked> {
  const { state } = ctx;
  const { node: from } = instance.owner;
  const uuid = [...copies].find((copy) => copy !== from);
  const nodes = [...copies].map((copy) => needNode(state, copy).name);
  if (uuid === undefined || (named !== null && named.uuid !== uuid)) {
    if (may_stay && named === null) return { node: needNode(state, from), warning: '' };
    throw new OpError(
      'OpPrereqError',
      `instance ${instance.name} ${named === null ? 'cannot move to another node' : `cannot move to node ${named.name}`}: its disks are in sync only on ${nodes.join(' and ')}`,
      'wrong_state',
    );
  }
  if (passed.some(([node]) => node === uuid))
    throw new OpError(
      'OpPrereqError',
      `no other node has the disks of instance ${instance.name}`,
      'wrong_state',
    );
  return admitOnReplica(ctx, instance, needUsableNode(needNode(state, uuid)), passed);
}

/**
 * Whether the node of its other replica has room for the instance. It does not ask whether that node is
 * drained.
 */
export async function admitOnReplica(
  ctx: RunContext,
  instance: Instance,
  node: Node,
  passed: PassedOver = [],
): Promise<Picked> {
  const { state, ports } = ctx;
  const { uuid } = node;
  await needHeard(ctx, node);
  const disks = instance.disks.flatMap((disk) => state.get('disks', disk) ?? []);
  const row = runningRow(ctx, instance, disks);
  const answer = await ports.placement.choose(
    { type: 'admit', instance: row, node: uuid, ...warningOnly(ctx, instance) },
    () => moveChoice(ctx, instance, uuid, passed),
  );
  if (instance.burnin) await keepReserve(ctx, instance, uuid);
  return picked(ctx, answer);
}

/** N+1 is no reason to refuse what is in the cluster already. Of one that is down nothing is asked. */
function warningOnly({ state }: RunContext, { admin_state }: Instance): Pick<AdmitAsk, 'admission' | 'loss'> {
  return { ...admissionOf(clusterOf(state)), admission: admin_state === 'up' ? 'warn' : 'off' };
}

/** What becomes of N+1 with the second copy of an instance on that node; '' if it is no worse. */
export async function secondWarning(ctx: RunContext, instance: Instance, second: Node): Promise<string> {
  const answer = await tryPlace(ctx, instance, { node: instance.owner.node, second: second.uuid });
  if (!answer.refused.some(({ node }) => node === second.uuid)) return warningOf(ctx, answer);
  return `instance ${instance.name} could not fail over to that node: ${explainRefusals(answer.refused)}`;
}

/**
 * A node for the second copy of mirrored disks, in the group of the first: one that has room for the
 * instance, too.
 * @param taken the uuids of the nodes that have replicas, the primary node first
 */
export async function pickSecond(
  ctx: RunContext,
  instance: Instance,
  taken: readonly string[],
  disks: readonly SizedDisk[] = instance.disks.flatMap((uuid) => ctx.state.get('disks', uuid) ?? []),
): Promise<Node> {
  const { state, ports } = ctx;
  const row = runningRow(ctx, instance, disks);
  const answer = await ports.placement.choose(
    {
      type: 'allocate',
      instance: row,
      node_count: 1,
      group: needNode(state, instance.owner.node).group,
      exclude: [
        ...taken.map((uuid) => [uuid, 'is already holding a replica'] as const),
        ...unlikeSectors(ctx, { primary: taken[0]!, template: instance.disk_template, disks }),
      ],
      admission: 'off',
      check_policy: false,
    },
    () => null,
  );
  return picked(ctx, { ...answer, unsafe: null }).node;
}

/** Where a failover goes. `may_stay`: its own node will do too, because that has restarted since. */
export async function pickTarget(
  ctx: RunContext,
  instance: Instance,
  wanted: string | null,
  may_stay: boolean,
  passed: PassedOver = [],
): Promise<Picked> {
  const named = wanted === null ? null : needNode(ctx.state, wanted);
  if (named?.uuid === instance.owner.node) {
    if (may_stay) return { node: named, warning: '' };
    throw new OpError(
      'OpPrereqError',
      `instance ${instance.name} is already on node ${named.name}`,
      'wrong_state',
    );
  }
  const copies = nodesInSync(instance.disks.flatMap((uuid) => ctx.state.get('disks', uuid) ?? []));
  if (copies !== null) {
    const stays = may_stay && !passed.some(([node]) => node === instance.owner.node);
    return pickCopy(ctx, instance, copies, named, stays, passed);
  }
  if (named !== null) await needHeard(ctx, needUsableNode(named));
  const answer = await ctx.ports.placement.choose(
    { type: 'relocate', instance: instance.uuid, may_stay, to: named?.uuid ?? null, exclude: passed },
    (node) => moveChoice(ctx, instance, node, passed),
  );
  // Said, but no reason to stay: it is in the cluster already.
  const { node, warning } = picked(ctx, answer);
  if (instance.burnin) await keepReserve(ctx, instance, node.uuid);
  const forced = answer.forced ? `node ${node.name} will exceed its soft limits` : '';
  return { node, warning: [forced, warning].filter((text) => text !== '').join('; ') };
}

/** The list is empty if the node can take an instance. */
export function whyUnusable(node: Node): readonly string[] {
  return [
    node.offline && 'is marked offline',
    node.drained && 'is drained',
    node.returns !== undefined && 'is shutting down',
    !node.vm_capable && 'is not vm_capable',
    node.health !== 'member' &&
      `is ${node.health}${node.health === 'returning' ? ' after an outage, and takes guests again soon' : ''}`,
  ].filter((text) => text !== false);
}
