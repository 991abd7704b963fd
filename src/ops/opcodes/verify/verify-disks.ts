/**
 * Reports missing disks in Ganeti's result format, which has three elements: the nodes that could not be
 * asked, each with the reason; the instances whose disks need to be activated; and the missing disks by
 * instance, each as `[node, disk]`. The second element is always empty, because disks need no manual
 * activation and out-of-sync replicas resync automatically.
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

/** Submits one verification job for each node group. */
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
    const unreachable: Record<string, string> = {};
    const missing: Record<string, (readonly [string, string])[]> = {};
    for (const { uuid, name: node, report, problem } of await reports()) {
      // An offline node is not expected to answer.
      if (report === null && !ctx.state.get('nodes', uuid)?.offline) unreachable[node] = problem;
      for (const { instance, disk } of report?.missing_disks ?? [])
        missing[instance] = [...(missing[instance] ?? []), [node, disk]];
    }
    return [unreachable, [], missing];
  },
};
