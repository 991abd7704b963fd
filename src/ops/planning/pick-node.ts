/**
 * The interface between opcodes and placement. It chooses nodes for new instances and targets for moves, and
 * checks whether an instance fits on a node that the user has named.
 */

import { clusterParameter } from '../../config/cluster/cluster-parameters.ts';
import { hasDevices } from '../../config/devices/pools.ts';
import { isReplicated } from '../../config/disk-templates.ts';
import { nodesInSync } from '../../config/ha/protected.ts';
import type { Cluster, Disk, Instance, Node } from '../../config/model.ts';
import { because } from '../../errors/error-info.ts';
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
import { clusterOf, isLost, needNode } from '../opcodes/common/lookup.ts';
import type { PassedOver } from '../opcodes/move/target-check.ts';
import { oneOf, type Param, wrongInput } from '../params.ts';
import type { Choice, ChosenInstance, NewChoice } from '../placement-types.ts';
import { OpError } from '../types.ts';
import { awaitNeededReports, awaitNodeReports, needHeard } from './await-node-reports.ts';
import { asksByBallooning, firstAnswer } from './balloon-asks.ts';
import { countedMemory, leastMemory } from './ballooning.ts';
import { deviceNeeds, nodeDevices } from './device-view.ts';
import { noCapacity, noNodeFits } from './no-capacity.ts';
import { wantedInstance } from './placement-view.ts';
import { type PolicySubject, violationsIn, violationsText } from './policy-check.ts';
import { needNamedPools } from './pool-claims.ts';
import type { SizedDisk } from './pool-space.ts';
import { unlikeSectors } from './sector-sizes.ts';
import { keepStandbyMemory, nodesKeptForStandbys } from './standby-memory.ts';
import { wayToNode } from './way-to-node.ts';

/** A chosen node, and a warning for the job's log. The warning is '' if there is none. */
export interface Picked {
  readonly node: Node;
  readonly warning: string;
}

export interface PickedNew extends Picked {
  /** The node for the secondary replica, or null if the disks are not mirrored. */
  readonly second: Node | null;
}

export interface NewInstance {
  readonly instance: ChosenInstance;
  readonly disks: readonly SizedDisk[];
  readonly starts: boolean;
}

/** The parameter `iallocator`. It accepts only the built-in allocator. */
export const built_in_allocator: Param<string> = {
  // In Ganeti, `.` means the cluster's default allocator.
  ...oneOf('hail', '.'),
  expected: 'hail, the built-in allocator (external allocators are not supported)',
};

/** Returns the cluster's settings for the N+1 admission check. */
export const admissionOf = (cluster: Cluster) => ({
  admission: clusterParameter(cluster, 'admission'),
  loss: readLoss(clusterParameter(cluster, 'admission_loss')),
});

/**
 * Chooses the nodes for a new instance. If there are none, it throws `insufficient_resources` with the reason
 * for each node.
 * @param group If not null, the UUID of the only group to choose from.
 * @param subject The instance's figures to check against each group's instance policy, or null to skip that
 * check.
 * @param locked The UUIDs of nodes that other jobs have locked. If the instance fits only with them,
 * `temp_insufficient_resources` is thrown.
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
  const kept = wanted.starts ? await nodesKeptForStandbys(ctx, wanted.instance, rowOf(ctx, wanted)) : [];
  const against_policy = subject === null ? [] : againstPolicy(ctx, cluster, subject);
  const excluded_for = new Map<string, RefusedFor>([
    ...kept.map(([node]) => [node, 'memory'] as const),
    ...against_policy.map(([node]) => [node, 'policy'] as const),
  ]);
  const ask: AllocateAsk = {
    type: 'allocate',
    instance: rowOf(ctx, wanted),
    node_count: mirrored ? 2 : 1,
    group,
    exclude: [...against_policy, ...passed, ...kept],
    ...admissionOf(cluster),
    // The policy was checked above, with messages that say by how much it is violated.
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
  const unreported = answer.refused.filter(({ code }) => code === 'no-live-data').map(({ node }) => node);
  if (answer.nodes === null && unreported.length > 0) {
    await awaitNeededReports(ctx, unreported);
    answer = await choose();
  }
  if (answer.nodes === null && locked.length > 0) {
    const unlocked = await firstAnswer(asks, (one) => ctx.ports.placement.choose(one, () => null));
    // This throws if the instance would not fit on the locked nodes either.
    picked(ctx, unlocked, excluded_for);
    throw new OpError(
      'OpPrereqError',
      `all suitable nodes are locked by other jobs; try again later (capacity is available on ${unlocked.nodes?.map(({ name }) => name).join(' and ')})`,
      'temp_insufficient_resources',
    );
  }
  const [first] = answer.nodes ?? [];
  // Check again that the guest leaves enough memory for the standbys (stopped disaster recovery copies of
  // another cluster's instances), because another job may have chosen the same node meanwhile.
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
 * Checks a new instance against the nodes that the user has named. Throws if a node may not take instances or
 * lacks the capacity.
 * @param second_name The node for the secondary replica, or null if the disks are not mirrored.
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
      instance: { ...rowOf(ctx, wanted), memory_mib: leastMemory(ctx.state, wanted.instance, node.uuid) },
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
 * Checks an instance that is to get more memory on its current node. Returns a warning, or '' if there is
 * none. Throws if the growth breaks N+1 and the cluster parameter `admission` refuses that.
 */
