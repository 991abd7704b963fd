/** Connects a guest's NICs through the network driver of each NIC's mode. */
import type { AttachedNic } from '../../../network/filter/types.ts';
import type { NetworkDriver, NicSpec } from '../../../network/types.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { type GuestProcesses, guestName } from '../guest-processes.ts';
import { dropsPrivileges, instanceId } from '../sandbox/identity.ts';
import { withQueues } from './guest-devices.ts';

/** The network drivers by NIC mode. */
export type Networks = ReadonlyMap<string, NetworkDriver>;

/** @throws DriverError `unsupported` */
export function networkOf(networks: Networks, mode: string): NetworkDriver {
  const driver = networks.get(mode);
  if (driver !== undefined) return driver;
  throw new DriverError(
    'unsupported',
    `NIC mode "${mode}": expected one of ${[...networks.keys()].join(', ')}`,
  );
}

/**
 * Returns the NIC with the queues and the group that its tap needs, so that this guest's QEMU can open the
 * tap.
 */
export const forTap = (guest: GuestSpec, nic: NicSpec): NicSpec => ({
  ...withQueues(guest.hvparams, nic),
  ...(dropsPrivileges(guest) && { group: instanceId(guest.uuid) }),
});

/**
 * Sets up the guest's NICs. Resolves with the tap name of each NIC, or null for a NIC that needs no tap.
 * @param incoming True if the guest is migrating here and still runs on another host, so its traffic must not
 * be routed here yet.
 */
export async function nicsUp(
  networks: Networks,
  guest: GuestSpec,
  incoming: boolean,
): Promise<readonly (string | null)[]> {
  const taps: (string | null)[] = [];
  for (const nic of guest.nics.map((each) => forTap(guest, each))) {
    const driver = networkOf(networks, nic.mode);
    const prepared = incoming ? await driver.prepare?.(guest.name, nic) : undefined;
    taps.push((prepared ?? (await driver.up(guest.name, nic, guest.tags))).ifname);
  }
  return taps;
}

/** Connects the NICs that {@link nicsUp} only prepared, now that the guest runs here. */
export async function nicsArrived(
  networks: Networks,
  { name, nics, tags }: GuestSpec,
  onWarning: (text: string) => void,
): Promise<void> {
  for (const nic of nics.filter(({ mode }) => networkOf(networks, mode).prepare)) {
    // Only warn. Throwing would get the running guest stopped, and its next start would fail for the same
    // reason.
    await networkOf(networks, nic.mode)
      .up(name, nic, tags)
      .catch((error: Error) =>
        onWarning(
          `${name} is running, but may be unreachable on NIC ${nic.index}: ${error.message}; its node keeps trying to set up the routes; see skein instance why ${name}`,
        ),
      );
  }
}

export async function nicsDown(networks: Networks, guest: GuestSpec): Promise<void> {
  for (const nic of guest.nics) await networkOf(networks, nic.mode).down(guest.name, nic);
}

export async function attachedNics(guests: GuestProcesses): Promise<readonly AttachedNic[]> {
  const records = await Promise.all(
    (await guests.all()).map(async (process) => {
      const record = await guests.record(guestName(process));
      // The interfaces of a killed guest must not be restored.
      return guests.hangs?.observe(process, record?.guest).state === 'killed' ? null : record;
    }),
  );
  return records
    .filter((record) => record !== null)
    .flatMap(({ guest, incoming = false }) =>
      guest.nics.map((nic) => ({
        instance_name: guest.name,
        nic: forTap(guest, nic),
        tags: guest.tags,
        incoming,
      })),
    );
}
