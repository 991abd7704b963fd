/** The schemas of instances and their NICs, as they appear in commands. */

import * as z from 'zod';
import { instanceDevices } from '../devices/device-schemas.ts';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { address_wishes } from '../networks/addresses.ts';
import { checkMac } from '../validate.ts';
import { osParams, privateOsParams } from './cloud-init-values.ts';
import { machine } from './machine/schemas.ts';

/**
 * The node that may run an instance, and the value of that node's boot counter for which the permission
 * holds. `epoch` counts the changes of owner: each change raises it, and must name the previous value.
 */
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
  /**
   * Only the parameters that the NIC sets itself. A NIC in a network inherits its mode, link and VLAN from
   * the network.
   */
  nicparams: is.params,
  /**
   * The PCI slot that it had in Ganeti, because guests name NICs by it (`ens13`). An address in the record
   * of the machine takes precedence.
   */
  slot: z.exactOptional(z.int().min(0).max(31)),
});

export const nics = z.array(nic).max(limits.nics_per_instance);

export const adminState = z.enum(['up', 'down', 'offline']);
export const adminStateSource = z.enum(['admin', 'user']);

/** A new instance, as it appears in the command `instance-add`. */
export const newInstance = z.strictObject({
  uuid: is.id,
  tags: is.tags,
  name: is.instanceName,
  /** The name of the project that owns it. */
  project: z.exactOptional(is.name),
  /** A free-form description that administrators can set. */
  description: z.exactOptional(is.text),
  /** The uuid of the node that owns it; always equal to `owner.node`. */
  primary_node: is.id,
  /** The OS definition, as `name` or `name+variant`, or '' if the instance has none. */
  os: is.text,
  hypervisor: is.name,
  hvparams: is.params,
  beparams: is.params,
  osparams: osParams,
  /** The values are encrypted. */
  osparams_private: z.exactOptional(privateOsParams),
  /**
   * Set if the instance was re-created from a backup of a removed instance. It is the UUID that the instance
   * had originally (see backup-owner.ts).
   */
  original_uuid: z.exactOptional(is.id),
  /**
   * Set if the instance is a temporary copy that tests a failover from the other cluster `site`. Its guest
   * gets the name and the identity of the original instance.
   */
  rehearsal: z.exactOptional(z.strictObject({ site: is.name, name: is.instanceName, identity: is.id })),
  /**
   * Set if the instance is a temporary guest of a cluster test (`skein cluster burnin`). It is the UUID of
   * that test run.
   */
  burnin: z.exactOptional(is.id),
  /**
   * Set if the instance is only a reservation. It has no disks or other resources on any host, and is never
   * started.
   */
  forthcoming: z.exactOptional(z.literal(true)),
  admin_state: adminState,
  admin_state_source: adminStateSource,
  disk_template: is.name,
  /** The UUIDs of the instance's disks, in order. */
  disks: z.array(is.id).max(limits.disks_per_instance),
  nics,
  /** The PCI and USB devices of its host that it gets (feature level 7). The list is never empty. */
  devices: z.exactOptional(instanceDevices.min(1)),
  /** What its guest sees. From feature level 7, every stored instance has it. */
  machine: z.exactOptional(machine),
});
