/**
 * Commands on node groups.
 */

import * as z from 'zod';
import { checkIPolicy, fillIPolicy } from '../cluster/ipolicy.ts';
import * as is from '../field-schemas.ts';
import type { NodeGroup } from '../model.ts';
import { withOverlays } from '../networks/services.ts';
import { command } from '../store/declare-command.ts';
import { born, type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { checkBalloonLevel } from './apply-ballooning.ts';
import * as schemas from './node-schemas.ts';

export const group_commands = {
  /** Adds a node group. It is refused if the name is in use. */
  'group-add': command({
    level: 1,
    fields: { group: schemas.newGroup, ...is.kept },
    apply(draft, command): void {
      const { group } = command;
      if (draft.get('groups', group.uuid) !== undefined)
        refuse('exists', `node group ${group.uuid} already exists`);
      putGroup(draft, withOverlays(draft, { ...group, ...born(command, group.uuid) }));
    },
  }),
  /** Replaces the fields of a node group that are listed in `changes`. */
  'group-set': command({
    level: 1,
    fields: {
      uuid: is.id,
      changes: z.strictObject({ ...is.optional(schemas.group_fields), ...is.static_state }),
    },
    apply(draft, command): void {
      putGroup(draft, touched({ ...draft.group(command.uuid), ...command.changes }, command.time));
    },
  }),
  /** Refused if the group has nodes or is the last one. */
  'group-remove': command({
    level: 1,
    fields: { uuid: is.id },
    apply(draft, command): void {
      const group = draft.group(command.uuid);
      for (const node of draft.values('nodes')) {
        if (node.group === group.uuid)
          refuse('in-use', `node group ${group.name} cannot be removed: node ${node.name} is in it`);
      }
      if (draft.count('groups') === 1)
        refuse('in-use', `node group ${group.name} cannot be removed: it is the last one`);
      draft.delete('groups', group.uuid);
    },
  }),
};

/**
 * Validates and stores a node group. Its name must not be the name or the UUID of another group, because a
 * reference to it would then be ambiguous.
 */
function putGroup(draft: Draft, group: NodeGroup): void {
  const cluster = draft.cluster();
  for (const other of draft.values('groups')) {
    if (other.uuid !== group.uuid && (other.name === group.name || other.uuid === group.name))
      refuse('exists', `node group ${group.name} already exists`);
  }
  const wrong = checkIPolicy(fillIPolicy(cluster, group), cluster.enabled_disk_templates, group);
  if (wrong !== null) refuse('invalid', wrong);
  checkBalloonLevel(group.ndparams, cluster.feature_level);
  draft.put('groups', group.uuid, group);
}
