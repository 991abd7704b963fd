/**
 * A standby is the stopped copy of an instance from another cluster (site). Its disks are written from a
 * recovery point, which is a backup that the other site has sent. These commands record the comparison of the
 * disks with the checksums of that point. This file also discards the results when they no longer apply.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { changed, type Transition } from '../projects/changes.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { comparisonOf, isComparable, isDamaged } from './comparison.ts';
import type { Comparison } from './replica.ts';
import { pointId, type SiteReplica } from './replica.ts';

const text = z.string().max(1_000);

function put(draft: Draft, replica: SiteReplica, changes: Partial<Comparison>): void {
  draft.put('site_replicas', replica.instance, {
    ...replica,
    comparison: { ...comparisonOf(replica), ...changes },
  });
}

function update(draft: Draft, uuid: string, changes: Partial<Comparison>): void {
  if (isComparable(draft, uuid)) put(draft, draft.get('site_replicas', uuid)!, changes);
}

/**
 * Returns the standby's record, or refuses if its disks no longer contain the recovery point `id`. The other
 * site can hand the instance over without taking a lock, so it may stop being a standby while the disks are
 * being read.
 */
function needApplied(draft: Draft, uuid: string, id: string): SiteReplica {
  const replica = draft.get('site_replicas', uuid);
  if (replica?.applied === id && isComparable(draft, uuid)) return replica;
  return refuse(
    'stale',
    `instance ${replica?.folder ?? uuid} is no longer a standby with recovery point ${id}`,
  );
}

export const comparison_commands = {
  /** Records that a further part of the disks matches the recovery point `id`. */
  'replica-compared': command({
    level: 5,
    fields: {
      instance: is.id,
      id: pointId,
      pass: z.strictObject({ job: is.jobId, point: pointId, done_mib: is.count }),
      is_last: z.boolean(),
    },
    apply(draft, { instance, id, pass, is_last, time }): void {
      const replica = needApplied(draft, instance, id);
      const { damage } = comparisonOf(replica);
      const end: Partial<Comparison> = {
        pass: null,
        finished: { job: pass.job, time },
        damage: damage && damage.job >= pass.job ? damage : null,
      };
      const next: SiteReplica = is_last && pass.point === id ? { ...replica, compared: true } : replica;
      put(draft, next, { pass, failure: null, ...(is_last && end) });
    },
  }),
  /**
   * Records that the disks differ from the recovery point `id`. This clears `applied`, so the standby cannot
   * become the running instance until all its disks have been rewritten.
   */
  'replica-damaged': command({
    level: 5,
    fields: { instance: is.id, id: pointId, job: is.jobId, text },
    apply(draft, { instance, id, job, text }): void {
      const replica = { ...needApplied(draft, instance, id), applied: null, loading: { from: null, to: id } };
      put(draft, replica, { damage: { job, text, repaired: false } });
    },
  }),
  'replica-comparison-failed': command({
    level: 5,
    fields: { instance: is.id, text },
    apply: (draft, { instance, text, time }): void => update(draft, instance, { failure: { time, text } }),
  }),
  'replicas-expect-switch': command({
    level: 5,
    fields: { instances: z.array(is.id).max(2_000), expected: z.boolean() },
    apply(draft, { instances, expected }): void {
      for (const uuid of instances) update(draft, uuid, { before_switch: expected });
    },
  }),
};

function forget(draft: Draft, uuid: string): void {
  const found = draft.get('site_replicas', uuid);
  if (!found?.comparison && !found?.compared) return;
  const { comparison: _comparison, compared: _compared, ...replica } = found;
  draft.put('site_replicas', uuid, replica);
}

function follow(draft: Draft, was: SiteReplica, is: SiteReplica): void {
  const { compared, comparison, ...rest } = is;
  if (was.role !== is.role)
    draft.put('site_replicas', is.instance, {
      ...rest,
      ...(is.role === 'primary' && compared && { compared }),
    });
  else if (comparison && was.applied !== is.applied) {
    const is_repaired = is.applied !== null && isDamaged(is);
    put(
      draft,
      { ...rest, comparison },
      is_repaired ? { damage: { ...comparison.damage!, repaired: true } } : {},
    );
  }
}

/**
 * Updates the comparison results after every command. A standby that becomes the primary instance keeps only
 * the flag `compared`.
 */
export function followComparisons(change: Transition): void {
  const { after } = change;
  for (const [was, is] of changed(change, 'site_replicas'))
    if (was && (is?.comparison || is?.compared)) follow(after, was, is);
  for (const [was, is] of changed(change, 'instances')) if (was && !is) forget(after, was.uuid);
}

/** Removes all comparison results, for a downgrade to a feature level that does not support them. */
export function forgetComparisons(draft: Draft): void {
  for (const replica of [...draft.values('site_replicas')]) {
    if (replica.peer?.compared) {
      const { compared: _compared, ...peer } = replica.peer;
      draft.put('site_replicas', replica.instance, { ...replica, peer });
    }
    forget(draft, replica.instance);
  }
}
