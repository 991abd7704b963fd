/**
 * The part of `cluster verify` that warns if the migration bandwidth limit is so low that a host's shutdown
 * would stop guests instead of migrating them. It is pure.
 */

import type { StateView } from '../../../config/api.ts';
import { isLocal } from '../../../config/disk-templates.ts';
import { longest_service_moves_ms } from '../../../config/ha/ha-parameters.ts';
import type { Cluster, Instance } from '../../../config/model.ts';
import { fillBeParams, fillHvParam } from '../../../config/params.ts';
import { clusterOf } from '../common/lookup.ts';
import { movesAtATime } from '../node/node-go-down.ts';
import type { Finding } from './finding.ts';

/**
 * The time to send all memory once. It is 0 without a limit, or if a shutdown does not migrate the instance.
 */
function secondsFor(cluster: Cluster, instance: Instance): number {
  const mib_s = Number(fillHvParam(cluster, instance, 'migration_bandwidth') ?? 0);
  if (mib_s === 0 || instance.admin_state !== 'up' || isLocal(instance.disk_template)) return 0;
  const { maxmem, always_failover } = fillBeParams(cluster, instance);
  return always_failover ? 0 : maxmem / mib_s;
}

function hasOtherHost(state: StateView, uuid: string): boolean {
  const group = state.get('nodes', uuid)?.group;
  return state.list('nodes').some((node) => node.uuid !== uuid && node.group === group && node.vm_capable);
}

export function verifyMigrationTime(
  state: StateView,
  node: { readonly uuid: string; readonly name: string },
): readonly Finding[] {
  const cluster = clusterOf(state);
  const { host_shutdown, host_shutdown_ms = 300_000 } = cluster.ha;
  if (host_shutdown === 'stop') return [];
  const times = state.find('instances', `owner ${node.uuid}`).map((each) => secondsFor(cluster, each));
  const total_s = times.reduce((sum, seconds) => sum + seconds, 0);
  // This is a lower bound: no order of the migrations can be faster.
  const needed_s = Math.ceil(Math.max(total_s / movesAtATime(cluster), ...times));
  const limit_ms = Math.min(host_shutdown_ms, longest_service_moves_ms);
  if (needed_s * 1000 <= limit_ms || !hasOtherHost(state, node.uuid)) return [];
  const otherwise =
    needed_s * 1000 <= longest_service_moves_ms
      ? 'raise the HA parameter host_shutdown_ms'
      : 'run skein node drain before each shutdown';
  const text = `needs ${needed_s} s to send the memory of its guests at their migration_bandwidth, but a shutdown of the host stops them after ${limit_ms / 1000} s; remove the limit with skein cluster modify -H kvm:migration_bandwidth=0 and from instances that have their own, or ${otherwise}`;
  return [['WARNING', 'ENODEHV', 'node', node.name, text]];
}
