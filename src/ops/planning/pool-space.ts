/** The space that a node has reported for the disks of a template. */
import { templateOf, usesNodeSpace } from '../../config/disk-templates.ts';
import type { Cluster, Disk } from '../../config/model.ts';
import type { DiskSpace, LiveNode } from '../types.ts';

export type SizedDisk = Pick<Disk, 'size' | 'params'>;

/** undefined: the node has not measured the template's pool yet. */
export function spaceFor(report: LiveNode, template: string): DiskSpace | undefined {
  const { pool, params = {} } = templateOf(template);
  if (pool !== 'volume-group') return report;
  return ('thin-pool' in params && report.volume_group?.thin_pool) || report.volume_group;
}

/** What disks take of the space that nodes report. A node checks a disk's own volume group or thin pool when it is asked. */
export function reportedSizeOf(
  cluster: Pick<Cluster, 'volume_group_name'>,
  disks: readonly SizedDisk[],
): number {
  const isElsewhere = ({ params = {} }: SizedDisk): boolean =>
    'thin-pool' in params || (!!params['vg'] && params['vg'] !== cluster.volume_group_name);
  return disks.reduce((sum, disk) => (isElsewhere(disk) ? sum : sum + disk.size), 0);
}

/** How many physical volumes a disk takes where storage is exclusive; null if it does not say. */
export function spindlesOf({ params }: Pick<Disk, 'params'>): number | null {
  return params?.['spindles'] === undefined ? null : Number(params['spindles']);
}

/** The template whose pool counts where no instance is concerned; '' if no enabled one takes space on nodes. */
export function mainLocalTemplate(cluster: Pick<Cluster, 'enabled_disk_templates'> | undefined): string {
  return cluster?.enabled_disk_templates.find(usesNodeSpace) ?? '';
}

/** Reports whose disk space is that of the template's pool, as far as it is known. The node checks again when it allocates. */
export function reportsFor(
  live: (node_uuid: string) => LiveNode | undefined,
  template: string,
): (node_uuid: string) => LiveNode | undefined {
  return (node_uuid) => {
    const report = live(node_uuid);
    const space = report && spaceFor(report, template);
    return report === undefined || space === report ? report : { ...report, ...space };
  };
}
