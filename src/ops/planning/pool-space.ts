import { templateOf, usesNodeSpace } from '../../config/disk-templates.ts';
import type { Cluster, Disk } from '../../config/model.ts';
import type { DiskSpace, LiveNode } from '../types.ts';

export type { SizedDisk } from '../placement-types.ts';

/**
 * Returns the space in the template's storage pool, or undefined if the node has not measured that pool yet.
 */
export function spaceFor(report: LiveNode, template: string): DiskSpace | undefined {
  const { pool, params = {} } = templateOf(template);
  if (pool !== 'volume-group') return report;
  return ('thin-pool' in params && report.volume_group?.thin_pool) || report.volume_group;
}

/**
 * Returns how many physical volumes a disk uses with exclusive storage, or null if the disk does not specify
 * that.
 */
export function spindlesOf({ params }: Pick<Disk, 'params'>): number | null {
  return params?.['spindles'] === undefined ? null : Number(params['spindles']);
}

/**
 * Returns the disk template whose pool is used for requests that are not about a particular instance. Returns
 * '' if no enabled template uses space on the nodes.
 */
export function mainLocalTemplate(cluster: Pick<Cluster, 'enabled_disk_templates'> | undefined): string {
  return cluster?.enabled_disk_templates.find(usesNodeSpace) ?? '';
}
