/**
 * Enforces the rules for instances that are active in another cluster (site), such as that they must not run
 * here. These are standbys (stopped copies) and diverged instances (former primaries that the other site has
 * taken over). The rules hold for every command, and are checked after the command has been applied to its
 * draft.
 */

import { renewGenerationId } from '../instances/generation-id.ts';
import type { Instance } from '../model.ts';
import { changed, type Transition } from '../projects/changes.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { followComparisons } from './apply-comparison.ts';
import { enforceRehearsals } from './rehearsal.ts';
import { followInstance } from './removals.ts';
import { inactiveReason } from './standby.ts';

function forgetApplied(draft: Draft, uuid: string): void {
  const replica = draft.get('site_replicas', uuid);
  if (replica?.role !== 'standby') return;
  const { loading: _unknown, ...rest } = replica;
  draft.put('site_replicas', uuid, { ...rest, applied: null });
}

function mayHaveLostData(before: Draft, was: Instance, is: Instance | undefined): boolean {
  if (is === undefined || String(was.disks) !== String(is.disks)) return true;
  return was.disks.some(
    (uuid) => before.get('disks', uuid)?.mirror?.in_sync.includes(is.owner.node) === false,
  );
}

function refuseRunning(draft: Draft, uuid: string): void {
  const instance = draft.get('instances', uuid);
  const reason = instance?.admin_state === 'up' ? inactiveReason(draft, instance) : null;
  if (reason !== null) refuse('denied', reason);
}

/** Applies these rules to the changes of one command. @throws Refused if the command breaks a rule */
export function enforceSites(change: Transition, time: number): void {
  const { before, after } = change;
  enforceRehearsals(change);
  if (after.count('site_replicas') === 0) return;
  for (const [was, is] of changed(change, 'instances')) if (!was || !is) followInstance(after, was, is);
  for (const [was, is] of changed(change, 'site_replicas')) {
    if (was === undefined || is === undefined || was.role === is.role) continue;
    const { seed: _seed, loading: _loading, ...rest } = is;
    after.put(
      'site_replicas',
      is.instance,
      is.role === 'standby' && !is.absent ? { ...rest, applied: null, seed: 'wanted' } : rest,
    );
    refuseRunning(after, is.instance);
    // Even a former primary that continues with its own disks lacks what the guest did at the other site.
    if (is.role === 'primary') renewGenerationId(after, is.instance, time);
  }
  for (const [was, is] of changed(change, 'instances')) {
    if (is !== undefined) refuseRunning(after, is.uuid);
    if (was !== undefined && mayHaveLostData(before, was, is)) forgetApplied(after, was.uuid);
  }
  // A cluster recovery may have lost the Raft log entries about later writes to the standbys' disks, so their
  // contents are unknown.
  for (const [was, is] of changed(change, 'cluster'))
    if (was?.generation !== is?.generation)
      for (const { instance } of [...after.values('site_replicas')]) forgetApplied(after, instance);
  followComparisons(change);
}
