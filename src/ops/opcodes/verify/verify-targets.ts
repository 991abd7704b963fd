/** What `cluster verify` reports about backup targets that have left the cluster with their node. Pure. */

import type { StateView } from '../../../config/api.ts';
import { isLostTarget } from '../../../config/backups/lost-targets.ts';
import { clusterOf } from '../common/lookup.ts';
import type { Finding } from './finding.ts';

export function verifyTargets(state: StateView): readonly Finding[] {
  return state
    .list('backup_targets')
    .filter(({ name }) => isLostTarget(state, name))
    .map(({ name }): Finding => {
      const text = `has the backup target ${name} on a node that was removed, so its backups cannot be restored; give its schedules or its site another target, and run skein backup target remove ${name}`;
      return ['ERROR', 'ECLUSTERCFG', 'cluster', clusterOf(state).cluster_name, text];
    });
}
