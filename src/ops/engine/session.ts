/**
 * A session is the job engine's permission to act during one leader term. Every proposal and every wait of
 * the engine goes through it. Once the term is over, they all throw {@link EngineStopped}, so that work in
 * progress sends nothing more.
 *
 * A proposal with an unknown outcome also ends the session, because it is neither safe to repeat it nor to
 * continue without it. The next session reads the outcome from the state.
 */

import type { Command } from '../../config/commands.ts';
import { infoOf } from '../../errors/error-info.ts';
import { backoffDelay } from '../../runtime/backoff.ts';
import type { JobProgress, OpsPorts } from '../types.ts';
import { CommandRefused, EngineStopped } from './op-result.ts';

/**
 * How often a proposal is retried while the Raft log answers `busy`. The delay doubles from 20 ms up to 2 s,
 * which makes about 15 s in total.
 */
const busy_retries = 12;
const refusal_codes: ReadonlySet<string> = new Set([
  'not-found',
  'exists',
  'stale',
  'in-use',
  'invalid',
  'denied',
  'full',
  'over-quota',
  'no-cluster',
]);

/** A timer needs a finite delay, so longer waits are split into pauses of this length. */
const max_pause_ms = 3_600_000;

export interface Applied {
  readonly index: number;
  readonly value: unknown;
}

export interface Session {
  readonly ports: OpsPorts;
  /**
   * The IP addresses that were reserved early for hooks, each with the ID of the job that reserved it
   * (hooks/early-addresses.ts).
   */
  readonly promised: Map<string, number>;
  readonly live: boolean;
  /** Aborted when the session ends. */
  readonly signal: AbortSignal;
  /**
   * Resolves with the entry's index and apply value. Rejects with {@link CommandRefused} or
   * {@link EngineStopped}.
   */
  propose(command: Command): Promise<Applied>;
  /**
   * Awaits a promise that does not belong to the session. Throws {@link EngineStopped} if the session has
   * ended when the promise settles.
   */
  wait<T>(promise: Promise<T>): Promise<T>;
  /**
   * Sleeps and resolves with true. Resolves with false if `signal` aborts first. Throws {@link EngineStopped}
   * if the session ends.
   */
  pause(delay_ms: number, signal?: AbortSignal): Promise<boolean>;
  /**
   * Waits until `holds` returns true. It is evaluated again at each {@link Session.changed}. Resolves with
   * false on timeout.
   * @param holds May throw, which ends the wait.
   */
  until(holds: () => boolean, timeout_ms: number): Promise<boolean>;
  /** Wakes all `until` waits. Call it when the state or the leader's knowledge of the nodes has changed. */
  changed(): void;
  /**
   * Bars (blocks) the node from getting a lease, which is its permission to run highly available guests. The
   * bar is lifted once the returned function has been called and no proposal of unknown outcome can still
   * commit.
   */
  barLease(node_uuid: string): () => void;
  progress(progress: JobProgress): void;
  /** Ends the session. If `outcome_unknown` is true, leases stay barred until `releaseBars` is called. */
  halt(outcome_unknown: boolean, reason: string): void;
  releaseBars(): void;
}

export interface SessionEvents {
  readonly onHalt: (outcome_unknown: boolean, reason: string) => void;
  readonly onProgress: (progress: JobProgress) => void;
}

