/**
 * Handles IP addresses of a removed instance that were assigned to other instances before the restore. The
 * functions are pure.
 */
import type { StateView } from '../../../config/api.ts';
import { because } from '../../../errors/error-info.ts';
import { wrongInput } from '../../params.ts';
import { findNetwork } from '../common/lookup.ts';
import type { CreateParams } from '../instance/create/create-params.ts';
import type { NicRequest } from '../instance/instance-spec.ts';

function conflictOf(state: StateView, instance_name: string, nic: NicRequest): string | null {
  const network = findNetwork(state, nic.network ?? '');
  if (network === undefined) return null;
  for (const address of nic.ips) {
    const [holder] = state.find('instances', `address ${network.uuid} ${address}`);
    // The holder is not named, because it may belong to another project.
    if (holder !== undefined && holder.name !== instance_name)
      return `the address ${address} of network ${network.name} now belongs to another instance`;
  }
  return null;
}

/**
 * Resolves address conflicts. A guest may have its address in its own configuration, so the address changes
 * only on request.
 * @throws OpError if an address is taken and `new_addresses` is false.
 */
export function withFreeAddresses(
  state: StateView,
  request: CreateParams,
  new_addresses: boolean,
): CreateParams {
  const nics = request.nics.map((nic): NicRequest => {
    const conflict = conflictOf(state, request.name, nic);
    if (conflict === null) return nic;
    if (new_addresses) return { ...nic, ips: ['pool'], default_ips: true };
    throw wrongInput(
      `${conflict}; free it, or restore with --new-addresses or --no-nics`,
      because('address-unavailable'),
    );
  });
  return { ...request, nics };
}
