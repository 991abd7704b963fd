/**
 * The examples of a command: declared beside its definition, and read by its help and by the command
 * reference.
 */
import type { Command } from 'commander';

export interface Example {
  /** A complete shell command on one line, such as `skein instance start web1`. The help wraps it. */
  readonly line: string;
  /** What the example does, if that is not obvious from the line, such as `Start all instances of a node`. */
  readonly note?: string;
}

const declared = new WeakMap<Command, readonly Example[]>();

/**
 * Adds examples to a command, and returns the command.
 *
 *     addExamples(instance.command('start'), 'skein instance start web1', {
 *       note: 'Start all instances of a node',
 *       line: 'skein instance start --node n2',
 *     }).description('start instances');
 */
export function addExamples(command: Command, ...examples: readonly (string | Example)[]): Command {
  const added = examples.map((example) => (typeof example === 'string' ? { line: example } : example));
  declared.set(command, [...examplesOf(command), ...added]);
  return command;
}

export function examplesOf(command: Command): readonly Example[] {
  return declared.get(command) ?? [];
}

/** Splits an example's line into words. Quotes are kept, and a quoted space does not end a word. */
export function shellWords(line: string): readonly string[] {
  return line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? [];
}
