/** The space that a node has reported for the disks of a template. */
import type { StateView } from '../../config/api.ts';
import { templateOf, usesNodeSpace, volumeTemplate } from '../../config/disk-templates.ts';
import type { Cluster, Disk, Params } from '../../config/model.ts';
import { paramsOfDisk } from '../../config/params.ts';
import type { DiskSpace, LiveNode } from '../types.ts';

export type SizedDisk = Pick<Disk, 'size' | 'params' | 'role'>;

/**
 * Returns the space in the template's storage pool, or undefined if the node has not measured that pool yet.
 */
export function spaceFor(report: LiveNode, template: string): DiskSpace | undefined {
  const { pool, params = {} } = templateOf(template);
  if (pool !== 'volume-group') return report;
  return ('thin-pool' in params && report.volume_group?.thin_pool) || report.volume_group;
}

/**
 * Returns the total size of the disks that use the space which nodes report. Disks with their own volume
 * group or thin pool are left out, because the node checks that space on request.
 */
export function reportedSizeOf(
  cluster: Pick<Cluster, 'volume_group_name'>,
  disks: readonly SizedDisk[],
): number {
  const isElsewhere = ({ params = {} }: SizedDisk): boolean =>
    'thin-pool' in params || (!!params['vg'] && params['vg'] !== cluster.volume_group_name);
  return disks.reduce((sum, disk) => (isElsewhere(disk) ? sum : sum + disk.size), 0);
}

/**
 * Returns how many physical volumes a disk uses with exclusive storage, or null if the disk does not specify
 * that.
 */
export function spindlesOf({ params }: Pick<Disk, 'params'>): number | null {
  return params?.['spindles'] === undefined ? null : Number(params['spindles']);
}

export function storageOf({ storage }: Params = {}): { readonly storage?: string } {
  return storage === undefined ? {} : { storage: String(storage) };
}

/**
 * Like {@link reportsFor}, for an instance that exists or is to be created, and whose template may have its
 * disks in either of two pools.
 */
export function reportsForInstance(
  state: Pick<StateView, 'get'>,
  live: (node_uuid: string) => LiveNode | undefined,
  {
    uuid,
    template,
    storage,
  }: { readonly uuid: string; readonly template: string; readonly storage?: string | undefined },
): (node_uuid: string) => LiveNode | undefined {
  if (templateOf(template).on_lvm === undefined) return reportsFor(live, template);
  const first = state.get('disks', state.get('instances', uuid)?.disks[0] ?? '');
  const usesLvm = (node_uuid: string): boolean =>
    first?.dev_type === template
      ? volumeTemplate(template, first.logical_id) !== template
      : (storage ?? paramsOfDisk(state, { dev_type: template }, node_uuid)['storage']) === 'lvm';
  return (node_uuid) => {
    const report = live(node_uuid);
    return report && usesLvm(node_uuid) ? { ...report, ...report.volume_group } : report;
  };
}

/**
 * Returns the disk template whose pool is used for requests that are not about a particular instance. Returns
 * '' if no enabled template uses space on the nodes.
 */
export function mainLocalTemplate(cluster: Pick<Cluster, 'enabled_disk_templates'> | undefined): string {
  return cluster?.enabled_disk_templates.find(usesNodeSpace) ?? '';
}

/**
 * Wraps `live` so that each report's disk space is that of the template's pool, if the node has measured it.
 * The node checks the space again when it allocates a disk.
 */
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
