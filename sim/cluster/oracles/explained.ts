/**
 * Oracle O6: every instance that should run but does not is explained. At the end of a run, the oracle calls
 * `instance why` on the leader for each such instance. The instance's node must be permanently lost, and the
 * answer must say so and say why the instance was not started elsewhere. Or else no host has a device for it,
 * and the answer must name the pool. No other reason is accepted.
 */
import type { Instance } from '../../../src/config/model.ts';
import type { SimCluster } from '../cluster.ts';
import { lacksDevices } from './device-supply.ts';

const answer_ms = 30_000;
/**
 * The messages of src/node/services/api/instance-why.ts that say why an instance cannot start on another
 * node.
 */
const reasons = [
  /^not HA-managed: /,
  /^its disks .* exist only on its primary node/,
  // For mirrored disks: the only replica with all acknowledged writes was lost with the node.
  /^\S+ is out of sync on /,
  /^\S+ has no secondary replica/,
  /^its replica on \S+ may be missing the last writes/,
  /^it is tied to a device of pool /,
  /^automatic failover is not allowed/,
  /^the last automatic repair/,
  /^there is no node to start it on: /,
  /^node \S+ has not been seen/,
];

/**
 * Returns a message about the first instance that is not explained, or null if all are. The result may be
 * temporary, because repair may be about to handle the instance.
 */
export async function notExplained(cluster: SimCluster): Promise<string | null> {
  const leader = cluster.leader();
  if (leader === null) return 'O6: nobody leads who could be asked';
  const { state } = leader.member;
  for (const instance of state.list('instances')) {
    const { name, uuid, admin_state, owner } = instance;
    if (admin_state !== 'up' || cluster.oracles.hostsRunning(uuid).size > 0) continue;
    const node = state.get('nodes', owner.node)?.name ?? '?';
    const asked = leader.host.agent!.call('instance.why', { instance: name });
    const { lines } = (await cluster.done(`why ${name}`, answer_ms, asked)) as { lines: readonly string[] };
    const is_lost = cluster.hosts.some((host) => host.name === node && host.lost);
    const wrong =
      !is_lost && lacksDevices(cluster, state, instance)
        ? unnamedPool(instance, lines)
        : unexplained(node, is_lost, lines);
    if (wrong !== null) return `O6: ${name} is up and runs nowhere: ${wrong}; why: ${lines.join(' | ')}`;
    cluster.marks.hit('standstill explained');
  }
  return null;
}

function unnamedPool({ devices = [] }: Instance, lines: readonly string[]): string | null {
  const is_named = devices.some(({ pool }) => lines.some((line) => line.includes(`of pool ${pool}`)));
  return is_named ? null : 'nothing says that it lacks a device';
}

/**
 * Returns what an explanation lacks, or null if it is complete.
 * @param lost Whether the instance's node is permanently lost.
 */
export function unexplained(node: string, lost: boolean, lines: readonly string[]): string | null {
  if (!lost) return `${node} is there`;
  if (
    !['lost', 'fenced'].some((health) => lines.some((line) => line.startsWith(`node ${node} is ${health}: `)))
  )
    return `nothing says that ${node} is lost`;
  if (!lines.some((line) => reasons.some((reason) => reason.test(line))))
    return 'nothing says why it is not started elsewhere';
  return null;
}
