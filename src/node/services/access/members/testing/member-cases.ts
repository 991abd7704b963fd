/**
 * Test cases: opcodes that succeed for an administrator of the test project `shop`. Together they use every
 * parameter that a project role allows.
 */

import { windows_hvparams } from '../../../../../config/hypervisors/windows-guest.ts';
import type { OpInput } from '../../../../../config/model.ts';
import { fake_backup_id as id } from '../../../../../ops/testing/fake-backups.ts';
import { creation } from './tenant-world.ts';

const instance_name = 'own-vm.example.org';
export const onOwn = (name: string, params: object = {}): OpInput => ({
  OP_ID: `OP_${name}`,
  instance_name,
  ...params,
});
export const new_instance: OpInput = { ...creation, instance_name: 'new' };

const os = {
  osparams: { 'os-image': 'own-image', 'cloud-init': 'yes' },
  osparams_private: { 'cloud-init-user-data': '#cloud-config\n' },
};
const settings = { ...os, beparams: { vcpus: 2 }, skein_description: 'text', wait_for_sync: true };
const nic = { network: 'own-net', firewall: 'own-group', ip: 'pool' };
const backup = { target: 'vault', former_name: null, other_instance: false };
const pools = { pool: 'default-dir', pool_map: { 'default-vg': 'default-dir' } };
const copy = { ...backup, ...pools, id, disk_template: 'file', default_storage: true };
const rules = ['in tcp 22 from group:own-group'];
const no_snapshot = onOwn('SNAPSHOT_REMOVE', { snapshot_name: 'own-snap' });
const retention = {
  target: 'vault',
  keep_last: 1,
  keep_daily: 1,
  keep_weekly: 1,
  keep_monthly: 1,
  timezone: 'UTC',
};
const schedule = {
  ...retention,
  at: '02:30',
  all: false,
  tags: ['old'],
  groups: ['default'],
  parallel: 1,
  paused: true,
};
const schedule_name = 'own-schedule';
const running = onOwn('INSTANCE_STARTUP');
const device = { pool: 'own-gpu', count: 1 };
const add_device = onOwn('INSTANCE_SET_PARAMS', { skein_devices: [['add', -1, device]] });

/**
 * Each case is an opcode that a member of the project submits, followed by the opcodes that root runs first
 * to prepare for it.
 */
