/**
 * Collects the facts about the cluster's health on any node. It has no timer: the facts that are slow to
 * compute are refreshed when they are requested.
 */

import { timeScale } from '../../../config/ha/ha-settings.ts';
import { cluster_key } from '../../../config/keys.ts';
import { isRepair } from '../../../ops/engine/urgent-repairs.ts';
import { recordedChoices } from '../../../ops/planning/choices.ts';
import { createPlacementViewer } from '../../../ops/planning/placement-view.ts';
import { toStranded } from '../../../placement/redundancy/stranded.ts';
import { within } from '../../../runtime/within.ts';
import { ApiFailure } from '../../base/api/api-server.ts';
import { knownLeader } from '../../base/api/member-calls.ts';
import type { Member } from '../../base/member-types.ts';
import { createJobWatch } from '../../cluster/ha/job-watch.ts';
import { predictionView, reportedObstacles } from '../../cluster/ha/prediction-view.ts';
import { forecastFailures } from '../../cluster/ha/what-if.ts';
import type { SiteSurveys } from '../../local/sites/status/status-types.ts';
import { surveySites } from '../../local/sites/status/survey.ts';
import { awaitsReports, type Facts } from '../problems/facts.ts';
import { type BackgroundValue, backgroundValue } from './background-value.ts';
import { sharedDirectorySpace } from './shared-facts.ts';

export interface FactCollector {
  /**
   * Returns only the facts that this node has at hand.
   * @param led Whether a leader has just answered.
   */
  basic(led: boolean): Facts;
  /** Like `basic`, but adds the last results of the slow computations. */
  now(led: boolean): Facts;
  /**
   * Catches up with the leader and then returns the facts. Without a leader, it uses the local copy of the
   * state.
   */
  read(): Promise<Facts>;
  /** Returns the last status reports of the paired clusters (sites), or null if there are none. */
  sites(): SiteSurveys | null;
}

const leader_timeout_ms = 2_000;
const first_answer_ms = 1_000;
const redundancy_age_ms = 30_000;
/**
 * N+1 is recomputed at this interval even if the configuration is unchanged, because a host's free memory may
 * have shrunk.
 */
const unchanged_redundancy_age_ms = 5 * 60_000;
const shared_directory_age_ms = 30_000;
const sites_age_ms = 30_000;

/**
 * Keeps the result of the N+1 check (whether each node's instances would fit on the other nodes) up to date.
 * It is computed on a worker thread.
 */
function watchRedundancy(member: Member) {
  const { state, env } = member;
  const viewer = createPlacementViewer(state);
  const inputsNow = () =>
    (['cluster', 'groups', 'nodes', 'instances'] as const).map((table) => state.list(table));
  const unmetIn = (live: Facts['live']): string => reportedObstacles(state, live);
  let inputs: readonly unknown[] = [];
  let unmet = '';
  const value: BackgroundValue<Facts['stranded']> = backgroundValue(env, 'N+1 redundancy', async () => {
    inputs = inputsNow();
    const live = member.liveNodes();
    const view = viewer.view((uuid) => live.get(uuid), recordedChoices(state));
    const seen = unmetIn(live);
    const forecasts = await forecastFailures(predictionView(member), state.list('nodes'), (asks) =>
      member.placement.report(view, { type: 'failovers', asks }),
    );
    unmet = seen;
    return {
      time: env.wall_s(),
      nodes: forecasts.flatMap(({ node, shortfalls }) => toStranded(node, shortfalls)),
      waived: forecasts.flatMap(({ unprotected }) =>
        unprotected.filter((one) => one.is_waived).map(({ name }) => name),
      ),
    };
  });
  function get(facts: Facts): Facts['stranded'] {
    // Postpone the computation during a repair, which needs the CPU more, and while a new leader still lacks
    // the node reports that the result depends on.
    const must_wait = state.find('jobs', 'open').some(isRepair) || awaitsReports(facts);
    // The problems that the nodes report have changed, so a cached result that says "redundant" may be wrong.
    // Return it only if it reports a shortfall.
    if (unmet !== unmetIn(facts.live)) {
      const last = value.get(must_wait ? Number.POSITIVE_INFINITY : first_answer_ms);
      return last?.nodes.length ? last : null;
    }
    if (must_wait) return value.get(Number.POSITIVE_INFINITY);
    const has_changed = inputsNow().some((list, at) => list !== inputs[at]);
    return value.get(
      (has_changed ? redundancy_age_ms : unchanged_redundancy_age_ms) * timeScale(facts.cluster),
    );
  }
  return { get, settled: value.settled };
}

export function createFactCollector(member: Member): FactCollector {
  const { state, env, mesh, replica } = member;
  const jobs = createJobWatch(state);
  const redundancy = watchRedundancy(member);
  const shared_directory = backgroundValue(env, 'the space in the shared directory', () =>
    sharedDirectorySpace(member),
  );
  const surveys = backgroundValue(env, 'the status of the other sites', () => surveySites(member));

  function sites(): SiteSurveys | null {
    if (state.count('sites') === 0) return null;
    return surveys.get(sites_age_ms * timeScale(state.get('cluster', cluster_key)!));
  }

  function basic(led: boolean): Facts {
    const cluster = state.get('cluster', cluster_key);
    const self = state.get('nodes', member.node_uuid);
    if (!cluster || !self)
      throw new ApiFailure('unavailable', 'this node has not received the configuration of the cluster yet');
    const status = replica.status();
    const nodes = state.list('nodes');
    const leader = (led && nodes.find((node) => node.member === knownLeader(member))) || null;
    const connected = nodes.filter((node) => node === self || mesh.isUp(node.member));
    return {
      state,
      cluster,
      self,
      leader,
      wall_s: env.wall_s(),
      jobs: jobs.now(),
      voters: nodes
        .filter((node) => status.configuration.voters.includes(node.member))
        .sort((a, b) => a.member - b.member),
      connected: new Set(connected.map(({ uuid }) => uuid)),
      live: leader ? member.liveNodes() : new Map(),
      copies: member.copies(),
      held: leader ? member.repairHeld() : '',
      stranded: null,
      shared_directory: null,
    };
  }

  function now(led: boolean): Facts {
    const facts = basic(led);
    if (facts.leader === null) return facts;
    const scale = timeScale(facts.cluster);
    return {
      ...facts,
      sites: sites(),
      stranded: redundancy.get(facts),
      shared_directory: shared_directory.get(shared_directory_age_ms * scale),
    };
  }

  async function read(): Promise<Facts> {
    const led = await member.readBarrier(leader_timeout_ms, true).then(
      () => true,
      () => false,
    );
    const facts = now(led);
    const is_old = Math.abs(facts.wall_s - (facts.stranded?.time ?? 0)) > (2 * redundancy_age_ms) / 1000;
    if (!led || !is_old) return facts;
    // Wait briefly for the refresh, so that a caller who asks only once does not get an old answer.
    const slow_parts = Promise.all([redundancy, shared_directory, surveys].map((part) => part.settled()));
    await within(env.after, slow_parts, first_answer_ms, 'the health check').catch(() => undefined);
    return now(led);
  }

  return { basic, now, read, sites };
}
