/** The API method that lists storage pools and backup targets. */

import { isPoolEnabled } from '../../../../config/disk-templates.ts';
import { clusterOf } from '../../../../ops/opcodes/common/lookup.ts';
import { within } from '../../../../runtime/within.ts';
import { needs } from '../../../base/api/bearer.ts';
import { clusterMethod, no_params } from '../../../base/api/method.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import { spaceOfPool } from '../../../local/guests/pools.ts';
import { backgroundValue } from '../../health/background-value.ts';
import type { StorageReport } from '../plan-types.ts';
import { backupTargetRows, storagePools } from '../storage-pools.ts';

const shared_directory_age_ms = 10_000;
const shared_directory_wait_ms = 2_000;

export function storageDeps(member: Member) {
  const { state, env } = member;
  // Nodes do not report the space in the shared directory, so it is measured here. Only one measurement runs
  // at a time, because a network share may hang.
  const shared_directory = backgroundValue(env, 'the space in the shared directory', async () => {
    const cluster = clusterOf(state);
    return isPoolEnabled(cluster, 'shared-dir') ? spaceOfPool(member, cluster.shared_file_storage_dir) : null;
  });
  return { member, shared_directory };
}

export const storage_methods = {
  'storage.pools': clusterMethod({
    params: no_params,
    access: needs(['node', 'cluster'], 'read', 'storage pools'),
    async run({ member, shared_directory }: ReturnType<typeof storageDeps>): Promise<StorageReport> {
      const { state } = member;
      await readState(member, false, true);
      shared_directory.get(shared_directory_age_ms);
      const shared = await within(
        member.env.after,
        shared_directory.settled(),
        shared_directory_wait_ms,
        'the shared directory',
      ).then(
        () => shared_directory.get(shared_directory_age_ms),
        () => null,
      );
      return {
        pools: storagePools(state, member.liveNodes(), shared),
        backup_targets: backupTargetRows(state),
      };
    },
  }),
};
