/** Moves an instance, with its disks and snapshots, into a project or out of one. */

import type { RunContext } from '../../engine/op-context.ts';
import { name, type Parsed, parser, text } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { instanceLocks, needInstance } from '../common/lookup.ts';
import { commitPlanned } from './project-spec.ts';

const params = { instance_name: name, project: text };

export const instanceSetProject: Opcode<Parsed<typeof params>> = {
  id: 'OP_INSTANCE_SET_PROJECT',
  version: 1,
  rights: 'cluster',
  parse: parser(params),
  summary: (given) => summary('OP_INSTANCE_SET_PROJECT', given.instance_name),
  locks: (given, state) => instanceLocks(state, given.instance_name),
  effectOnGuest: () => 'none',
  run: (ctx: RunContext, given) =>
    commitPlanned(ctx, (time) => ({
      type: 'instance-project',
      time,
      uuid: needInstance(ctx.state, given.instance_name).uuid,
      project: given.project || null,
    })),
};
