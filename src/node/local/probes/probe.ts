/** The interface of a probe: a check that a host repeats in the background (docs/internals/probes.md). */

import type { GuestNetworkFaults, HostProblem } from '../../../ops/host-problems.ts';
import type { AgentOptions } from '../../base/agent-options.ts';
import type { Records } from '../../base/host/host.ts';
import type { ActProgress } from '../../base/steps/running-acts.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Mesh } from '../../base/typed-mesh.ts';

export interface ProbeWorld extends ActionWorld {
  readonly options: AgentOptions;
  readonly mesh: Mesh;
  /** The small state files that are stored next to `member.json`. */
  readonly records: Records;
  runningSteps(): readonly ActProgress[];
}

export interface Probe {
  /** A plural noun for users, such as `mirror ports`. */
  readonly name: string;
  /**
   * The pause between two runs, under the default lease. A probe that has found a problem is repeated sooner.
   */
  readonly every_ms: number;
  /** The pause while it has found a problem, if the probe is cheap enough to run more often than others. */
  readonly while_failing_ms?: number;
  /**
   * Resolves to all problems that exist now. Two runs of the same probe never overlap.
   * @param is_requested True if an administrator is waiting for the result. Nothing that may have changed is
   * then taken from a cache.
   */
  run(is_requested: boolean): Promise<readonly HostProblem[]>;
  /**
   * Returns whether the configuration now needs something that the last run did not test. It is called after
   * configuration changes.
   */
  isOutdated?(): boolean;
  /**
   * If true, the probe's result becomes invalid as soon as anything else finds a change on this host, so that
   * no two reports contradict each other.
   */
  readonly follows_others?: true;
  /**
   * Returns the faults of guest networks that the last run found, which automatic repair needs. Only one
   * probe implements this method.
   */
  guestNetworks?(): GuestNetworkFaults | undefined;
  stop?(): void;
}

/** Creates a probe. Returns null if the host lacks the drivers that the probe needs, as in simulations. */
export type ProbeFactory = (world: ProbeWorld) => Probe | null;
