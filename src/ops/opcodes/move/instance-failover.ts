/**
 * Moves an instance's ownership to another node and starts it there. This works for instances with shared
 * disks, with mirrored disks (to the node whose replica is in sync), or without disks. The target is first
 * asked whether it could start the guest.
 *
 * Each change of owner raises a counter, the epoch. The owner never changes without evidence (recorded proof)
 * that the guest does not and will not run under the old epoch. One of the following must hold:
 * - The source node has stopped the guest in a recorded step (evidence `stopped`).
 * - The source node has rebooted (evidence `boot`).
 * - The source node is lost according to the evidence of *this* leader at the moment of the proposal, while
 *   the leader grants that node no lease (docs/internals/fencing.md, rule 4 for the leader).
 *
 * Evidence of an earlier leader does not count, because the node may have returned under the new leader.
 */

import { unseenNodes } from '../../../config/cluster/apply-recover.ts';
import type { JobCommand } from '../../../config/copies/permitted.ts';
import { whyTied } from '../../../config/devices/pools.ts';
import { isReplicated, templateOf, usesDiskGate } from '../../../config/disk-templates.ts';
import { doubtedCopy } from '../../../config/disks/apply-mirror.ts';
import { comparisonProblem } from '../../../config/disks/comparisons.ts';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import { loggedLease } from '../../../config/ha/fencing.ts';
import { openChoice, outdatedPrimary, soundNodeIn } from '../../../config/ha/good-replica.ts';
import { lastResort } from '../../../config/ha/last-resort.ts';
import { outlivesItsHost } from '../../../config/ha/protected.ts';
import { meta_key } from '../../../config/keys.ts';
import type { Evidence, Instance, Node, Owner } from '../../../config/model.ts';
import { because } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, moveEnv, paramEnv } from '../../hooks/declare-hooks.ts';
import { flag, integer, name, nullable, optional, parser, wrongInput } from '../../params.ts';
import { chooseFreeNode, lockedByOthers, nodesNotHeld } from '../../planning/opportunistic.ts';
import {
  admitOnReplica,
  built_in_allocator,
  type Picked,
  pickCopy,
  pickTarget,
} from '../../planning/pick-node.ts';
import { obeyPolicy, policySubjectOf, violationsIn } from '../../planning/policy-check.ts';
import { toMove } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import {
  chosenLocks,
  clusterOf,
  groupOfNode,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  moveLocks,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { stopStep } from '../instance/instance-steps.ts';
import { dryStartArgs } from '../instance/start-check.ts';
import { repairMayMove, startSomewhere } from './failover-start.ts';
import { keptSource, prepareKeptDisks } from './from-kept-replica.ts';
import { cleanUp } from './migration-cleanup.ts';
import { needStillDown, type RepairCause, repair_cause, unfitNodes } from './repair-cause.ts';
import { isReserved, moveReservation } from './reservation-move.ts';
import { firstAble, type Needs, needsOn, type PassedOver, problemsOn } from './target-check.ts';
import { announceReturn, permitReturn, planReturn } from './to-former-disks.ts';

const parse = parser({
  ...instance_ref,
  shutdown_timeout: optional(integer(0, 86_400), 120),
  ignore_consistency: optional(flag, false),
  target_node: nullable(name),
  target_node_uuid: nullable(name),
  ignore_ipolicy: optional(flag, false),
  cleanup: optional(flag, false),
  iallocator: { ...nullable(built_in_allocator), unused: true },
  skein_repair: optional(flag, false),
  skein_cause: repair_cause,
  // Ganeti does not have this parameter. It is true by default, because a failover normally restarts the
  // guest.
  allow_restart: optional(flag, true),
  skein_from_kept: optional(flag, false),
});

export interface FailoverParams {
  readonly instance: string;
  readonly shutdown_timeout: number;
  readonly target: string | null;
  readonly ignore_ipolicy: boolean;
  /**
   * Confirms the use of a secondary replica that may be out of date since a cluster recovery (`doubted`). It
   * never allows a replica that is known to be out of sync.
   */
  readonly ignore_consistency: boolean;
  readonly cleanup?: boolean;
  /**
   * If true, the guest continues from a former replica that the target node has kept since that replica was
   * replaced. Later writes are given up.
   */
  readonly skein_from_kept?: boolean;
  /** True if automatic repair submitted the job, and not a person. */
  readonly skein_repair: boolean;
  /** The reason why automatic repair moves the guest off a node that is still alive. */
  readonly skein_cause?: RepairCause | null;
  /**
   * If false, the failover is refused for an instance that is marked as up, because its guest would be
   * restarted.
   */
  readonly allow_restart: boolean;
  /** The target node for an instance that is about to be removed, and so needs no capacity there. */
  readonly heir?: Node;
}

export interface Plan {
  readonly facts: InstanceFacts;
  readonly target: { readonly uuid: string; readonly name: string; readonly boot: number };
  readonly source: 'rebooted' | 'lost' | 'ask';
  /** A warning from placement. It is '' if there is none, and undefined in plans of older releases. */
  readonly warning?: string;
  /** A warning about violations of the target group's instance policy that are ignored, or null. */
  readonly ignored: string | null;
  /** Set if the instance continues from replicas that may be out of date since a cluster recovery. */
  readonly doubted?: true;
  /** Set if the instance continues from a kept replica. It lists the disks that this replica lacks. */
  readonly added_since_kept?: readonly string[];
  /** Set if the instance returns to the disks that it had before a move or a conversion. It is their ID. */
  readonly former?: string;
  /** What the target node must provide. Undefined if the guest will not be started. */
  readonly needs?: Needs;
  /** Whether another node may be chosen if the target fails its check. */
  readonly may_choose?: boolean;
  /**
   * Set if a mirrored guest moves to a secondary that is in sync, or a guest on Ceph to another node.
   * `if_hung` means that hung storage is the only reason for the move.
   */
  readonly to_secondary?: { readonly if_hung: boolean };
}

export const instanceFailover: Opcode<FailoverParams> = {
  id: 'OP_INSTANCE_FAILOVER',
  version: 3,
  hooks: instanceHooks('instance-failover', {
    env: (scene, subject) => ({
      ...paramEnv(
        { IGNORE_CONSISTENCY: 'ignore_consistency', SHUTDOWN_TIMEOUT: 'shutdown_timeout' },
        { shutdown_timeout: 120, ignore_consistency: false },
      )(scene),
      ...moveEnv(scene, subject),
    }),
  }),
  rights: { kind: 'instance', verb: 'move', params: ['target_node'] },
  parse(input) {
    const { instance_name, instance_uuid, target_node, target_node_uuid, ...rest } = parse(input);
    if (rest.skein_from_kept && (target_node_uuid ?? target_node) === null)
      throw wrongInput('a failover from a kept replica needs the node that has it; see skein instance why');
    return {
      ...rest,
      instance: refOf('instance_name', instance_name, instance_uuid),
      target: target_node_uuid ?? target_node,
    };
  },
  summary: (given) => summary('OP_INSTANCE_FAILOVER', given.instance),
  locks: (given, state) => moveLocks(state, given.instance, given.target),
  locksLeft: chosenLocks,
  effectOnGuest: () => 'ownership',
  async run(ctx: RunContext, given) {
    if (given.cleanup) return cleanUp(ctx, given.instance);
    if (!given.skein_repair && isReserved(ctx, given.instance)) return moveReservation(ctx, given, 'primary');
    const first = await ctx.learn('plan', () => makePlan(ctx, given, []));
    ctx.intend(toMove(first.facts.uuid, first.target.uuid, false));
    if (first.added_since_kept)
      await prepareKeptDisks(ctx, first.facts, first.target, first.added_since_kept);
    const { plan, passed } = await firstAble(
      ctx,
      first,
      async ({ target, needs }, step) => (needs ? problemsOn(ctx, step, target.uuid, needs) : []),
      first.may_choose ? (passed) => makePlan(ctx, given, passed) : null,
    );
    const { facts, target } = plan;
    const did_not_start = given.skein_cause === 'does-not-start';
    if (did_not_start) await needStillDown(ctx, facts);
    ctx.foretell({ target: target.uuid });
    ctx.intend(toMove(facts.uuid, target.uuid, false));
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    if (plan.former !== undefined) await announceReturn(ctx, facts);
    const owner = await changeOwner(ctx, plan, given);
    // The new owner is recorded now. Going back would need another failover, so there is no rollback.
    ctx.pointOfNoReturn();
    await ctx.log(`instance ${facts.name} now belongs to node ${target.name} (epoch ${owner.epoch})`);
    if (facts.admin_state !== 'up') return null;
    const by = given.skein_repair ? 'repair' : given.target === null ? 'placement' : 'named';
    const was_stopped = plan.source === 'ask' && !did_not_start;
    const tried: PassedOver = did_not_start ? [...passed, [facts.owner.node, 'could not start it']] : passed;
    await startSomewhere(ctx, { facts, target, epoch: owner.epoch, passed: tried, was_stopped, by });
    return null;
  },
};

/**
 * @param passed The nodes that could not take the guest. If the list is not empty, it includes the named
 * target, so another node is chosen.
 */
export async function makePlan(ctx: RunContext, asked: FailoverParams, passed: PassedOver): Promise<Plan> {
  const { state } = ctx;
  const given = passed.length === 0 ? asked : { ...asked, target: null };
  const facts = instanceFacts(state, given.instance);
  const did_not_start = given.skein_cause === 'does-not-start';
  if (given.skein_cause && !repairMayMove(ctx, facts.uuid))
    throw new OpError('OpPrereqError', `repair may no longer move instance ${facts.name}`, 'wrong_state');
  if (!given.allow_restart && facts.admin_state === 'up') {
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} is running and a failover would restart it, but allow_restart is false`,
      'wrong_state',
    );
  }
  const rebooted = facts.node_boot !== facts.owner.boot;
  const instance = needInstance(state, facts.uuid);
  const disks = facts.disks.map((disk) => ({ dev_type: disk.template }));
  const named = given.target === null ? null : needNode(state, given.target).uuid;
  const sourceNow = (): Plan['source'] =>
    rebooted ? 'rebooted' : ctx.ports.evidence(facts.owner.node, facts.uuid) === null ? 'ask' : 'lost';
  const former =
    given.skein_from_kept && named !== null ? planReturn(ctx, instance, needNode(state, named)) : null;
  if (former !== null) return { facts, source: sourceNow(), ...former };
  const stays = rebooted && (named === null || named === facts.owner.node);
  if (named !== facts.owner.node && !stays && !outlivesItsHost(facts, disks)) {
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} cannot fail over: other nodes cannot access disks of template ${facts.disk_template}; use skein instance move`,
      'wrong_state',
    );
  }
  if (named !== facts.owner.node && !stays && whyTied(instance) !== null)
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} cannot fail over, because ${whyTied(instance)}; first remove that device with skein instance modify --device INDEX:remove`,
      'wrong_state',
    );
  const kept =
    given.skein_from_kept && named !== null ? keptSource(state, instance, needNode(state, named)) : null;
  const doubted = kept ? null : doubtedCopy(instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []));
  const needs_confirmation = doubted !== null && (named ?? doubted) === doubted;
  if (needs_confirmation && unseenNodes(state.get('meta', meta_key)?.recovery).has(facts.owner.node))
    return planOnConfirmation(ctx, given, facts, doubted);
  // If the primary replica has failed and the other one may be out of date, an administrator must decide
  // whether to use it. Without that confirmation, the failover is refused.
  const choice = kept ? null : openChoice(state, instance);
  const chosen = choice !== null && needs_confirmation && given.ignore_consistency;
  if (choice !== null && !chosen) throw new OpError('OpPrereqError', choice, 'wrong_state');
  const holder = kept ? named : chosen ? doubted : null;
  const undecided =
    holder || given.heir || soundNodeIn(state, instance) ? null : outdatedPrimary(state, instance);
  if (undecided !== null)
    throw new OpError('OpPrereqError', undecided, 'wrong_state', because('replica-outdated'));
  const choose = (locked: readonly string[]): Promise<Picked> =>
    chooseTarget(ctx, instance, given, rebooted, passed, leftOut(ctx, asked, facts.uuid, locked));
  // A job with a named target has locked no other node.
  const lacks_locks = asked.target !== null && given.target === null;
  const { node: target, warning } =
    holder === facts.owner.node
      ? { node: needNode(state, holder), warning: '' }
      : holder
        ? await pickCopy(ctx, instance, new Set([holder]), needNode(state, holder), false)
        : await (lacks_locks ? chooseFreeNode(ctx, choose) : choose(nodesNotHeld(state, ctx.job)));
  const source = sourceNow();
  const compared = target.uuid === facts.owner.node ? null : comparisonProblem(state, instance);
  const difference = compared?.differs
    ? `${compared.text}, so the guest gets the data of node ${target.name}`
    : '';
  // If the guest is already down, the target's memory check is skipped, so that a stricter count than
  // placement's does not keep it down.
  const held_mib = source === 'ask' && !did_not_start ? 0 : Number.POSITIVE_INFINITY;
  const has_lost_storage = given.skein_cause === 'storage-lost';
  // The age of a replica that the administrator has chosen does not matter, and prepareKeptDisks checks that
  // it exists.
  const needs = {
    ...needsOn(state, facts.uuid, target.uuid, held_mib),
    ...(kept && { disks: [] }),
    ...(did_not_start && { dry_start: dryStartArgs(instance) }),
    // A guest is not stopped for a replica that takes no writes. The test comes before the downtime.
    ...((usesDiskGate(facts.disk_template) || has_lost_storage) && source === 'ask' && { test_writes: true }),
  };
  const { disk_gate, evicts_clients } = templateOf(facts.disk_template);
  const to_secondary =
    (disk_gate || evicts_clients || has_lost_storage) &&
    !holder &&
    !given.heir &&
    target.uuid !== facts.owner.node;
  const if_hung = disk_gate
    ? given.skein_repair && named !== null && soundNodeIn(state, instance) === null
    : has_lost_storage;
  return {
    facts,
    target: { uuid: target.uuid, name: target.name, boot: target.boot },
    source,
    warning: kept?.warning ?? [warning, difference].filter((text) => text !== '').join('; '),
    ignored: policyOfMove(ctx, facts, target, given.ignore_ipolicy || given.skein_repair),
    ...(chosen && { doubted: true }),
    ...(kept && { added_since_kept: kept.added }),
    ...(facts.admin_state === 'up' && { needs }),
    ...(to_secondary && { to_secondary: { if_hung } }),
    may_choose: !chosen && (given.skein_repair ? repairMayMove(ctx, facts.uuid) : named === null),
  };
}

/** Returns the nodes that a repair may not choose. */
function leftOut(
  ctx: RunContext,
  { skein_repair, skein_cause }: FailoverParams,
  uuid: string,
  locked: readonly string[],
): PassedOver {
  if (!skein_repair) return [];
  return [...lockedByOthers(locked), ...unfitNodes(ctx, uuid, skein_cause, true)];
}

async function chooseTarget(
  ctx: RunContext,
  instance: Instance,
  { target, skein_cause, heir }: FailoverParams,
  rebooted: boolean,
  passed: PassedOver,
  left_out: PassedOver,
): Promise<Picked> {
  if (heir) return { node: heir, warning: '' };
  const { state, ports } = ctx;
  const named = target === null ? null : needNode(state, target).uuid;
  const is_down =
    skein_cause === 'does-not-start' || ports.evidence(instance.owner.node, instance.uuid) !== null;
  const is_first_choice = passed.every(([node]) => node === instance.owner.node);
  const last_resort = is_down && is_first_choice ? lastResort(state, instance, named) : null;
  if (last_resort !== null) {
    const { node, warning } = await admitOnReplica(ctx, instance, last_resort.node);
    return { node, warning: [last_resort.warning, warning].filter((text) => text !== '').join('; ') };
  }
  return pickTarget(ctx, instance, target, rebooted, named === null ? [...passed, ...left_out] : passed);
}

/**
 * Plans a failover from a node that has not been seen since a cluster recovery. The administrator must
 * confirm both that this node is off, and that the replica on node `holder` is acceptable.
 */
async function planOnConfirmation(
  ctx: RunContext,
  given: FailoverParams,
  facts: InstanceFacts,
  holder: string,
): Promise<Plan> {
  const target = needNode(ctx.state, holder);
  const risk = `the replica of ${facts.name} on node ${target.name} may lack the latest writes from ${facts.node_name}, which has been unreachable since the cluster was recovered`;
  const missing = [
    ...(ctx.ports.evidence(facts.owner.node, facts.uuid) === null
      ? [`skein cluster recover --off ${facts.node_name}`]
      : []),
    ...(given.ignore_consistency ? [] : ['--ignore-consistency']),
  ];
  if (missing.length > 0)
    throw new OpError('OpPrereqError', `${risk}; confirm with ${missing.join(' and ')}`, 'wrong_state');
  await pickCopy(ctx, needInstance(ctx.state, facts.uuid), new Set([holder]), target, false);
  return {
    facts,
    target: { uuid: target.uuid, name: target.name, boot: target.boot },
    source: 'lost',
    warning: risk,
    ...(facts.admin_state === 'up' && {
      needs: needsOn(ctx.state, facts.uuid, holder, Number.POSITIVE_INFINITY),
    }),
    ignored: policyOfMove(ctx, facts, target, given.ignore_ipolicy),
    doubted: true,
  };
}

/**
 * Checks the instance policy of the target's group. A move within the same group is not checked. Violations
 * throw an error, unless `ignore` is set, in which case they are returned as a warning. Repairs set `ignore`,
 * because a policy must not block them.
 */
export function policyOfMove(
  ctx: RunContext,
  facts: InstanceFacts,
  target: Node,
  ignore: boolean,
): string | null {
  const { state } = ctx;
  if (target.group === state.get('nodes', facts.owner.node)?.group) return null;
  const cluster = clusterOf(state);
  const subject = policySubjectOf(state, cluster, needInstance(state, facts.uuid));
  const violations = violationsIn(cluster, groupOfNode(state, target.uuid), subject);
  return obeyPolicy(facts.name, violations, ignore);
}

export async function changeOwner(ctx: RunContext, plan: Plan, given: FailoverParams): Promise<Owner> {
  const { facts, target } = plan;
  const source = facts.owner.node;
  const change = (evidence: Evidence): JobCommand => ({
    type: 'instance-owner',
    time: ctx.wall(),
    uuid: facts.uuid,
    if_epoch: facts.owner.epoch,
    node: target.uuid,
    boot: target.boot,
    evidence,
    ...(plan.added_since_kept && { from_kept: true }),
    ...(plan.former !== undefined && { former: plan.former }),
    ...(plan.doubted && {
      doubted: true,
      evidence: {
        ...evidence,
        text: `${evidence.text}; job ${ctx.job} vouched for the copy on ${target.name}`,
      },
    }),
  });
  // The target of a stopped instance has not been checked yet. It is probed now, and again after each wait
  // for the source node.
  async function needTarget(): Promise<void> {
    if (plan.former !== undefined) await permitReturn(ctx, facts, plan.former, target.uuid);
    else if (
      facts.admin_state !== 'up' &&
      isReplicated(facts.disk_template) &&
      !(await ctx.probe(target.uuid))
    )
      throw new OpError(
        'OpPrereqError',
        `instance ${facts.name} was not changed: the change would leave only one replica in sync, and its node was lost (${target.name}); try again after a failover, or when the node is back`,
        'wrong_state',
        because('node-lost'),
      );
  }
  await needTarget();
  if (plan.source === 'rebooted') {
    const text = `node ${facts.node_name} is in boot ${facts.node_boot}; the instance was owned in boot ${facts.owner.boot}`;
    const [owner] = await ctx.commit('owner', [change({ kind: 'boot', text })]);
    return owner as Owner;
  }
  if (plan.source === 'ask') {
    const restart_epoch = facts.admin_state === 'up' ? facts.owner.epoch : null;
    const options = plan.to_secondary ? { failover: { to: target.uuid, ...plan.to_secondary } } : {};
    const stopped = await stopStep(ctx, facts, given.shutdown_timeout, restart_epoch, options);
    if (stopped !== null) {
      const how = stopped.stuck
        ? `; its killed process still waits for the storage, but runs no code and is disconnected from the network${usesDiskGate(facts.disk_template) ? ' and the secondary' : ''}`
        : '';
      await needTarget();
      const [owner] = await ctx.commit('owner', [
        change({ kind: 'stopped', text: `stopped on node ${facts.node_name} by job ${ctx.job}${how}` }),
      ]);
      return owner as Owner;
    }
  }
  return commitOnLoss(ctx, source, facts, change, needTarget);
}

/**
 * Waits until this leader has its own evidence that the node is down. Then commits the change while the node
 * is barred from renewing its lease.
 * @param guard Runs before each attempt, and throws to prevent the change.
 */
export async function commitOnLoss(
  ctx: RunContext,
  source: string,
  facts: InstanceFacts,
  change: (evidence: Evidence) => JobCommand,
  guard?: () => Promise<void>,
): Promise<Owner> {
  const { ha } = clusterOf(ctx.state);
  const timeout_ms = 2 * horizonMs(ha, loggedLease(ha, ctx.state.get('nodes', source))) + 30_000;
  const end_ms = ctx.now_ms() + timeout_ms;
  const isProven = () => ctx.ports.evidence(source, facts.uuid) !== null;
  for (;;) {
    if (guard) await guard();
    let release: (() => void) | null = null;
    try {
      const done = await ctx.commitNow('owner', () => {
        if (!isProven()) return null;
        release = ctx.ports.barLease(source);
        // The evidence is read again, because a lease may have been renewed just before the bar. From here on
        // no renewal is possible.
        const evidence = ctx.ports.evidence(source, facts.uuid);
        return evidence && [change(evidence)];
      });
      if (done) return done[0] as Owner;
    } finally {
      (release as (() => void) | null)?.();
    }
    const left_ms = end_ms - ctx.now_ms();
    if (
      left_ms <= 0 ||
      !(await ctx.until(isProven, left_ms, `confirmation that node ${facts.node_name} is down`))
    ) {
      throw new OpError(
        'OpExecError',
        `node ${facts.node_name} is no longer confirmed to be down; instance ${facts.name} stays on it`,
        'wrong_state',
      );
    }
  }
}
