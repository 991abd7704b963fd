/** Ends an event stream or a console as soon as its caller loses the right to it. */
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';

/** The keep-alive interval. It is much shorter than the idle timeouts of proxies and of the server itself. */
const beat_ms = 15_000;

export interface WatchDeps {
  readonly env: Pick<Env, 'after'>;
  onApplied?(handler: () => void): () => void;
}

export interface Watch {
  readonly client: { recheck(): void };
  /**
   * Authorizes the request again. It notices an expiry, a changed users file, and that this node is cut off.
   */
  admit(): Promise<unknown>;
  /** Keeps the connection alive. */
  beat(): void;
  onLost(error: unknown): void;
}

/**
 * Checks the caller's rights against the local copy of the state after every change, and calls `admit` at
 * every keep-alive. Returns a function that stops the checks.
 */
export function watchAccess(deps: WatchDeps, { client, admit, beat, onLost }: Watch): () => void {
  const task = startTask(deps.env, null, {
    every_ms: beat_ms,
    run() {
      admit().catch(onLost);
      beat();
    },
  });
  const unwatch = deps.onApplied?.(() => {
    try {
      client.recheck();
    } catch (error) {
      onLost(error);
    }
  });
  beat();
  return () => {
    task.stop();
    unwatch?.();
  };
}
