/**
 * A request of the IAllocator protocol about the cluster as it is: the message, or what hail answers to it.
 */

import { toGanetiTemplate } from '../../config/disk-templates.ts';
import { formatAnswer } from '../formats/iallocator-answer.ts';
import { readRequest } from '../formats/iallocator-format.ts';
import { formatAllocatorInput, type MessageNames } from '../formats/iallocator-format-write.ts';
import { fieldsOf } from '../formats/json-fields.ts';
import type { PlacementCluster } from '../model/cluster.ts';
import { runAllocator } from './allocator.ts';

/** What is asked. */
export interface AllocatorTrial {
  /** `in`: the message. `out`: the answer. */
  readonly direction: 'in' | 'out';
  /** As in a message. */
  readonly request: object;
  readonly names: MessageNames;
}

/** As JSON. @throws InputError */
export function tryAllocator(cluster: PlacementCluster, trial: AllocatorTrial): string {
  const request = readRequest(fieldsOf(trial.request, 'the request'), cluster);
  if (trial.direction === 'out') return formatAnswer(runAllocator({ cluster, request }).answer);
  return JSON.stringify(JSON.parse(formatAllocatorInput(cluster, request, trial.names)), forGaneti);
}

/** Other allocators know mirrored disks as `drbd`, and place both kinds alike. */
function forGaneti(key: string, value: unknown): unknown {
  if (key === 'disk-templates' && Array.isArray(value))
    return [...new Set(value.map((name) => toGanetiTemplate(name, {})))];
  return key === 'disk_template' ? toGanetiTemplate(value, {}) : value;
}
