/**
 * Creates the replication record for an instance that another cluster (a site) sends for the first time. The
 * refusal messages are shown at the sending site, so "it" in them refers to this site.
 */

import { identityOf } from '../backups/backup-owner.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { isRemoved, withNextLife } from './life.ts';
import { remembersRemovals } from './removals.ts';
import { newReplica, type SiteReplica } from './replica.ts';

/**
 * The limit on the instances of one site whose first transfer is not complete. It is needed because the other
 * site can add records at will.
 */
const max_first_transfers = 200;

interface Arrival extends Pick<SiteReplica, 'site' | 'instance' | 'epoch' | 'identity'> {
  readonly name: string;
}

/**
 * Marks an older standby (the local copy) of the same guest as removed. Below feature level 5, a restore at
 * the sending site gives an instance a new UUID, which leaves the standby with the old UUID behind.
 */
function retireFormer(draft: Draft, { site, instance, identity = instance, name }: Arrival): void {
  for (const other of [...draft.values('instances')]) {
    const replica = draft.get('site_replicas', other.uuid);
    if ((replica?.identity ?? identityOf(other)) !== identity) continue;
    if (replica?.site !== site || replica.role !== 'standby' || (replica.peer && !isRemoved(replica)))
      refuse(
        'exists',
        `it has an instance of its own that is the same guest as ${name}; remove one of the two`,
      );
    draft.put('site_replicas', other.uuid, withNextLife(replica, true));
  }
}

export function firstRecord(draft: Draft, arrival: Arrival): SiteReplica {
  const { site, instance, epoch, name, identity } = arrival;
  const may_rename = remembersRemovals(draft);
  const taken = may_rename ? [instance] : [instance, name.toLowerCase()];
  if (
    [...draft.values('instances')].some(
      (each) => taken.includes(each.uuid) || taken.includes(each.name.toLowerCase()),
    )
  )
    refuse('exists', `it has another instance with the name or the UUID of ${name}`);
  const empty = [...draft.values('site_replicas')].filter(
    (each) => each.site === site && each.role === 'standby' && each.points.length === 0 && !isRemoved(each),
  );
  if (empty.length >= max_first_transfers)
    refuse('full', `the first transfers of ${max_first_transfers} other instances are not complete`);
  draft.checkLimit('site_replicas');
  if (may_rename) retireFormer(draft, arrival);
  return {
    ...newReplica({ instance, site, folder: name, role: 'standby', epoch }),
    ...(identity && { identity }),
  };
}
