/**
 * Marks an instance that was moving between clusters, and that may now be in both or complete in neither.
 * It stays offline until its job or an administrator decides. `instance-set` removes the mark when it sets
 * the instance online.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { command } from '../store/declare-command.ts';
import { refuse } from '../store/refused.ts';
import type { UnsettledMove } from './tables.ts';

const stage = z.enum(['sent', 'received', 'receiving']);

export const unsettled_move_commands = {
  'instance-move-unsettled': command({
    level: 7,
    fields: { uuid: is.id, stage, job: is.jobId },
    apply(draft, { uuid, stage, job, time }): void {
      const instance = draft.instance(uuid);
      if (instance.admin_state !== 'offline') refuse('stale', `instance ${instance.name} is not offline`);
      draft.put('instances', uuid, { ...instance, unsettled_move: { stage, job, time } });
    },
  }),
};

/** Says what is unknown, and how an administrator decides. Both are whole sentences. */
export function unsettledAdvice(name: string, stage: UnsettledMove['stage']): { text: string; next: string } {
  const keep = `skein instance modify --online ${name}`;
  const remove = `skein instance remove ${name}`;
  switch (stage) {
    case 'sent':
      return {
        text: `Instance ${name} stays offline with its disks, because the destination cluster has not promised to keep its copy.`,
        next: `Look at the destination cluster when its job has ended. If it has the instance, run "${remove}" here. If not, run "${keep}" and start the instance.`,
      };
    case 'received':
      return {
        text: `Instance ${name} has arrived and stays offline, because the source cluster may not have received the confirmation.`,
        next: `Look at the source cluster. If the guest has run there since, run "${remove}" here. If not, run "${keep}", start the instance, and remove it there.`,
      };
    case 'receiving':
      return {
        text: `Instance ${name} stays offline with disks that may be incomplete, because Ganeti may have removed its own copy.`,
        next: `Look at the Ganeti cluster. If it still has the instance, run "${remove}" here. If not, run "${keep}" and check the disks.`,
      };
  }
}
