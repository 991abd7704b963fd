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
  /** The files beside `member.json`. */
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
  /**
   * Resolves with all problems that exist now. A run never overlaps another of the same probe.
   * @param is_requested an administrator is waiting for the result, so nothing that may have changed is taken
   * from a cache
   */
  run(is_requested: boolean): Promise<readonly HostProblem[]>;
  /**
   * Whether the configuration now needs something that the last run did not test. It is asked after changes.
   */
  isOutdated?(): boolean;
  /**
   * Its result is void as soon as anything else finds a change on this host, so that no two reports
   * contradict each other.
   */
  readonly follows_others?: true;
  /** What repair must know about the networks of guests, as of the last run. Only one probe has it. */
  guestNetworks?(): GuestNetworkFaults | undefined;
  stop?(): void;
}

/** Returns null if the host has nothing to probe with, as in simulations. */
export type ProbeFactory = (world: ProbeWorld) => Probe | null;
