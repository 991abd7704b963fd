/**
 * Maintains the cluster's CA for the remote API. Clients can pin this one certificate, whichever node they
 * connect to.
 *
 * The certificate is in the replicated state. Its key is in a file on each node (member), which fetches it
 * from another node. The leader creates a new CA if there is none, or if no node has its key any more.
 *
 * The CA is renewed before it expires, with the same key and name. Clients that pin the former certificate
 * therefore keep working until that one expires.
 */
import type { PemPair } from '../../../base/secrets/make-certificate.ts';

/** If the CA was renewed, `renews` is the previous certificate for the same key. */
export type Authority = PemPair & { readonly renews?: string };

export interface AuthorityDeps {
  /** Returns the CA certificate in the replicated state, or null if there is none yet. */
  published(): string | null;
  publish(cert: string): Promise<void>;
  /** Returns whether this node is the leader. Only the leader creates or renews the CA. */
  leads(): boolean;
  /** Reads the CA that this node has stored on disk. */
  stored(): Promise<Authority | null>;
  store(pair: Authority): Promise<void>;
  make(): Promise<PemPair>;
  /** Issues a new certificate with the same key and name and a later expiry. */
  renew(pair: PemPair): Promise<PemPair>;
  others(): readonly number[];
  /**
   * Asks a member for its stored CA. Resolves with null if it has none, and rejects if it does not answer.
   */
  ask(member: number): Promise<PemPair | null>;
  /** Returns when a certificate expires, in Unix seconds. */
  endOf(cert: string): number;
  /**
   * Returns when a certificate becomes valid. If it is undefined, every certificate counts as already valid.
   */
  startOf?(cert: string): number;
  now_ms(): number;
  wall_s(): number;
}

/**
 * The CA is renewed this long before it expires, because a node's certificate is valid for up to 13 months.
 */
export const renew_before_s = 400 * 86_400;
/**
 * The tolerance for clock differences. A certificate that becomes valid this much in the future is not
 * replaced.
 */
const max_early_s = 60;
/** A clock that shows a time before 2024 must have been reset, so it is not used to judge a certificate. */
const earliest_s = Date.UTC(2024, 0) / 1000;

/**
 * Returns whether a certificate that becomes valid at `starts` was issued by a node whose clock was ahead.
 */
export const isFromFuture = (starts: number, now_s: number): boolean =>
  now_s >= earliest_s && starts > now_s + max_early_s;

/** Returns whether the CA expires soon, or is not valid yet. */
export function needsRenewal(
  deps: Pick<AuthorityDeps, 'endOf' | 'startOf' | 'wall_s'>,
  cert: string,
): boolean {
  const now_s = deps.wall_s();
  return deps.endOf(cert) - now_s < renew_before_s || isFromFuture(deps.startOf?.(cert) ?? 0, now_s);
}

/** How long the leader keeps searching for the CA's key while a member that may have it does not answer. */
const search_ms = 600_000;

/**
 * Returns a function that resolves with the current CA and its key. It resolves with null if there is no CA
 * yet, or if no reachable member has its key.
 */
export function createAuthority(deps: AuthorityDeps): () => Promise<PemPair | null> {
  let search: { readonly cert: string; readonly since_ms: number } | null = null;

  async function fromOthers(cert: string): Promise<{ pair: PemPair | null; all_answered: boolean }> {
    let all_answered = true;
    for (const member of deps.others()) {
      const pair = await deps.ask(member).catch(() => {
        all_answered = false;
        return null;
      });
      if (pair?.cert === cert) return { pair, all_answered };
    }
    return { pair: null, all_answered };
  }

  /**
   * Finds the key for the published certificate. A stored CA that does not match it is never published,
   * because an operator may have had that CA replaced on purpose.
   */
  async function withKey(cert: string): Promise<PemPair | 'lost' | null> {
    const own = await deps.stored();
    // `renews` matches if this node renewed the CA but did not publish it, because it crashed or lost the
    // leadership in between.
    if (own?.cert === cert || own?.renews === cert) return { cert, key: own.key };
    const { pair, all_answered } = await fromOthers(cert);
    if (pair) {
      await deps.store(pair);
      return pair;
    }
    if (search?.cert !== cert) search = { cert, since_ms: deps.now_ms() };
    return all_answered || deps.now_ms() - search.since_ms >= search_ms ? 'lost' : null;
  }

  return async () => {
    const cert = deps.published();
    const now = cert === null ? 'lost' : await withKey(cert);
    if (now === null || !deps.leads()) return now === 'lost' ? null : now;
    if (now !== 'lost' && !needsRenewal(deps, now.cert)) return now;
    const made = now === 'lost' ? await deps.make() : { ...(await deps.renew(now)), renews: now.cert };
    await deps.store(made);
    if (deps.published() !== cert || !deps.leads()) return null;
    await deps.publish(made.cert);
    return made;
  };
}
