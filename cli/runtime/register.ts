/** The types with which each command group registers its commands with the program. */
import type { Command } from 'commander';
import type { Session } from './session.ts';

/**
 * The action of a command. It gets a session, whose connection is closed when the action ends. If it resolves
 * with a number, that is the exit status, and otherwise the status is 0.
 */
export type Action<A extends readonly unknown[]> = (session: Session, ...args: A) => Promise<unknown>;
export type Wrap = <A extends readonly unknown[]>(action: Action<A>) => (...args: unknown[]) => Promise<void>;
/**
 * Adds the commands of a group to the program.
 * @param asked the second word of the command line, or null to register all commands. A group may register
 * only that command, because every registered command adds to the start-up time.
 */
export type Register = (program: Command, wrap: Wrap, asked: string | null) => void;

/**
 * A command group, which is the first word of a command line. Its commands are loaded only when that word is
 * typed.
 */
export interface Group {
  readonly name: string;
  readonly summary: string;
  /**
   * Imports the group's code, and returns the function that registers its commands.
   * @param asked as for {@link Register}
   */
  readonly load: (asked: string | null) => Promise<Register>;
}
