/**
 * Makes the type checker demand a permit for each command with which a job gives up a copy of a guest's
 * data. Nothing here has an effect at run time.
 */

import type { Command } from '../commands.ts';
import { type Permit, permitWithoutProof } from './rule.ts';

type GivingUp = Extract<
  Command,
  {
    readonly type:
      | 'backup-target-remove'
      | 'disk-move'
      | 'disk-remove'
      | 'disks-set'
      | 'instance-disks'
      | 'instance-disks-move'
      | 'instance-overwrite'
      | 'instance-remove'
      | 'mirror-secondary'
      | 'node-remove'
      | 'pool-remove'
      | 'snapshot-remove';
  }
>;

declare const has_permit: unique symbol;

type Permitted = GivingUp & { readonly [has_permit]: true };

/** A command that a job may commit. */
export type JobCommand = Exclude<Command, GivingUp> | Permitted;

export const permitted = (_permit: Permit, command: GivingUp): Permitted => command as Permitted;

/** For a command with which the user has asked for exactly this loss, such as the removal of an instance. */
export const asAsked = (command: GivingUp): Permitted =>
  permitted(permitWithoutProof('asked', command.type), command);

/** For a command that gives up no data of a guest, such as the rollback of a creation. */
export const withoutData = (command: GivingUp): Permitted =>
  permitted(permitWithoutProof('empty', command.type), command);

/** For commands that are only tried on a copy of the state. */
export const for_preview = permitWithoutProof('empty', 'a preview');
