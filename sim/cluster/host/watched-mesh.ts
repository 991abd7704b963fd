/**
 * Observes an agent's network traffic for the simulator's correctness checks, without changing it. It
 * reports:
 * - The leases that leaders grant, to check the deadlines that hosts derive from them and that the granting
 *   leader was not deposed.
 * - The job steps that leaders ask nodes to run.
 * - The questions whether this host has a copy of a disk.
 * - The size of Raft frames and the number of pending calls, to check their bounds.
 */
import type { CopyQuestion } from '../../../src/config/copies/questions.ts';
import type { RawMesh } from '../../../src/mesh/mesh-types.ts';
import type { StepKey } from '../../../src/ops/types.ts';
import type { Grant } from '../oracles/leases.ts';
import type { World } from '../world.ts';

/**
 * @param generation Returns the generation of this host's cluster, which each disaster recovery raises, or 0
 * if the host has not joined a cluster yet.
 */
export function watchMesh(
  mesh: RawMesh,
  host: string,
  generation: () => number,
  { watcher, deletions }: World,
): void {
  const call = mesh.call.bind(mesh);
  const { leases } = watcher;
  const handle = mesh.handle.bind(mesh);
  /** The lease renewals that other hosts have asked this one to forward to the leader. */
  const foreign = new WeakSet<object>();
  mesh.handle = (method, handler) =>
    handle(method, (from, params, context) => {
      if (method === 'relay.renew') foreign.add(params as object);
      if (method === 'copies.observe')
        for (const { id } of (params as CopyQuestion).copies) deletions.answered(host, id, from);
      return handler(from, params, context);
    });
  let waiting = 0;
  mesh.call = async (member, method, params, options) => {
    waiting += 1;
    watcher.calls(host, waiting);
    if (method === 'node.call') watcher.asksForStep(host, (params as { readonly key: StepKey }).key);
    const latest_term = leases.latestTerm(generation());
    try {
      const answer = await call(member, method, params, options);
      if (foreign.has(params as object)) leases.checkTerm(host, answer as Grant, latest_term);
      else if (method === 'lead.renew' || method === 'relay.renew')
        leases.granted(host, answer as Grant, latest_term);
      return answer;
    } finally {
      waiting -= 1;
    }
  };
  const { raft } = mesh;
  const send = raft.send.bind(raft);
  raft.send = (to, frame) => {
    watcher.frame(host, frame.byteLength);
    return send(to, frame);
  };
}
