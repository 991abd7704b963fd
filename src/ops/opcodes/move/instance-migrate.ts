/**
 * Live-migrates a running guest to another node (docs/internals/fencing.md). Local disks are copied with it,
 * and shared disks stay where they are. A guest with mirrored disks moves to its secondary node, and the two
 * replicas swap roles. Any other target first becomes the secondary node (new-replica.ts).
 *
 * The order of the steps keeps the guest from running twice:
 * - The migration is recorded in the Raft log before anything is sent.
 * - The ownership changes in the same entry that records that the guest is paused and all of its state is
 *   sent.
 * - The receiving process on the target resumes only after that entry.
 *
 * An earlier failure is rolled back in this order: the receiving process is ended, the end of the migration
 * is recorded, and only then does the guest resume on the source.
 *
 * With post-copy, part of the memory is sent after the change of ownership (fetch-memory.ts), and there is no
 * way back from that entry on.
 */

import { waysBack } from '../../../config/copies/return-to-former.ts';
import { hasDevices } from '../../../config/devices/pools.ts';
import { isLocal, isReplicated } from '../../../config/disk-templates.ts';
import { recordedDifference } from '../../../config/disks/comparisons.ts';
import { outdatedReplicas } from '../../../config/disks/generations.ts';
import { lacksReplicaOn } from '../../../config/disks/new-replica.ts';
import { switchedTo } from '../../../config/disks/switched.ts';
import { nicLink } from '../../../config/firewall/nic-link.ts';
import { isReachableEverywhere } from '../../../config/ha/protected.ts';
import { postcopy_capability } from '../../../config/hypervisors/common-parameters.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Migration, Owner, Params } from '../../../config/model.ts';
import { heldNics } from '../../../config/networks/pool.ts';
import { fillBeParams, fillHvParams } from '../../../config/params.ts';
import type { GuestSpec, MigrationLimits } from '../../../drivers/hypervisor/types.ts';
import type { NicLink } from '../../../drivers/network/types.ts';
import { hasReason } from '../../../errors/error-info.ts';
import { seconds } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { instanceHooks, moveEnv } from '../../hooks/declare-hooks.ts';
import { named } from '../../hooks/hook-environment.ts';
import { copyBehind } from '../../maintenance/trouble.ts';
import { flag, name, nullable, oneOf, optional, parser, wrongInput } from '../../params.ts';
import type { PoolClaim } from '../../placement-types.ts';
import { canMigrate } from '../../planning/can-migrate.ts';
import { nodesThatCutOff } from '../../planning/cut-off.ts';
import { runsWithDevice } from '../../planning/device-view.ts';
import { lockedByOthers, nodesNotHeld } from '../../planning/opportunistic.ts';
import {
  admitOnReplica,
  built_in_allocator,
  needUsableNode,
  pickTarget,
  pickTargetWithDisks,
} from '../../planning/pick-node.ts';
import { toMove } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import type { PlacedDisk } from '../../verbs/disk-verbs.ts';
import type { NodeVerbs } from '../../verbs/node-verbs.ts';
import {
  chosenLocks,
  clusterOf,
  diskLocks,
  groupOfNode,
  type InstanceFacts,
  instance_ref,
  instanceFacts,
  moveLocks,
  needInstance,
  needNode,
  refOf,
} from '../common/lookup.ts';
import { placed } from '../disk/new-disks.ts';
import { neverCopied } from '../disk/secondary-replica.ts';
import { needRecordedSizes } from '../disk/whole-volumes.ts';
import { startGuest } from '../instance/instance-steps.ts';
import { checkMoveInProject } from '../project/project-limits.ts';
import { fetchMemory } from './fetch-memory.ts';
import { instanceFailover, policyOfMove } from './instance-failover.ts';
import { awaitOldCopies, dropOldCopies, needMovableSnapshots, sendSnapshots } from './local-snapshots.ts';
import { cleanUp } from './migration-cleanup.ts';
import { migrationMemory, shrinkForMigration } from './migration-memory.ts';
import { fillNewReplica, type NewReplica, planNewReplica, toMigrateWithNewReplica } from './new-replica.ts';
import { claimVolumes, shareVolumes } from './provider-access.ts';
import { type RepairCause, repair_cause, unfitNodes } from './repair-cause.ts';
import { isReserved, moveReservation } from './reservation-move.ts';
import { cannotTake, firstAble, type Needs, type PassedOver, problemsOn } from './target-check.ts';

