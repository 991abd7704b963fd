import type { StateView } from '../../../config/api.ts';
import type { Instance } from '../../../config/model.ts';
import { instanceAwaitSync } from '../../../ops/opcodes/disk/instance-await-sync.ts';

/**
 * Returns whether a job has locked the instance. Such a job may write the instance's mirrored disks without
 * raising their change counter (epoch), so background work on them must pause. A job that is only waiting for
 * the resync is ignored.
 */
export function isUsedByJob(state: StateView, { name, uuid }: Instance): boolean {
  const own = [`instance/${name}`, `instance/${uuid}`];
  return state
    .find('jobs', 'open')
    .filter(({ locks }) => locks.some((lock) => own.includes(lock.name)))
    .some(
      ({ ops }) =>
        !ops.some(({ status, input }) => status === 'running' && input.OP_ID === instanceAwaitSync.id),
    );
}
