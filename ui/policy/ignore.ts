/** Lets an action exceed the instance policy. Pure. */
import type { Action } from '../actions/action.ts';

const opcodes = /^OP_(INSTANCE_(CREATE|CLONE|SET_PARAMS|GROW_DISK|MIGRATE|FAILOVER|MOVE)|BACKUP_RESTORE)$/;

export const isPolicyRefusal = (message: string): boolean =>
  /(violates|excluded by) policy|instance policy/.test(message);

export const canIgnorePolicy = ({ jobs }: Action): boolean =>
  jobs.length > 0 && jobs.flat().every(({ OP_ID }) => opcodes.test(OP_ID));

export const ignoringPolicy = (action: Action): Action => ({
  ...action,
  commands: action.commands.map((words) => words.toSpliced(2, 0, '--ignore-ipolicy')),
  jobs: action.jobs.map((ops) => ops.map((op) => ({ ...op, ignore_ipolicy: true }))),
});