const parse = parser({
  ...instance_ref,
  mode: nullable(oneOf('live', 'non-live')),
  live: nullable(flag),
  target_node: nullable(name),
  target_node_uuid: nullable(name),
  // Ignored. Whether a guest is ballooned down for a migration is decided in migration-memory.ts.
  allow_runtime_changes: { ...optional(flag, true), unused: true },
  ignore_ipolicy: optional(flag, false),
  cleanup: optional(flag, false),
  iallocator: { ...nullable(built_in_allocator), unused: true },
  allow_failover: optional(flag, false),
  allow_new_replica: optional(flag, false),
  // If true, the job runs in one of the slots that are reserved for repairs.
  skein_repair: optional(flag, false),
  skein_cause: repair_cause,
  // Ignored, because the target either runs exactly the same virtual machine as the source, or refuses to
  // start it.
  ignore_hvversions: { ...optional(flag, false), unused: true },
});

/**
 * How long to wait for the former primary replica to be in sync after a migration. This takes only a moment
 * if little data differs.
 */
const second_timeout_ms = 30_000;
/** The time after which a node's report includes a guest that has started there. */
const reported_ms = 5_000;
const copied_timeout_ms = 10 * 60 * 1000;

interface MigrateParams {
  readonly instance: string;
  readonly mode: 'live' | 'non-live' | null;
  readonly target: string | null;
  readonly ignore_ipolicy: boolean;
  readonly cleanup: boolean;
  /** If true, a guest that cannot be migrated is stopped and restarted on the target. */
  readonly allow_failover: boolean;
  /** If true, a named target that has no replica of the mirrored disks gets one first. */
  readonly allow_new_replica?: boolean;
  readonly skein_repair?: boolean;
  /**
   * The reason why automatic repair moves the guest. It is set only if the target must be checked for that
   * cause.
   */
  readonly skein_cause?: RepairCause | null;
}

interface Plan {
  readonly facts: InstanceFacts;
  readonly target: { readonly uuid: string; readonly name: string; readonly boot: number };
  /** Whether the disks are local to the source node, and are copied with the guest. */
  readonly with_disks: boolean;
  /** Whether the disks are mirrored, so that the target has a replica when the guest is sent. */
  readonly mirrored: boolean;
  /** Set if the target must get its replica first. The migration is then planned again. */
  readonly new_replica?: NewReplica;
  readonly space?: readonly PoolClaim[];
  /** The UUIDs of the shared disks that the target must be able to access. */
  readonly shared_disks?: readonly string[];
  readonly memory_mib: number;
  /**
   * Set if `memory_mib` is less than the guest's maximum memory, because its balloon works and it can be
   * shrunk.
   */
  readonly shrinks?: true;
  readonly nics: readonly NicLink[];
  readonly limits: MigrationLimits;
  readonly port: number;
  readonly warning: string;
  /** A warning about violations of the target group's instance policy that are ignored, or null. */
  readonly ignored: string | null;
}

/**
 * The result of planning if a failover replaces the migration. `failover` is the reason why the guest cannot
 * be migrated.
 */
interface FailoverInstead {
  readonly failover: string;
  /** True if the instance is marked as up, so that the failover reboots its guest. */
  readonly restarts?: boolean;
}

/** The result of planning if the node's last report does not include the guest. */
interface Unreported {
  readonly unreported: InstanceFacts;
}

