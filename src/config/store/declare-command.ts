/** How a subject declares its commands, and what a downgrade means for its objects. */

import type * as z from 'zod';
import type { Immutable } from '../table-schema.ts';
import type { Draft } from './draft.ts';

/**
 * A command with these fields. zod's type for an object without fields would allow no other fields either.
 */
export type CommandWith<Fields extends z.ZodRawShape, Type = string> = Immutable<
  { type: Type; time: number } & (keyof Fields extends never ? unknown : z.output<z.ZodObject<Fields>>)
>;

/** Functions that depend on all subjects, so that no subject can import them. */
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
  /** It is accepted before there is a cluster, so its level is not checked. */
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

/** `text` follows "feature level N does not support". The obstacle with the lowest `order` is reported. */
export type Obstacle = readonly [order: number, text: string];

/**
 * The exports of a subject's commands.ts. For a whole table, its declaration decides what a downgrade does.
 */
export interface Subject {
  readonly commands: object;
  /** What must be changed or removed before the cluster can go down to this level. */
  readonly blocksDowngrade?: (draft: Draft, level: number) => Iterable<Obstacle>;
  /** Drops the fields that this level does not know, and that nobody could be asked to remove. */
  readonly forgetAbove?: (draft: Draft, level: number) => void;
}
