/** The commands on sites and replicated instances. */

import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { point_commands } from './apply-points.ts';
import { role_commands } from './apply-roles.ts';
import { site_commands } from './apply-site.ts';
import { transfer_commands } from './apply-transfer.ts';

export const commands = mergeUnique([site_commands, role_commands, transfer_commands, point_commands]);

export function forgetAbove(draft: Draft, level: number): void {
  for (const { announced, ...site } of [...draft.values('sites')])
    if (level < 5 && announced) draft.put('sites', site.name, site);
}
