import type { OpInput } from '../../src/config/model.ts';
import { type Subject, toNode } from './subject.ts';

function created({ instance_name, forthcoming }: OpInput, result: unknown): string {
  const where = Array.isArray(result) && result.length > 0 ? ` on ${result[0]}` : '';
  return `${forthcoming ? 'reserved' : 'created'} ${instance_name}${where}`;
}

function migrated({ instance_name, target_node, cleanup, allow_failover }: OpInput): string {
  if (cleanup) return `cleaned up the migration of ${instance_name}`;
  return `${allow_failover ? 'moved' : 'migrated'} ${instance_name}${toNode(target_node)}`;
}

function modified({ instance_name, skein_enroll_certificates }: OpInput, result: unknown): string {
  if (!skein_enroll_certificates) return `modified ${instance_name}`;
  return Array.isArray(result) && result.length === 0
    ? `left ${instance_name} unchanged: it has the Secure Boot certificates of 2023`
    : `added Secure Boot certificates to ${instance_name}`;
}

export const instance = {
  columns: {
    instance: ['name', 'hypervisor', 'os', 'pnode', 'status', 'oper_ram'],
    os: ['name'],
  },
  outcomes: {
    OP_INSTANCE_CREATE: created,
    OP_INSTANCE_MIGRATE: migrated,
    // With `ignore_offline_nodes`, these two may only record the wanted state, because the node may be
    // offline. So they do not claim that the guest was started or stopped.
    OP_INSTANCE_STARTUP: (op) => (op.ignore_offline_nodes ? null : `started ${op.instance_name}`),
    OP_INSTANCE_SHUTDOWN: (op) => (op.ignore_offline_nodes ? null : `stopped ${op.instance_name}`),
    OP_INSTANCE_REBOOT: (op) => `rebooted ${op.instance_name}`,
    OP_INSTANCE_CLONE: (op, result) => `cloned ${op.instance_name} to ${op.new_name} on ${result}`,
    OP_INSTANCE_EJECT: (op) => `ejected the CD-ROM of ${op.instance_name}`,
    OP_INSTANCE_REMOVE: (op) => `removed ${op.instance_name}`,
    OP_INSTANCE_RELEASE: (op) => `released ${op.instance_name}; its volumes are kept`,
    OP_INSTANCE_RENAME: (op) => `renamed ${op.instance_name} to ${op.new_name}`,
    OP_INSTANCE_REINSTALL: (op) => `reinstalled ${op.instance_name}`,
    OP_INSTANCE_SET_PARAMS: modified,
    OP_INSTANCE_FAILOVER: (op) =>
      op.cleanup ? migrated(op) : `completed the failover of ${op.instance_name}${toNode(op.target_node)}`,
    OP_INSTANCE_MOVE: (op) => `moved ${op.instance_name}${toNode(op.target_node)}`,
    OP_INSTANCE_GROW_DISK: (op) => `resized disk ${op.disk} of ${op.instance_name}`,
    OP_INSTANCE_REPLACE_DISKS: (op) =>
      op.mode === 'replace_auto' ? null : `replaced the secondary replica of ${op.instance_name}`,
    OP_INSTANCE_RECREATE_DISKS: (op) => `re-created the missing disks of ${op.instance_name}`,
    OP_INSTANCE_VERIFY_DISKS: (op) => `verified the disks of ${op.instance_name}`,
    OP_INSTANCE_DEACTIVATE_DISKS: (op) => `deactivated the disks of ${op.instance_name}`,
  },
} as const satisfies Subject;
