import type { Subject } from './subject.ts';

export const site = {
  columns: {
    replication: ['name', 'site', 'selection', 'every', 'keep', 'paused', 'instances'],
  },
  outcomes: {
    OP_REPLICATION_ADD: (op) => `added replication rule ${op.rule_name}`,
    OP_REPLICATION_SET_PARAMS: (op) => `modified replication rule ${op.rule_name}`,
    OP_REPLICATION_REMOVE: (op) => `removed replication rule ${op.rule_name}`,
    OP_REPLICATION_RUN: () => 'sent the recovery points',
    OP_SITE_SWITCH: (op) => `switched to site ${op.site_name}`,
    OP_SITE_PROMOTE: (op) => `promoted the instances from site ${op.site_name}`,
    OP_SITE_RELEASE: () => 'released the diverged instances',
  },
} as const satisfies Subject;
