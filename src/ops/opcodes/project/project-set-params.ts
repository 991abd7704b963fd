/**
 * Changes the description and the quota of a project (a tenant), and the resources that it may use. Its
 * existing instances are not changed.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import {
  commitPlanned,
  givenSettings,
  type ProjectParams,
  project_params,
  projectLocks,
} from './project-spec.ts';

const parse = parser(project_params);

export const projectSetParams: Opcode<ProjectParams> = {
  id: 'OP_PROJECT_SET_PARAMS',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const { project_name, ...changes } = parse(input);
    if (Object.values(changes).every((value) => value === null))
      throw wrongInput(`no changes were given for project ${project_name}`);
    return { project_name, ...changes };
  },
  summary: (given) => summary('OP_PROJECT_SET_PARAMS', given.project_name),
  locks: projectLocks,
  run: (ctx: RunContext, given) =>
    commitPlanned(ctx, (time) => {
      const name = given.project_name;
      const changes = givenSettings(ctx.state, given, ctx.state.get('projects', name) ?? {});
      return { type: 'project-set', time, name, changes };
    }),
};
