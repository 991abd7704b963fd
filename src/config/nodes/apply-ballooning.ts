/**
 * The replicated part of automatic memory ballooning: the checks of its parameters, and the command with
 * which nodes report how they have resized guests.
 */

import * as is from '../field-schemas.ts';
import { requireLevel } from '../levels.ts';
import type { Params } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { refuse } from '../store/refused.ts';
import { balloon_level, setsBallooning } from './balloon-parameters.ts';
import * as schemas from './node-schemas.ts';

export function checkBalloonLevel(ndparams: Params, level: number): void {
  if (setsBallooning(ndparams)) requireLevel('automatic ballooning', balloon_level, level);
}

/** Instances fail over within their group, so all of its nodes must count memory in the same way. */
export function checkNodeBallooning(ndparams: Params, level: number): void {
  checkBalloonLevel(ndparams, level);
  if (Object.hasOwn(ndparams, 'auto_balloon'))
    refuse('invalid', 'auto_balloon cannot be set for a single node; set it for its group or the cluster');
}

export const ballooning_commands = {
  /**
   * Records the memory changes that a node has made by ballooning. The node's serial number is not raised,
   * because its configuration has not changed.
   */
  'node-ballooned': command({
    level: 3,
    fields: { uuid: is.id, changes: schemas.balloonChanges },
    apply(draft, { uuid, changes, time }): void {
      const node = draft.node(uuid);
      draft.put('nodes', uuid, {
        ...node,
        ballooned: { serial: (node.ballooned?.serial ?? 0) + 1, time, changes },
      });
    },
  }),
};
