/** The types of commands and of their results. command-schemas.ts describes each command. */

import type { Command } from './command-schemas.ts';
import type { Refusal } from './store/refused.ts';

export type { Command, Refusal };

export const command_version = 1;

export type TagKind = Extract<Command, { type: 'tags' }>['kind'];

/** The part of a command that keeps the serial numbers and times of imported objects. */
export type Kept = Pick<Extract<Command, { type: 'group-add' }>, 'kept'>;

export interface NodeJoined {
  readonly uuid: string;
  readonly member: number;
}

export type ApplyResult =
  | { readonly ok: true; readonly value: unknown }
  | { readonly ok: false; readonly error: Refusal };
