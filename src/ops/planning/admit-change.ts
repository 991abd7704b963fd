/**
 * Checks that a changed setting does not break N+1 redundancy. One setting may raise the needs of many guests
 * at once.
 */

import type { StateView } from '../../config/api.ts';
import type { Params, TableName, Tables } from '../../config/model.ts';
import type { LossReport } from '../../placement/capacity/cluster-report.ts';
import type { DiskTemplate } from '../../placement/model/cluster.ts';
import type { RunContext } from '../engine/op-context.ts';
import { clusterOf, needNode } from '../opcodes/common/lookup.ts';
import { admissionOf, admissionRefusal, awaitCapacity } from './pick-node.ts';
import { mainLocalTemplate } from './pool-space.ts';

type Changeable = 'cluster' | 'groups' | 'nodes' | 'instances';

/**
 * Returns a view of the state in which one object is replaced by a changed version. The change must not
 * affect a field by which the table is indexed.
 */
export function stateWithChanged<T extends Changeable>(
  state: StateView,
  table: T,
  changed: Tables[T],
): StateView {
  const swap = <V>(from: TableName, value: V): V =>
    from === table && (value as Tables[T] | undefined)?.uuid === changed.uuid ? (changed as V) : value;
  const swapAll = <V>(from: TableName, values: readonly V[]): readonly V[] =>
    from === table ? values.map((value) => swap(from, value)) : values;
  return {
    index: state.index,
    get: (from, key) => swap(from, state.get(from, key)),
    list: (from) => swapAll(from, state.list(from)),
    find: (from, term) => swapAll(from, state.find(from, term)),
    count: (from) => state.count(from),
    foresee: (command) => state.foresee(command),
  };
}

/**
 * Returns whether the node parameters set `auto_balloon`. Such a change needs the N+1 check, because without
 * automatic ballooning every guest needs its `maxmem`.
 */
export const namesBallooning = (ndparams: Params | null): boolean => ndparams?.['auto_balloon'] !== undefined;

/**
 * Checks a change against N+1 redundancy. It does nothing unless the cluster has `--admission refuse`. Call
 * it inside `learn`.
 * @throws OpError if a group that has redundancy would lose it.
 */
export async function admitChange<T extends Changeable>(
  ctx: RunContext,
  table: T,
  changed: Tables[T],
): Promise<void> {
  const { admission, loss } = admissionOf(clusterOf(stateWithChanged(ctx.state, table, changed)));
  const unsafe = admission === 'refuse' ? await lostRedundancy(ctx, table, changed) : null;
  if (unsafe !== null) throw admissionRefusal(loss, unsafe);
}

/** Resolves with a failure that a group would no longer survive after the change, or with null. */
export async function lostRedundancy<T extends Changeable>(
  ctx: RunContext,
  table: T,
  changed: Tables[T],
): Promise<string | null> {
  const { state, ports } = ctx;
  const supposed = stateWithChanged(state, table, changed);
  const { loss } = admissionOf(clusterOf(supposed));
  await awaitCapacity(ctx);
  const template = mainLocalTemplate(clusterOf(state)) as DiskTemplate;
  const ask = { type: 'capacity', template, lost: [], losses: [loss], losses_only: true } as const;
  const fatalLosses = async (view: StateView): Promise<readonly LossReport[]> =>
    (await ports.placement.report(ask, view)).losses.filter(({ homeless }) => homeless.length > 0);
  const after = await fatalLosses(supposed);
  if (after.length === 0) return null;
  const groupOf = ({ nodes }: LossReport): string => needNode(state, nodes[0]!).group;
  const lacking = new Set((await fatalLosses(state)).map(groupOf));
  const fresh = after.find((one) => !lacking.has(groupOf(one)));
  return fresh ? `if ${fresh.name} failed, ${fresh.homeless[0]!.text}` : null;
}
