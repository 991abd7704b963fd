/**
 * Refuses a change that raises a project's usage above a limit. A project's total is only computed if its
 * usage rises.
 */

import { because } from '../../errors/error-info.ts';
import { deviceQuota, projectDevices } from '../devices/pools.ts';
import { isActive } from '../jobs/job-status.ts';
import { jobKey } from '../keys.ts';
import { levelHas } from '../levels.ts';
import { isStandby } from '../sites/standby.ts';
import { sameData } from '../store/canonical.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { changed, type Transition } from './changes.ts';
import { type PoolAmounts, poolQuota, poolRises, poolUsage } from './pool-usage.ts';
import type { Usage } from './project-schemas.ts';
import type { Project, QuotaHold } from './tables.ts';
import {
  type CountedVolume,
  countedVolumes,
  imageMib,
  instanceUsage,
  isSize,
  no_usage,
  projectUsage,
  type QuotaResource,
  quota_resources,
  type UsageView,
} from './usage.ts';

export type OpAt = Pick<QuotaHold, 'job' | 'op'>;

/** The UUIDs of the instances whose usage may have changed. */
function touchedInstances(change: Transition): ReadonlySet<string> {
  const uuids = new Set(change.after.writtenKeys('instances'));
  for (const pair of [...changed(change, 'disks'), ...changed(change, 'snapshots')])
    for (const part of pair) if (part !== undefined) uuids.add(part.instance);
  for (const [was, is] of changed(change, 'cluster'))
    if (!sameData(was?.beparams, is?.beparams))
      for (const { uuid } of change.after.values('instances')) uuids.add(uuid);
  return uuids;
}

/**
 * Whether the instance is a standby, the stopped copy of an instance from another cluster. Its changes are
 * exempt from the quota, because it only follows its original, which the other cluster's quota limits. Its
 * usage still counts when other changes are checked.
 */
function followsOriginal({ after }: Transition, uuid: string): boolean {
  return (
    isStandby(after, uuid) && levelHas(after.cluster().feature_level, 'a standby or a restore beyond a quota')
  );
}

/** Returns the change in usage of each project, by project name. A decrease is negative. */
function usageChanges(change: Transition, instances: readonly string[]): ReadonlyMap<string, Usage> {
  const totals = new Map<string, Usage>();
  for (const [draft, sign] of [
    [change.before, -1],
    [change.after, 1],
  ] as const) {
    const add = (project: string, usage: Partial<Usage>): void => {
      const total = { ...(totals.get(project) ?? no_usage) };
      for (const resource of quota_resources) total[resource] += sign * (usage[resource] ?? 0);
      totals.set(project, total);
    };
    for (const uuid of instances) {
      const instance = draft.get('instances', uuid);
      if (instance?.project) add(instance.project, instanceUsage(draft, instance));
    }
    for (const uuid of change.after.writtenKeys('disks')) {
      const disk = draft.get('disks', uuid);
      if (disk?.detached?.project) add(disk.detached.project, { disk: disk.size });
    }
    for (const name of change.after.writtenKeys('images')) {
      const image = draft.get('images', name);
      if (image?.project) add(image.project, { disk: imageMib(image) });
    }
  }
  return totals;
}

/**
 * Returns the project's quota reservations whose opcodes are still running. A reservation thus ends with its
 * opcode, whatever the outcome, and cannot leak.
 */
function activeHolds(draft: Draft, { holds = [] }: Project): readonly QuotaHold[] {
  return holds.filter(({ job, op }) => {
    const status = draft.get('jobs', jobKey(job))?.ops[op]?.status;
    return status !== undefined && isActive(status);
  });
}

const viewOf = (draft: Draft): UsageView => ({
  get: (table, key) => draft.get(table, key),
  find: (table, term) => draft.find(table, term),
  list: (table) => [...draft.values(table)],
});

const nouns: Readonly<Record<QuotaResource, string>> = {
  instances: 'instances',
  vcpus: 'vCPUs',
  memory: 'memory',
  disk: 'disk space',
  addresses: 'addresses',
};

function refuseExcess(before: Draft, project: Project, asked: Usage, own: QuotaHold | undefined): void {
  const others = activeHolds(before, project).filter((hold) => hold !== own);
  let used: Usage | undefined;
  const resources: string[] = [];
  const problems = quota_resources.flatMap((resource) => {
    const limit = project.quota[resource];
    if (limit === undefined || asked[resource] <= (own?.amount[resource] ?? 0)) return [];
    used ??= projectUsage(viewOf(before), project.name);
    const held = others.reduce((sum, { amount }) => sum + amount[resource], 0);
    if (used[resource] + held + asked[resource] <= limit) return [];
    resources.push(nouns[resource]);
    const unit = isSize(resource) ? ' MiB' : '';
    return excessText(nouns[resource], unit, used[resource], held, asked[resource], limit);
  });
  if (problems.length > 0) refuseOverQuota(project, resources, problems);
}

function excessText(
  noun: string,
  unit: string,
  used: number,
  held: number,
  asked: number,
  limit: number,
): string {
  const reserved = held > 0 ? `, ${held}${unit} reserved by running jobs` : '';
  return `${noun} (${used}${unit} used${reserved}, ${asked}${unit} more requested, limit ${limit}${unit})`;
}

