/** The attributes of `skein_instance`. Its node is not among them, so a move can never show in a plan. */

import {
  type Attributes,
  blocks,
  flag,
  integer,
  list,
  map,
  set,
  text,
  type Values,
} from '../../model/attributes.ts';
import { normalDevice } from '../device-pool.ts';
import { owner } from '../ownership.ts';
import { type Filter, filter_attributes } from './filters.ts';

export type Device = Readonly<{ name: string; previous_name: string | null }>;
export type Disk = Device & Readonly<{ size_mib: number; pool?: string | null | undefined }>;
export type Nic = Device &
  Filter &
  Readonly<Record<'network' | 'ip' | 'mac' | 'mode' | 'link' | 'vlan', string | null | undefined>>;

/** A `device` block: the PCI or USB devices that an instance has of one pool. */
export type PoolUse = Readonly<{
  name: string;
  count: number;
  addresses?: readonly string[] | null | undefined;
}>;
/** A PCI or USB device as the cluster reports it. */
export type PassedDevice = Readonly<{ pool: string; address: string | null }>;

/** A disk or NIC as it exists in the cluster. */
export interface Slot {
  /** An unnamed device is called after the position at which it was first seen, as in `disk0`. */
  readonly name: string;
  readonly uuid: string;
  readonly is_named: boolean;
  /** The device is unnamed, and its position no longer gives it this name. */
  readonly has_shifted: boolean;
  /** The names that it has had since the last apply, before somebody else renamed it. */
  readonly former_names: readonly string[];
}

/** An optional value is undefined if the cluster is to choose it. */
export type Instance = Readonly<{
  id: string;
  name: string;
  project?: string | null;
  description: string;
  image?: string | null;
  os?: string | null;
  iso: string | null;
  second_iso: string | null;
  memory_mib?: number;
  min_memory_mib: number | null;
  vcpus?: number;
  running: boolean;
  shutdown_timeout_s: number;
  disk_template?: string;
  disk: readonly Disk[];
  delete_disks: readonly string[];
  nic: readonly Nic[];
  device: readonly PoolUse[];
  cloud_init?: boolean;
  ssh_keys: readonly string[];
  user_data: string | null;
  dns_servers: readonly string[];
  tags: readonly string[];
  placement_rules: readonly string[];
  node_group: string | null;
  hypervisor?: string;
  hypervisor_parameters?: Values;
  os_parameters?: Values;
  /** The remaining values are not attributes. Only an instance that was read from the cluster has them. */
  slots: Readonly<Record<'disk' | 'nic', readonly Slot[]>>;
  /** Null if the cluster has an earlier release. */
  devices?: readonly PassedDevice[] | null;
  node: string;
  is_stopped_by_drain: boolean;
  /** The tags that an administrator has added, and that the token cannot remove. */
  foreign_tags?: readonly string[];
}>;

/** Draining a node puts this tag on the guests that it stops, so that they are started again afterwards. */
export const drain_tag = 'skein:stopped-by-drain';
export const rule_prefix = 'skein:';
export const isRuleTag = (tag: string): boolean =>
  /^skein:(affinity|anti-affinity|label|node|within|spread):/.test(tag);

const device: Attributes = {
  name: text('Identifies the device.', { required: true }),
  previous_name: text('Renames the device that has this name.', { unreadable: true }),
};

export const attributes: Attributes = {
  id: text('The UUID.', { output: true }),
  name: text('The full name, in lower case. Only a stopped instance can be renamed.', { required: true }),
  project: text(`${owner.about} A change moves the instance.`, { chosen: true, refers: ['project'] }),
  description: text('Free text.', { default: '' }),
  image: text('The image that is copied to the first disk. A newer build of the same image is no change.', {
    chosen: true,
    origin: true,
    replaces: true,
    refers: ['image'],
  }),
  os: text('The OS definition that installs it. A change does not reinstall it.', { chosen: true }),
  iso: text('An ISO of the catalog for the first CD-ROM drive.', { refers: ['image'] }),
  second_iso: text('An ISO for the second drive, which cloud-init cannot use then.', { refers: ['image'] }),
  memory_mib: integer('Its memory.', { chosen: true }),
  min_memory_mib: integer('The least memory that ballooning leaves it. The default is `memory_mib`.'),
  vcpus: integer('The number of virtual CPUs.', { chosen: true }),
  running: flag('Whether it should run.', { default: true }),
  shutdown_timeout_s: integer('How long the guest gets to shut down when it is stopped or destroyed.', {
    default: 120,
    unreadable: true,
  }),
  deletion_protection: flag('Makes the provider refuse to destroy or replace it.', {
    default: false,
    unreadable: true,
  }),
  disk_template: text('The kind of storage. A change converts the disks and keeps their data.', {
    chosen: true,
  }),
  disk: blocks('A disk. A new instance boots from the first one, and later disks are added at the end.', {
    ...device,
    size_mib: integer('Its size, which can only grow.', { required: true }),
    pool: text('The name of its storage pool. A change moves the disk and keeps its data.', {
      chosen: true,
      follows_outer: 'disk_template',
    }),
  }),
  delete_disks: set(
    'The disks that may be deleted with their data when they have no block. An entry counts only in the apply that adds it.',
    {
      default: [],
      unreadable: true,
    },
  ),
  nic: blocks('A network interface.', {
    ...device,
    network: text('The name of its network.', { refers: ['network'] }),
    ip: text(
      'An address, `none`, or several as in `pool+pool6`. In a network, the default is one from the pool.',
      { chosen: true, follows: 'network' },
    ),
    mac: text('Its MAC address.', { chosen: true }),
    mode: text('The mode of a NIC without a network.'),
    link: text('The bridge, switch or routing table of a NIC without a network.'),
    vlan: text('The VLAN of a NIC without a network.'),
    ...filter_attributes,
  }),
  addresses: list('The IP addresses of all NICs.', { output: true, follows: 'nic' }),
  device: blocks(
    'Its PCI or USB devices from one pool. A change takes effect at the next start. Devices of a pool that has never had a block stay.',
    {
      name: text('The name of the device pool.', { required: true }),
      count: integer('The number of devices.', { default: 1 }),
      addresses: set('The devices of a tied pool, each as `NODE:ADDRESS`. There must be `count` of them.', {
        chosen: true,
        follows: 'count',
        normalize: normalDevice,
      }),
    },
  ),
  cloud_init: flag(
    'Whether it has a cloud-init volume. A new instance gets one with `image` or any of the next three.',
    { chosen: true },
  ),
  ssh_keys: list('Public SSH keys for cloud-init.', { default: [] }),
  user_data: text('User data for cloud-init.', { sensitive: true, unreadable: true }),
  dns_servers: list('Name servers for cloud-init.', { default: [] }),
  tags: set('Its tags, apart from placement rules.', { default: [] }),
  placement_rules: set('Placement rules without `skein:`, such as `anti-affinity:must:web`.', {
    default: [],
  }),
  node_group: text('The node group in which it is created.', { chosen: true, origin: true }),
  hypervisor: text('The hypervisor, which cannot change.', { chosen: true }),
  hypervisor_parameters: map('Its own hypervisor parameters, such as `uefi`.', {
    chosen: true,
    shared: true,
  }),
  os_parameters: map('Its own OS parameters.', { chosen: true, shared: true }),
};

export const status: Attributes = {
  node: text('The node that it is on now.'),
  status: text('Its status, as in `skein instance list`.'),
  site_role: text('`primary`, `standby` or `diverged`, if it is replicated between sites.'),
  guest_addresses: list('The addresses that its guest agent reports.'),
};
