/**
 * A fault in which a running host is cloned, and the clone runs on another machine until an operator notices
 * it.
 */

import { Knobs } from '../../kit/knobs.ts';
import type { SimHost } from '../host/sim-host.ts';
import type { FaultKnobs } from './fault-knobs.ts';
import type { FaultScene } from './fault-scene.ts';

const salt = 0xc10e;
const poll_ms = 100;

/**
 * Starts the clone faults. They use a separate random generator, so that the other faults of a seed do not
 * change.
 */
export function startCloneFaults(scene: FaultScene, { calm, disaster }: FaultKnobs): void {
  const { acts, cluster } = scene;
  const knobs = new Knobs(cluster.options.seed ^ salt);
  if (disaster !== null || knobs.chance(0.5)) return;
  const mean_ms = calm * knobs.range(20_000, 80_000);

  /**
   * Returns whether the cluster must refuse a clone of this host. A clone may take the node's place once an
   * operator confirms that the original is off. Also, the two cannot be told apart until the cluster has
   * recorded the original's machine ID.
   */
  function mustBeRefused({ name }: SimHost): boolean {
    const leader = cluster.leader()?.member;
    const nodes = cluster
      .members()
      .map(({ member }) => member.state.list('nodes').find((one) => one.name === name));
    const uuid = nodes.find((node) => node !== undefined)?.uuid ?? '';
    const silent_ms = leader?.liveNodes().get(uuid)?.age_ms ?? 0;
    const lease_ms = leader?.state.get('cluster', 'cluster')?.ha.lease_ms ?? Number.POSITIVE_INFINITY;
    const may_be_confirmed = silent_ms > lease_ms / 2 || leader?.liveNodes().has(uuid) === false;
    return !may_be_confirmed && nodes.every((node) => node?.machine !== undefined && node.word === undefined);
  }

  function watch(original: SimHost, until_ms: number): void {
    if (!scene.on) return;
    if (acts.now_ms < until_ms && mustBeRefused(original)) {
      acts.after(poll_ms, () => watch(original, until_ms));
      return;
    }
    acts.perform({ do: 'remove-clone', host: original.name });
    acts.after(knobs.exponential(mean_ms), strike);
  }

  function strike(): void {
    if (!scene.on) return;
    const leader = cluster.leader()?.host;
    const original = leader !== undefined && knobs.chance(0.3) ? leader : knobs.pick(cluster.hosts);
    if (original.member !== null && mustBeRefused(original)) {
      acts.perform({ do: 'clone', host: original.name });
      cluster.marks.hit('fault: host cloned');
    }
    watch(original, acts.now_ms + knobs.range(5_000, 120_000));
  }
  acts.after(knobs.exponential(mean_ms), strike);
}
