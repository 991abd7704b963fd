/**
 * Collects the commands on the cluster as a whole, and defines which cluster settings prevent lowering the
 * feature level.
 */

import { ha_parameter_list } from '../ha/ha-parameters.ts';
import { levelHas } from '../levels.ts';
import type { Obstacle } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { cluster_commands, hasLoadSettings } from './apply-cluster.ts';
import { recover_commands } from './apply-recover.ts';
import { tags_commands } from './apply-tags.ts';
import { cluster_parameter_list } from './cluster-parameters.ts';

export const commands = mergeUnique([cluster_commands, recover_commands, tags_commands]);

export function* blocksDowngrade(draft: Draft, level: number): Iterable<Obstacle> {
  for (const [name, { level: needed = 1 }] of cluster_parameter_list)
    if (needed > 1 && level < needed && name in draft.cluster())
      yield [11, `the cluster parameter ${name}; reset it first`];
  for (const [name, row] of ha_parameter_list)
    if (row.level !== undefined && level < row.level && name in draft.cluster().ha)
      yield [11, `the HA parameter ${name}; run skein cluster modify --ha ${name}=${row.default}`];
  if (!levelHas(level, 'balancing by load') && hasLoadSettings(draft.cluster().balancing))
    yield [11, 'balancing by load; run skein cluster modify --balancing measured-load=no'];
  if (level < 2 && 'rapi_pem' in draft.cluster())
    yield [21, 'custom API certificates (renew-crypto --rapi-certificate); remove them first'];
}
