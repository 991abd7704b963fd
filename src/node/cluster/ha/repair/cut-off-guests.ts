/**
 * Moves guests off a host that has lost its connection to their network (docs/reference/repair.md, "Lost
 * guest networks"). A guest is migrated if possible, and is restarted elsewhere only if it is useless where
 * it is. The delays are computed from the replicated jobs, so they survive a change of leader.
 */
import type { StateView } from '../../../../config/api.ts';
import { waitsForHost } from '../../../../config/ha/planned-shutdown.ts';
import { autorepairPolicy, nodesInSync, permitsMigration } from '../../../../config/ha/protected.ts';
import { isWatcherPaused } from '../../../../config/ha/watcher-pause.ts';
import { levelHas } from '../../../../config/levels.ts';
import type { Instance, Job, Node } from '../../../../config/model.ts';
import { mayInterrupt } from '../../../../ops/engine/guest-effects.ts';
import { canMigrate } from '../../../../ops/planning/can-migrate.ts';
import { type CutOff, cutOffOn, hasLostNetwork, noRefugeFinder } from '../../../../ops/planning/cut-off.ts';
import { whyUnusable } from '../../../../ops/planning/pick-node.ts';
import { backoffDelay } from '../../../../runtime/backoff.ts';
import { inRepairOrder, isMovable } from '../decide.ts';
import { isHealthy } from '../evidence.ts';
import { attempt, attemptCommand, type HaPorts } from '../ha-ports.ts';
import { instanceJobs } from '../job-watch.ts';
import type { HaWorld } from '../world.ts';
import { isReportedDown } from './attempts.ts';
import type { RepairJobs } from './repair-jobs.ts';

/**
 * These three delays are multiples of the lease duration. The first is long enough to ignore a restart of the
 * host's networking.
 */
const leases_before_migration = 1;
/** A switch port with spanning tree forwards nothing for 30 s after its link has come up. */
const leases_before_restart = 4;
/**
 * Together with the time to detect the loss, this lets an urgent restart begin no later than a failover after
 * the failover timeout would.
 */
const leases_for_urgent_migration = 1.2;
/**
 * The shutdown timeout of an urgent restart is short. The guest reaches no client anyway, and a failover of a
 * lost node would give it no time at all.
 */
const urgent_shutdown_s = 2;
const shutdown_s = 20;
/** More concurrent migrations would share the bandwidth, so that none would finish soon. */
const migrations_per_node = 2;
/** For this long, earlier repairs of a guest increase the delay before its next repair. */
const memory_s = 3_600;

export interface CutOffGuest {
  readonly cut_off: CutOff;
  /** The time since this leader first saw the guest cut off in this way. */
  readonly waited_ms: number;
  readonly may_migrate: boolean;
  /** Whether the repair policy and the disks allow a failover. */
  readonly may_fail_over: boolean;
  /** The guest's earlier repair jobs for a lost network, newest first. */
  readonly jobs: readonly Job[];
}

const isMigration = ({ ops }: Job): boolean => ops[0]!.input.OP_ID === 'OP_INSTANCE_MIGRATE';
const isOpen = ({ end_timestamp }: Job): boolean => end_timestamp === null;
const doubling = (first_s: number, count: number, max_s: number): number =>
  count === 0 ? 0 : backoffDelay(first_s, max_s, count - 1);

/**
 * Returns the next step for the guest, or null if it has to wait. `cancel` aborts its unfinished migration.
 * This function is pure.
 */
export function nextStep(
  { cut_off, waited_ms, may_migrate, may_fail_over, jobs }: CutOffGuest,
  lease_ms: number,
  wall_s: number,
): 'migrate' | 'restart' | 'cancel' | null {
  // The absolute value is used because an earlier leader may have recorded a time that is far in the future.
  const since_s = (time: number | null): number => Math.abs(wall_s - (time ?? wall_s));
  const { is_urgent } = cut_off;
  const may_restart = may_fail_over && cut_off.justifies_restart;
  const moves = jobs.filter(({ status }) => status === 'success');
  const failures = moves[0] === undefined ? jobs : jobs.slice(0, jobs.indexOf(moves[0]));
  // Only the first migration's deadline counts from the loss of the network. Otherwise a later attempt would
  // be overdue as soon as it began.
  const is_late = (spent_ms: number): boolean =>
    is_urgent && may_restart && spent_ms >= leases_for_urgent_migration * lease_ms;
  const [last] = failures;
  if (last !== undefined && isOpen(last)) {
    const spent_ms = failures.length === 1 ? waited_ms : 1000 * since_s(last.received_timestamp);
    return isMigration(last) && !last.cancel_requested && is_late(spent_ms) ? 'cancel' : null;
  }
  if (since_s(moves[0]?.end_timestamp ?? null) < doubling(60, moves.length, 600)) return null;
  if (!is_urgent && waited_ms < leases_before_migration * lease_ms) return null;
  // Even a guest that cannot migrate waits a moment, in case the network returns.
  const restart_after_ms = (is_urgent ? 0.5 : leases_before_restart) * lease_ms;
  const may_restart_now = may_restart && waited_ms >= restart_after_ms;
  if (may_restart_now && (last === undefined ? is_late(waited_ms) && moves.length === 0 : isMigration(last)))
    return 'restart';
  if (since_s(last?.end_timestamp ?? null) < doubling(10, failures.length, 120)) return null;
  if (may_migrate) return 'migrate';
  return may_restart_now ? 'restart' : null;
}

