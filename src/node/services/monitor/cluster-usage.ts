/** Gathers usage figures and their history from the nodes on request. It needs no leader. */
import type { Node } from '../../../config/model.ts';
import type { Member } from '../../base/member-types.ts';
import type { PeerMethod, PeerParams, PeerResult } from '../../base/peer-calls.ts';
import { gridOf, mergeSeries, timesOf } from './history.ts';
import { type History, instance_series, node_series, type Usage } from './usage-types.ts';

export type GatherDeps = Pick<Member, 'env' | 'state'> & { readonly mesh: Pick<Member['mesh'], 'call'> };

const ask_timeout_ms = 2_000;

const byName = (a: { readonly name: string }, b: { readonly name: string }): number =>
  a.name < b.name ? -1 : 1;

/**
 * Calls a method on the nodes in parallel. A node that is down, slow or of an older release counts as
 * unreachable. The answers keep the order of `nodes`.
 */
export async function askNodes<M extends PeerMethod>(
  { mesh }: Pick<GatherDeps, 'mesh'>,
  nodes: readonly Node[],
  method: M,
  params: PeerParams<M>,
): Promise<{ answers: readonly (readonly [Node, PeerResult<M>])[]; unreachable: readonly string[] }> {
  const outcomes = await Promise.allSettled(
    nodes.map(({ member }) => mesh.call(member, method, params, { timeout_ms: ask_timeout_ms })),
  );
  return {
    answers: outcomes.flatMap((outcome, at) =>
      outcome.status === 'fulfilled' ? [[nodes[at]!, outcome.value] as const] : [],
    ),
    unreachable: nodes.flatMap(({ name }, at) => (outcomes[at]!.status === 'rejected' ? [name] : [])).sort(),
  };
}

export async function gatherUsage(deps: GatherDeps): Promise<Usage> {
  const { env, state } = deps;
  const { answers, unreachable } = await askNodes(deps, state.list('nodes'), 'usage.latest', {});
  const instances = answers.flatMap(([node, { instances: guests }]) =>
    guests.flatMap((guest) => {
      const instance = state.get('instances', guest.uuid);
      // Use only the figures from the instance's primary node. Around a migration, two nodes have a process
      // for the guest.
      return instance?.owner.node === node.uuid ? [{ name: instance.name, node: node.name, ...guest }] : [];
    }),
  );
  return {
    time: env.wall_s(),
    unreachable,
    nodes: answers.map(([{ name, uuid }, { node }]) => ({ name, uuid, ...node })).sort(byName),
    instances: instances.sort(byName),
  };
}

/**
 * Each node keeps the part of an instance's history from when the instance ran there, so all nodes are asked
 * for it.
 */
export async function gatherHistory(
  deps: GatherDeps,
  kind: 'node' | 'instance',
  uuid: string,
  seconds: number,
): Promise<History> {
  const { env, state } = deps;
  const grid = gridOf(seconds, env.wall_s());
  const first = kind === 'node' ? uuid : state.get('instances', uuid)?.owner.node;
  const all = state.list('nodes');
  const nodes = [
    ...all.filter((node) => node.uuid === first),
    ...all.filter((node) => node.uuid !== first && kind === 'instance'),
  ];
  const { answers, unreachable } = await askNodes(deps, nodes, 'usage.history', { uuid, grid });
  const parts = answers.flatMap(([, series]) => (series ? [series] : []));
  const series = mergeSeries(kind === 'node' ? node_series : instance_series, grid.count, parts);
  return { step_s: grid.step_s, time: timesOf(grid), series, unreachable };
}
