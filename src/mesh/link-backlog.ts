/**
 * The calls and Raft frames that wait for the connection to another node to open. Nothing in it has been
 * sent, and both parts are bounded.
 */
import type { MeshEnv } from './carrier.ts';
import { mesh_limits } from './limits.ts';
import type { LinkSession } from './link-session.ts';
import { type CallOptions, RpcError } from './mesh-types.ts';

/** Sends a call or opens a stream. `left_ms` is the rest of its timeout. */
export type SessionUse<T> = (session: LinkSession, left_ms: number) => Promise<T>;

export class LinkBacklog {
  readonly #env: MeshEnv;
  readonly #member: number;
  readonly #waiting = new Set<(outcome: LinkSession | RpcError) => void>();
  #frames: Uint8Array[] = [];

  constructor(env: MeshEnv, member: number) {
    this.#env = env;
    this.#member = member;
  }

  get empty(): boolean {
    return this.#waiting.size === 0 && this.#frames.length === 0;
  }

  /** Drops the oldest frame if there are too many. */
  addFrame(frame: Uint8Array): void {
    if (this.#frames.push(frame) > mesh_limits.backlog_frames) this.#frames.shift();
  }

  add<T>({ timeout_ms, signal }: CallOptions, use: SessionUse<T>): Promise<T> {
    const canceled = (): RpcError => new RpcError('canceled', 'the call was canceled before it was sent');
    if (signal?.aborted) return Promise.reject(canceled());
    if (this.#waiting.size >= mesh_limits.max_calls)
      return Promise.reject(new RpcError('busy', `too many calls wait for member ${this.#member}`));
    const end_ms = this.#env.now_ms() + timeout_ms;
    return new Promise((resolve, reject) => {
      const settle = (outcome: LinkSession | RpcError): void => {
        this.#waiting.delete(settle);
        cancelTimer();
        signal?.removeEventListener('abort', onAbort);
        if (outcome instanceof RpcError) reject(outcome);
        else resolve(use(outcome, Math.max(1, end_ms - this.#env.now_ms())));
      };
      const onAbort = (): void => settle(canceled());
      const cancelTimer = this.#env.after(timeout_ms, () => settle(notConnected(this.#member)));
      signal?.addEventListener('abort', onAbort, { once: true });
      this.#waiting.add(settle);
    });
  }

  sendOn(session: LinkSession): void {
    for (const frame of this.#frames.splice(0)) session.sendRaft(frame);
    for (const settle of [...this.#waiting]) settle(session);
  }

  fail(): void {
    this.#frames = [];
    for (const settle of [...this.#waiting]) settle(notConnected(this.#member));
  }
}

export function notConnected(member: number): RpcError {
  return new RpcError('unreachable', `member ${member} is not connected`);
}
