/** One comparison of what the cluster expects of this host with what the host has. */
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
  /** The agent normally removes it by itself within seconds, so it counts only if it lasts. */
  readonly may_pass?: true;
}

export type Check = (world: CheckWorld) => Iterable<Difference> | AsyncIterable<Difference>;
