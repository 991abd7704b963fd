/**
 * Keeps this host's packet filters for guest NICs, and its network services for guests (such as DHCP, DNS and
 * NAT), in line with the replicated state.
 */
import type { TableName } from '../../../config/model.ts';
import type { ReplicaApi } from '../../../consensus/api.ts';
import type { AttachedNic } from '../../../drivers/network/filter/types.ts';
import { type GuestNetworks, no_plans } from '../../../drivers/network/guest-networks.ts';
import type { EnforcedNic } from '../../../drivers/network/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { createQueue } from '../../../runtime/turns.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { Machine } from '../../base/store/machine.ts';
import { createPlans } from './plans.ts';

const repair_ms = 2_000;
/**
 * The removal of leftover switch ports is retried at this interval, because Open vSwitch may start later than
 * the agent.
 */
const leftovers_retry_ms = 30_000;
const inputs: ReadonlySet<TableName> = new Set([
  'instances',
  'networks',
  'security_groups',
  'nodes',
  'groups',
  'cluster',
  'backup_targets',
]);

export interface NetworkLoopDeps {
  readonly env: Pick<Env, 'after'>;
  readonly machine: Pick<Machine, 'state' | 'onChanges'>;
  readonly replica: Pick<ReplicaApi, 'on' | 'status'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  readonly node_uuid: string;
  /** Whether this node has a valid lease. */
  isCurrent(): boolean;
}

export interface NetworkLoop {
  leaseChanged(): void;
  /** Applies the current state, and resolves to the filters that are then in force for each NIC. */
  enforced(): Promise<readonly EnforcedNic[]>;
  /**
   * Removes the network services when this host leaves the cluster. The filters stay until their guests stop.
   */
  retire(): Promise<void>;
  /** Stops the loop, but leaves all filters and services in place for the next agent process. */
  stop(): void;
}

/**
 * Returns a function that runs `act`, but never twice at the same time. All calls that arrive during a run
 * share one further run. `act` must not reject.
 */
function coalesced(act: () => Promise<void>): () => Promise<void> {
  const queue = createQueue();
  let waiting: Promise<void> | null = null;
  return () =>
    (waiting ??= queue.take(() => {
      waiting = null;
      return act();
    }));
}

export function startNetworkLoop(deps: NetworkLoopDeps, networks: GuestNetworks): NetworkLoop {
  const { env, machine, replica, drivers, node_uuid } = deps;
  const { state } = machine;
  let leader = replica.status().leader;
  let is_adopted = false;
  let is_following = false;
  networks.follow(
    createPlans({
      state,
      node_uuid,
      leader: () => state.list('nodes').find(({ member }) => member === leader)?.uuid ?? null,
    }),
  );

  async function runningNics(): Promise<readonly AttachedNic[]> {
    const lists = [...drivers.hypervisors.values()].map((driver) => driver.attachedNics?.() ?? []);
    return (await Promise.all(lists)).flat();
  }

  const begin = coalesced(async () => {
    if (!is_adopted)
      await networks.problems.attempt('adopt', 'cannot find the NICs of the running guests', async () => {
        await networks.adopt(await runningNics());
        is_adopted = true;
      });
    // Apply the state only once this node has had a lease from the leader. Until then, the state may be older
    // than the rules that the previous agent process loaded.
    is_following ||= is_adopted && deps.isCurrent();
  });
  // Networks and filters are updated independently. A migrated guest must not wait for the rules of other
  // guests, and a rule must not wait for a slow service.
  const updates = [() => networks.updateNetworks(), () => networks.updateFilters()].map(coalesced);

  async function update(): Promise<void> {
    if (!is_following && !services.signal.aborted) await begin();
    if (is_following && !services.signal.aborted) await Promise.all(updates.map((each) => each()));
  }

  // It has no metric, because it fails for good where Open vSwitch is installed but not in use.
  const leftovers: Task = startTask(env, null, {
    first_ms: 0,
    retry_ms: leftovers_retry_ms,
    on_failure: ['debug', 'cannot remove leftover ports yet'],
    run: () => networks.removeLeftovers().then(leftovers.stop),
  });
  // The NICs have a task of their own, so that a slow service does not keep guests cut off.
  const nics = startTask(env, 'nic-repair', {
    first_ms: 0,
    every_ms: repair_ms,
    async run() {
      if (!is_adopted) await begin().then(() => void update());
      await networks.restoreNics(runningNics);
    },
  });
  const services = startTask(env, 'network-repair', {
    every_ms: repair_ms,
    run() {
      if (!is_following || networks.problems.hasFailures()) void update();
      return is_following ? networks.repair() : networks.repairHost();
    },
  });
  machine.onChanges((_index, changes) => {
    if (changes.some(({ table }) => inputs.has(table))) void update();
  });
  const offRole = replica.on('role', (status) => {
    leader = status.leader || leader;
    void update();
  });

  function stop(): void {
    for (const task of [leftovers, nics, services]) task.stop();
    offRole();
  }

  return {
    leaseChanged() {
      if (!is_following) void update();
    },
    async enforced() {
      await update();
      if (!is_following)
        throw new Error('its agent has not caught up with the cluster, so the earlier rules stay in force');
      return networks.enforced();
    },
    retire() {
      stop();
      networks.follow(no_plans);
      return networks.updateNetworks();
    },
    stop,
  };
}
