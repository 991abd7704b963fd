/**
 * Runs a test request of Ganeti's IAllocator protocol on the current cluster. The result is either the input
 * message for an allocator, or the answer that Ganeti's default allocator, hail, would give.
 */

import { toGanetiTemplate } from '../../config/disk-templates.ts';
import { formatAnswer } from '../formats/iallocator-answer.ts';
import { readRequest } from '../formats/iallocator-format.ts';
import { formatAllocatorInput, type MessageNames } from '../formats/iallocator-format-write.ts';
import { fieldsOf } from '../formats/json-fields.ts';
import type { PlacementCluster } from '../model/cluster.ts';
import { runAllocator } from './allocator.ts';

/** The parameters of the test. */
export interface AllocatorTrial {
  /** `in` returns the input message for an allocator. `out` returns the allocator's answer. */
  readonly direction: 'in' | 'out';
  /** The request, in the format that it has in an IAllocator message. */
  readonly request: object;
  readonly names: MessageNames;
}

/**
 * Returns the message or the answer as JSON.
 * @throws InputError
 */
export function tryAllocator(cluster: PlacementCluster, trial: AllocatorTrial): string {
  const request = readRequest(fieldsOf(trial.request, 'the request'), cluster);
  if (trial.direction === 'out') return formatAnswer(runAllocator({ cluster, request }).answer);
  return JSON.stringify(JSON.parse(formatAllocatorInput(cluster, request, trial.names)), forGaneti);
}

/**
 * A JSON replacer that renames the template `mirror` to `drbd`. Other allocators know only that name, and
 * both are placed in the same way.
 */
function forGaneti(key: string, value: unknown): unknown {
  if (key === 'disk-templates' && Array.isArray(value))
    return [...new Set(value.map((name) => toGanetiTemplate(name, {})))];
  return key === 'disk_template' ? toGanetiTemplate(value, {}) : value;
}
