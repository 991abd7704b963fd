/** What Ganeti's clients may ask about the logical volumes of nodes, where there are none. */
import type { RunContext } from '../../engine/op-context.ts';
import {
  flag,
  isObject,
  listOf,
  name,
  nullable,
  optional,
  type Param,
  parser,
  wrongInput,
} from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode, OpInput } from '../../types.ts';
import { cluster_shared, clusterOf, needNode, node_ref } from '../common/lookup.ts';
import { storage_type, unitOf } from './node-query-storage.ts';

const parseQuery = parser({
  output_fields: { ...listOf(name, 100), unused: true },
  nodes: optional(listOf(name, 1_000), []),
});

export const nodeQueryVolumes: Opcode<{ readonly nodes: readonly string[] }> = {
  id: 'OP_NODE_QUERYVOLS',
  version: 1,
  parse: parseQuery,
  summary: () => summary('OP_NODE_QUERYVOLS', null),
  locks: () => [cluster_shared],
  run: (ctx: RunContext, { nodes }) =>
    ctx.learn('volumes', () => {
      for (const ref of nodes) needNode(ctx.state, ref);
      return [];
    }),
};

const unit = { ...node_ref, storage_type, name: nullable(name) };

/** Only volume groups can be repaired, and only physical volumes closed to new disks: a job that fails, as Ganeti's. */
function refusing(
  id: string,
  what: string,
  known: (input: OpInput) => { readonly storage_type: string },
): Opcode<{ readonly storage_type: string }> {
  return {
    id,
    version: 1,
    parse: known,
    summary: () => summary(id, null),
    locks: () => [cluster_shared],
    async run(ctx: RunContext, given) {
      const { type } = unitOf(clusterOf(ctx.state), given.storage_type);
      throw wrongInput(`storage units of type ${type} cannot be ${what}`);
    },
  };
}

const changes: Param<unknown> = {
  expected: 'an object',
  required: true,
  read: (value) => (isObject(value) ? value : undefined),
};

export const nodeModifyStorage = refusing('OP_NODE_MODIFY_STORAGE', 'modified', parser({ ...unit, changes }));
export const nodeRepairStorage = refusing(
  'OP_REPAIR_NODE_STORAGE',
  'repaired',
  parser({ ...unit, ignore_consistency: optional(flag, false) }),
);