export const instanceMigrate: Opcode<MigrateParams> = {
  id: 'OP_INSTANCE_MIGRATE',
  version: 2,
  hooks: instanceHooks('instance-migrate', {
    env: (scene, subject) => ({
      ...named('', {
        MIGRATE_LIVE: scene.input['mode'] !== 'non-live' && scene.input['live'] !== false,
        MIGRATE_CLEANUP: scene.input['cleanup'] ?? false,
      }),
      ...moveEnv(scene, subject),
    }),
  }),
  rights: {
    kind: 'instance',
    verb: 'move',
    params: ['mode', 'live', 'target_node', 'cleanup', 'allow_failover', 'allow_new_replica'],
  },
  parse(input) {
    const { instance_name, instance_uuid, target_node, target_node_uuid, live, mode, ...rest } = parse(input);
    if (live !== null && mode !== null) throw wrongInput(`live=${live} and mode=${mode} cannot be combined`);
    return {
      ...rest,
      instance: refOf('instance_name', instance_name, instance_uuid),
      target: target_node_uuid ?? target_node,
      mode: live === null ? mode : live ? 'live' : 'non-live',
    };
  },
  summary: (given) => summary('OP_INSTANCE_MIGRATE', given.instance),
  locks: (given, state) => [
    ...moveLocks(state, given.instance, given.target),
    ...(given.allow_new_replica ? diskLocks(state, given.instance) : []),
  ],
  locksLeft: chosenLocks,
  async run(ctx: RunContext, given) {
    if (given.cleanup) return cleanUp(ctx, given.instance);
    if (isReserved(ctx, given.instance)) return moveReservation(ctx, given, 'primary');
    const first = await learnPlan(ctx, given);
    if ('failover' in first) return failOverInstead(ctx, given, first);
    if (first.new_replica !== undefined) {
      await addReplica(ctx, first, first.new_replica);
      return instanceMigrate.run(ctx, { ...given, target: first.target.uuid, allow_new_replica: false });
    }
    const { uuid, name: instance_name, hypervisor, owner } = first.facts;
    ctx.intend(toMove(uuid, first.target.uuid, true));
    const named = { instance: uuid, name: instance_name, hypervisor };
    const stay = {
      instance: uuid,
      epoch: owner.epoch,
      disks: first.with_disks ? heldDisks(first.facts) : [],
    };
    // The undo of this step lets the guest resume on the source. A rollback runs it last, when the receiving
    // process has ended, and so has the recorded migration.
    const described = await ctx.step('describe', owner.node, 'instance.describe', named, {
      undo: { verb: 'instance.stay', args: stay },
    });
    const { plan } = await firstAble(
      ctx,
      first,
      (each, step) => problemsOn(ctx, step, each.target.uuid, needsOf(each, described)),
      given.target === null ? (passed) => planMigration(ctx, given, first.facts, passed) : null,
    );
    ctx.foretell({ target: plan.target.uuid });
    ctx.intend(toMove(uuid, plan.target.uuid, true));
    if (plan.warning) await ctx.log(plan.warning, 'warning');
    if (plan.ignored) await ctx.log(plan.ignored, 'warning');
    await migrate(ctx, plan, described.guest);
    return null;
  },
};

/** Checks the target as for the migration, so that nothing is copied in vain, and then fills its replica. */
async function addReplica(ctx: RunContext, plan: Plan, new_replica: NewReplica): Promise<void> {
  const { facts, target } = plan;
  ctx.intend(toMigrateWithNewReplica(facts.uuid, target, new_replica));
  const named = { instance: facts.uuid, name: facts.name, hypervisor: facts.hypervisor };
  const described = await ctx.step('describe', facts.owner.node, 'instance.describe', named);
  const problems = await problemsOn(ctx, 'check', target.uuid, needsOf(plan, described));
  if (problems.length > 0) throw cannotTake(target.name, facts.name, problems);
  ctx.foretell({ target: target.uuid });
  if (plan.warning) await ctx.log(plan.warning, 'warning');
  if (plan.ignored) await ctx.log(plan.ignored, 'warning');
  await fillNewReplica(ctx, facts, target, new_replica);
}

