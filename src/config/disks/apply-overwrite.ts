/** A rollback or a restore in place overwrites the disks of a stopped instance. Until it is complete, the guest must not start. */

import type { Command } from '../commands.ts';
import { checkEpoch } from '../instances/epoch.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { keepSoundCopy, leaveOwnerAlone } from './apply-mirror.ts';

/** Value: null. */
export function applyInstanceOverwrite(
  draft: Draft,
  { uuid, if_epoch, by, time }: Extract<Command, { type: 'instance-overwrite' }>,
): null {
  const instance = draft.instance(uuid);
  checkEpoch(instance, if_epoch);
  const { overwritten_by: _earlier, ...rest } = instance;
  if (by === null) {
    draft.put('instances', uuid, touched(rest, time));
    return null;
  }
  if (instance.admin_state === 'up')
    refuse('invalid', `instance ${instance.name} must be stopped before its disks are overwritten`);
  keepSoundCopy(draft, instance);
  leaveOwnerAlone(draft, instance, time);
  draft.put('instances', uuid, touched({ ...rest, overwritten_by: by }, time));
  return null;
}