export async function admitGrowth(ctx: RunContext, grown: Instance): Promise<string> {
  const choice = { kind: 'grow', job: ctx.job, op: ctx.op, instance: grown } as const;
  const answer = await admitWhereItIs(ctx, grown, admissionOf(clusterOf(ctx.state)), choice);
  // If the node itself lacks the memory, that is only a warning. The next start will fail unless memory is
  // freed before.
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
 * Checks that a stopped instance can start on its current node, and throws if the node lacks the memory. The
 * check counts all guests that should run there and all that are on their way there, because a job that chose
 * the node earlier may still be waiting for another host.
 * @param is_new_load Whether `--admission refuse` applies. It does not apply to a guest that the cluster
 * restarts by itself.
 */
export async function admitStart(ctx: RunContext, instance: Instance, is_new_load = false): Promise<void> {
  const { uuid } = instance;
  const choice = {
    kind: 'making',
    job: ctx.job,
    op: ctx.op,
    instance: uuid,
    starts: true,
  } as const;
  const rule = admissionOf(clusterOf(ctx.state));
  // The N+1 check searches the whole group. That is too expensive at every start if it could only produce a
  // warning.
  const judges = is_new_load && rule.admission === 'refuse';
  const answer = await admitWhereItIs(ctx, instance, judges ? rule : { admission: 'off' }, choice);
  if (answer.unsafe !== null) throw admissionRefusal(rule.loss, answer.unsafe);
  if (instance.burnin && is_new_load) await keepReserve(ctx, instance, instance.owner.node);
  if (answer.refused.length === 0) return;
  throw noNodeFits(`instance ${instance.name} does not fit on its current node`, answer.refused);
}

/**
 * Checks a reserved (forthcoming) instance that is about to be created and started. N+1 has not counted it so
 * far. Returns and throws like {@link admitGrowth}, but also throws if the node lacks the memory.
 */
export async function admitReserved(
  ctx: RunContext,
  { forthcoming: _so_far, ...instance }: Instance,
): Promise<string> {
  const { job, op, state } = ctx;
  const choice = { kind: 'making', job, op, instance: instance.uuid, starts: true } as const;
  return picked(ctx, await admitWhereItIs(ctx, instance, admissionOf(clusterOf(state)), choice)).warning;
}

/**
 * Checks that a forthcoming instance with these settings fits on its nodes.
 * @throws OpError if they lack that much unreserved capacity.
 */
export async function admitReservation(
  ctx: RunContext,
  instance: Instance,
  disks: readonly (SizedDisk & Pick<Disk, 'mirror'>)[],
  node = instance.owner.node,
): Promise<void> {
  const row = {
    ...rowOf(ctx, { instance, disks, starts: false }),
    memory_mib: leastMemory(ctx.state, instance, node),
  };
  const second = disks[0]?.mirror?.nodes[1];
  const ask = { type: 'admit', instance: row, node, reserves: true, admission: 'off' } as const;
  picked(ctx, await ctx.ports.placement.choose({ ...ask, ...(second && { second }) }, () => null));
}

/**
 * Waits for the reports of all usable nodes. Without them, a new leader would think that every group already
 * lacks redundancy, and so would refuse nothing.
 */
export function awaitCapacity(ctx: RunContext): Promise<void> {
  return awaitNodeReports(ctx, () =>
    ctx.state.list('nodes').flatMap((node) => (whyUnusable(node).length === 0 ? node.uuid : [])),
  );
}

/** Asks placement whether an instance may run on its current node. */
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

/**
 * Returns the nodes of the groups whose instance policy the instance would violate, each with the violations.
 */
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
 * Returns the record that describes an existing instance to placement, as if it were running. It has the
 * memory that the ballooning policy counts for it on its node.
 */
export function runningRow(
  { state, ports }: RunContext,
  instance: Instance,
  disks: readonly SizedDisk[],
): WantedInstance {
  const { node } = instance.owner;
  const guest = ports.live(node)?.guests.find(({ uuid }) => uuid === instance.uuid);
  const memory_mib = countedMemory(state, instance, node, guest);
  return { ...wantedInstance(state, instance, disks, 'running'), memory_mib };
}

/**
 * Returns the placement row of a new instance. A forthcoming instance counts as running, so that it is placed
 * where it could run now.
 */
function rowOf(
  { state }: RunContext,
  { instance: { forthcoming, ...instance }, disks, starts }: NewInstance,
) {
  return wantedInstance(state, instance, disks, starts || forthcoming ? 'running' : 'ADMIN_down');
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

/**
 * Returns the N+1 warning of an answer, or '' if there is none.
 * @throws OpError if admission has refused the request because of N+1.
 */
export function warningOf(ctx: RunContext, { nodes, unsafe }: PlacementAnswer): string {
  if (unsafe === null) return '';
  const { loss } = admissionOf(clusterOf(ctx.state));
  if (nodes === null) throw admissionRefusal(loss, unsafe);
  const warning = `the cluster can no longer survive the failure of ${describeLoss(loss)}`;
  // A job of a project (a tenant) gets no details, because they describe nodes and the guests of other
  // projects.
  return projectOfJob(ctx) ? warning : `${warning}: ${unsafe}`;
}

export function admissionRefusal(loss: Loss, unsafe: string): OpError {
  return noCapacity(
    `the cluster could no longer survive the failure of ${describeLoss(loss)}: ${unsafe} (refused because the cluster has --admission refuse)`,
  );
}

/**
 * Returns the node if it may take an instance, and otherwise throws an error with the reasons. A drained node
 * takes no new instances.
 */
export function needUsableNode(node: Node): Node {
  const against = whyUnusable(node);
  if (against.length === 0) return node;
  throw new OpError(
    'OpPrereqError',
    `node ${node.name} ${against.join(' and ')}`,
    'wrong_state',
    isLost(node) ? because('node-down', { node: node.name }) : undefined,
  );
}

/**
 * Chooses the target for an instance whose local disks are copied. Any node of its group with enough capacity
 * for the guest and its disks is a candidate.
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
  // N+1 is checked separately, because the search counted the instance twice: on its current node and on the
  // target.
  return { node, warning: await placeWarning(ctx, instance, { node: node.uuid }) };
}

/** Returns a warning if moving the instance to these nodes would make N+1 worse, and otherwise ''. */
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

/**
 * Chooses the failover target for an instance with mirrored disks. That is the node of the other replica,
 * provided that the replica is in sync.
 */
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
      `instance ${instance.name} ${named === null ? 'cannot move to another node' : `cannot move to node ${named.name}`}: its disks are in sync only on ${nodes.join(' and ')}${named === null ? '' : `; ${wayToNode(state, instance, named)}`}`,
      'wrong_state',
    );
  }
  if (passed.some(([node]) => node === uuid))
    throw new OpError(
      'OpPrereqError',
      `no other node has the disks of instance ${instance.name}`,
      'wrong_state',
    );
  try {
    return await admitOnReplica(ctx, instance, needUsableNode(needNode(state, uuid)), passed);
  } catch (error) {
    // The other replica's node need not have a spare device, and its own node has kept one for it.
    if (!(error instanceof OpError && may_stay && named === null && hasDevices(instance))) throw error;
    return { node: needNode(state, from), warning: '' };
  }
}

