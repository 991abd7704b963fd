/** Builds the facts from what the leader knows, for the views that do not have the health service's. Pure. */
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { instanceJobs } from '../../cluster/ha/job-watch.ts';
import type { Facts } from './facts.ts';

/** `leader` and `voters` are Raft member IDs. */
export interface LeaderView
  extends Pick<Facts, 'state' | 'live' | 'wall_s'>,
    Partial<Pick<Facts, 'held' | 'sites' | 'shared_directory'>> {
  readonly leader?: number;
  readonly voters: readonly number[];
}

export function factsOfLeader(view: LeaderView): Facts {
  const { state, live, wall_s, held = '', sites = null, shared_directory = null } = view;
  const nodes = state.list('nodes');
  const leader = nodes.find(({ member }) => member === view.leader) ?? nodes[0]!;
  return {
    state,
    live,
    wall_s,
    held,
    sites,
    shared_directory,
    leader,
    self: leader,
    cluster: clusterOf(state),
    voters: nodes.filter(({ member }) => view.voters.includes(member)),
    connected: new Set(live.keys()),
    jobs: instanceJobs(state),
    stranded: null,
  };
}
