/** The types of a host check, which compares what the cluster expects of this host with what the host has. */
import type { Cluster, Node } from '../../../../config/model.ts';
import type { HostFacts } from '../../../../drivers/host/host-facts.ts';
import type { HostProblem } from '../../../../ops/host-problems.ts';
import type { ProbeWorld } from '../probe.ts';

export interface CheckWorld extends ProbeWorld {
  readonly facts: HostFacts;
  readonly cluster: Cluster;
  readonly node: Node;
}

export interface Difference extends Omit<HostProblem, 'kind'> {
  /**
   * True if the agent normally corrects the difference by itself within seconds. It then counts only if it
   * persists.
   */
  readonly may_pass?: true;
}

export type Check = (world: CheckWorld) => Iterable<Difference> | AsyncIterable<Difference>;
