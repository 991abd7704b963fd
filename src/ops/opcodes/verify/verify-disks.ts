/**
 * Which disks are not where they should be, in Ganeti's form: nodes that could not be asked with the reason,
 * instances whose disks are to be activated, and missing disks by instance as `[node, disk]`. The second is
 * always empty: disks are files, and copies that are behind are brought up to date by themselves.
 */
import { submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, name, nullable, optional, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, needGroup } from '../common/lookup.ts';
import { askNodes } from './verify-run.ts';

const is_strict = { ...optional(flag, true), unused: true } as const;
const parse = parser({ group_name: nullable(name), is_strict });
const parseGroup = parser({ group_name: name, is_strict });

/** Has a job look at each group. */
export const clusterVerifyDisks: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_CLUSTER_VERIFY_DISKS',
  version: 1,
  rights: 'internal',
  parse,
  summary: (given) => summary('OP_CLUSTER_VERIFY_DISKS', given.group_name),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const groups = await ctx.learn('groups', () =>
      given.group_name === null
        ? ctx.state.list('groups').map((group) => group.name)
        : [needGroup(ctx.state, given.group_name).name],
    );
    ctx.pointOfNoReturn();
    const ops = groups.map((group_name) => ({ OP_ID: 'OP_GROUP_VERIFY_DISKS', group_name }));
    const jobs = await submitChildren(ctx, 'groups', ops, `verification ${ctx.job} of disks`);
    return { jobs: jobs.map((id) => [true, id] as const) };
  },
};

export const groupVerifyDisks: Opcode<ReturnType<typeof parseGroup>> = {
  id: 'OP_GROUP_VERIFY_DISKS',
  version: 1,
  rights: 'internal',
  parse: parseGroup,
  summary: (given) => summary('OP_GROUP_VERIFY_DISKS', given.group_name),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const reports = await askNodes(ctx, () => needGroup(ctx.state, given.group_name).uuid);
    const silent: Record<string, string> = {};
    const missing: Record<string, (readonly [string, string])[]> = {};
    for (const { uuid, name: node, report, problem } of await reports()) {
      // Of one that is marked offline no answer is expected.
      if (report === null && !ctx.state.get('nodes', uuid)?.offline) silent[node] = problem;
      for (const { instance, disk } of report?.missing_disks ?? [])
        missing[instance] = [...(missing[instance] ?? []), [node, disk]];
    }
    return [silent, [], missing];
  },
};
