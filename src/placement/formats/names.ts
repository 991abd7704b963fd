/**
 * Ganeti's names for the disk templates, instance states and allocation policies in a
 * {@link PlacementCluster}. The parsers check their input against these lists.
 */
import { policy_template_names } from '../../config/disk-templates.ts';
import type { AllocPolicy, DiskTemplate, RunStatus } from '../model/cluster.ts';

export const disk_templates = policy_template_names as readonly DiskTemplate[];

export const run_statuses: readonly RunStatus[] = [
  'running',
  'ADMIN_down',
  'ADMIN_offline',
  'ERROR_up',
  'ERROR_down',
  'ERROR_nodedown',
  'ERROR_nodeoffline',
  'ERROR_wrongnode',
  'USER_down',
];

export const alloc_policies: readonly AllocPolicy[] = ['preferred', 'last_resort', 'unallocable'];

/** Returns `text` as one of `known_values`, or undefined if it is not among them. */
export function known<T extends string>(known_values: readonly T[], text: string): T | undefined {
  return known_values.find((value) => value === text);
}
