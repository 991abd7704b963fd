/**
 * Monitors the total and free space of the shared storage pools that this node uses, such as its Ceph pool.
 */

import { sharedPoolTemplates } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { LiveNode, SharedPoolSpace } from '../../../ops/types.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { PoolDeps } from './pools.ts';

/**
 * The maximum length of a problem text. It is limited because the text is sent to the leader with every
 * heartbeat.
 */
const problem_length = 300;

/**
 * The returned function gives the last known space and starts the next reading. It never waits for the
 * storage.
 */
export function watchSharedPools(
  { state, drivers }: PoolDeps,
  node_uuid: string,
): () => LiveNode['shared_pools'] {
  const last = new Map<string, SharedPoolSpace>();
  const reading = new Set<string>();

  async function read(template: string): Promise<void> {
    reading.add(template);
    const [usage] = await storageOf(drivers, template).pools();
    reading.delete(template);
    if (usage === undefined) return void last.delete(template);
    const { location, total_mib, free_mib, problem } = usage;
    last.set(template, {
      location,
      total_mib,
      free_mib,
      ...(problem && { problem: problem.slice(0, problem_length) }),
    });
  }

  return () => {
    const cluster = state.get('cluster', cluster_key);
    const templates =
      cluster && state.get('nodes', node_uuid)?.vm_capable ? sharedPoolTemplates(cluster) : [];
    for (const template of templates) if (!reading.has(template)) void read(template);
    const known = [...last].filter(([template]) => templates.includes(template));
    return known.length === 0 ? undefined : Object.fromEntries(known);
  };
}
