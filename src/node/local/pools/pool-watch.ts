/**
 * Monitors this node's storage pools. Each pool is read in the background, and a report has its last known
 * space, so a pool that hangs delays neither the report nor another pool.
 */

import { volumeGroupOf } from '../../../config/cluster/storage-dirs.ts';
import { sharedPoolTemplates } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import { markerOf, needsMarker } from '../../../config/storage/markers.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import { because } from '../../../errors/error-info.ts';
import type { DiskSpace, LiveNode, PoolReport } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { driverOfKind } from '../../base/host/pool-guard.ts';
import type { StorageProblem } from '../guests/storage-watch.ts';
import { type Measured, measurePool, type PoolHost } from './measure-pool.ts';

type SpaceReport = Partial<Pick<LiveNode, 'pools' | 'volume_group' | 'shared_pools' | keyof DiskSpace>>;

export interface PoolWatch {
  /** Returns the last known space, and starts the readings that are due. With `thorough`, all are due. */
  report(thorough: boolean): SpaceReport;
  /** Returns the problems that an administrator must attend to, such as a thin pool that is nearly full. */
  problems(): readonly StorageProblem[];
}

interface PoolWatchDeps extends PoolHost {
  readonly env: Pick<Env, 'log'>;
  /** Returns why the last test write in a directory has failed. The caller reports that problem itself. */
  writeProblem(directory: string): string | undefined;
  /** Is called when a problem appears or is resolved. */
  onChange(text: string): void;
}

/** The maximum length of a problem text, which is sent to the leader with every heartbeat. */
const problem_length = 300;

function poolReport({
  total_mib,
  free_mib,
  problem,
  sector_bytes,
  space_id,
  quota,
}: Omit<Measured, 'location'>): PoolReport {
  if (problem) return { total_disk_mib: 0, free_disk_mib: 0, disk_problem: problem.slice(0, problem_length) };
  return {
    total_disk_mib: total_mib,
    free_disk_mib: free_mib,
    ...(sector_bytes && { sector_bytes }),
    ...(space_id && { space_id }),
    ...(quota && { quota }),
  };
}

function problemsIn({ problem, warnings = [], fill_percents }: Measured): readonly StorageProblem[] {
  return (problem === undefined ? warnings : [problem]).map((text) => {
    const percent = fill_percents?.[text];
    return { text, ...(percent === undefined ? because('other') : because('pool-nearly-full', { percent })) };
  });
}

export function watchNodePools(deps: PoolWatchDeps): PoolWatch {
  const { state, drivers, node_uuid } = deps;
  const readings = new Map<string, { last?: Measured | undefined; running?: boolean; wanted?: boolean }>();
  let problems: ReadonlyMap<string, StorageProblem> = new Map();
  let read_index = -1;

  function latest(
    key: string,
    is_due: boolean,
    read: () => Promise<readonly Measured[]>,
  ): Measured | undefined {
    const reading = readings.get(key) ?? {};
    readings.set(key, reading);
    reading.wanted = true;
    if (!reading.running && (is_due || reading.last === undefined || reading.last.problem)) {
      reading.running = true;
      void read().then(([last]) => Object.assign(reading, { last, running: false }));
    }
    return reading.last;
  }

  function note(found: readonly StorageProblem[]): void {
    const now = new Map(found.map((problem) => [problem.text, problem]));
    const fresh = [...now.keys()].filter((text) => !problems.has(text));
    for (const text of fresh) {
      deps.env.log('warn', text);
      deps.onChange(text);
    }
    // A warning that another replaces is not resolved, because the pool may be even fuller now.
    if (fresh.length === 0)
      for (const text of problems.keys())
        if (!now.has(text)) deps.onChange(`resolved: ${text.split(';')[0]}`);
    problems = now;
  }

  function sharedPools(): SpaceReport {
    const cluster = state.get('cluster', cluster_key);
    const templates =
      cluster && state.get('nodes', node_uuid)?.vm_capable ? sharedPoolTemplates(cluster) : [];
    const known = templates.flatMap((template) => {
      const found = latest(`template ${template}`, true, () => storageOf(drivers, template).pools());
      if (found === undefined) return [];
      const { location, total_mib, free_mib, problem } = found;
      return [
        [
          template,
          { location, total_mib, free_mib, ...(problem && { problem: problem.slice(0, problem_length) }) },
        ],
      ];
    });
    return known.length === 0 ? {} : { shared_pools: Object.fromEntries(known) };
  }

  function report(thorough: boolean): SpaceReport {
    for (const [key, reading] of readings) {
      if (!reading.wanted) readings.delete(key);
      reading.wanted = false;
    }
    const all = nodePools(state, node_uuid);
    const has_more = all.some(({ origin }) => origin !== 'default');
    const is_due = thorough || (has_more && state.index !== read_index);
    read_index = state.index;
    const group_name = volumeGroupOf(state, node_uuid);
    const group = group_name
      ? latest(`group ${group_name}`, true, () => driverOfKind(drivers.storage, 'vg').pools())
      : undefined;
    const found = group ? [...problemsIn(group)] : [];
    const pools: Record<string, PoolReport> = {};
    for (const pool of all) {
      const is_marked = needsMarker(state, pool, node_uuid);
      if (!has_more && !is_marked) continue;
      const last = latest(`pool ${markerOf(pool)} ${pool.location}`, is_due, async () => [
        await measurePool(deps, pool),
      ]);
      if (last === undefined) continue;
      const problem = deps.writeProblem(pool.location);
      pools[pool.name] = poolReport({ ...last, ...(problem && { problem }) });
      if (!problem && !last.unreadable && (is_marked || pool.origin !== 'default'))
        found.push(...problemsIn(last));
    }
    note(found);
    // The default pools also have the fields that earlier releases know.
    const failed = (name: string): PoolReport | undefined =>
      pools[name]?.disk_problem ? pools[name] : undefined;
    const volume_group = group && {
      ...(failed('default-vg') ?? poolReport(group)),
      ...(group.spindles && { spindles: group.spindles }),
      ...(group.thin_pool && { thin_pool: failed('default-thin') ?? poolReport(group.thin_pool) }),
    };
    return {
      ...failed('default-dir'),
      ...(volume_group && { volume_group }),
      ...sharedPools(),
      ...(has_more && { pools }),
    };
  }

  return { report, problems: () => [...problems.values()] };
}
