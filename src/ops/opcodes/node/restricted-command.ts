/**
 * Runs one of the administrator's restricted commands on several nodes in parallel. The result has one
 * element per node, in order: `[true, output]` or `[false, error message]`.
 */
import type { RunContext } from '../../engine/op-context.ts';
import { flag, listOf, name, nullable, optional, parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, findNode, needNode, nodeLock } from '../common/lookup.ts';

const parse = parser({
  command: name,
  nodes: optional(listOf(name, 1_000), []),
  node_uuids: nullable(listOf(name, 1_000)),
  use_locking: optional(flag, false),
});

interface RestrictedParams {
  readonly command: string;
  readonly nodes: readonly string[];
  readonly use_locking: boolean;
}

export const restrictedCommand: Opcode<RestrictedParams> = {
  id: 'OP_RESTRICTED_COMMAND',
  version: 1,
  rights: 'internal',
  parse(input) {
    const { command, nodes, node_uuids, use_locking } = parse(input);
    const refs = node_uuids ?? nodes;
    if (refs.length === 0) throw wrongInput('no nodes were given: expected at least one');
    return { command, nodes: refs, use_locking };
  },
  summary: ({ command }) => summary('OP_RESTRICTED_COMMAND', command),
  locks: ({ nodes, use_locking }, state) => [
    cluster_shared,
    ...(use_locking ? nodes : []).map((ref) => nodeLock(findNode(state, ref)?.uuid ?? ref, false)),
  ],
  async run(ctx: RunContext, { command, nodes }) {
    const uuids = await ctx.learn('nodes', () => nodes.map((ref) => needNode(ctx.state, ref).uuid));
    return Promise.all(
      uuids.map(async (uuid, at) => {
        try {
          const { output } = await ctx.step(`${command}-${at}`, uuid, 'node.restricted', { command });
          return [true, output] as const;
        } catch (error) {
          if (!(error instanceof OpError)) throw error;
          return [false, error.message] as const;
        }
      }),
    );
  },
};
