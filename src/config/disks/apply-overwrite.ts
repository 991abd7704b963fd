/**
 * A rollback or a restore in place overwrites the disks of a stopped instance. Until it is complete, the
 * guest must not start.
 */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import { checkSecondary } from '../copies/secondary.ts';
import * as is from '../field-schemas.ts';
import { checkEpoch } from '../instances/epoch.ts';
import { renewGenerationId } from '../instances/generation-id.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import { command } from '../store/declare-command.ts';
import { touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { leaveOwnerAlone } from './apply-mirror.ts';
import { forgetComparisons } from './comparisons.ts';

export const overwrite_commands = {
  /**
   * Sets `overwritten_by` to `by`, which describes the rollback or restore, and marks the secondary replicas
   * out of sync. If `by` is null, the command only clears the field, and forgets the comparisons of all
   * disks except those in `unwritten`.
   */
  'instance-overwrite': command({
    level: 3,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      by: z.nullable(is.text),
      unwritten: z.exactOptional(z.array(is.id).max(limits.disks_per_instance)),
    },
    apply(draft, { uuid, if_epoch, by, unwritten, time }): void {
      if (unwritten) checkLevel('the protection of replicas that differ', draft.cluster().feature_level);
      const instance = draft.instance(uuid);
      checkEpoch(instance, if_epoch);
      const { overwritten_by: _earlier, ...rest } = instance;
      if (by === null) {
        const disks = instance.disks.filter((disk) => !unwritten?.includes(disk));
        if (instance.overwritten_by !== undefined) forgetComparisons(draft, { ...instance, disks });
        draft.put('instances', uuid, touched(rest, time));
        return;
      }
      if (instance.admin_state === 'up')
        refuse(
          'invalid',
          `instance ${instance.name} must be stopped before its disks are overwritten`,
          because('instance-running', { instance: instance.name }),
        );
      checkSecondary(draft, instance, 'restore');
      leaveOwnerAlone(draft, instance, time);
      draft.put('instances', uuid, touched({ ...rest, overwritten_by: by }, time));
      renewGenerationId(draft, uuid, time);
    },
  }),
};
