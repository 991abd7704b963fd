/**
 * Handles the removal and the restore of instances that are replicated between two clusters (sites). An
 * instance is the `primary` at one site, and a stopped `standby` copy at the other. The replication record
 * outlives its instance, so that a restored instance continues in the same role.
 */

import * as z from 'zod';
import { identityOf } from '../backups/backup-owner.ts';
import * as is from '../field-schemas.ts';
import { cluster_key } from '../keys.ts';
import { levelHas } from '../levels.ts';
import type { Instance } from '../model.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import type { TableReader } from '../store/table-reader.ts';
import { isAcknowledged, isRemoved, withNextLife } from './life.ts';
import { max_warnings, type SiteReplica } from './replica.ts';
import { inRole } from './roles.ts';

type Reader = Pick<TableReader, 'get'>;

/**
 * The number of records that are kept after both sites have removed their instances, because either site may
 * still restore them.
 */
const max_settled = 200;

export const remembersRemovals = (state: Reader): boolean =>
  levelHas(state.get('cluster', cluster_key)?.feature_level ?? 1, 'the removal of a replicated instance');

/**
 * Returns the first value of `owner.epoch`, the counter of an instance's assignments to nodes, for a new
 * instance. If a removed instance had the same UUID, its values are not reused, because its guest may still
 * run on a lost node.
 */
export const firstEpoch = (state: Reader, uuid: string): number =>
  (state.get('site_replicas', uuid)?.absent?.last_epoch ?? 0) + 1;

/**
 * Returns the replication record of a removed instance with this identity, which the instance takes over when
 * it is re-created.
 */
export function recordToContinue(state: TableReader, identity: string): SiteReplica | undefined {
  if (!remembersRemovals(state)) return undefined;
  const found = state
    .list('site_replicas')
    .filter(
      (one) => [one.instance, one.identity].includes(identity) && !state.get('instances', one.instance),
    );
  return found.find(({ peer }) => peer !== null) ?? found[0];
}

function isSettled(draft: Draft, replica: SiteReplica): boolean {
  const { instance, role, absent, peer, incoming } = replica;
  if (!isRemoved(replica) || incoming?.complete || draft.get('instances', instance)) return false;
  if (role !== 'primary') return true;
  return peer === null ? absent?.unknown_there === true : isAcknowledged(replica) && peer.applied === null;
}

function forgetSettled(draft: Draft): void {
  const settled = [...draft.values('site_replicas')]
    .filter((replica) => isSettled(draft, replica))
    .sort((a, b) => (a.absent?.time ?? 0) - (b.absent?.time ?? 0) || (a.instance < b.instance ? -1 : 1));
  for (const { instance } of settled.slice(0, -max_settled)) draft.delete('site_replicas', instance);
}

function withoutInstance(replica: SiteReplica, was: Instance): SiteReplica {
  const last_epoch = Math.max(was.owner.epoch, was.last_epoch ?? 0);
  const { seed: _gone, ...rest } = replica;
  const noted = {
    identity: identityOf(was),
    ...rest,
    absent: { name: was.name, time: was.mtime, last_epoch },
  };
  if (replica.role === 'standby') return noted;
  return replica.role === 'diverged'
    ? inRole(noted, 'standby', replica.epoch)
    : withNextLife(inRole(noted, 'primary', replica.epoch), true);
}

/**
 * Updates the replication record of an instance that was added or removed. Call it for every such instance
 * after each command.
 */
export function followInstance(draft: Draft, was: Instance | undefined, is: Instance | undefined): void {
  const replica = draft.get('site_replicas', (was ?? is)!.uuid);
  if (replica === undefined || !remembersRemovals(draft)) return;
  if (is === undefined) {
    draft.put('site_replicas', replica.instance, withoutInstance(replica, was!));
    forgetSettled(draft);
  } else if (was === undefined && replica.absent) {
    const { absent: _returned, ...rest } = replica;
    const is_revived = rest.role === 'primary' && isRemoved(rest);
    draft.put('site_replicas', replica.instance, is_revived ? withNextLife(rest, false) : rest);
  }
}

export const removal_commands = {
  /**
   * Records that a backup is about to be restored into the instance. If this site is not its primary, it
   * becomes `diverged`: its disks no longer follow the other site, and it may not run until it is made the
   * primary.
   */
  'replica-restore': command({
    level: 5,
    fields: { instance: is.id },
    apply(draft, { instance }): void {
      const replica = draft.get('site_replicas', draft.instance(instance).uuid);
      if (replica === undefined) return;
      const { role, epoch } = replica;
      const after = role === 'primary' ? withNextLife(replica, false) : inRole(replica, 'diverged', epoch);
      draft.put('site_replicas', instance, after);
    },
  }),
  /**
   * Records that the settings of a standby have changed without a new transfer from the other site. `yielded`
   * means that it has given up its name or addresses to another instance.
   */
  'replica-adjusted': command({
    level: 5,
    fields: { instance: is.id, warnings: is.text.array().max(max_warnings), yielded: z.boolean() },
    apply(draft, { instance, warnings, yielded }): void {
      const replica = draft.get('site_replicas', instance);
      if (replica?.role !== 'standby') refuse('stale', `instance ${instance} is no longer a standby`);
      // `created` makes the standby take its name and NICs from the other site's later transfers, even if it
      // is the original instance.
      draft.put('site_replicas', instance, { ...replica, warnings, ...(yielded && { created: true }) });
    },
  }),
  /**
   * Marks a standby as removed at its primary site. A site below feature level 5 does not report removals.
   * The removal is inferred because that site has dropped the record and given the MAC address to another
   * instance.
   */
  'replica-superseded': command({
    level: 5,
    fields: { instance: is.id },
    apply(draft, { instance }): void {
      const replica = draft.get('site_replicas', instance);
      if (replica?.role === 'standby' && replica.peer === null)
        draft.put('site_replicas', instance, withNextLife(replica, true));
    },
  }),
  /**
   * Adds `seconds` to the time since these instances were removed. The leader measures that time on its own
   * clock, so a wrong date cannot make their received backups expire.
   */
  'replicas-age': command({
    level: 5,
    fields: { instances: is.id.array().max(2_000), seconds: is.count },
    apply(draft, { instances, seconds }): void {
      for (const replica of instances.flatMap((uuid) => draft.get('site_replicas', uuid) ?? []))
        if (isRemoved(replica))
          draft.put('site_replicas', replica.instance, {
            ...replica,
            removed_s: (replica.removed_s ?? 0) + seconds,
          });
    },
  }),
};
