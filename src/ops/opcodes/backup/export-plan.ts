/** Decides how an instance is exported to a node: what happens to its guest, and what the dumps contain. */

import type { StateView } from '../../../config/api.ts';
import { hypervisorHas, hypervisorsWith } from '../../../config/hypervisors/index.ts';
import type { Instance } from '../../../config/model.ts';
import { wrongInput } from '../../params.ts';
import { clusterOf } from '../common/lookup.ts';

/**
 * `script` is never the default, because an OS definition's export script may save only the disk layout that
 * the definition itself creates.
 */
export const dump_choices = ['raw', 'script'] as const;

export interface ExportWishes {
  readonly shutdown: boolean;
  readonly long_sleep: boolean;
  readonly remove_instance: boolean;
  readonly dumps: (typeof dump_choices)[number];
}

export interface ExportMethod {
  /**
   * The state of the guest during the export:
   * - `down`: The guest is stopped during the whole copy.
   * - `restart`: The guest is stopped only until a point-in-time view of its disks exists.
   * - `up`: The guest keeps running.
   */
  readonly guest: 'down' | 'restart' | 'up';
  readonly by_script: boolean;
}

type Exported = Pick<Instance, 'name' | 'os' | 'hypervisor' | 'admin_state'>;

/** Returns whether the cluster's feature level guarantees that every node supports the `export.*` calls. */
export const hasExportVerbs = (state: StateView): boolean => clusterOf(state).feature_level >= 3;

function guestDuring(
  { name, hypervisor, admin_state }: Exported,
  wishes: ExportWishes,
): ExportMethod['guest'] {
  if (admin_state !== 'up') return 'down';
  const can_capture = hypervisorHas(hypervisor, 'capture');
  if (wishes.shutdown)
    return can_capture && !wishes.long_sleep && !wishes.remove_instance ? 'restart' : 'down';
  if (wishes.remove_instance) throw wrongInput(`instance ${name} cannot be removed without a shutdown`);
  if (can_capture) return 'up';
  throw wrongInput(
    `instance ${name} uses hypervisor ${hypervisor}, but an export without a shutdown needs ${hypervisorsWith('capture')}`,
  );
}

/** @throws OpError if the requested kind of export is not possible for this instance. */
export function exportMethod(instance: Exported, wishes: ExportWishes): ExportMethod {
  const by_script = wishes.dumps === 'script';
  if (by_script && instance.os === '')
    throw wrongInput(`instance ${instance.name} has no OS definition, and so no export script`);
  return { guest: guestDuring(instance, wishes), by_script };
}
