/** Finds everything that has volumes in a storage pool. */

import { isFinal } from '../jobs/job-status.ts';
import { jobKey } from '../keys.ts';
import type { Disk, Step } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import type { TableReader } from '../store/table-reader.ts';
import { isSamePlace, type PooledDisk, type PoolPlace, poolOnNode } from './pools.ts';

type Reader = Pick<TableReader, 'get' | 'list'>;

interface Content {
  /** A description for messages. */
  readonly what: string;
  /** The UUIDs of the nodes that need the pool for it. */
  readonly nodes: readonly string[];
  /** Set for a former disk, which its host deletes by itself once the successor is proven. */
  readonly is_former?: true;
}

export const readerOf = (draft: Draft): Reader => ({
  get: (table, key) => draft.get(table, key),
  list: (table) => [...draft.values(table)],
});

/** Returns the nodes that have the disk or are receiving it. A detached shared disk has none. */
export function nodesUsing(state: Pick<TableReader, 'get'>, disk: Disk): readonly string[] {
  const { owner, migration } = state.get('instances', disk.instance) ?? {};
  return [owner?.node, migration?.node, disk.detached?.node, ...(disk.mirror?.nodes ?? [])].flatMap(
    (node) => node ?? [],
  );
}

/** Finds the volumes in the records of jobs, whose form depends on the opcode. */
function* volumesIn(value: unknown, outer_template = ''): Iterable<PooledDisk & { readonly uuid?: string }> {
  if (typeof value !== 'object' || value === null) return;
  const fields = value as Partial<PooledDisk> & { readonly template?: unknown };
  const named = fields.dev_type ?? fields.template;
  const dev_type = typeof named === 'string' ? named : outer_template;
  if (Array.isArray(fields.logical_id)) yield { ...fields, dev_type };
  else for (const inner of Object.values(value)) yield* volumesIn(inner, dev_type);
}

function runningSteps(state: Reader): readonly Step[] {
  return state.list('steps').filter(({ job, op }) => {
    const status = state.get('jobs', jobKey(job))?.ops[op]?.status;
    return status !== undefined && !isFinal(status);
  });
}

/** Returns the UUIDs of the volumes that running jobs work on. Some of them belong to no disk yet. */
export function volumesOfJobs(state: Reader): readonly string[] {
  return [...new Set([...volumesIn(runningSteps(state))].flatMap(({ uuid }) => uuid || []))];
}

export function* poolContents(state: Reader, place: PoolPlace): Iterable<Content> {
  const isInside = (volume: PooledDisk, node = ''): boolean => {
    const pool = poolOnNode(state, volume, node);
    return pool !== undefined && isSamePlace(pool, place);
  };
  const nameOf = (uuid: string): string => state.get('instances', uuid)?.name ?? 'a removed instance';
  for (const disk of state.list('disks')) {
    const nodes = nodesUsing(state, disk);
    if (!isInside(disk, nodes[0])) continue;
    const what = disk.detached
      ? `the detached disk ${disk.name ?? disk.uuid}`
      : `${disk.iv_name} of ${nameOf(disk.instance)}`;
    yield { what, nodes };
    if (disk.mirror?.stale) yield { what: `a former replica of ${what}`, nodes: disk.mirror.stale };
  }
  for (const { instance, node, dev_type, volume } of state.list('aside_replicas'))
    if (isInside({ ...volume, dev_type }, node))
      yield { what: `a former replica of ${nameOf(instance)}`, nodes: [node] };
  for (const { name, instance, volumes, copies } of state.list('snapshots')) {
    const nodes = Object.keys(copies);
    if (volumes.some((volume) => isInside(volume, nodes[0])))
      yield { what: `snapshot ${name} of ${nameOf(instance)}`, nodes };
  }
  for (const { instance, disks, volumes } of state.list('former_disks'))
    for (const { disk, node } of volumes)
      if (disks.some((each) => each.uuid === disk && isInside(each, node ?? '')))
        yield {
          what: `a former disk${instance === '' ? '' : ` of ${nameOf(instance)}`}`,
          nodes: node === null ? [] : [node],
          is_former: true,
        };
  for (const removal of state.list('pending_removals'))
    if ([...volumesIn(removal)].some((volume) => isInside(volume, removal.node)))
      yield {
        what: `volumes that node ${state.get('nodes', removal.node)?.name} has yet to delete`,
        nodes: [removal.node],
      };
  for (const step of runningSteps(state)) {
    if ([...volumesIn(step)].some((volume) => isInside(volume, step.node)))
      yield { what: `volumes of the running job ${step.job}`, nodes: step.node === '' ? [] : [step.node] };
  }
}
