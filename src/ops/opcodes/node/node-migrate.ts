/**
 * Migrates all running instances off a node, as Ganeti does. It submits one job per instance, all at once,
 * and does not wait for them. Each job chooses its own target when it runs, so it may find that earlier jobs
 * have used up the capacity. In contrast, `node-evacuate.ts` makes one plan for all instances.
 */

import type { OpInput } from '../../../config/model.ts';
import { submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { nodeHooks } from '../../hooks/declare-hooks.ts';
import { flag, name, nullable, oneOf, optional, parser, wrongInput } from '../../params.ts';
import { built_in_allocator } from '../../planning/pick-node.ts';
import { previewMove } from '../../preview/child-moves.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { cluster_shared, findNode, needNode, node_ref, nodeLock, refOf } from '../common/lookup.ts';

const parse = parser({
  ...node_ref,
  mode: nullable(oneOf('live', 'non-live')),
  live: nullable(flag),
  target_node: nullable(name),
  target_node_uuid: nullable(name),
  // Ignored, as in OP_INSTANCE_MIGRATE.
  allow_runtime_changes: { ...optional(flag, true), unused: true },
  ignore_ipolicy: optional(flag, false),
  iallocator: { ...nullable(built_in_allocator), unused: true },
});

interface NodeMigrateParams {
  readonly node: string;
  readonly target: string | null;
  /** The options that are passed unchanged to every migration job. */
  readonly options: Pick<ReturnType<typeof parse>, 'mode' | 'live' | 'ignore_ipolicy'>;
}

export const nodeMigrate: Opcode<NodeMigrateParams> = {
  id: 'OP_NODE_MIGRATE',
  version: 1,
  hooks: nodeHooks('node-migrate', { pre: 'leader', post: 'leader' }),
  rights: { kind: 'node', verb: 'move', params: ['mode', 'live', 'target_node'] },
  parse(input) {
    const { node_name, node_uuid, target_node, target_node_uuid, ...options } = parse(input);
    const { live, mode } = options;
    if (live !== null && mode !== null) throw wrongInput(`live=${live} and mode=${mode} cannot be combined`);
    return {
      node: refOf('node_name', node_name, node_uuid),
      target: target_node_uuid ?? target_node,
      options,
    };
  },
  summary: (given) => summary('OP_NODE_MIGRATE', given.node),
  locks: (given, state) => [cluster_shared, nodeLock(findNode(state, given.node)?.uuid ?? given.node, false)],
  async run(ctx: RunContext, given) {
    const { node, ops } = await ctx.learn('plan', () => makePlan(ctx, given));
    if (ops.length === 0) {
      await ctx.log(`node ${node} has no running instances`);
      return { jobs: [] };
    }
    ctx.intend(async (preview) => {
      for (const op of ops) {
        const instance = { name: String(op['instance_name']), uuid: String(op['instance_uuid']) };
        await previewMove(preview, instance, op, false);
      }
    });
    // Submitted jobs are not rolled back.
    ctx.pointOfNoReturn();
    const jobs = await submitChildren(ctx, 'migrations', ops, `migration ${ctx.job} of node ${node}`);
    return { jobs: jobs.map((id) => [true, id] as const) };
  },
};

function makePlan(
  { state }: RunContext,
  given: NodeMigrateParams,
): { readonly node: string; readonly ops: readonly OpInput[] } {
  const node = needNode(state, given.node);
  const target = given.target === null ? null : needNode(state, given.target);
  if (target?.uuid === node.uuid)
    throw wrongInput(`node ${node.name} is the source node; choose another target`);
  const up = state.find('instances', `owner ${node.uuid}`).filter(({ admin_state }) => admin_state === 'up');
  const to = target === null ? {} : { target_node: target.name, target_node_uuid: target.uuid };
  const ops = up.map(
    ({ name: instance_name, uuid: instance_uuid }): OpInput => ({
      OP_ID: 'OP_INSTANCE_MIGRATE',
      instance_name,
      instance_uuid,
      ...to,
      ...given.options,
    }),
  );
  return { node: node.name, ops };
}
