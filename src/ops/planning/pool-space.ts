/** The space that a node has reported for the disks of a template. */
import { templateOf, usesNodeSpace } from '../../config/disk-templates.ts';
import type { Cluster } from '../../config/model.ts';
import type { LiveNode } from '../types.ts';

export type DiskSpace = Pick<LiveNode, 'total_disk_mib' | 'free_disk_mib'>;

/** undefined: the node has not measured the template's pool yet. */
export function spaceFor(report: LiveNode, template: string): DiskSpace | undefined {
  return templateOf(template).pool === 'volume-group' ? report.volume_group : report;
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
