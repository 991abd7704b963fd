/**
 * The part of `cluster verify` that reports guests that run in slow software emulation instead of KVM,
 * although no administrator chose that. It is pure, like verify-checks.ts.
 */

import type { StateView } from '../../../config/api.ts';
import { hypervisorHas } from '../../../config/hypervisors/index.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { NodeVerifyReport } from '../../verbs/host-verbs.ts';
import { clusterOf } from '../common/lookup.ts';
import type { Finding } from './finding.ts';

export function verifyAccelerator(
  state: StateView,
  node: { readonly uuid: string; readonly name: string },
  { accelerator, guests }: Pick<NodeVerifyReport, 'accelerator' | 'guests'>,
): readonly Finding[] {
  if (accelerator === undefined || accelerator.emulation_allowed) return [];
  const cluster = clusterOf(state);
  const found: Finding[] = [];
  const qemu = cluster.enabled_hypervisors.find((name) => hypervisorHas(name, 'qemu'));
  const takes_guests = qemu !== undefined && state.get('nodes', node.uuid)?.vm_capable;
  if (accelerator.accel === 'tcg' && takes_guests && cluster.hvparams[qemu]?.['kvm_flag'] !== 'disabled') {
    const text = `would emulate new guests, which is slow (${accelerator.reason}); run skein host check there, or accept emulation with skein cluster modify -H kvm:kvm_flag=disabled`;
    found.push(['WARNING', 'ENODEHV', 'node', node.name, text]);
  }
  for (const { uuid, accel } of guests) {
    const instance = state.get('instances', uuid);
    if (accel !== 'tcg' || !instance || fillHvParams(cluster, instance)['kvm_flag'] === 'disabled') continue;
    const first = accelerator.accel === 'kvm' ? 'KVM works there now, so' : 'make KVM work there, then';
    const text = `is emulated on node ${node.name}, which is slow; ${first} restart it with skein instance reboot ${instance.name}, or accept emulation with skein instance modify -H kvm_flag=disabled ${instance.name}`;
    found.push(['ERROR', 'EINSTANCEUNSUITABLENODE', 'instance', instance.name, text]);
  }
  return found;
}
