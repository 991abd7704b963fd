/** The last line of a job that succeeded: what it did, in plain words. */
import type { Job, JobOp, OpInput } from '../../src/config/model.ts';

/** Returns null where the job's log says it better, or where the result depends on more than the input. */
type Describe = (input: OpInput, result: unknown) => string | null;

const toNode = (node: unknown): string => (typeof node === 'string' ? ` to ${node}` : '');

/** `tag a`, or `tags a, b`. */
function named(noun: string, given: unknown): string {
  const names = [...new Set([given].flat())];
  return `${noun}${names.length === 1 ? '' : 's'} ${names.join(', ')}`;
}

function created({ instance_name, forthcoming }: OpInput, result: unknown): string {
  const where = Array.isArray(result) && result.length > 0 ? ` on ${result[0]}` : '';
  return `${forthcoming ? 'reserved' : 'created'} ${instance_name}${where}`;
}

function migrated({ instance_name, target_node, cleanup, allow_failover }: OpInput): string {
  if (cleanup) return `cleaned up the migration of ${instance_name}`;
  return `${allow_failover ? 'moved' : 'migrated'} ${instance_name}${toNode(target_node)}`;
}

const descriptions: Readonly<Record<string, Describe>> = {
  OP_INSTANCE_CREATE: created,
  OP_INSTANCE_MIGRATE: migrated,
  // On an offline node these two only record the wanted state.
  OP_INSTANCE_STARTUP: (op) => (op.ignore_offline_nodes ? null : `started ${op.instance_name}`),
  OP_INSTANCE_SHUTDOWN: (op) => (op.ignore_offline_nodes ? null : `stopped ${op.instance_name}`),
  OP_INSTANCE_REBOOT: (op) => `rebooted ${op.instance_name}`,
  OP_INSTANCE_CLONE: (op, result) => `cloned ${op.instance_name} to ${op.new_name} on ${result}`,
  OP_SNAPSHOT_CREATE: (op, result) => `created snapshot ${result} of ${op.instance_name}`,
  OP_SNAPSHOT_ROLLBACK: (op) => `rolled ${op.instance_name} back to snapshot ${op.snapshot_name}`,
  OP_SNAPSHOT_REMOVE: (op) => `removed snapshot ${op.snapshot_name} of ${op.instance_name}`,
  OP_INSTANCE_EJECT: (op) => `ejected the CD-ROM of ${op.instance_name}`,
  OP_INSTANCE_REMOVE: (op) => `removed ${op.instance_name}`,
  OP_INSTANCE_RELEASE: (op) => `released ${op.instance_name}; its volumes are kept`,
  OP_INSTANCE_RENAME: (op) => `renamed ${op.instance_name} to ${op.new_name}`,
  OP_INSTANCE_REINSTALL: (op) => `reinstalled ${op.instance_name}`,
  OP_INSTANCE_SET_PARAMS: (op) => `modified ${op.instance_name}`,
  OP_INSTANCE_FAILOVER: (op) =>
    op.cleanup ? migrated(op) : `completed the failover of ${op.instance_name}${toNode(op.target_node)}`,
  OP_INSTANCE_MOVE: (op) => `moved ${op.instance_name}${toNode(op.target_node)}`,
  OP_INSTANCE_GROW_DISK: (op) => `resized disk ${op.disk} of ${op.instance_name}`,
  OP_INSTANCE_REPLACE_DISKS: (op) =>
    op.mode === 'replace_auto' ? null : `replaced the secondary replica of ${op.instance_name}`,
  OP_INSTANCE_RECREATE_DISKS: (op) => `re-created the missing disks of ${op.instance_name}`,
  OP_INSTANCE_VERIFY_DISKS: (op) => `verified the disks of ${op.instance_name}`,
  OP_INSTANCE_DEACTIVATE_DISKS: (op) => `deactivated the disks of ${op.instance_name}`,
  OP_DISK_REMOVE: (op) => `removed disk ${op.disk}`,
  OP_BACKUP_EXPORT: (op) =>
    `backed up ${op.instance_name}${toNode(op.target_node)}${op.remove_instance ? ' and removed the instance' : ''}`,
  OP_BACKUP_CREATE: (op, result) => {
    const { kind, id } = result as { readonly kind: string; readonly id: string };
    return `created ${kind} backup ${id} of ${op.instance_name}`;
  },
  OP_BACKUP_VERIFY: (op, id) => `verified ${op.boot ? 'and booted ' : ''}backup ${id} of ${op.instance_name}`,
  OP_BACKUP_RESTORE: (op, id) => `restored ${op.new_name ?? op.instance_name} from backup ${id}`,
  OP_BACKUP_DELETE: (op) =>
    `deleted ${named('backup', op.ids)} of ${op.instance_name} from target ${op.target}`,
  OP_BACKUP_TARGET_ADD: (op) => `added backup target ${op.target}`,
  OP_BACKUP_TARGET_SET_PARAMS: (op) => `modified backup target ${op.target}`,
  OP_BACKUP_CONFIG: (op) => `saved the configuration to ${op.target}`,
  OP_BACKUP_TARGET_TAKE_OVER: (op) => `took over backup target ${op.target}`,
  OP_BACKUP_TARGET_REMOVE: (op) => `removed backup target ${op.target}; its files are kept`,
  OP_BACKUP_SCHEDULE_ADD: (op) => `added backup schedule ${op.schedule_name}`,
  OP_BACKUP_SCHEDULE_SET_PARAMS: (op) => `modified backup schedule ${op.schedule_name}`,
  OP_BACKUP_SCHEDULE_REMOVE: (op) => `removed backup schedule ${op.schedule_name}; its backups are kept`,
  OP_REPLICATION_ADD: (op) => `added replication rule ${op.rule_name}`,
  OP_REPLICATION_SET_PARAMS: (op) => `modified replication rule ${op.rule_name}`,
  OP_REPLICATION_REMOVE: (op) => `removed replication rule ${op.rule_name}`,
  OP_REPLICATION_RUN: () => 'sent the recovery points',
  OP_SITE_SWITCH: (op) => `switched to site ${op.site_name}`,
  OP_SITE_PROMOTE: (op) => `promoted the instances from site ${op.site_name}`,
  OP_SITE_RELEASE: () => 'released the diverged instances',
  OP_BACKUP_SCHEDULE_RUN: (op) => `ran backup schedule ${op.schedule_name}`,
  OP_FIREWALL_ADD: (op) => `created security group ${op.firewall_name}`,
  OP_FIREWALL_SET_PARAMS: (op) => `modified security group ${op.firewall_name}`,
  OP_FIREWALL_REMOVE: (op) => `removed security group ${op.firewall_name}`,
  OP_PROJECT_ADD: (op) => `created project ${op.project_name}`,
  OP_PROJECT_SET_PARAMS: (op) => `modified project ${op.project_name}`,
  OP_PROJECT_REMOVE: (op) => `removed project ${op.project_name}`,
  OP_PROJECT_GRANT: (op) =>
    op.role === 'none'
      ? `removed ${op.member} from project ${op.project_name}`
      : `gave ${op.member} the role ${op.role} in project ${op.project_name}`,
  OP_INSTANCE_SET_PROJECT: (op) =>
    `moved ${op.instance_name} ${op.project ? `to project ${op.project}` : 'out of its project'}`,
  OP_IMAGE_ADD: (op) => `added image ${op.image_name}`,
  OP_IMAGE_REMOVE: (op) => `removed image ${op.image_name}`,
  OP_NODE_SET_PARAMS: (op) =>
    op.new_name ? `renamed node ${op.node_name} to ${op.new_name}` : `modified node ${op.node_name}`,
  OP_NODE_REMOVE: (op) => `removed node ${op.node_name}`,
  OP_GROUP_ADD: (op) => `created node group ${op.group_name}`,
  OP_GROUP_SET_PARAMS: (op) => `modified node group ${op.group_name}`,
  OP_GROUP_RENAME: (op) => `renamed node group ${op.group_name} to ${op.new_name}`,
  OP_GROUP_REMOVE: (op) => `removed node group ${op.group_name}`,
  OP_GROUP_ASSIGN_NODES: (op) => `assigned ${[op.nodes].flat().join(', ')} to node group ${op.group_name}`,
  OP_GROUP_EVACUATE: (op) => `evacuated node group ${op.group_name}`,
  OP_NETWORK_ADD: (op) => `created network ${op.network_name}`,
  OP_NETWORK_SET_PARAMS: (op) => `modified network ${op.network_name}`,
  OP_NETWORK_RENAME: (op) => `renamed network ${op.network_name} to ${op.new_name}`,
  OP_NETWORK_REMOVE: (op) => `removed network ${op.network_name}`,
  OP_NETWORK_CONNECT: (op) => `connected network ${op.network_name} to node group ${op.group_name}`,
  OP_NETWORK_DISCONNECT: (op) => `disconnected network ${op.network_name} from node group ${op.group_name}`,
  OP_TAGS_SET: (op) => `added tags to ${op.name || 'the cluster'}`,
  OP_TAGS_DEL: (op) => `removed ${named('tag', op.tags)} from ${op.name || 'the cluster'}`,
  OP_CLUSTER_SET_PARAMS: () => 'modified the cluster settings',
  OP_CLUSTER_RENAME: (op) => `renamed the cluster to ${op.name}`,
  OP_CLUSTER_DESTROY: () => 'destroyed the cluster',
  OP_CLUSTER_ACTIVATE_MASTER_IP: () => 'activated the master IP address',
  OP_CLUSTER_DEACTIVATE_MASTER_IP: () => 'deactivated the master IP address',
};

function describeOp({ input, result }: JobOp): readonly string[] {
  const text = input.dry_run ? null : descriptions[input.OP_ID]?.(input, result);
  return text ? [text] : [];
}

/** `Created web1 on n2 (job 1 succeeded)`, or just `Job 1 succeeded`. */
export function successLine({ id, ops }: Job): string {
  const done = ops.flatMap(describeOp);
  // A job of an import has dozens of operations.
  if (done.length === 0 || done.length > 3) return `Job ${id} succeeded`;
  const text = done.join(', ');
  return `${text.charAt(0).toUpperCase()}${text.slice(1)} (job ${id} succeeded)`;
}
