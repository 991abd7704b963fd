/** What the opcodes that list storage have in common: their output fields, and how they ask the nodes. */

import type { RunContext } from '../../engine/op-context.ts';
import { shorten, wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';
import { needNode } from '../common/lookup.ts';

export interface AskedNode {
  readonly uuid: string;
  readonly name: string;
}

export function readFields<F extends string>(known: readonly F[], given: readonly string[]): readonly F[] {
  return given.map((field) => {
    const found = known.find((each) => each === field);
    if (found !== undefined) return found;
    throw wrongInput(`unknown output field ${shorten(field)}: expected any of ${known.join(', ')}`);
  });
}

/** As in Ganeti, nodes that are marked offline are left out. No names means all nodes. */
export function nodesToAsk({ state }: RunContext, refs: readonly string[]): readonly AskedNode[] {
  return (refs.length === 0 ? state.list('nodes') : refs.map((ref) => needNode(state, ref)))
    .filter(({ offline, vm_capable }) => !offline && vm_capable)
    .map(({ uuid, name }) => ({ uuid, name }))
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

/**
 * Collects the rows of all nodes. A node that fails or is down (`ask` returns null) contributes no rows and
 * causes a warning.
 */
export async function rowsOfNodes<Row>(
  ctx: RunContext,
  nodes: readonly AskedNode[],
  ask: (step: string, node: AskedNode) => Promise<readonly Row[] | null>,
): Promise<readonly Row[]> {
  const rows = await Promise.all(
    nodes.map(async (node, at): Promise<readonly Row[]> => {
      const found = await ask(`ask-${at}`, node).catch((error: unknown) => {
        if (!(error instanceof OpError)) throw error;
        return error.message;
      });
      if (found !== null && typeof found !== 'string') return found;
      await ctx.log(
        `no storage information from node ${node.name}: ${found ?? 'the node is down'}`,
        'warning',
      );
      return [];
    }),
  );
  return rows.flat();
}
