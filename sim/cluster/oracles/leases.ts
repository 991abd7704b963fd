/**
 * Checks the lease rules that keep a guest from running twice (property P in docs/internals/fencing.md), so
 * that a bug is found before a guest really runs twice. The checks only observe, and must never query an
 * agent.
 * - The deadline at which a host's keeper (its supervisor process) stops the guests comes from a grant that
 *   arrived over the network, counted from the sending of the renewal ("Rules for the leader" and "The node"
 *   in that page).
 * - No leader of an earlier term grants a renewal that was sent after a later leader was elected, because a
 *   grant waits for a majority that knows no later term.
 * - An epoch of an instance (one numbered assignment to a node) is started in only one boot of one host
 *   ("Ownership").
 */

/**
 * The oracle and the agent compute a deadline from the same two numbers, so the results differ only by
 * rounding.
 */
const rounding_ms = 1e-6;
/**
 * The number of grants that are remembered per host. A keeper may get a grant long after it arrived, but not
 * after this many newer ones.
 */
const grants_kept = 64;

export interface Grant {
  /** The leader's Raft term. */
  readonly term: number;
  readonly sent_at_ms: number;
  readonly lease_ms: number;
}

export class LeaseOracles {
  readonly #fail: (what: string) => void;
  readonly #boots = new Map<string, number>();
  /**
   * The end times of the leases granted to each host in its current boot, on that host's clock, oldest first.
   */
  readonly #granted = new Map<string, number[]>();
  /**
   * The latest term in which a leader was elected, by generation of the cluster. Each disaster recovery
   * starts a new generation.
   */
  readonly #elected = new Map<number, number>();
  /** The host and boot in which each epoch of an instance was started. */
  readonly #started = new Map<string, string>();

  /**
   * For a host that was cloned from another host's disk, returns the name of the original if that has a
   * lease. The cluster sets this function.
   */
  rivalOf: (host: string) => string | undefined = () => undefined;

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  booted(host: string): void {
    this.#boots.set(host, (this.#boots.get(host) ?? 0) + 1);
    this.#granted.delete(host);
  }

  /** Records that a leader was elected in this generation and term. */
  elected(generation: number, term: number): void {
    this.#elected.set(generation, Math.max(term, this.latestTerm(generation)));
  }

  /** Returns the latest term in which a leader was elected, or 0 if none was. */
  latestTerm(generation: number): number {
    return this.#elected.get(generation) ?? 0;
  }

  /**
   * A leader's answer to a renewal reached a host's agent, which may only be forwarding it.
   * @param latest_term {@link latestTerm} when the renewal was sent
   */
  checkTerm(host: string, grant: Grant, latest_term: number): void {
    if (grant.term < latest_term)
      this.#fail(
        `O1: ${host} is granted a lease in term ${grant.term}, for a renewal sent when a leader of term ${latest_term} was elected`,
      );
  }

  /** Records a grant for the host's own renewal. Its keeper may rely on this grant. */
  granted(host: string, grant: Grant, latest_term: number): void {
    this.checkTerm(host, grant, latest_term);
    const original = this.rivalOf(host);
    if (original !== undefined) this.#fail(`O1: ${host} is granted a lease while ${original} has one`);
    const ends = this.#granted.get(host) ?? [];
    ends.push(grant.sent_at_ms + grant.lease_ms);
    if (ends.length > grants_kept) ends.shift();
    this.#granted.set(host, ends);
  }

  /** Checks that the lease deadline which a host's keeper has received matches a grant. */
  leased(host: string, deadline_ms: number): void {
    const ends = this.#granted.get(host) ?? [];
    if (ends.some((end_ms) => Math.abs(end_ms - deadline_ms) <= rounding_ms)) return;
    const last_ms = ends.at(-1);
    this.#fail(
      `O1: the keeper of ${host} takes its lease to last until ${deadline_ms} ms, which nobody granted; the last grant's ends at ${last_ms} ms`,
    );
  }

  /**
   * Called when a guest's process starts. Checks that its epoch was not started on another host or in another
   * boot.
   */
  started(host: string, instance: string, epoch: number): void {
    const place = `${host} in boot ${this.#boots.get(host)}`;
    const key = `${instance} ${epoch}`;
    const before = this.#started.get(key);
    if (before === undefined) this.#started.set(key, place);
    else if (before !== place)
      this.#fail(
        `O1: epoch ${epoch} of instance ${instance} is started on ${place}, and was before on ${before}`,
      );
  }
}
