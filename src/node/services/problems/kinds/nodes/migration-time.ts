/**
 * A limit of the migration bandwidth so low that a host's shutdown would stop guests instead of moving them.
 */
import type { StateView } from '../../../../../config/api.ts';
import { isLocal } from '../../../../../config/disk-templates.ts';
import { hostShutdownMs, longest_service_moves_ms } from '../../../../../config/ha/ha-parameters.ts';
import type { Cluster, Instance, Node } from '../../../../../config/model.ts';
import { fillBeParams, fillHvParam } from '../../../../../config/params.ts';
import { clusterOf } from '../../../../../ops/opcodes/common/lookup.ts';
import { movesAtATime } from '../../../../../ops/opcodes/node/node-go-down.ts';
import { ofConfiguration } from '../../cached.ts';
import { nodeSubject } from '../../facts.ts';
import { defineProblems, type Found, saying, usual_delay_s } from '../../problem.ts';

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

function tooSlow(state: StateView, node: Node): readonly Found<'migration-too-slow'>[] {
  const cluster = clusterOf(state);
  if (cluster.ha.host_shutdown === 'stop') return [];
  const times = state.find('instances', `owner ${node.uuid}`).map((each) => secondsFor(cluster, each));
  const total_s = times.reduce((sum, seconds) => sum + seconds, 0);
  // This is a lower bound: no order of the migrations can be faster.
  const needed_s = Math.ceil(Math.max(total_s / movesAtATime(cluster), ...times));
  const limit_ms = Math.min(hostShutdownMs(cluster.ha), longest_service_moves_ms);
  if (needed_s * 1000 <= limit_ms || !hasOtherHost(state, node.uuid)) return [];
  const otherwise =
    needed_s * 1000 <= longest_service_moves_ms
      ? 'raise the HA parameter host_shutdown_ms'
      : 'run skein node drain before each shutdown';
  return [
    {
      kind: 'migration-too-slow',
      subject: nodeSubject(node),
      text: `A shutdown of node ${node.name} would stop guests instead of migrating them.`,
      ...saying(
        `needs ${needed_s} s to send the memory of its guests at their migration_bandwidth, but a shutdown of the host stops them after ${limit_ms / 1000} s`,
      ),
      next: `Either ${otherwise}, or remove the limit from instances that have their own and from the cluster.`,
      command: 'skein cluster modify -H kvm:migration_bandwidth=0',
    },
  ];
}

export const entry = defineProblems({
  kinds: {
    'migration-too-slow': {
      meaning: "At their `migration_bandwidth`, a node's guests could not all leave it during its shutdown.",
      remedy: 'Remove the limit.',
      severity: 'warning',
      alert_after_s: usual_delay_s,
      code: 'ENODEHV',
    },
  },
  find: ofConfiguration(({ state }) => state.list('nodes').flatMap((node) => tooSlow(state, node))),
});
