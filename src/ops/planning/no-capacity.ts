/**
 * The error for a request that the cluster has no capacity for. The users of a project (a tenant) see only
 * which kinds of resources are short, and not the details about nodes.
 */
import { because } from '../../errors/error-info.ts';
import { explainRefusals, type NodeRefusal, type RefusedFor } from '../../placement/placement-ask.ts';
import { OpError } from '../types.ts';

export type Shortage = 'memory' | 'disk' | 'CPU' | 'policy' | 'network';

const refusals_by_shortage: readonly (readonly [Shortage, readonly RefusedFor[]])[] = [
  ['memory', ['memory']],
  ['disk', ['disk', 'spindles']],
  ['CPU', ['cpu']],
  ['policy', ['policy']],
];

export const noCapacity = (message: string, ...shortages: readonly Shortage[]): OpError =>
  new OpError('OpPrereqError', message, 'insufficient_resources', because('no-capacity', { shortages }));

/** @param summary The start of the message, which the refusal of each node follows. */
export function noNodeFits(summary: string, refused: readonly NodeRefusal[]): OpError {
  const shortages = refusals_by_shortage
    .filter(([, codes]) => refused.some(({ code }) => codes.includes(code)))
    .map(([shortage]) => shortage);
  if (refused.some(({ lacks_network }) => lacks_network)) shortages.push('network');
  return noCapacity(`${summary}: ${explainRefusals(refused)}`, ...shortages);
}
