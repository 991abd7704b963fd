/**
 * The examples of a command: declared beside its definition, and read by its help and by the command
 * reference.
 */
import type { Command } from 'commander';

export interface Example {
  /** A whole command line as a shell takes it, on one line: `skein instance start web1`. Help wraps it. */
  readonly line: string;
  /** What it does, where the line does not say it: `Start all instances of a node`. */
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

/** The words of an example's line. Quotes are kept, and a quoted blank does not end a word. */
export function shellWords(line: string): readonly string[] {
  return line.match(/(?:'[^']*'|"[^"]*"|\S)+/g) ?? [];
}
