/**
 * The opcodes whose dry run can be made without a job. That is not in the audit trail, so opcodes that
 * contact a server of the caller's choice, such as a new backup target, are left out.
 */

const listed: ReadonlySet<string> = new Set(
  `INSTANCE_CLONE INSTANCE_CREATE INSTANCE_EJECT INSTANCE_FAILOVER INSTANCE_GROW_DISK INSTANCE_MIGRATE
  INSTANCE_MOVE INSTANCE_MOVE_DISK INSTANCE_REBOOT INSTANCE_REINSTALL INSTANCE_REMOVE INSTANCE_RENAME
  INSTANCE_REPLACE_DISKS INSTANCE_SET_PARAMS INSTANCE_SET_PROJECT INSTANCE_STARTUP
  SNAPSHOT_CREATE SNAPSHOT_REMOVE SNAPSHOT_ROLLBACK BACKUP_CREATE BACKUP_RESTORE IMAGE_REMOVE
  NODE_REMOVE NODE_SET_PARAMS NODE_UNDRAIN GROUP_ASSIGN_NODES GROUP_REMOVE POOL_REMOVE PROJECT_REMOVE
  FIREWALL_REMOVE NETWORK_ADD NETWORK_CONNECT NETWORK_DISCONNECT NETWORK_REMOVE NETWORK_SET_PARAMS`
    .split(/\s+/)
    .map((name) => `OP_${name}`),
);

export const runsWithoutJob = ({ OP_ID }: { readonly OP_ID: string }): boolean => listed.has(OP_ID);

/** The most opcodes that one request may have. */
export const max_dry_runs = 50;
