/** What Xen guests use: CPU time and memory from `xl list`, and traffic from their interfaces in dom0. */

import { bytes_per_mib } from '../../../text/quantities.ts';
import { guestTraffic, parseInterfaces, readProc } from '../../host/host-counters.ts';
import type { GuestCounters } from '../usage-types.ts';
import { readRecord } from './guest-files.ts';
import { interfacesOf } from './nics.ts';
import type { XenGuests } from './xen-guests.ts';
import { parseDomainTimes, xl } from './xl.ts';

export async function xenUsage(guests: XenGuests): Promise<readonly GuestCounters[]> {
  const listed = await guests.list();
  if (listed.length === 0) return [];
  const times = parseDomainTimes(await xl(['list', '-v']));
  const interfaces = parseInterfaces(readProc('net/dev'));
  const found: GuestCounters[] = [];
  for (const { name, uuid, vcpus, memory_mib } of listed) {
    const guest = (await readRecord(guests.files(name)))?.guest;
    const domain = times.get(uuid);
    if (!guest || !domain) continue;
    const nics = guest.nics.flatMap((spec, nic) => {
      const ends = interfacesOf(guest, spec).flatMap((ifname) => interfaces.get(ifname) ?? []);
      return ends.length === 0 ? [] : [{ nic, ...guestTraffic(ends) }];
    });
    found.push({
      name,
      uuid,
      vcpus,
      nics,
      run: domain.id,
      cpu_s: domain.cpu_s,
      steal_s: null,
      disks: [],
      memory_total_bytes: guest.memory_mib * bytes_per_mib,
      memory_used_bytes: memory_mib * bytes_per_mib,
    });
  }
  return found;
}