function hasRefuge(
  state: StateView,
  world: HaWorld,
  instance: Instance,
  owner: Node,
  unfit: ReadonlyMap<string, string>,
): boolean {
  const copies = nodesInSync(instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? []));
  return world.nodes.some(
    (node) =>
      node.uuid !== owner.uuid &&
      (copies?.has(node.uuid) ?? node.group === owner.group) &&
      !unfit.has(node.uuid) &&
      isHealthy(world, node) &&
      whyUnusable(node).length === 0,
  );
}

/** Creates the step of the HA loop that moves guests which have lost their network. */
export function createCutOffHandler(
  ports: HaPorts,
  repairs: Pick<RepairJobs, 'submit'>,
): (world: HaWorld) => Promise<void> {
  const { env, state } = ports;
  /** Since when each guest has been cut off, according to the previous pass and to the current pass. */
  let earlier_ms: ReadonlyMap<string, number> = new Map();
  let since_ms = new Map<string, number>();

  /**
   * Returns how long the guest has been cut off with this severity. An older or milder fault of the node must
   * not shorten the wait, or a brief loss would restart the guest.
   */
  function waitedMs({ uuid, owner }: Instance, cut_off: CutOff, now_ms: number): number {
    const key = [uuid, owner.epoch, cut_off.is_urgent, cut_off.justifies_restart].join();
    const began_ms = earlier_ms.get(key) ?? now_ms;
    since_ms.set(key, began_ms);
    return now_ms - began_ms;
  }

  const cancel = ({ id }: Job, why: string): Promise<void> =>
    attemptCommand(ports, `canceling job ${id}`, {
      type: 'job-cancel',
      time: env.wall_s(),
      job: id,
      or_ended: true,
      why,
    });

  function submit(instance: Instance, node: Node, guest: CutOffGuest, is_live: boolean): Promise<void> {
    const common = { instance_name: instance.name, skein_repair: true, skein_cause: 'cut-off' };
    const shutdown_timeout = guest.cut_off.is_urgent ? urgent_shutdown_s : shutdown_s;
    const op = is_live
      ? { OP_ID: 'OP_INSTANCE_MIGRATE', ...common }
      : { OP_ID: 'OP_INSTANCE_FAILOVER', ...common, shutdown_timeout };
    const why = `it is cut off from its network on ${node.name}: ${guest.cut_off.reason}`;
    return attempt(ports, 'leaving a lost network', async () => {
      await repairs.submit(instance.uuid, op, why, guest.jobs.length + 1);
    });
  }

  async function handleNode(world: HaWorld, node: Node): Promise<void> {
    const { cluster, wall_s, now_ms } = world;
    const live = world.live.get(node.uuid)!;
    const recent = state
      .list('jobs')
      .filter((job) => job.ops[0]?.input['skein_cause'] === 'cut-off')
      .filter((job) => isOpen(job) || Math.abs(wall_s - job.received_timestamp) < memory_s)
      .sort((a, b) => b.id - a.id);
    const jobs_of = Map.groupBy(recent, ({ ops }) => ops[0]!.input['instance_name']);
    const owned = state.find('instances', `owner ${node.uuid}`).toSorted(inRepairOrder);
    const findUnfit = noRefugeFinder(state, (uuid) => world.live.get(uuid));
    const { holders, repairs: starting } = instanceJobs(state);
    let migrations = owned.filter(({ name }) =>
      jobs_of.get(name)?.some((job) => isOpen(job) && isMigration(job)),
    ).length;
    for (const instance of owned) {
      const cut_off = instance.admin_state === 'up' ? cutOffOn(state, instance, node, live) : null;
      if (cut_off === null || ports.stopped() || starting.has(instance.uuid)) continue;
      if (instance.owner.boot !== node.boot || waitsForHost(instance, node)) continue;
      if (isReportedDown(instance, live, now_ms, world.job_ended_at_ms)) continue;
      const policy = autorepairPolicy(
        cluster,
        state.get('groups', node.group) ?? null,
        instance,
        wall_s,
        node,
      );
      const guest: CutOffGuest = {
        cut_off,
        waited_ms: waitedMs(instance, cut_off, now_ms),
        may_migrate: permitsMigration(policy) && canMigrate(cluster, instance),
        may_fail_over: isMovable(world, instance, node),
        jobs: jobs_of.get(instance.name) ?? [],
      };
      const step = nextStep(guest, world.ha.lease_ms, wall_s);
      if (step === null || (step === 'migrate' && migrations >= migrations_per_node)) continue;
      if (step === 'cancel') {
        await cancel(guest.jobs[0]!, 'the guest is cut off, and a restart is faster than this migration');
        continue;
      }
      if (!hasRefuge(state, world, instance, node, new Map(findUnfit(instance)))) continue;
      const holder = holders.get(instance.uuid);
      if (holder !== undefined && !mayInterrupt(holder.effect, false)) continue;
      // The job engine interrupts other jobs for a restart, but not for a migration.
      if (step === 'migrate' && holder?.job.cancel_requested === false)
        await cancel(holder.job, `instance ${instance.name} is cut off from its network, and has to migrate`);
      if (step === 'migrate') migrations += 1;
      await submit(instance, node, guest, step === 'migrate');
    }
  }

  return async (world) => {
    const affected = world.nodes.filter(
      (node) => hasLostNetwork(world.live.get(node.uuid)) && isHealthy(world, node),
    );
    earlier_ms = since_ms;
    since_ms = new Map();
    if (affected.length === 0 || !levelHas(world.cluster.feature_level, 'the repair of partial failures'))
      return;
    if (world.memory?.storm.on !== false || isWatcherPaused(world.cluster.tags, world.wall_s)) return;
    // Skip nodes on which HA is disarmed (temporarily switched off), because that is done for work on the
    // network. Also skip nodes in a planned shutdown, which moves the guests itself.
    for (const node of affected)
      if (node.disarmed === undefined && node.returns === undefined) await handleNode(world, node);
  };
}
