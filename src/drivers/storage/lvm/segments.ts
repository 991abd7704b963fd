/** All logical volumes of this host, one row for each segment, with the fields of Ganeti's `lv` collector. */
import { findProgram } from '../../process/program-path.ts';
import { createLvm } from './lvm-command.ts';

const texts = [
  'lv_uuid',
  'lv_name',
  'lv_attr',
  'lv_tags',
  'lv_modules',
  'vg_uuid',
  'vg_name',
  'segtype',
  'seg_tags',
  'seg_pe_ranges',
  'devices',
];
const numbers = [
  'lv_major',
  'lv_minor',
  'lv_kernel_major',
  'lv_kernel_minor',
  'lv_size',
  'seg_count',
  'seg_start',
  'seg_start_pe',
  'seg_size',
];

export type Segment = Readonly<Record<string, string | number>>;

/**
 * Returns a function that reads the segments. On a host without LVM, that function resolves with an empty
 * list.
 */
export function segmentReader(): () => Promise<readonly Segment[]> {
  const lvm = createLvm();
  return async () => {
    if ((await findProgram('lvm')) === null) return [];
    const fields = [...texts, ...numbers];
    return (await lvm.report('lvs', null, fields)).map((row) =>
      Object.fromEntries(
        fields.map((field) => [
          field.replace(/^lv_/, ''),
          numbers.includes(field) ? Number(row[field]) : String(row[field]),
        ]),
      ),
    );
  };
}
