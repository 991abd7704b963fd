/**
 * O6, what does not run is explained: at the end each instance that is declared up and runs nowhere is asked
 * about as an operator would, `instance why` of the leader's agent. Its node must be gone for good, and the
 * answer must say so and why nobody has started it elsewhere. Nothing is excused for any other reason.
 */
import type { SimCluster } from '../cluster.ts';

const answer_ms = 30_000;
/**
 * Words of src/node/services/api/instance-why.ts for what keeps an instance from being started on another
 * node.
 */
const reasons = [
  /^not HA-managed: /,
  /^its disks .* exist only on its primary node/,
  // Of a mirrored disk: the only copy with all that was acknowledged went with the node.
  /^\S+ is out of sync on /,
  /^\S+ has no secondary replica/,
  /^its replica on \S+ may be missing the last writes/,
  /^automatic failover is not allowed/,
  /^the last automatic repair/,
  /^there is no node to start it on: /,
  /^node \S+ has not been seen/,
];

/** The first that is not explained now; null: all are. Repair may be about to look at it. */
export async function notExplained(cluster: SimCluster): Promise<string | null> {
  const leader = cluster.leader();
  if (leader === null) return 'O6: nobody leads who could be asked';
  const { state } = leader.member;
  for (const { name, uuid, admin_state, owner } of state.list('instances')) {
    if (admin_state !== 'up' || cluster.oracles.hostsRunning(uuid).size > 0) continue;
    const node = state.get('nodes', owner.node)?.name ?? '?';
    const asked = leader.host.agent!.call('instance.why', { instance: name });
    const { lines } = (await cluster.done(`why ${name}`, answer_ms, asked)) as { lines: readonly string[] };
    const wrong = unexplained(
      node,
      cluster.hosts.some((host) => host.name === node && host.lost),
      lines,
    );
    if (wrong !== null) return `O6: ${name} is up and runs nowhere: ${wrong}; why: ${lines.join(' | ')}`;
    cluster.marks.hit('standstill explained');
  }
  return null;
}

/** What an explanation lacks; null: nothing. @param lost whether the instance's node is gone for good */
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
