/**
 * Commands on node groups.
 */

import { checkIPolicy, fillIPolicy } from '../cluster/ipolicy.ts';
import type { Command } from '../commands.ts';
import type { NodeGroup } from '../model.ts';
import { born, type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { checkBalloonLevel } from './apply-ballooning.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** Value: null. */
export function applyGroupAdd(draft: Draft, command: Of<'group-add'>): null {
  const { group } = command;
  if (draft.get('groups', group.uuid) !== undefined)
    refuse('exists', `node group ${group.uuid} already exists`);
  putGroup(draft, { ...group, ...born(command, group.uuid) });
  return null;
}

/** Replaces the fields named. Value: null. */
export function applyGroupSet(draft: Draft, command: Of<'group-set'>): null {
  putGroup(draft, touched({ ...draft.group(command.uuid), ...command.changes }, command.time));
  return null;
}

/** Value: null. */
export function applyGroupRemove(draft: Draft, command: Of<'group-remove'>): null {
  const group = draft.group(command.uuid);
  for (const node of draft.values('nodes')) {
    if (node.group === group.uuid)
      refuse('in-use', `node group ${group.name} cannot be removed: node ${node.name} is in it`);
  }
  if (draft.count('groups') === 1)
    refuse('in-use', `node group ${group.name} cannot be removed: it is the last one`);
  draft.delete('groups', group.uuid);
  return null;
}

/** A name that is another's uuid would make two groups answer to one word. */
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
