/**
 * Writes a guest's cloud-init volume. The contents are fixed when the guest starts, and are sent along in a
 * live migration. They must stay the same because the guest may have read a part of them, while the
 * configuration or the link's MTU may have changed since.
 */

import { derivedIdentity } from '../../../config/instances/machine/record.ts';
import { cloud_init_params, user_data_params } from '../../../config/instances/os-parameters.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance } from '../../../config/model.ts';
import { fillOsParams, fillPrivateOsParams } from '../../../config/params.ts';
import type { GuestSpec } from '../../../drivers/hypervisor/types.ts';
import type { SeedContents } from '../../../drivers/image/types.ts';
import type { NicSpec } from '../../../drivers/network/types.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import type { GuestNic } from '../../../ops/opcodes/image/guest-network.ts';
import { hypervisorOf } from '../../base/host/drivers.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { seedFiles, withBootHooks, withNetworkSettings } from '../guests/cloud-init.ts';
import { imageDriver } from './images.ts';

const ethernet_mtu = 1500;

async function withMtu({ drivers, env }: ActionWorld, nic: NicSpec): Promise<NicSpec & GuestNic> {
  const mtu = await drivers.network
    .get(nic.mode)
    ?.mtuOf?.(nic.link)
    .catch((error: Error) => {
      // A failure to read the MTU is only logged, because it must not prevent a failover.
      env.log('warn', 'cannot read the MTU of a link', { link: nic.link, error: error.message });
      return undefined;
    });
  // The default MTU is left out, so that a DHCP server can still announce another value.
  return mtu === ethernet_mtu ? nic : { ...nic, mtu };
}

async function newContents(world: ActionWorld, instance: Instance, guest: GuestSpec): Promise<SeedContents> {
  const cluster = clusterOf(world.state);
  const nics = await Promise.all(
    guest.nics.map(async (nic) =>
      withNetworkSettings(await withMtu(world, nic), world.state.get('networks', nic.network?.uuid ?? '')),
    ),
  );
  // The ID is the instance's identity, which survives when the instance is re-created. With a new ID,
  // cloud-init would repeat its first-boot setup and replace the guest's host keys.
  const files = seedFiles(
    {
      name: instance.rehearsal?.name ?? guest.name,
      uuid: (instance.machine ?? derivedIdentity(instance)).cloud_init_id,
      nics,
    },
    fillOsParams(cluster, instance),
  );
  for (const sealed of [instance.osparams_private ?? {}, fillPrivateOsParams(cluster, instance)]) {
    const name = user_data_params.find((each) => sealed[each]);
    const encoding = name === cloud_init_params.user_data_base64 ? 'base64' : 'utf8';
    if (name !== undefined) return { files, user_data: { sealed: String(sealed[name]), encoding } };
  }
  return { files };
}

/** Why a host needs a guest's media. */
export type Occasion = 'start' | 'migration';

async function contentsFor(
  world: ActionWorld,
  instance: Instance,
  guest: GuestSpec,
  occasion: Occasion,
): Promise<SeedContents> {
  if (guest.seed_contents) return guest.seed_contents;
  const guests = await hypervisorOf(world.drivers, instance.hypervisor).list();
  const runs_here = guests.some(({ uuid, state }) => uuid === instance.uuid && state !== 'shutdown');
  // A repeated start must not change the volume of a running guest.
  const in_use = runs_here ? await imageDriver(world.drivers).seedContents(instance.uuid) : null;
  if (in_use !== null) return in_use;
  const contents = await newContents(world, instance, guest);
  // A running guest without stored contents was started by an older release, so its volume has no hook.
  const boots = occasion === 'start' && !runs_here;
  return boots && levelHas(clusterOf(world.state).feature_level, 'resuming the first boot of a guest')
    ? { ...contents, files: withBootHooks(contents.files) }
    : contents;
}

/** Writes the volume, and resolves to its path on this host. */
export async function writeSeed(
  world: ActionWorld,
  instance: Instance,
  guest: GuestSpec,
  occasion: Occasion,
): Promise<string> {
  const contents = await contentsFor(world, instance, guest, occasion);
  const { files, user_data } = contents;
  const text = user_data ? world.unseal(user_data.sealed) : '';
  const opened = text === '' ? {} : { 'user-data': Buffer.from(text, user_data?.encoding) };
  return imageDriver(world.drivers).writeSeed(guest.uuid, { ...files, ...opened }, contents);
}

/**
 * Adds the volume's contents to a guest's description for the target of a migration. Older releases did not
 * store the contents. The target then generates them from the configuration.
 */
export async function withSeedContents({ drivers }: ActionWorld, guest: GuestSpec): Promise<GuestSpec> {
  const seed_contents = guest.media?.seed && (await imageDriver(drivers).seedContents(guest.uuid));
  return seed_contents ? { ...guest, seed_contents } : guest;
}
