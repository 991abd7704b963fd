/**
 * The types with which each subject of the replicated state (disks, nodes, jobs and so on) declares its
 * commands, and what lowering the feature level means for its objects.
 */

import type * as z from 'zod';
import type { Immutable } from '../table-schema.ts';
import type { Draft } from './draft.ts';

/**
 * The type of a command with these fields. Empty `Fields` are a special case, because zod's type for an empty
 * object would also forbid `type` and `time`.
 */
export type CommandWith<Fields extends z.ZodRawShape, Type = string> = Immutable<
  { type: Type; time: number } & (keyof Fields extends never ? unknown : z.output<z.ZodObject<Fields>>)
>;

/**
 * Functions that are passed to every command. They depend on all subjects, so importing them from a subject
 * would create a cycle.
 */
export interface ApplyContext {
  /**
   * Checks and applies nested commands, and returns their results. By default it applies them to the
   * command's own draft.
   */
  readonly applyAll: (commands: readonly object[], to?: Draft) => readonly unknown[];
  readonly downgrade: (draft: Draft, level: number) => void;
}

export interface CommandDeclaration<Fields extends z.ZodRawShape> {
  /** The feature level that introduced it. */
  readonly level: number;
  /** Set if the command is accepted before a cluster exists. Its feature level is then not checked. */
  readonly without_cluster?: true;
  /** Its fields besides `type` and `time`. */
  readonly fields: Fields;
  /** Throws `Refused`, or returns the command's result. If it returns nothing, the result is null. */
  readonly apply: (draft: Draft, command: NoInfer<CommandWith<Fields>>, context: ApplyContext) => unknown;
}

export function command<Fields extends z.ZodRawShape>(
  declaration: CommandDeclaration<Fields>,
): CommandDeclaration<Fields> {
  return declaration;
}

/**
 * Something that prevents lowering the feature level. `text` completes the message "feature level N does not
 * support". Only the obstacle with the lowest `order` is reported.
 */
export type Obstacle = readonly [order: number, text: string];

/**
 * The exports of a subject's commands.ts. The downgrade functions only cover fields; for a whole table, the
 * table's declaration decides what a downgrade does.
 */
export interface Subject {
  readonly commands: object;
  /** Lists what must be changed or removed before the cluster can be lowered to this feature level. */
  readonly blocksDowngrade?: (draft: Draft, level: number) => Iterable<Obstacle>;
  /**
   * Drops the fields that this feature level does not have, and that an administrator cannot be asked to
   * remove.
   */
  readonly forgetAbove?: (draft: Draft, level: number) => void;
}
