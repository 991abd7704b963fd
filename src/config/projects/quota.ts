/**
 * Refuses a change that raises a project's usage above a limit. A project's total is only computed if its
 * usage rises.
 */

import { because } from '../../errors/error-info.ts';
import { isActive } from '../jobs/job-status.ts';
import { jobKey } from '../keys.ts';
import { levelHas } from '../levels.ts';
import { isStandby } from '../sites/standby.ts';
import { sameData } from '../store/canonical.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { changed, type Transition } from './changes.ts';
import type { Usage } from './project-schemas.ts';
import type { Project, QuotaHold } from './tables.ts';
import {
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
function usageChanges(change: Transition): ReadonlyMap<string, Usage> {
  const totals = new Map<string, Usage>();
  const instances = [...touchedInstances(change)].filter((uuid) => !followsOriginal(change, uuid));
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
    const reserved = held > 0 ? `, ${held}${unit} reserved by running jobs` : '';
    return `${nouns[resource]} (${used[resource]}${unit} used${reserved}, ${asked[resource]}${unit} more requested, limit ${limit}${unit})`;
  });
  if (problems.length > 0)
    refuse(
      'over-quota',
      `project ${project.name} would exceed its quota of ${problems.join(' and of ')}`,
      because('quota-exceeded', { project: project.name, resources }),
    );
}

function* rises(change: Transition): Iterable<readonly [Project, Usage]> {
  for (const [name, difference] of usageChanges(change)) {
    const project = change.after.get('projects', name);
    const rise = { ...no_usage };
    for (const resource of quota_resources) rise[resource] = Math.max(0, difference[resource]);
    if (project !== undefined && !sameData(rise, no_usage)) yield [project, rise];
  }
}

/**
 * Refuses the change if it raises a project's usage above its quota.
 * @param by The opcode that makes the change. It may use the quota that it has reserved, even if the limit
 * was lowered since.
 */
export function checkQuotas(change: Transition, by: OpAt | null): void {
  for (const [project, rise] of rises(change)) {
    const holds = activeHolds(change.before, project);
    const own = holds.find(({ job, op }) => job === by?.job && op === by.op);
    refuseExcess(change.before, project, rise, own);
    if (own !== undefined)
      change.after.put('projects', project.name, { ...project, holds: holds.filter((hold) => hold !== own) });
  }
}

/**
 * Reserves in `draft` the quota that a change will need, or refuses. `trial` is a copy of the draft to which
 * the change has been applied.
 */
export function holdQuota(draft: Draft, trial: Draft, by: OpAt): void {
  for (const [project, amount] of rises({ before: draft, after: trial })) {
    refuseExcess(draft, project, amount, undefined);
    draft.put('projects', project.name, {
      ...project,
      holds: [...activeHolds(draft, project), { ...by, amount }],
    });
  }
}