/** Runs a failover instead of the migration. Its result tells the client that the guest was restarted. */
async function failOverInstead(
  ctx: RunContext,
  { instance, target, ignore_ipolicy }: MigrateParams,
  { failover, restarts }: FailoverInstead,
): Promise<{ readonly restarted: string } | null> {
  await ctx.log(`${failover}; failing over instead`, restarts ? 'warning' : 'message');
  await instanceFailover.run(ctx, {
    instance,
    target,
    ignore_ipolicy,
    shutdown_timeout: 120,
    skein_repair: false,
    allow_restart: true,
    ignore_consistency: false,
  });
  return restarts ? { restarted: failover } : null;
}

/**
 * Plans the migration. If the node's report lacks the guest, the node is asked directly, because the report
 * may be older than the job that has just brought the guest there.
 */
async function learnPlan(ctx: RunContext, given: MigrateParams): Promise<Plan | FailoverInstead> {
  const first = await ctx.learn('plan', async (): Promise<Plan | FailoverInstead | Unreported> => {
    await untilCopied(ctx, given.instance, 0);
    const facts = instanceFacts(ctx.state, given.instance);
    if (cannotMigrate(ctx, facts) === null && isUnreported(ctx, facts)) return { unreported: facts };
    return makePlan(ctx, given, true);
  });
  if (!('unreported' in first)) return first;
  const { uuid, hypervisor, owner } = first.unreported;
  const asked = { instance: uuid, hypervisor };
  const said = await ctx.step('runs', owner.node, 'instance.state', asked, { tolerate_lost: true });
  const runs = said?.runs === true;
  return ctx.learn('plan-again', async () => {
    if (runs) await untilCopied(ctx, uuid, reported_ms);
    return makePlan(ctx, given, runs);
  });
}

async function makePlan(
  ctx: RunContext,
  given: MigrateParams,
  runs: boolean,
): Promise<Plan | FailoverInstead> {
  const facts = instanceFacts(ctx.state, given.instance);
  const against =
    cannotMigrate(ctx, facts) ??
    (runs ? null : `instance ${facts.name} is not running on node ${facts.node_name}`);
  if (against !== null) {
    if (given.allow_failover || alwaysFailsOver(ctx, facts))
      return { failover: against, restarts: facts.admin_state === 'up' };
    throw new OpError('OpPrereqError', `${against}; use skein instance failover`, 'wrong_state');
  }
  const never = neverCopied(ctx, facts.uuid);
  if (never !== null)
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} cannot be migrated: ${never}, so its secondary replica never syncs; use the disk template sharedfile or diskless with this hypervisor`,
      'wrong_state',
    );
  // If the replicas differ, a migration would change the guest's data while it runs. The usual repair would
  // then overwrite the replica that it had been using.
  const compared = recordedDifference(ctx.state, needInstance(ctx.state, facts.uuid));
  if (compared !== null)
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} cannot be migrated: ${compared.text}. ${compared.remedy} To compare them again, run "skein instance verify-disks ${facts.name}".`,
      'wrong_state',
    );
  return planMigration(ctx, given, facts, []);
}

