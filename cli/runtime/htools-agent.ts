/**
 * Implements the `Agent` interface (cli/htools/agent.ts) through which Ganeti's placement tools (htools)
 * reach the cluster, with the same connection and retries as the commands of `skein`.
 */
import type { Job } from '../../src/config/model.ts';
import { ApiCallError } from '../../src/node/services/api/api-client.ts';
import type { PlacementCluster } from '../../src/placement/model/cluster.ts';
import { type Agent, AgentError, type EndedJob } from '../htools/agent.ts';
import { opError } from '../output/job-text.ts';
import { followJob, JobView } from '../output/job-view.ts';
import { CliError } from './exit-status.ts';
import { localUserReason } from './local-user.ts';
import { Session } from './session.ts';
import { processTerminal } from './terminal.ts';

/** @param socket the path of the agent's socket, or null to find the agent as `skein` does */
export function openAgent(socket: string | null): Agent {
  return agentOf(new Session(processTerminal(), socket === null ? {} : { socket }));
}

/** Wraps a session as an `Agent`. Closing the `Agent` ends the session. */
export function agentOf(session: Session): Agent {
  const { terminal } = session;
  const state = { detached: false };
  return {
    cluster: () => withAgentError(async () => byName((await session.call('placement.cluster', {})).cluster)),
    submit: (jobs) =>
      withAgentError(async () => {
        const time_ns = terminal.now_ms() * 1_000_000;
        const answer = await session.callAgain('submit', {
          request_id: process.getBuiltinModule('node:crypto').randomUUID(),
          jobs: jobs.map(({ ops, priority, reason }) => ({
            ops,
            priority,
            reason: [['hbal', reason, time_ns] as const, localUserReason(terminal)],
          })),
        });
        return answer.jobs;
      }),
    ended: (id) =>
      withAgentError(async () => {
        const watched = await followJob(session, id, new JobView(terminal, false), state);
        if (watched.type === 'ended') return endOf(watched.job);
        throw new AgentError(`stopped following job ${id}, which may still be running`);
      }),
    async close() {
      state.detached = true;
      await session.end();
    },
  };
}

function endOf({ id, status, ops }: Job): EndedJob {
  if (status === 'success') return { id, status, problem: null };
  if (status === 'canceled') return { id, status, problem: 'was canceled' };
  const failed = ops.find((op) => op.status === 'error');
  return { id, status: 'error', problem: (failed && opError(failed)) ?? 'no reason given' };
}

/** Runs `ask`, and converts both API errors and CLI errors into `AgentError`. */
async function withAgentError<T>(ask: () => Promise<T>): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof ApiCallError || error instanceof CliError)) throw error;
    throw new AgentError(error.next === '' ? error.message : `${error.message}; try: ${error.next}`);
  }
}

/**
 * Sorts the nodes and instances by name, as users and Ganeti expect. The placement engine keeps them in
 * another order.
 */
function byName(cluster: PlacementCluster): PlacementCluster {
  const order = [...cluster.nodes.keys()].sort((a, b) =>
    cluster.nodes[a]!.name < cluster.nodes[b]!.name ? -1 : 1,
  );
  const place = new Map(order.map((before, now) => [before, now]));
  const instances = cluster.instances
    .map((instance) => ({
      ...instance,
      primary: place.get(instance.primary)!,
      secondary: place.get(instance.secondary) ?? -1,
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  return { ...cluster, nodes: order.map((at) => cluster.nodes[at]!), instances };
}
