/** The clock, randomness and logging that an agent uses. The real ones are in real-env.ts; a simulation has its own. */
import type { KnownLevels } from '../config/levels.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

export interface Env {
  /** Feature levels that this agent can be part of. Absent: those of this version. */
  readonly levels?: KnownLevels | undefined;
  /** Boot-time clock in milliseconds; never goes back. */
  now_ms(): number;
  /** Wall clock in seconds, for timestamps shown to people. */
  wall_s(): number;
  after(delay_ms: number, fn: () => void): () => void;
  random(): number;
  uuid(): string;
  /** So many bytes that nobody can guess. */
  secret(length: number): Uint8Array;
  log(level: LogLevel, message: string, fields?: Record<string, unknown>): void;
  /**
   * Writes the reason and ends the process. Status 70: the keeper will not start it into the same failure again and
   * again. Status 71, when `cause` is a full disk: the keeper tries until there is space.
   */
  fatal(reason: string, cause?: unknown): void;
}