async function planMigration(
  ctx: RunContext,
  given: MigrateParams,
  facts: InstanceFacts,
  passed: PassedOver,
): Promise<Plan> {
  const { state } = ctx;
  const mirrored = isReplicated(facts.disk_template);
  const instance = needInstance(state, facts.uuid);
  const cluster = clusterOf(state);
  const disks = facts.disks.map((disk) => ({ dev_type: disk.template }));
  const with_disks = !mirrored && !isReachableEverywhere(facts, disks);
  if (with_disks && facts.disks.some(({ template }) => !isLocal(template))) {
    throw new OpError(
      'OpPrereqError',
      `instance ${facts.name} cannot be migrated: the disk template ${facts.disk_template} does not support migration`,
      'wrong_state',
    );
  }
  if (with_disks) needMovableSnapshots(state, facts);
  const locked =
    given.skein_repair && given.target === null ? lockedByOthers(nodesNotHeld(state, ctx.job)) : [];
  const cut_off =
    given.target === null && !given.skein_repair
      ? nodesThatCutOff(state, instance, (node) => ctx.ports.live(node))
      : [];
  const left_out = [
    ...passed,
    ...locked,
    ...cut_off,
    ...unfitNodes(ctx, facts.uuid, given.skein_cause, false),
  ];
  const named = given.allow_new_replica && given.target !== null ? needNode(state, given.target) : null;
  const needs_replica = named !== null && lacksReplicaOn(state, instance, named.uuid);
  const { node: target, warning } = with_disks
    ? await pickTargetWithDisks(ctx, instance, given.target, left_out)
    : needs_replica
      ? await admitOnReplica(ctx, instance, needUsableNode(named))
      : await pickTarget(ctx, instance, given.target, false, left_out);
  checkMoveInProject(ctx.state, instance, target);
  const hvparams = fillHvParams(cluster, instance);
  return {
    facts,
    target: { uuid: target.uuid, name: target.name, boot: target.boot },
    with_disks,
    mirrored,
    ...(!with_disks && !mirrored && { shared_disks: instance.disks }),
    ...migrationMemory(ctx, instance, target.uuid),
    nics: heldNics(instance).map((nic) => nicLink(state, nic, groupOfNode(state, target.uuid))),
    limits: limitsOf(hvparams, given.mode),
    port: Number(hvparams['migration_port'] ?? 0),
    warning,
    ignored: policyOfMove(ctx, facts, target, given.ignore_ipolicy),
    ...(needs_replica && planNewReplica(ctx, instance, target)),
  };
}

/**
 * Waits until the secondary replicas are in sync, for example after a reboot of the secondary node. It waits
 * only while the guest runs, because the repair of a guest that has ended needs this opcode's lock.
 * @param trusted_ms For this long the guest is assumed to run, whatever its node reports.
 */
async function untilCopied(ctx: RunContext, instance: string, trusted_ms: number): Promise<void> {
  const isOver = (by_reports: boolean): boolean => {
    const facts = instanceFacts(ctx.state, instance);
    const text = isReplicated(facts.disk_template) ? copyBehind(ctx.state, facts.uuid) : null;
    if (switchedTo(ctx.state, needInstance(ctx.state, instance)) !== null) return true;
    if (text === null || cannotMigrate(ctx, facts) !== null) return true;
    if (by_reports && isUnreported(ctx, facts)) return true;
    if (neverCopied(ctx, facts.uuid) !== null) return true;
    if (recordedDifference(ctx.state, needInstance(ctx.state, instance)) !== null) return true;
    ctx.progress({ text: `waits: ${text}`, done: 0, total: null, unit: '', eta_s: null });
    return false;
  };
  if (!(await ctx.until(() => isOver(false), trusted_ms)))
    await ctx.until(() => isOver(true), copied_timeout_ms, 'the secondary replicas to be in sync');
}

function alwaysFailsOver({ state }: RunContext, { uuid }: InstanceFacts): boolean {
  return fillBeParams(clusterOf(state), needInstance(state, uuid)).always_failover;
}

/**
 * Returns why the guest cannot be migrated, although a failover may be possible. Returns null if it can be
 * migrated, provided that it runs.
 */
function cannotMigrate(ctx: RunContext, facts: InstanceFacts): string | null {
  const { name, owner, admin_state, hypervisor } = facts;
  if (admin_state !== 'up') return `instance ${name} is ${admin_state}`;
  if (alwaysFailsOver(ctx, facts)) return `instance ${name} has always_failover set`;
  if (hasDevices(needInstance(ctx.state, facts.uuid)) || runsWithDevice(facts, ctx.ports.live(owner.node)))
    return `instance ${name} cannot be migrated, because it has a device of its host`;
  if (!canMigrate(clusterOf(ctx.state), needInstance(ctx.state, facts.uuid)))
    return `instance ${name} cannot be migrated: hypervisor ${hypervisor} does not support migration${hypervisorHas(hypervisor, 'migration') ? ' with local disks' : ''}`;
  if (owner.boot !== facts.node_boot || ctx.ports.evidence(owner.node) !== null)
    return `instance ${name} is no longer running on node ${facts.node_name}`;
  return null;
}

