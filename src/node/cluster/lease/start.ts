/**
 * Starts the loop that renews this node's lease, together with the parts that keep the Raft log and the
 * keeper (the host's supervisor process) in agreement about the watchdog, about whether HA is switched off
 * (disarmed), and about guests that the keeper has killed and released for failover.
 */

import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { isReplicated } from '../../../config/disk-templates.ts';
import { haParams } from '../../../config/ha/ha-settings.ts';
import { levelHas } from '../../../config/levels.ts';
import type { KeeperClient } from '../../../keeper/keeper-client.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { RestoreWatch } from '../membership/restore-watch.ts';
import type { Disarm } from './disarm.ts';
import { createDisarm } from './disarm.ts';
import { createGuard, type Guard } from './guard.ts';
import type { LeaseLoop, LeaseLoopDeps } from './lease-loop.ts';
import { createLeaseLoop } from './lease-loop.ts';
import type { ReleaseRecord } from './release-record.ts';
import { createReleaseRecord } from './release-record.ts';
import type { WatchdogRecord } from './watchdog-record.ts';
import { createWatchdogRecord } from './watchdog-record.ts';
import { releaseUrl } from './who-server.ts';

export interface NodeLeaseDeps
  extends Pick<
    LeaseLoopDeps,
    'env' | 'replica' | 'node_uuid' | 'self_member' | 'peers' | 'facts' | 'changed' | 'machine' | 'onRelayed'
  > {
  readonly mesh: LeaseLoopDeps['mesh'] & Pick<Mesh, 'networksTo'>;
  readonly state: StateView;
  readonly keeper: KeeperClient;
  readonly drivers: Pick<Drivers, 'hypervisors' | 'storage'>;
  readonly restore: Pick<RestoreWatch, 'startRefusal'>;
  propose(command: Command): Promise<void>;
}

export interface NodeLease {
  readonly lease: LeaseLoop;
  readonly watchdog: WatchdogRecord;
  readonly disarm: Disarm;
  readonly releases: ReleaseRecord;
  /** Gives the keeper the addresses to which it reports that it has stopped the guests. */
  updateKeeperPeers(): void;
  /** Starts pausing and stopping guests as the lease requires. */
  startGuard(): Guard;
}

export function startNodeLease(deps: NodeLeaseDeps): NodeLease {
  const { env, state, keeper, drivers, replica, mesh, node_uuid, propose } = deps;
  let guard: Guard | null = null;
  const level = (): number => state.get('cluster', 'cluster')?.feature_level ?? 1;
  const loop = createLeaseLoop({
    ...deps,
    onRoutine: (interval_ms) => guard?.runEarly(interval_ms),
    boot: keeper.boot,
    applied: () => replica.status().applied,
    ha: () => haParams(state),
    mayOmitReport: () => levelHas(level(), 'a lease renewal without a report'),
    isAdaptive: () => levelHas(level(), 'adaptive timing'),
    setLease: (deadline_ms, slack_ms) => keeper.setLease(deadline_ms, slack_ms, false),
  });
  const lease: LeaseLoop = { ...loop, mayStart: () => deps.restore.startRefusal(loop.mayStart()) };
  const record_deps = { env, state, keeper, node_uuid, propose, isCurrent: () => lease.mayStart() === null };
  const watchdog = createWatchdogRecord(record_deps);
  const disarm = createDisarm(record_deps);
  const releases = createReleaseRecord(record_deps);

  function updateKeeperPeers(): void {
    const others = state.list('nodes').filter(({ uuid }) => uuid !== node_uuid);
    // The keeper tries them in this order and in growing waves, so each secondary address follows its primary
    // one.
    const ips = others.flatMap(({ member, primary_ip, secondary_ip }) =>
      mesh.networksTo(member).secondary === null ? [primary_ip] : [primary_ip, secondary_ip],
    );
    keeper.setPeers(node_uuid, ips.map(releaseUrl));
  }
  updateKeeperPeers();

  function startGuard(): Guard {
    guard = createGuard({
      env,
      state,
      drivers,
      node_uuid,
      boot: keeper.boot,
      stage: () => lease.stage(),
      left_ms: () => lease.left_ms(),
      nextFence_ms: () => lease.nextFence_ms(),
      mayStart: () => lease.mayStart(),
      isProtected: (instance) => instance.guarded,
      isArmed: () => disarm.isArmed(),
      setPaused: (name, proven) => keeper.setPaused(`guest/${name}`, proven),
      hold: (name) =>
        keeper.hold(
          `guest/${name}`,
          isReplicated(state.find('instances', `name ${name}`)[0]?.disk_template ?? ''),
        ),
      letGo: (name) => keeper.letGo(`guest/${name}`),
      changed: () => lease.renewSoon(),
    });
    return guard;
  }

  return { lease, watchdog, disarm, releases, updateKeeperPeers, startGuard };
}
