import { named, type Subject, toNode } from './subject.ts';

export const backup = {
  columns: {
    export: ['node', 'export'],
    schedule: ['name', 'target', 'at', 'selection', 'keep', 'next_run', 'last_status', 'when'],
  },
  outcomes: {
    OP_BACKUP_EXPORT: (op) =>
      `backed up ${op.instance_name}${toNode(op.target_node)}${op.remove_instance ? ' and removed the instance' : ''}`,
    OP_BACKUP_CREATE: (op, result) => {
      const { kind, id } = result as { readonly kind: string; readonly id: string };
      return `created ${kind} backup ${id} of ${op.instance_name}`;
    },
    OP_BACKUP_VERIFY: (op, id) =>
      `verified ${op.boot ? 'and booted ' : ''}backup ${id} of ${op.instance_name}`,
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
    OP_BACKUP_SCHEDULE_RUN: (op) => `ran backup schedule ${op.schedule_name}`,
  },
} as const satisfies Subject;