function isUnreported(ctx: RunContext, { uuid, owner }: InstanceFacts): boolean {
  const live = ctx.ports.live(owner.node);
  // A new leader may have no report yet. The guest is then assumed to run, and the node refuses the migration
  // if it does not.
  return live !== undefined && !live.guests.some((guest) => guest.uuid === uuid);
}

function limitsOf(hvparams: Params, mode: MigrateParams['mode']): MigrationLimits {
  const live = (mode ?? hvparams['migration_mode'] ?? 'live') === 'live';
  return {
    bandwidth_mib_s: Number(hvparams['migration_bandwidth'] ?? 0),
    downtime_ms: Number(hvparams['migration_downtime'] ?? 30),
    live,
    capabilities: String(hvparams['migration_caps'] ?? '')
      .split(':')
      // A non-live migration keeps the guest paused for the whole transfer, so it does not use post-copy.
      .filter((name) => name !== '' && (live || name !== postcopy_capability)),
  };
}

/**
 * Returns why post-copy cannot be used although it was requested. Returns null if it can be used, or was not
 * requested. The target may give a further reason in the `receive` step.
 */
function whyNoPostcopy({ limits, mirrored, with_disks }: Plan): string | null {
  if (!limits.capabilities.includes(postcopy_capability)) return null;
  // With post-copy the source process would have to stay, and its host cannot become the secondary while that
  // process has the replica open.
  if (mirrored) return 'its disks are mirrored, and the source node must become the secondary immediately';
  if (with_disks) return 'its disks are copied with it';
  return null;
}

