/** Adds `--ignore-ipolicy` to an action, so that it may exceed the instance policy. */

import type { ErrorInfo } from '../../src/errors/error-info.ts';
import type { Action } from '../actions/action.ts';
import { withOverride } from '../actions/overrides.ts';

const opcodes = /^OP_(INSTANCE_(CREATE|CLONE|SET_PARAMS|GROW_DISK|MIGRATE|FAILOVER|MOVE)|BACKUP_RESTORE)$/;

export const isPolicyRefusal = (info: ErrorInfo): boolean =>
  info.reason === 'policy-violated' ||
  (info.reason === 'no-capacity' && (info.fields.shortages ?? []).includes('policy'));

export const canIgnorePolicy = ({ jobs }: Action): boolean =>
  jobs.length > 0 && jobs.flat().every(({ OP_ID }) => opcodes.test(OP_ID));

export const ignoringPolicy = (action: Action): Action =>
  withOverride(action, { words: ['--ignore-ipolicy'], params: { ignore_ipolicy: true } });
