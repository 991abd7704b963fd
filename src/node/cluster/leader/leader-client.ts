/**
 * Lets any node call methods that only the leader can answer. A call is forwarded to the leader and retried
 * across elections until its deadline. Calls that are repeated must be idempotent: reads, lease renewals, and
 * commands with a condition or a request ID. Any other proposal whose outcome is unknown is not repeated, and
 * the caller gets an error.
 */
import type { ReplicaApi } from '../../../consensus/api.ts';
import { RpcError } from '../../../mesh/mesh-types.ts';
import { backoffDelay } from '../../../runtime/backoff.ts';
import type { PeerMethod, PeerNote, PeerParams, PeerResult } from '../../base/peer-calls.ts';
import type { Mesh } from '../../base/typed-mesh.ts';
import type { LeaseGrant } from '../ha/ha-types.ts';

export interface LeaderClient {
  /**
   * Calls a method on the leader. Set `options.repeat` if the method is idempotent, so that it is retried
   * when its answer is lost. Rejects with the RpcError `no-quorum` if no leader answers before the deadline,
   * or with the handler's own error.
   */
  call<M extends PeerMethod>(
    method: M,
    params: PeerParams<M>,
    options: LeaderCallOptions<M>,
  ): Promise<PeerResult<M>>;
  /** Returns the leader's member ID if this node reaches the leader only through a peer, and otherwise 0. */
  relayed(): number;
  /**
   * Records that the peer `via` has relayed a lease grant from this leader, so that it is also used to relay
   * calls and Raft entries.
   */
  noteRelay(leader: number, via: number, grant: Pick<LeaseGrant, 'lease_ms'>): void;
}

/**
 * How long a peer that has relayed a lease grant is used as the relay for calls. This is long enough to
 * survive one lost renewal.
 */
export const relayMs = ({ lease_ms }: Pick<LeaseGrant, 'lease_ms'>): number => lease_ms / 2;

export interface LeaderCallOptions<M extends PeerMethod = PeerMethod> {
  readonly timeout_ms: number;
  readonly repeat: boolean;
  readonly onNote?: (note: PeerNote<M>) => void;
  readonly signal?: AbortSignal;
}

/**
 * Error codes which mean that the call had no effect and can be retried. `remote-busy` means that the
 * leader's Raft log was busy and nothing was proposed.
 */
const not_done = new Set(['not-leader', 'unreachable', 'busy', 'remote-busy']);
/**
 * Error codes which mean that the call may have taken effect. `closed` means that the leader's agent is
 * stopping.
 */
const perhaps_done = new Set(['broken', 'timeout', 'lost', 'closed']);
/** How long to wait for a deposed leader's answer to a call that must not be repeated. */
const deposed_grace_ms = 2_000;

export interface LeaderClientDeps {
  readonly mesh: Pick<Mesh, 'call' | 'setRelay' | 'relayTo'>;
  readonly replica: Pick<ReplicaApi, 'status' | 'on' | 'seekThrough'>;
  now_ms(): number;
  after(delay_ms: number, fn: () => void): () => void;
  random(): number;
}

export function createLeaderClient(deps: LeaderClientDeps): LeaderClient {
  /** This is tracked here, because the local Raft replica knows no leader that it cannot reach directly. */
  let relayed_leader = 0;

  const relayed = (): number =>
    relayed_leader !== 0 && deps.mesh.relayTo(relayed_leader) !== null ? relayed_leader : 0;

  /** Resolves at the next change of the Raft role or leader, or after `delay_ms`. */
  function nextChance(delay_ms: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = () => {
        off();
        cancel();
        signal?.removeEventListener('abort', aborted);
        resolve();
      };
      const aborted = () => {
        done();
        reject(new RpcError('canceled', 'canceled by the caller'));
      };
      const off = deps.replica.on('role', done);
      const cancel = deps.after(delay_ms, done);
      signal?.addEventListener('abort', aborted);
    });
  }

  /**
   * Makes one call to `leader`. If another member becomes the leader meanwhile, the old leader may be frozen
   * and never answer. A repeatable call is then aborted at once, so that it can go to the new leader. Any
   * other call gets a grace period first.
   */
  async function ask<M extends PeerMethod>(
    leader: number,
    method: M,
    params: PeerParams<M>,
    options: LeaderCallOptions<M>,
    left_ms: number,
  ): Promise<PeerResult<M>> {
    const deposed = new AbortController();
    let cancel: () => void = () => undefined;
    const off = deps.replica.on('role', (status) => {
      if (status.leader === 0 || status.leader === leader) return;
      cancel();
      cancel = deps.after(options.repeat ? 0 : deposed_grace_ms, () => deposed.abort('deposed'));
    });
    try {
      return await deps.mesh.call(leader, method, params, {
        timeout_ms: left_ms,
        ...(options.onNote ? { onNote: options.onNote } : {}),
        signal: options.signal ? AbortSignal.any([options.signal, deposed.signal]) : deposed.signal,
      });
    } catch (error) {
      if (deposed.signal.aborted && !options.signal?.aborted)
        throw new RpcError('lost', `member ${leader} lost leadership before it answered`);
      throw error;
    } finally {
      off();
      cancel();
    }
  }

  return {
    relayed,
    noteRelay(leader, via, grant) {
      relayed_leader = leader;
      deps.mesh.setRelay(leader, via, relayMs(grant));
      if (deps.mesh.relayTo(leader) !== null) deps.replica.seekThrough(via, relayMs(grant));
    },
    async call(method, params, options) {
      const deadline_ms = deps.now_ms() + options.timeout_ms;
      let last = 'no leader is known';
      let asked = 0;
      for (let attempt = 0; ; attempt += 1) {
        if (options.signal?.aborted) throw new RpcError('canceled', 'canceled by the caller');
        const left_ms = deadline_ms - deps.now_ms();
        if (left_ms <= 0)
          throw new RpcError(
            'no-quorum',
            `no leader answered within ${Math.round(options.timeout_ms / 1000)} s (${last})`,
          );
        const leader = deps.replica.status().leader || relayed();
        if (leader !== 0) {
          // Reset the back-off for a new leader. It may refuse calls briefly while it takes over, and should
          // be asked again soon.
          if (leader !== asked) attempt = 0;
          asked = leader;
          try {
            return await ask(leader, method, params, options, left_ms);
          } catch (error) {
            const { code = '' } = error as { code?: string };
            if (perhaps_done.has(code) && !options.repeat) {
              throw new RpcError(
                'unknown-outcome',
                `lost contact with the leader before it answered: ${(error as Error).message}`,
              );
            }
            if (!not_done.has(code) && !perhaps_done.has(code)) throw error;
            last = (error as Error).message;
          }
        }
        const back_off_ms = backoffDelay(10, 500, attempt) * (0.5 + deps.random());
        await nextChance(Math.min(back_off_ms, Math.max(1, left_ms)), options.signal);
      }
    },
  };
}
