/** Removes a project (a tenant) that owns nothing. */

import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { commitPlanned, projectLocks } from './project-spec.ts';

export const projectRemove: Opcode<{ readonly project_name: string }> = {
  id: 'OP_PROJECT_REMOVE',
  version: 1,
  rights: 'cluster',
  parse: parser({ project_name: name }),
  summary: (given) => summary('OP_PROJECT_REMOVE', given.project_name),
  locks: projectLocks,
  run: (ctx: RunContext, given) =>
    commitPlanned(ctx, (time) => ({ type: 'project-remove', time, name: given.project_name })),
};
