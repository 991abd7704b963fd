/** Instances and their NICs as commands carry them. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { address_wishes } from '../networks/addresses.ts';
import { checkMac } from '../validate.ts';
import { osParams, privateOsParams } from './cloud-init-values.ts';

/** Who may run an instance. Every change raises `epoch` and is conditional on the old one. */
export const owner = z.strictObject({
  /** The uuid of the node. */
  node: is.id,
  boot: is.count,
  epoch: is.ordinal,
});

/** Why it was safe to start an instance on another node. */
export const evidence = z.strictObject({
  kind: z.enum(['create', 'stopped', 'migrated', 'boot', 'power', 'released', 'word', 'horizon']),
  text: is.text,
});

const address = z.union([z.enum(address_wishes), is.ip]);
export const nic = z.strictObject({
  uuid: is.id,
  name: z.nullable(is.name),
  mac: is.checked(checkMac),
  /** Its first address, which is an IPv4 address if it has one. */
  ip: z.nullable(address),
  /** Its addresses besides `ip`. */
  more_ips: z.exactOptional(z.array(address).max(limits.addresses_per_nic - 1)),
  /** The uuid of its network. */
  network: z.nullable(is.name),
  /** Only the mode, link and vlan that the NIC sets itself; empty for a NIC in a network. */
  nicparams: is.params,
  /**
   * The PCI slot that it had in Ganeti, because guests name NICs by it (`ens13`). If absent, the hypervisor
   * chooses.
   */
  slot: z.exactOptional(z.int().min(0).max(31)),
});

export const nics = z.array(nic).max(limits.nics_per_instance);

export const adminState = z.enum(['up', 'down', 'offline']);
export const adminStateSource = z.enum(['admin', 'user']);

/** An instance as `instance-add` carries it. */
export const newInstance = z.strictObject({
  uuid: is.id,
  tags: is.tags,
  name: is.instanceName,
  /** The name of the project that owns it. */
  project: z.exactOptional(is.name),
  /** Free text of the administrators. */
  description: z.exactOptional(is.text),
  /** The uuid of the node that owns it; always equal to `owner.node`. */
  primary_node: is.id,
  /** `name` or `name+variant`; '' for none. */
  os: is.text,
  hypervisor: is.name,
  hvparams: is.params,
  beparams: is.params,
  osparams: osParams,
  /** The values are encrypted. */
  osparams_private: z.exactOptional(privateOsParams),
  /**
   * Set if it was re-created from a backup of a removed instance: the uuid that it had first
   * (backup-owner.ts).
   */
  original_uuid: z.exactOptional(is.id),
  /**
   * It is a temporary copy for a rehearsal of that site. Its guest is told the original's name and identity.
   */
  rehearsal: z.exactOptional(z.strictObject({ site: is.name, name: is.instanceName, identity: is.id })),
  /** It is a test guest of the burn-in with this UUID. */
  burnin: z.exactOptional(is.id),
  /** It is only a reservation: no host has its disks or anything else of it, and it is never up. */
  forthcoming: z.exactOptional(z.literal(true)),
  admin_state: adminState,
  admin_state_source: adminStateSource,
  disk_template: is.name,
  /** The uuids, in order. */
  disks: z.array(is.id).max(limits.disks_per_instance),
  nics,
});
