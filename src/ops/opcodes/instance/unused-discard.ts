/** Warns that TRIM frees no space on a mirrored disk, because QEMU's mirror job drops discard requests. */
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
        `disk_discard=unmap has no effect with the disk template ${instance.disk_template}: the guest's TRIM requests free no space`,
      ]
    : [];
}
