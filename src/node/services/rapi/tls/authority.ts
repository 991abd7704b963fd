/**
 * The cluster's own authority: one certificate that clients may pin, whichever node they ask. The log has the
 * certificate; its key is in a file on every member, each of which got it from another over the mesh. A
 * leader makes it when the log has none or nobody has the key any more. Before it ends it is renewed with the
 * same key and name, so that clients which pin the former certificate go on until that ends.
 */
import type { PemPair } from '../../../base/secrets/make-certificate.ts';

/** `renews`: the certificate of the same key that it follows. */
export type Authority = PemPair & { readonly renews?: string };

export interface AuthorityDeps {
  /** What the log has; null: none yet. */
  published(): string | null;
  publish(cert: string): Promise<void>;
  /** Whether this node leads: nobody else makes one. */
  leads(): boolean;
  /** Durable. */
  stored(): Promise<Authority | null>;
  store(pair: Authority): Promise<void>;
  make(): Promise<PemPair>;
  /** A later certificate with the same key and name. */
  renew(pair: PemPair): Promise<PemPair>;
  others(): readonly number[];
  /** null: it has none. Rejects when it does not answer. */
  ask(member: number): Promise<PemPair | null>;
  /** When a certificate ends, in Unix seconds. */
  endOf(cert: string): number;
  /** When it becomes valid. Absent: it always was. */
  startOf?(cert: string): number;
  now_ms(): number;
  wall_s(): number;
}

/** A year before its end it is renewed: what nodes show is good for 13 months at most. */
export const renew_before_s = 400 * 86_400;
/** Clocks differ a little, and no certificate is replaced for that. */
const max_early_s = 60;
/** A clock that shows a time before 2024 was reset, so it says nothing against a certificate. */
const earliest_s = Date.UTC(2024, 0) / 1000;

/** Whether a certificate that becomes valid at `starts` was made by a clock that was ahead. */
export const isFromFuture = (starts: number, now_s: number): boolean =>
  now_s >= earliest_s && starts > now_s + max_early_s;

/** Whether the CA ends soon, or is not valid yet. */
export function needsRenewal(
  deps: Pick<AuthorityDeps, 'endOf' | 'startOf' | 'wall_s'>,
  cert: string,
): boolean {
  const now_s = deps.wall_s();
  return deps.endOf(cert) - now_s < renew_before_s || isFromFuture(deps.startOf?.(cert) ?? 0, now_s);
}

/** So long a leader looks for a key that somebody may have who does not answer. */
const search_ms = 600_000;

/** Answers the authority as it is now; null: there is none yet, or nobody who answers has its key. */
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

  /** Whatever else is stored is never published: it may be one that an operator has had replaced. */
  async function withKey(cert: string): Promise<PemPair | 'lost' | null> {
    const own = await deps.stored();
    // Renewed, and not published: this node died in between, or lost the lead.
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
