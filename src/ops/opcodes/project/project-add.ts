/** Creates a project, which is a tenant with its own instances, users and quota. */

import { projectName } from '../../../config/projects/project-schemas.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { parser, shorten, wrongInput } from '../../params.ts';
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
const defaults = { description: '', quota: {}, networks: [], groups: null, backup_targets: [], grants: [] };

export const projectAdd: Opcode<ProjectParams> = {
  id: 'OP_PROJECT_ADD',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = parse(input);
    const problem = projectName.safeParse(given.project_name).error?.issues[0]?.message;
    if (problem)
      throw wrongInput(
        `invalid project name ${shorten(given.project_name)}: ${problem}`,
        invalidParameter('project_name'),
      );
    return given;
  },
  summary: (given) => summary('OP_PROJECT_ADD', given.project_name),
  locks: projectLocks,
  run: (ctx: RunContext, given) =>
    commitPlanned(ctx, (time) => {
      const settings = { ...defaults, ...givenSettings(ctx.state, given, {}) };
      return {
        type: 'project-add',
        time,
        project: { ...settings, uuid: ctx.draw.uuid(), name: given.project_name },
      };
    }),
};
