/**
 * Connects the interfaces that Xen creates for a domain's NICs, through the network driver of each NIC's
 * mode.
 */

import { emulatesNics } from '../../../config/hypervisors/xen.ts';
import { interfaceExists } from '../../network/host-commands.ts';
import { noLinkLocal } from '../../network/ipv6.ts';
import { nicLabel, tapName } from '../../network/tap.ts';
import type { NetworkDriver, NicSpec } from '../../network/types.ts';
import type { GuestSpec } from '../types.ts';
import { runTool } from './xl.ts';
import { nicNumber } from './xl-config.ts';

/** The network drivers by NIC mode. */
export type Networks = ReadonlyMap<string, NetworkDriver>;

/**
 * The suffixes of Xen's names for the interfaces of one NIC; none if the administrator's script connects
 * them.
 */
function suffixes({ hvparams }: GuestSpec): readonly string[] {
  if (hvparams['vif_script']) return [];
  return emulatesNics(hvparams) ? ['', '-emu'] : [''];
}

/**
 * Returns the names of a NIC's interfaces. They are renamed like taps, because Xen's own names change with
 * each reboot, which would leave stale rules that refer to the old names.
 */
export function interfacesOf(guest: GuestSpec, nic: NicSpec): readonly string[] {
  return suffixes(guest).map((suffix) => tapName(`${nic.uuid}${suffix}`));
}

export async function connectNic(
  networks: Networks,
  guest: GuestSpec,
  nic: NicSpec,
  id: number,
): Promise<void> {
  const at = nicNumber(guest, nic);
  for (const suffix of suffixes(guest)) {
    const name = tapName(`${nic.uuid}${suffix}`);
    const vif = `vif${id}.${at}${suffix}`;
    // An earlier attempt may have renamed the interface.
    if (await interfaceExists(vif))
      await runTool([
        'ip',
        'link',
        'set',
        'dev',
        vif,
        'name',
        name,
        // Use the highest MAC address, because a bridge adopts the lowest address among its ports.
        'address',
        'fe:ff:ff:ff:ff:ff',
        'alias',
        nicLabel(guest.name, nic),
        // A guest on a switch must not reach the host through a link-local address.
        ...(nic.mode === 'routed' ? [] : noLinkLocal()),
      ]);
    await networks.get(nic.mode)?.connect?.(name, guest.name, nic, guest.tags);
    // The guest's NIC has no link until this value is written for the backend.
    if (suffix === '')
      await runTool(['xenstore-write', `backend/vif/${id}/${at}/hotplug-status`, 'connected']);
  }
}

export async function disconnectNics(networks: Networks, guest: GuestSpec): Promise<void> {
  for (const nic of guest.nics)
    for (const name of interfacesOf(guest, nic)) await networks.get(nic.mode)?.disconnect?.(name);
}