/**
 * Checks that the node of the other replica, or of a new one, has enough capacity for the instance. It does
 * not check whether that node is drained.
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
  // A guest that is down anyway is not refused because of a report, which may be outdated. The node is asked.
  if (!isLost(needNode(state, instance.owner.node))) needNamedPools(ctx, uuid, disks);
  const row = runningRow(ctx, instance, disks);
  const answer = await ports.placement.choose(
    { type: 'admit', instance: row, node: uuid, ...warningOnly(ctx, instance) },
    () => moveChoice(ctx, instance, uuid, passed),
  );
  if (instance.burnin) await keepReserve(ctx, instance, uuid);
  return picked(ctx, answer);
}

/**
 * Admission settings for an existing instance, for which N+1 is only a warning. The check is skipped if the
 * instance is down.
 */
function warningOnly({ state }: RunContext, { admin_state }: Instance): Pick<AdmitAsk, 'admission' | 'loss'> {
  return { ...admissionOf(clusterOf(state)), admission: admin_state === 'up' ? 'warn' : 'off' };
}

/**
 * Returns a warning if putting the instance's secondary replica on that node would make N+1 worse, and
 * otherwise ''.
 */
export async function secondWarning(ctx: RunContext, instance: Instance, second: Node): Promise<string> {
  const spares = nodeDevices(ctx.state, second.uuid, ctx.ports.live(second.uuid));
  const lacking = deviceNeeds(ctx.state, instance).devices?.find(
    ({ pool, count, tied_to }) =>
      !tied_to && !spares.some((each) => each.pool === pool && each.count >= count),
  );
  if (lacking)
    return `instance ${instance.name} could not fail over to that node, which lacks a device of pool ${lacking.pool}`;
  const answer = await tryPlace(ctx, instance, { node: instance.owner.node, second: second.uuid });
  if (!answer.refused.some(({ node }) => node === second.uuid)) return warningOf(ctx, answer);
  return `instance ${instance.name} could not fail over to that node: ${explainRefusals(answer.refused)}`;
}

