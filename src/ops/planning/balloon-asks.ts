/**
 * Adapts allocation requests to automatic ballooning. A placement request has a single memory size, but a new
 * instance needs less memory on nodes that balloon.
 */
import type { StateView } from '../../config/api.ts';
import type { AllocateAsk, PlacementAnswer } from '../../placement/placement-ask.ts';
import { leastMemory, type SizedInstance } from './ballooning.ts';

/**
 * Returns the requests to try in order. If only some nodes balloon, the first asks for `maxmem` on all nodes,
 * and the second for `minmem` on the nodes that balloon.
 */
export function asksByBallooning(
  state: StateView,
  ask: AllocateAsk,
  instance: SizedInstance,
): readonly AllocateAsk[] {
  const most_mib = ask.instance.memory_mib;
  const needs = state
    .list('nodes')
    .filter(({ group, vm_capable }) => vm_capable && (ask.group ?? group) === group)
    .map(({ uuid }) => ({ uuid, mib: leastMemory(state, instance, uuid) }));
  const memory_mib = needs.find(({ mib }) => mib < most_mib)?.mib;
  if (memory_mib === undefined) return [ask];
  const text = `cannot hold its maxmem of ${most_mib} MiB, and does not balloon`;
  const others = needs.filter(({ mib }) => mib > memory_mib).map(({ uuid }) => [uuid, text] as const);
  const least = { ...ask, instance: { ...ask.instance, memory_mib }, exclude: [...others, ...ask.exclude] };
  return others.length === 0 ? [least] : [ask, least];
}

/** Tries the requests in order. Returns the first answer that has nodes, or else the last answer. */
export async function firstAnswer(
  asks: readonly AllocateAsk[],
  answer: (ask: AllocateAsk) => Promise<PlacementAnswer>,
): Promise<PlacementAnswer> {
  const found = await answer(asks[0]!);
  return found.nodes !== null || asks.length === 1 ? found : await firstAnswer(asks.slice(1), answer);
}