export const member_cases: readonly (readonly [OpInput, ...OpInput[]])[] = [
  [
    {
      ...new_instance,
      ...settings,
      project: 'shop',
      nics: [nic],
      tags: ['web'],
      group_name: 'default',
      hypervisor: 'kvm',
      hvparams: { uefi: true },
    },
  ],
  [
    {
      OP_ID: 'OP_INSTANCE_MULTI_ALLOC',
      dry_run: true,
      instances: [{ ...new_instance, nics: [nic], hvparams: windows_hvparams }],
    },
  ],
  [
    onOwn('INSTANCE_SET_PARAMS', {
      ...settings,
      hvparams: { hyperv: true },
      nics: [['modify', 'own-nic', nic]],
      hotplug: false,
      hotplug_if_possible: true,
    }),
  ],
  [onOwn('INSTANCE_SET_PARAMS', { osparams: { 'os-iso': '', 'os-iso2': '' } })],
  [
    onOwn('INSTANCE_SET_PARAMS', {
      disks: [
        ['attach', -1, { name: 'own-spare' }],
        ['remove', 'own-root', {}],
      ],
    }),
    no_snapshot,
  ],
  [onOwn('INSTANCE_SET_PARAMS', { disk_template: 'sharedfile' }), no_snapshot],
  [
    onOwn('INSTANCE_SET_PARAMS', { skein_enroll_certificates: true }),
    onOwn('INSTANCE_SET_PARAMS', { hvparams: { secure_boot: true } }),
  ],
  [onOwn('INSTANCE_SET_PARAMS', { runtime_mem: 128 }), running],
  [
    onOwn('INSTANCE_CLONE', {
      new_name: 'new',
      ...pools,
      snapshot_name: 'own-snap',
      disk_template: 'file',
      start: false,
      freeze: false,
      wait_for_sync: true,
    }),
  ],
  [{ ...new_instance, no_install: true, skein_disk_images: ['own-image'] }],
  [onOwn('INSTANCE_RENAME', { new_name: 'new' })],
  [onOwn('INSTANCE_REINSTALL', os)],
  [running],
  [onOwn('INSTANCE_SHUTDOWN', { timeout: 5 }), running],
  [onOwn('INSTANCE_REBOOT', { reboot_type: 'hard', shutdown_timeout: 5 }), running],
  [onOwn('INSTANCE_REMOVE', { shutdown_timeout: 5, skein_if_created_by: null, skein_if_unused: false })],
  [onOwn('INSTANCE_EJECT'), onOwn('INSTANCE_SET_PARAMS', { hvparams: { cdrom_image_path: '/srv/cd.iso' } })],
  [onOwn('INSTANCE_GROW_DISK', { disk: 0, amount: 256, absolute: true, wait_for_sync: true }), no_snapshot],
  [onOwn('INSTANCE_MOVE_DISK', { disks: ['own-root'], pool: 'default-dir' })],
  [{ OP_ID: 'OP_DISK_REMOVE', disk: 'own-spare' }],
  [{ OP_ID: 'OP_TAGS_SET', kind: 'instance', name: 'own-vm', tags: ['web'] }],
  [{ OP_ID: 'OP_TAGS_DEL', kind: 'instance', name: 'own-vm', tags: ['old'] }],
  [onOwn('SNAPSHOT_CREATE', { snapshot_name: 'new', description: 'text', freeze: false })],
  [onOwn('SNAPSHOT_ROLLBACK', { snapshot_name: 'own-snap' })],
  [no_snapshot],
  [onOwn('BACKUP_CREATE', { target: 'vault', full: true })],
  [onOwn('BACKUP_DELETE', { ...backup, ids: [id] })],
  [onOwn('BACKUP_VERIFY', { ...copy, boot: true, boot_timeout: 5 })],
  [onOwn('BACKUP_RESTORE', { ...backup, id, disk_map: { 0: '0' } })],
  [
    onOwn('BACKUP_RESTORE', {
      ...copy,
      new_name: 'new',
      no_nics: true,
      new_addresses: true,
      project: 'shop',
    }),
  ],
  [
    {
      OP_ID: 'OP_IMAGE_ADD',
      image_name: 'new',
      source: '/srv/uploads/1.data',
      node_name: 'n1',
      checksum: null,
      project: 'shop',
    },
  ],
  [{ OP_ID: 'OP_IMAGE_REMOVE', image_name: 'own-image' }],
  [
    {
      OP_ID: 'OP_FIREWALL_ADD',
      firewall_name: 'new',
      description: 'text',
      allow: rules,
      drop: rules,
      project: 'shop',
    },
  ],
  [
    {
      OP_ID: 'OP_FIREWALL_SET_PARAMS',
      firewall_name: 'own-group',
      description: 'text',
      allow: rules,
      drop: rules,
      remove_allow: rules,
      remove_drop: rules,
      add_allow: rules,
      add_drop: rules,
    },
  ],
  [{ OP_ID: 'OP_FIREWALL_REMOVE', firewall_name: 'own-group' }],
  [{ OP_ID: 'OP_PROJECT_GRANT', project_name: 'shop', member: 'user:bob', role: 'viewer' }],
  [onOwn('BACKUP_PRUNE', { ...retention, preview: false })],
  [{ OP_ID: 'OP_BACKUP_SCHEDULE_ADD', schedule_name: 'new', ...schedule, project: 'shop' }],
  [{ OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', schedule_name, ...schedule }],
  [{ OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name }],
  [{ OP_ID: 'OP_BACKUP_SCHEDULE_REMOVE', schedule_name }],
  [{ ...new_instance, skein_devices: [device] }],
  [add_device],
  [onOwn('INSTANCE_SET_PARAMS', { skein_devices: [['remove', device.pool]] }), add_device],
];

/** The opcodes that no role allows. A new opcode belongs either here or among the cases. */
export const closed_opcodes: readonly string[] = `
  BACKUP_CONFIG BACKUP_EXPORT BACKUP_PREPARE BACKUP_REMOVE BACKUP_TARGET_ADD BACKUP_TARGET_REMOVE
  BACKUP_TARGET_SET_PARAMS BACKUP_TARGET_TAKE_OVER BALANCE_RUN CLUSTER_ACTIVATE_MASTER_IP
  CLUSTER_CONFIG_QUERY CLUSTER_DEACTIVATE_MASTER_IP CLUSTER_DESTROY CLUSTER_IMPORT CLUSTER_POST_INIT
  CLUSTER_QUERY CLUSTER_REDIST_CONF CLUSTER_RENAME CLUSTER_RENEW_CRYPTO CLUSTER_REPAIR_DISK_SIZES
  CLUSTER_SET_PARAMS CLUSTER_UPGRADE CLUSTER_VERIFY CLUSTER_VERIFY_CONFIG CLUSTER_VERIFY_DISKS
  CLUSTER_VERIFY_GROUP DISK_MOVE EXT_STORAGE_DIAGNOSE GROUP_ADD GROUP_ASSIGN_NODES GROUP_EVACUATE GROUP_REMOVE
  GROUP_RENAME GROUP_SET_PARAMS GROUP_VERIFY_DISKS HOOKS_RUN INSTANCE_ACTIVATE_DISKS INSTANCE_AWAIT_SYNC
  INSTANCE_CHANGE_GROUP INSTANCE_CONSOLE INSTANCE_DEACTIVATE_DISKS INSTANCE_FAILOVER INSTANCE_MIGRATE
  INSTANCE_MOVE INSTANCE_QUERY_DATA INSTANCE_RECREATE_DISKS INSTANCE_RELEASE INSTANCE_REMAKE
  INSTANCE_REPLACE_DISKS INSTANCE_SET_PROJECT INSTANCE_TAKE_OVER INSTANCE_VERIFY_DISKS MAINTENANCE_RUN
  NETWORK_ADD NETWORK_CONNECT NETWORK_DISCONNECT NETWORK_REMOVE NETWORK_RENAME NETWORK_SET_PARAMS NODE_ADD
  BURNIN_DISCONNECT CLUSTER_BURNIN
  NODE_EVACUATE NODE_FENCE_TEST NODE_GO_DOWN NODE_MIGRATE NODE_MODIFY_STORAGE NODE_POWERCYCLE
  NODE_QUERYVOLS NODE_QUERY_STORAGE NODE_REMOVE NODE_SET_PARAMS NODE_UNDRAIN OOB_COMMAND OS_DIAGNOSE
  DEVICE_POOL_ADD DEVICE_POOL_REMOVE DEVICE_POOL_SET_PARAMS
  POOL_ADD POOL_DRAIN POOL_MARK POOL_REMOVE POOL_SET_PARAMS
  PROJECT_ADD PROJECT_REMOVE PROJECT_SET_PARAMS QUERY QUERY_FIELDS REPAIR_NODE_STORAGE RESTRICTED_COMMAND
  REPLICA_COPY REPLICA_VERIFY REPLICA_RECEIVE REPLICA_SEND SITE_REHEARSE
  REPLICA_HANDOVER REPLICA_PROMOTE SITE_START
  REPLICATION_ADD REPLICATION_REMOVE REPLICATION_RUN REPLICATION_SET_PARAMS SITE_PROMOTE SITE_RELEASE SITE_SWITCH
  TAGS_GET TAGS_SEARCH TEST_ALLOCATOR TEST_DELAY TEST_DUMMY TEST_JQUEUE TEST_OS_PARAMS
`
  .trim()
  .split(/\s+/)
  .map((name) => `OP_${name}`);