async function migrate(ctx: RunContext, plan: Plan, guest: GuestSpec): Promise<void> {
  const { facts, target, with_disks } = plan;
  const own_disks = with_disks ? heldDisks(facts) : [];
  const { uuid, hypervisor, owner } = facts;
  const named = { instance: uuid, name: facts.name, hypervisor };

  if (with_disks) {
    await refuseUnsentData(ctx, facts, guest);
    await needRecordedSizes(ctx, facts);
  }
  const old_copies = with_disks ? await sendSnapshots(ctx, facts, target) : [];
  const begin = { type: 'migration-begin', time: ctx.wall(), uuid, if_epoch: owner.epoch } as const;
  const [begun] = await ctx.commit(
    'begin',
    [{ ...begin, node: target.uuid, boot: target.boot, job: ctx.job }],
    [{ type: 'migration-end', time: ctx.wall(), uuid, job: ctx.job }],
  );
  const { epoch, guarded } = begun as Migration;
  const copy = { ...guest, epoch, protected: guarded };
  const ended = { instance: uuid, name: facts.name, epoch, disks: own_disks };
  const against = whyNoPostcopy(plan);
  const postcopy = against === null && plan.limits.capabilities.includes(postcopy_capability);
  await shareVolumes(ctx, facts);
  const received = await ctx.step(
    'receive',
    target.uuid,
    'instance.receive',
    {
      guest: copy,
      with_disks,
      port: plan.port,
      ...(postcopy ? { postcopy } : {}),
      ...(plan.shrinks && { least_mib: plan.memory_mib }),
    },
    { undo: { verb: 'instance.unreceive', args: ended } },
  );
  if (received?.memory_mib !== undefined) await shrinkForMigration(ctx, facts, received.memory_mib);
  const refusal = against ?? received?.no_postcopy ?? null;
  if (refusal !== null)
    await ctx.log(
      `not using post-copy for instance ${facts.name}: ${refusal}; it resumes after all of its memory is transferred`,
      'warning',
    );
  const capabilities = plan.limits.capabilities.filter(
    (name) => refusal === null || name !== postcopy_capability,
  );
  const limits = { ...plan.limits, capabilities };
  await ctx.log(`migrating instance ${facts.name} from node ${facts.node_name} to node ${target.name}`);
  // The time at which the `send` step ended. It is not recorded, so it stays null on a leader that takes over
  // later.
  let sent_at_s: number | null = null;
  // A rollback must end a post-copy before it kills the target's process, or the source cannot resume.
  const aborts_first =
    postcopy && levelHas(clusterOf(ctx.state).feature_level, 'ending a post-copy before its target');
  const abort = { instance: uuid, epoch: owner.epoch, disks: [], abort_only: true } as const;
  const sent = await ctx.step(
    'send',
    owner.node,
    'instance.send',
    { instance: uuid, epoch: owner.epoch, limits },
    {
      ...(aborts_first && { undo: { verb: 'instance.stay', args: abort } }),
      commit: ({ total_ms, differs, postcopy: follows }) => {
        sent_at_s = ctx.wall();
        return [
          {
            type: 'instance-owner',
            time: ctx.wall(),
            uuid,
            if_epoch: owner.epoch,
            node: target.uuid,
            boot: target.boot,
            evidence: {
              kind: 'migrated',
              text: `sent from node ${facts.node_name} in ${total_ms} ms by job ${ctx.job}${follows ? '; part of its memory follows' : ''}`,
            },
            ...(differs ? { alone: true } : {}),
            ...(follows ? { postcopy: true } : {}),
          },
          ...dropOldCopies(ctx, old_copies),
        ];
      },
    },
  );
  // The new owner is recorded now. Going back would need another migration, so there is no rollback.
  ctx.pointOfNoReturn();
  const arrived = await resumeOnTarget(ctx, plan, { node: target.uuid, boot: target.boot, epoch });
  const switch_ms = sent_at_s === null ? null : Math.round((ctx.wall() - sent_at_s) * 1000);
  if (sent.postcopy && arrived instanceof OpError) {
    // The guest was restarted on the target, so its remaining memory is not needed.
    await ctx.commit('without', [{ type: 'migration-end', time: ctx.wall(), uuid, job: ctx.job }]);
  } else if (sent.postcopy) {
    await ctx.log(
      `instance ${facts.name} resumed on node ${target.name}; transferring its remaining memory (post-copy)`,
    );
    await fetchMemory(ctx, facts, {
      from: { ...owner, name: facts.node_name },
      to: { node: target.uuid, boot: target.boot, epoch, name: target.name },
    });
  }
  await ctx.step('clear', owner.node, 'instance.cleanup', named, { tolerate_lost: true });
  await claimVolumes(ctx, facts, target.uuid);
  await awaitOldCopies(ctx, old_copies);
  for (const [at, { template, spec }] of own_disks.entries()) {
    const disk = { template, disk: spec };
    const left = await ctx.step(`clear-disk-${at}`, owner.node, 'disk.remove', disk, { tolerate_lost: true });
    if (left) await ctx.log(left.kept, 'warning');
  }
  if (arrived instanceof OpError) {
    const text = `instance ${facts.name} could not resume on node ${target.name} and was restarted there, so the contents of its memory are lost: ${arrived.message}`;
    throw new OpError('OpExecError', text, 'environment_error');
  }
  const mib = Math.round(sent.sent_bytes / (1024 * 1024));
  const then =
    switch_ms === null
      ? ''
      : `, plus ${seconds(switch_ms)} to resume (${seconds(arrived)} of it for the disks)`;
  await ctx.log(
    `Migrated ${mib} MiB ${sent.postcopy ? 'before post-copy ' : ''}in ${seconds(sent.total_ms)}; downtime ${seconds(sent.stood_ms)}${then}. Instance ${facts.name} now runs on node ${target.name} (epoch ${epoch})`,
  );
  // There is no wait if a replica has failed. It will not be in sync soon, and the wait would block repairs.
  if (plan.mirrored) await awaitSecond(ctx, facts, sent.differs ? 0 : second_timeout_ms);
}

/** Returns the instance's disks, and the removed disks that its guest still uses until its next start. */
function heldDisks({ disks, retired }: InstanceFacts): readonly PlacedDisk[] {
  return [...disks, ...(retired?.disks ?? []).map(({ template, spec }) => ({ template, spec }))];
}

/**
 * Refuses a migration that would lose data, because the hypervisor sends only the disks that the guest has. A
 * disk that the guest gets at its next start is re-created empty on the target. That is fine for a disk that
 * has not changed since it was added, but not for an attached disk, which has data.
 */