function refuseOverQuota(
  { name }: Project,
  resources: readonly string[],
  problems: readonly string[],
): never {
  refuse(
    'over-quota',
    `project ${name} would exceed its quota of ${problems.join(' and of ')}`,
    because('quota-exceeded', { project: name, resources }),
  );
}

const heldIn = ({ pools = {} }: Partial<QuotaHold>, name: string): number =>
  Object.hasOwn(pools, name) ? pools[name]! : 0;

function refusePoolExcess(
  before: Draft,
  project: Project,
  asked: PoolAmounts,
  own: QuotaHold | undefined,
): void {
  const others = activeHolds(before, project).filter((hold) => hold !== own);
  for (const [name, mib] of asked) {
    const limit = poolQuota(before.cluster(), project, name);
    if (limit === null || mib <= heldIn(own ?? {}, name)) continue;
    if (limit === undefined)
      refuse(
        'denied',
        `project ${project.name} may not use storage pool ${name}; an administrator can grant it with skein project modify ${project.name} --pools ${name}`,
        because('project-refuses'),
      );
    const used = poolUsage(before, project.name).get(name) ?? 0;
    const held = others.reduce((sum, hold) => sum + heldIn(hold, name), 0);
    if (used + held + mib <= limit) continue;
    const noun = `disk space in pool ${name}`;
    refuseOverQuota(project, [noun], [excessText(noun, ' MiB', used, held, mib, limit)]);
  }
}

/** Returns the project's volumes in `draft` that the change may have touched. */
function touchedVolumes(
  { after }: Transition,
  draft: Draft,
  instances: readonly string[],
  project: string,
): readonly CountedVolume[] {
  const owned = instances
    .flatMap((uuid) => draft.get('instances', uuid) ?? [])
    .filter((instance) => instance.project === project);
  const detached = [...after.writtenKeys('disks')]
    .flatMap((uuid) => draft.get('disks', uuid) ?? [])
    .filter((disk) => disk.detached?.project === project);
  return [...detached, ...owned.flatMap((instance) => countedVolumes(draft, instance))];
}

function* rises(change: Transition): Iterable<readonly [Project, Usage, PoolAmounts]> {
  const instances = [...touchedInstances(change)].filter((uuid) => !followsOriginal(change, uuid));
  for (const [name, difference] of usageChanges(change, instances)) {
    const project = change.after.get('projects', name);
    if (project === undefined) continue;
    const volumesIn = (draft: Draft) => touchedVolumes(change, draft, instances, name);
    const pools = poolRises(
      change.after.cluster(),
      project,
      volumesIn(change.before),
      volumesIn(change.after),
    );
    const rise = { ...no_usage };
    for (const resource of quota_resources) rise[resource] = Math.max(0, difference[resource]);
    if (pools.size > 0 || !sameData(rise, no_usage)) yield [project, rise, pools];
  }
}

/** Devices need no reservation, because the command that adds them comes before any costly work. */
function checkDeviceQuotas(change: Transition): void {
  const { before, after } = change;
  for (const [, instance] of changed(change, 'instances')) {
    const project = instance?.devices && after.get('projects', instance.project ?? '');
    if (!project || followsOriginal(change, instance.uuid)) continue;
    for (const { pool } of instance.devices) {
      const [used, wanted] = [before, after].map((draft) => projectDevices(draft, project.name, pool));
      if (wanted! <= used!) continue;
      const limit = deviceQuota(project, pool);
      if (limit === undefined)
        refuse(
          'denied',
          `project ${project.name} may not use device pool ${pool}; an administrator can grant it with skein project modify ${project.name} --device-pools ${pool}`,
          because('project-refuses'),
        );
      const noun = `devices of pool ${pool}`;
      if (wanted! > limit)
        refuseOverQuota(project, [noun], [excessText(noun, '', used!, 0, wanted! - used!, limit)]);
    }
  }
}

/**
 * Refuses the change if it raises a project's usage above its quota.
 * @param by The opcode that makes the change. It may use the quota that it has reserved, even if the limit
 * was lowered since.
 */
export function checkQuotas(change: Transition, by: OpAt | null): void {
  checkDeviceQuotas(change);
  for (const [project, rise, pools] of rises(change)) {
    const holds = activeHolds(change.before, project);
    const own = holds.find(({ job, op }) => job === by?.job && op === by.op);
    refuseExcess(change.before, project, rise, own);
    refusePoolExcess(change.before, project, pools, own);
    if (own !== undefined)
      change.after.put('projects', project.name, { ...project, holds: holds.filter((hold) => hold !== own) });
  }
}

/**
 * Reserves in `draft` the quota that a change will need, or refuses. `trial` is a copy of the draft to which
 * the change has been applied.
 */
export function holdQuota(draft: Draft, trial: Draft, by: OpAt): void {
  checkDeviceQuotas({ before: draft, after: trial });
  for (const [project, amount, pools] of rises({ before: draft, after: trial }))
    addHold(draft, project, by, amount, pools);
}

export function addHold(draft: Draft, project: Project, by: OpAt, amount: Usage, pools: PoolAmounts): void {
  refuseExcess(draft, project, amount, undefined);
  refusePoolExcess(draft, project, pools, undefined);
  const hold = { ...by, amount, ...(pools.size > 0 && { pools: Object.fromEntries(pools) }) };
  draft.put('projects', project.name, { ...project, holds: [...activeHolds(draft, project), hold] });
}
