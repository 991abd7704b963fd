/**
 * Runs the pre hooks of `node-add`. A join is not an opcode, so the hooks run as a separate job for which the
 * joining host waits. The scripts may take longer than one join request, so repeated requests, to any member,
 * all refer to the same job.
 */

import { hash } from 'node:crypto';
import type { Command } from '../../../config/commands.ts';
import { isFinal } from '../../../config/jobs/job-status.ts';
import { cluster_key, jobKey } from '../../../config/keys.ts';
import { isValidNow } from '../../../config/lifetimes/lifetime.ts';
import type { Job } from '../../../config/model.ts';
import { newNodeEnvironment } from '../../../ops/hooks/hook-environment.ts';
import type { Env } from '../../../runtime/env.ts';
import type { EventHooksDeps } from '../../local/hooks/event-hooks.ts';

export interface JoinHooksDeps extends Pick<EventHooksDeps, 'state' | 'leader' | 'leaderName' | 'catchUp'> {
  readonly env: Pick<Env, 'after'>;
  onApplied(handler: () => void): () => void;
}

/**
 * The timeout for submitting the job, and again for waiting for it. Both waits and the join's Raft entry must
 * fit into the timeout of one join request.
 */
const wait_ms = 4_000;

/** Resolves with the job when it has ended, or with null after `wait_ms`. */
function endOf({ env, state, onApplied }: JoinHooksDeps, id: number): Promise<Job | null> {
  const { promise, resolve } = Promise.withResolvers<Job | null>();
  const look = () => {
    const job = state.get('jobs', jobKey(id));
    if (job && isFinal(job.status)) resolve(job);
  };
  const cancel = env.after(wait_ms, () => resolve(null));
  const unwatch = onApplied(look);
  look();
  return promise.finally(cancel).finally(unwatch);
}

/**
 * @throws An error with the code `denied` if a hook refuses the host, or `busy` if the hooks are still
 * running.
 */
export async function askJoinHooks(
  deps: JoinHooksDeps,
  join: Extract<Command, { type: 'node-join' }>,
): Promise<void> {
  const { state } = deps;
  const nodes = state
    .list('nodes')
    .filter(({ uuid }) => uuid !== state.get('tokens', join.token)?.replaces)
    .filter(({ hooks, offline }) => !offline && hooks?.includes('node-add-pre'));
  if (nodes.length === 0) return;
  await deps.catchUp();
  const token = state.get('tokens', join.token);
  // Skip the hooks for a wrong, used or expired token, so that a stranger cannot trigger scripts. The state
  // machine refuses such a join, unless it has admitted this host before.
  if (token?.secret_hash !== join.secret_hash || token.used_by !== '') return;
  if (!isValidNow(state, 'join-token', token, join.time)) return;
  const { primary_ip, peer_id } = join;
  const name = state.get('nodes', token.replaces ?? '')?.name ?? join.name;
  const env = newNodeEnvironment(
    { ...token, name, primary_ip, secondary_ip: primary_ip, ...token.node },
    state.get('cluster', cluster_key)?.cluster_name ?? '',
    deps.leaderName(),
  );
  const op = {
    OP_ID: 'OP_HOOKS_RUN',
    hook: 'node-add',
    phase: 'pre',
    nodes: nodes.map(({ uuid }) => uuid),
    env,
  };
  const request = {
    request_id: hash('sha256', JSON.stringify([token.id, peer_id, name, primary_ip])),
    jobs: [
      { ops: [op], priority: 0, depends: [], reason: [['skein', `node ${name} asks to join`, 0] as const] },
    ],
  };
  const ids = await deps.leader.call('lead.submit', request, { timeout_ms: wait_ms, repeat: true });
  const id = ids[0]!;
  const job = await endOf(deps, id);
  if (job === null)
    throw Object.assign(new Error(`the node-add hooks (job ${id}) have not finished`), { code: 'busy' });
  if (job.status !== 'success')
    throw Object.assign(
      new Error(
        `a node-add hook rejected this host; for details, run on a cluster node: skein job info ${id}`,
      ),
      { code: 'denied' },
    );
}