/**
 * Chooses a node for the secondary replica of mirrored disks. It is in the group of the primary node, and has
 * enough capacity to run the instance too. A node that also has the instance's devices is preferred, but the
 * data needs a second copy even without one.
 * @param taken The UUIDs of the nodes that have replicas, the primary node first.
 */
export async function pickSecond(
  ctx: RunContext,
  instance: Instance,
  taken: readonly string[],
  disks: readonly SizedDisk[] = instance.disks.flatMap((uuid) => ctx.state.get('disks', uuid) ?? []),
  passed: PassedOver = [],
): Promise<Node> {
  const { state, ports } = ctx;
  const { devices, ...bare } = runningRow(ctx, instance, disks);
  const choose = (row: typeof bare): Promise<PlacementAnswer> =>
    ports.placement.choose(
      {
        type: 'allocate',
        instance: row,
        node_count: 1,
        group: needNode(state, instance.owner.node).group,
        exclude: [
          ...taken.map((uuid) => [uuid, 'is already holding a replica'] as const),
          ...passed,
          ...unlikeSectors(ctx, { primary: taken[0]!, template: instance.disk_template, disks }),
        ],
        admission: 'off',
        check_policy: false,
      },
      () => null,
    );
  const equipped = devices && { ...bare, devices };
  const preferred = equipped && (await choose(equipped));
  const answer = preferred?.nodes?.length ? preferred : await choose(bare);
  return picked(ctx, { ...answer, unsafe: null }).node;
}

/**
 * Chooses the target of a failover.
 * @param may_stay Whether the instance's own node is a valid target too, because it has restarted in the
 * meantime.
 */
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
  // An N+1 problem is only a warning here, because the instance is already in the cluster.
  const { node, warning } = picked(ctx, answer);
  if (instance.burnin) await keepReserve(ctx, instance, node.uuid);
  const forced = answer.forced ? `node ${node.name} will exceed its soft limits` : '';
  return { node, warning: [forced, warning].filter((text) => text !== '').join('; ') };
}

/**
 * Returns the reasons why the node cannot take an instance, each worded to follow its name. The list is empty
 * if it can.
 */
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