async function refuseUnsentData(ctx: RunContext, facts: InstanceFacts, guest: GuestSpec): Promise<void> {
  const unsent = heldDisks(facts).filter(({ spec }) => !guest.disks.some(({ uuid }) => uuid === spec.uuid));
  if (unsent.length === 0) return;
  await ctx.learn('unsent', () => {
    const used = unsent.find(({ spec }) => ctx.state.get('disks', spec.uuid)?.serial_no !== 1);
    if (used === undefined) return null;
    throw new OpError(
      'OpPrereqError',
      `the running guest of instance ${facts.name} does not have disk ${used.spec.uuid}, so a migration would not copy its data; restart it first: skein instance reboot ${facts.name}`,
      'wrong_state',
    );
  });
}

/** Waits until both replicas are in sync again, because the next move or host shutdown needs both. */
async function awaitSecond(
  ctx: RunContext,
  { uuid, name, node_name }: InstanceFacts,
  timeout_ms: number,
): Promise<void> {
  const alone_ms = await ctx.learn('second', async () => {
    const begun_s = ctx.wall();
    const hasBoth = () =>
      (ctx.state.get('instances', uuid)?.disks ?? []).every(
        (disk) => ctx.state.get('disks', disk)?.mirror?.in_sync.length !== 1,
      );
    // The result is 0 if the replicas stayed in sync or are already in sync again.
    if (hasBoth()) return 0;
    if (outdatedReplicas(ctx.state, needInstance(ctx.state, uuid)).length > 0) return null;
    return (await ctx.until(hasBoth, timeout_ms, `the replica on node ${node_name} to be in sync`))
      ? Math.round((ctx.wall() - begun_s) * 1000)
      : null;
  });
  if (alone_ms === null)
    await ctx.log(
      `the replica of instance ${name} on node ${node_name} is not in sync yet (skein instance list -o name,mirror)`,
      'warning',
    );
  else if (alone_ms > 0)
    await ctx.log(
      `both replicas of instance ${name} were in sync again ${seconds(alone_ms)} after it resumed`,
    );
}

function needsOf(
  { facts, memory_mib, nics, with_disks, shared_disks = [], new_replica }: Plan,
  { guest, platform }: NodeVerbs['instance.describe']['result'],
): Needs {
  const check = {
    hypervisor: facts.hypervisor,
    disk_template: facts.disk_template,
    os: '',
    memory_mib,
    hvparams: { ...guest.hvparams },
    ...(platform && { platform }),
    nics,
    new_disks: with_disks ? heldDisks(facts) : placed(facts.name, new_replica?.disks ?? []),
  };
  return { check, disks: shared_disks };
}

/**
 * Resumes the guest on the target, which now owns the instance. If the transferred state turns out to be
 * unusable, the guest is restarted, which is safe because it has been stopped on the source. Returns how long
 * the disks delayed the resume in ms, or the error that caused the restart.
 */
async function resumeOnTarget(
  ctx: RunContext,
  { facts, target }: Plan,
  { epoch }: Owner,
): Promise<number | OpError> {
  const { uuid, name: instance_name, hypervisor } = facts;
  const arrived = await ctx
    .step('arrive', target.uuid, 'instance.arrive', { instance: uuid, epoch })
    .catch((error: unknown) => {
      if (error instanceof OpError) return error;
      throw error;
    });
  if (hasReason(arrived, 'node-lost'))
    for (const text of waysBack(ctx.state, needInstance(ctx.state, uuid))) await ctx.log(text, 'warning');
  if (!(arrived instanceof OpError)) {
    for (const text of arrived.warnings ?? []) await ctx.log(text, 'warning');
    return arrived.disks_ms;
  }
  await ctx.log(
    `instance ${instance_name} could not resume, and is being restarted: ${arrived.message}`,
    'warning',
  );
  await ctx.step('restart-clear', target.uuid, 'instance.cleanup', {
    instance: uuid,
    name: instance_name,
    hypervisor,
  });
  await startGuest(ctx, facts, target.uuid, epoch, { hvparams: {}, paused: false, undo: false });
  return arrived;
}