export function createSession(ports: OpsPorts, events: SessionEvents): Session {
  let live = true;
  let keep_bars = false;
  const abort = new AbortController();
  const bars = new Set<() => void>();
  /** Aborted at the next change. Null while no `until` is waiting. */
  let change: AbortController | null = null;

  const check = (): void => {
    if (!live) throw new EngineStopped();
  };

  /** Resolves with null if the Raft log was busy. */
  async function proposeOnce(command: Command): Promise<Applied | null> {
    try {
      const { index, value } = await ports.propose(command);
      check();
      const refusal = refusalIn(value);
      if (refusal) throw refusal;
      return { index, value: unwrap(value) };
    } catch (error) {
      check();
      if (error instanceof CommandRefused) throw error;
      const { code, outcome } = describe(error);
      if (isRefusal(error)) throw new CommandRefused(code, messageOf(error), infoOf(error));
      if (code === 'busy' && outcome !== 'unknown') return null;
      // After any other error the command may still commit, unless the error says that it was never proposed.
      session.halt(outcome !== 'not-proposed', `${command.type}: ${messageOf(error)}`);
      throw new EngineStopped();
    }
  }

  const session: Session = {
    ports,
    promised: new Map(),
    get live() {
      return live;
    },
    signal: abort.signal,
    async propose(command) {
      for (let attempt = 0; ; attempt++) {
        check();
        const applied = await proposeOnce(command);
        if (applied) return applied;
        if (attempt >= busy_retries) {
          session.halt(false, `${command.type}: the Raft log was busy for too long`);
          throw new EngineStopped();
        }
        await session.pause(backoffDelay(20, 2_000, attempt));
      }
    },
    async wait(promise) {
      try {
        return await promise;
      } finally {
        check();
      }
    },
    async pause(delay_ms, signal) {
      check();
      const whole = await new Promise<boolean>((resolve) => {
        const finish = (value: boolean) => () => {
          cancel();
          abort.signal.removeEventListener('abort', interrupted);
          signal?.removeEventListener('abort', interrupted);
          resolve(value);
        };
        const interrupted = finish(false);
        const cancel = ports.after(delay_ms, finish(true));
        abort.signal.addEventListener('abort', interrupted);
        signal?.addEventListener('abort', interrupted);
        if (signal?.aborted) interrupted();
      });
      check();
      return whole;
    },
    async until(holds, timeout_ms) {
      const end_ms = ports.now_ms() + timeout_ms;
      while (!holds()) {
        const left_ms = Math.ceil(end_ms - ports.now_ms());
        if (left_ms <= 0) return false;
        change ??= new AbortController();
        await session.pause(Math.min(left_ms, max_pause_ms), change.signal);
      }
      return true;
    },
    changed() {
      change?.abort('changed');
      change = null;
    },
    barLease(node_uuid) {
      check();
      const release = ports.barLease(node_uuid);
      bars.add(release);
      return () => {
        if (keep_bars || !bars.delete(release)) return;
        release();
      };
    },
    progress(progress) {
      if (live) events.onProgress(progress);
    },
    halt(outcome_unknown, reason) {
      if (!live) return;
      live = false;
      keep_bars = outcome_unknown;
      abort.abort();
      events.onHalt(outcome_unknown, reason);
    },
    releaseBars() {
      keep_bars = false;
      for (const release of bars) release();
      bars.clear();
    },
  };
  return session;
}

/**
 * Returns the refusal in a proposal's answer, if there is one. The answer may be a whole apply result
 * (`{ ok, … }`) or only its value.
 */
function refusalIn(value: unknown): CommandRefused | null {
  if (typeof value !== 'object' || value === null || !('ok' in value) || value.ok !== false) return null;
  const error = 'error' in value ? value.error : null;
  const { code, message } = describe(error);
  return new CommandRefused(code, message, infoOf(error));
}

function unwrap(value: unknown): unknown {
  if (typeof value === 'object' && value !== null && 'ok' in value && value.ok === true && 'value' in value) {
    return value.value;
  }
  return value;
}

function describe(error: unknown): { code: string; outcome: string; message: string } {
  const text = (key: string): string => {
    if (typeof error !== 'object' || error === null || !(key in error)) return '';
    return String((error as Record<string, unknown>)[key]);
  };
  return { code: text('code'), outcome: text('outcome'), message: text('message') };
}

/** Whether a rejected proposal was applied and refused, so that its outcome is known. */
export function isRefusal(error: unknown): boolean {
  const { code, outcome } = describe(error);
  return outcome === '' && refusal_codes.has(code);
}

/**
 * Returns what an error of the consensus layer says about the proposal's outcome. Returns null for any other
 * error.
 */
export function consensusOutcome(error: unknown): 'not-proposed' | 'unknown' | null {
  const { outcome } = describe(error);
  return outcome === 'not-proposed' || outcome === 'unknown' ? outcome : null;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
