/** Warns of a NIC whose tagged VLANs would stop working at its first live migration. Pure. */
import type { StateView } from '../../../config/api.ts';
import type { Instance, Nic } from '../../../config/model.ts';
import { fillHvParams, fillNicParams } from '../../../config/params.ts';
import { clusterOf, groupOfNode } from '../common/lookup.ts';

/** QEMU 7.2 empties the VLAN filter of a paravirtual NIC when it receives the guest. */
export function trunkWarning(
  state: StateView,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'primary_node'>,
  nics: readonly Nic[],
): string | null {
  const cluster = clusterOf(state);
  const filled = fillHvParams(cluster, instance);
  const is_trunk = (nic: Nic): boolean => {
    const { mode, vlan } = fillNicParams(cluster, nic, groupOfNode(state, instance.primary_node));
    return ['bridged', 'openvswitch'].includes(mode) && vlan.includes(':');
  };
  // Only KVM has `virtio_net_queues`.
  const is_virtio = 'virtio_net_queues' in filled && filled['nic_type'] === 'paravirtual';
  if (!is_virtio || 'virtio_net_vlan_filter' in filled || !nics.some(is_trunk)) return null;
  return 'with QEMU 7.2, a guest stops receiving tagged VLANs after a live migration; to avoid that, set -H virtio_net_vlan_filter=false and restart the instance';
}
