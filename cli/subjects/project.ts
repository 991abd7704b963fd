import type { Subject } from './subject.ts';

export const project = {
  columns: {
    project: [
      'name',
      'usage.instances',
      'usage.vcpus',
      'quota.vcpus',
      'usage.memory',
      'quota.memory',
      'usage.disk',
      'quota.disk',
    ],
  },
  outcomes: {
    OP_PROJECT_ADD: (op) => `created project ${op.project_name}`,
    OP_PROJECT_SET_PARAMS: (op) => `modified project ${op.project_name}`,
    OP_PROJECT_REMOVE: (op) => `removed project ${op.project_name}`,
    OP_PROJECT_GRANT: (op) =>
      op.role === 'none'
        ? `removed ${op.member} from project ${op.project_name}`
        : `gave ${op.member} the role ${op.role} in project ${op.project_name}`,
    OP_INSTANCE_SET_PROJECT: (op) =>
      `moved ${op.instance_name} ${op.project ? `to project ${op.project}` : 'out of its project'}`,
  },
} as const satisfies Subject;
