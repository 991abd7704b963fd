/** The commands on sites and replicated instances. */

import { mergeUnique } from '../store/merge-unique.ts';
import { point_commands } from './apply-points.ts';
import { role_commands } from './apply-roles.ts';
import { site_commands } from './apply-site.ts';
import { transfer_commands } from './apply-transfer.ts';

export const commands = mergeUnique([site_commands, role_commands, transfer_commands, point_commands]);
