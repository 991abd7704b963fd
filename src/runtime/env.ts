/**
 * The clock, randomness and logging that an agent uses. The real ones are in real-env.ts; a simulation has
 * its own.
 */
import type { KnownLevels } from '../config/levels.ts';
import type { Tasks } from './task-registry.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

export interface Env {
  /** The cluster feature levels that this agent supports. The default is those of this version. */
  readonly levels?: KnownLevels | undefined;
  /** Observes this agent's background tasks. They also run without it. */
  readonly tasks?: Tasks | undefined;
  /** Boot-time clock in milliseconds; never goes back. */
  now_ms(): number;
  /** Wall clock in seconds, for timestamps shown to people. */
  wall_s(): number;
  after(delay_ms: number, fn: () => void): () => void;
  random(): number;
  uuid(): string;
  /** Returns `length` cryptographically random bytes. */
  secret(length: number): Uint8Array;
  log(level: LogLevel, message: string, fields?: Record<string, unknown>): void;
  /**
   * Logs the reason and exits. The status is normally 70, after which the keeper (the supervisor process)
   * restarts the agent only after its longest delay. A `cause` that is a full disk (71) or an unsupported
   * feature level (72) has a status of its own (restart-policy.ts).
   */
  fatal(reason: string, cause?: unknown): void;
}
