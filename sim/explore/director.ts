/**
 * Drives a model of a Raft cluster to the state in which the model checker begins to explore. It uses
 * ordinary steps, so that every trace starts from the empty cluster. A setup script (scene) names its steps
 * with the same text as a trace.
 */
import type { Message } from '../../src/consensus/types.ts';
import { unbounded } from './bounds.ts';
import type { Cluster, Clusters, Move } from './cluster.ts';

export class Director {
  readonly clusters: Clusters;
  readonly moves: Move[] = [];
  cluster: Cluster;
  /** The first violation, or null. */
  breach: string | null = null;

  constructor(clusters: Clusters, cluster: Cluster) {
    this.clusters = clusters;
    this.cluster = cluster;
  }

  /**
   * Takes one step.
   * @param line The member and the text of its input, such as `@2 timeout` or `@3 vote @2>@3 t1 …`.
   * @throws RangeError if the step is not possible in the current state.
   */
  play(line: string): void {
    const next = this.clusters.next(this.cluster, unbounded).find((one) => moveText(one) === line);
    if (next === undefined) {
      const possible = this.clusters.next(this.cluster, unbounded).map(moveText);
      throw new RangeError(`"${line}" is not possible here; possible:\n  ${possible.join('\n  ')}`);
    }
    this.#take(next);
  }

  /**
   * Syncs all writes, applies all entries and delivers the messages that `arrives` accepts, until no such
   * step is left.
   */
  settle(arrives: (m: Message) => boolean = () => true): void {
    for (;;) {
      const next = this.clusters.next(this.cluster, unbounded).find(({ input: { value }, again }) => {
        if (again) return false;
        return (
          value.type === 'sync' ||
          value.type === 'apply' ||
          (value.type === 'deliver' && arrives(value.message))
        );
      });
      if (next === undefined || this.breach !== null) return;
      this.#take(next);
    }
  }

  #take(next: ReturnType<Clusters['next']>[number]): void {
    this.moves.push({ who: next.who, input: next.input, again: next.again });
    this.cluster = next.cluster;
    this.breach ??= next.breach ?? this.clusters.breach(next.cluster);
  }
}

/** A step as a trace shows it. */
export function moveText({ who, input, again }: Move): string {
  return `@${who + 1} ${input.text}${again ? ' (comes again)' : ''}`;
}
