/**
 * Warns that TRIM may free no space on a mirrored disk, because the mirror job of most versions of QEMU drops
 * it.
 */
import type { StateView } from '../../../config/api.ts';
import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { Instance } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import { clusterOf } from '../common/lookup.ts';

type Settings = Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'disk_template'>;

/** @param before the earlier settings. If they had the same problem, the warning is not repeated. */
export function unusedDiscard(state: StateView, instance: Settings, before?: Settings): readonly string[] {
  const isUnused = (settings: Settings): boolean =>
    usesDiskGate(settings.disk_template) &&
    fillHvParams(clusterOf(state), settings)['disk_discard'] === 'unmap';
  return isUnused(instance) && !(before && isUnused(before))
    ? [
        `disk_discard=unmap is limited with the disk template ${instance.disk_template}: most versions of QEMU drop TRIM requests, and only zeros that the guest writes free space in image files; skein instance info shows what applies`,
      ]
    : [];
}
