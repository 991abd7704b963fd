/** The API method that lists storage pools and backup targets. */
import { isPoolEnabled } from '../../../config/disk-templates.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { spaceOfPool } from '../../guests/pools.ts';
import { backgroundValue } from '../../health/background-value.ts';
import { within } from '../../host/within.ts';
import type { Member } from '../../member-types.ts';
import type { ApiHandler } from '../api-server.ts';
import { read_timeout_ms } from '../member-calls.ts';
import { methodTable, no_params } from '../method-table.ts';
import { backupTargetRows, storagePools } from '../storage-pools.ts';

const shared_directory_age_ms = 10_000;
const shared_directory_wait_ms = 2_000;

export function storageMethods(member: Member): ReadonlyMap<string, ApiHandler> {
  const { state, env } = member;
  const { methods, on } = methodTable(() => member.readBarrier(read_timeout_ms, true));
  // Nodes do not report the shared directory. It is measured once at a time, because a share may hang.
  const shared_directory = backgroundValue(env, 'the space in the shared directory', async () => {
    const cluster = clusterOf(state);
    return isPoolEnabled(cluster, 'shared-dir') ? spaceOfPool(member, cluster.shared_file_storage_dir) : null;
  });

  on('storage.pools', no_params, async () => {
    shared_directory.get(shared_directory_age_ms);
    const shared = await within(
      env.after,
      shared_directory.settled(),
      shared_directory_wait_ms,
      'the shared directory',
    ).then(
      () => shared_directory.get(shared_directory_age_ms),
      () => null,
    );
    return {
      pools: storagePools(clusterOf(state), state.list('nodes'), member.liveNodes(), shared),
      backup_targets: backupTargetRows(state),
    };
  });

  return methods;
}
