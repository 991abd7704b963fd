/**
 * Records which faults a run has injected. The convergence check (oracle O8) accepts a failed job only if one
 * of these faults explains its error.
 */

interface Symptom {
  readonly error: RegExp;
  /** The actions that can cause the error. */
  readonly causes: readonly string[];
  /** If set, the action also counts if it hit the network or another host, such as the leader. */
  readonly anywhere?: true;
}

const symptoms: readonly Symptom[] = [
  { error: /\b(EIO|ENOSPC): /, causes: ['store-fault', 'disk-errors', 'disk-room'] },
  { error: /Ceph did not answer/, causes: ['ceph-path'] },
  {
    error: /after SIGKILL/,
    causes: ['stall-storage', 'block-kills', 'slow-release', 'freeze-keeper', 'freeze-host'],
  },
  {
    error: / is lost; |from a former leader|catching up|was not applied here|still has unfinished steps/,
    causes: [
      'cut',
      'delays',
      'power-off',
      'kill-agent',
      'freeze-agent',
      'freeze-keeper',
      'freeze-host',
      'reload',
      'agent-away',
      'restore',
      'slow-disk',
      'disk-errors',
      'disk-room',
      'disk-rot',
      'store-fault',
      'clock-rate',
      'planned-shutdown',
      'cluster-shutdown',
    ],
    anywhere: true,
  },
];

export class InjectedFaults {
  /** The hosts that each kind of action has hit. Actions without a host are recorded with an empty name. */
  readonly #hit = new Map<string, Set<string>>();

  note(act: { readonly do: string; readonly host?: string }): void {
    this.#hit.set(act.do, (this.#hit.get(act.do) ?? new Set<string>()).add(act.host ?? ''));
  }

  /**
   * Whether a fault was injected that explains why a part of a job failed on this host with this error text.
   */
  explain(host: string, text: string): boolean {
    return symptoms.some(
      ({ error, causes, anywhere }) =>
        error.test(text) &&
        causes.some((cause) => (anywhere ? this.#hit.has(cause) : this.#hit.get(cause)?.has(host))),
    );
  }
}
