/** Reads volume groups with one LVM command, so that all parts of the answer are of the same moment. */

import type { Lvm } from './lvm-command.ts';
import type { LogicalVolume, LvmReport, PhysicalVolume, VolumeGroup } from './types.ts';

const fields = {
  vg: ['vg_name', 'vg_size', 'vg_free', 'vg_extent_size', 'vg_tags'],
  pv: ['pv_name', 'pv_size', 'pv_free', 'pv_attr'],
  lv: [
    'lv_uuid',
    'lv_name',
    'lv_size',
    'lv_attr',
    'lv_tags',
    'pool_lv',
    'data_percent',
    'metadata_percent',
    'lv_when_full',
  ],
  seg: ['lv_uuid', 'seg_start', 'stripes', 'seg_pe_ranges'],
  // This field is not used, but `fullreport` always includes a section for it.
  pvseg: ['pvseg_size'],
} as const;

type Row<Kind extends keyof typeof fields> = Readonly<Record<(typeof fields)[Kind][number], string>>;
/**
 * One section of the report. There is a section for each volume group, and one without `vg` for the physical
 * volumes that are in no group.
 */
type Section = { readonly [Kind in keyof typeof fields]?: readonly Row<Kind>[] };

const mibOf = (bytes: string): number => Number(bytes) / (1 << 20);

function physicalVolume({ pv_name, pv_size, pv_free, pv_attr }: Row<'pv'>): PhysicalVolume {
  return {
    name: pv_name,
    size_mib: mibOf(pv_size),
    free_mib: mibOf(pv_free),
    allocatable: pv_attr[0] === 'a',
    missing: pv_attr[2] === 'm',
  };
}

/** A segment has one range of extents for each stripe: `/dev/sda:0-9 /dev/sdb:4-13`. */
function partsOf(segments: readonly Row<'seg'>[], extent_mib: number): LogicalVolume['parts'] {
  const sizes = new Map<string, number>();
  for (const { seg_pe_ranges } of segments)
    for (const [, device = '', first, last] of seg_pe_ranges.matchAll(/(\S+):(\d+)-(\d+)(?=\s|$)/g))
      sizes.set(device, (sizes.get(device) ?? 0) + (Number(last) - Number(first) + 1) * extent_mib);
  return [...sizes].map(([device, size_mib]) => ({ device, size_mib }));
}

/** lvs(8) explains the letters of `lv_attr`. */
function logicalVolume(row: Row<'lv'>, segments: readonly Row<'seg'>[], extent_mib: number): LogicalVolume {
  const [type, , , , , open, , zero, health] = row.lv_attr;
  return {
    name: row.lv_name,
    size_mib: mibOf(row.lv_size),
    tags: row.lv_tags.split(',').filter((tag) => tag !== ''),
    open: open === 'o',
    damaged: health === 'p',
    stripes: Number(segments.find(({ seg_start }) => seg_start === '0')?.stripes ?? 1),
    parts: partsOf(segments, extent_mib),
    in_pool: type === 'V' ? row.pool_lv : '',
    ...(type === 't' && {
      pool: {
        data_percent: Number(row.data_percent),
        metadata_percent: Number(row.metadata_percent),
        zeroes: zero === 'z',
        errors_when_full: row.lv_when_full === 'error',
        failed: health === 'F' || health === 'M',
      },
    }),
  };
}

function volumeGroup(row: Row<'vg'>, { pv = [], lv = [], seg = [] }: Section): VolumeGroup {
  const extent_mib = mibOf(row.vg_extent_size);
  const segments = Map.groupBy(seg, ({ lv_uuid }) => lv_uuid);
  return {
    name: row.vg_name,
    size_mib: mibOf(row.vg_size),
    free_mib: mibOf(row.vg_free),
    extent_mib,
    ...(row.vg_tags && { tags: row.vg_tags.split(',') }),
    physical: pv.map(physicalVolume),
    volumes: lv.map((each) => logicalVolume(each, segments.get(each.lv_uuid) ?? [], extent_mib)),
  };
}

/** @param only The names of the volume groups to read. If none is given, all groups are read. */
export async function readLvm(lvm: Lvm, ...only: readonly string[]): Promise<LvmReport> {
  const sections = (await lvm.fullReport(fields, only)) as readonly Section[];
  return {
    groups: sections.flatMap((section) => (section.vg ?? []).map((row) => volumeGroup(row, section))),
    unused: sections.flatMap(({ vg = [], pv = [] }) => (vg.length === 0 ? pv.map(physicalVolume) : [])),
  };
}

/** Rejects with `not-found` if there is no such group. */
export async function readVolumeGroup(lvm: Lvm, name: string): Promise<VolumeGroup> {
  return (await readLvm(lvm, name)).groups[0]!;
}
