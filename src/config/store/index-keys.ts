/**
 * What objects of the large tables are looked up by, beside their keys: nobody has to go through thousands
 * for one.
 */

import { isShared, usesDrbd } from '../disk-templates.ts';
import { drbdClaims } from '../disks/drbd.ts';
import { ownGroups } from '../firewall/nic-filter.ts';
import { isFinal } from '../jobs/job-status.ts';
import type { Disk, Instance, Tables } from '../model.ts';
import { addressesOf, heldNics } from '../networks/pool.ts';

/** The tables that have terms. */
export type Indexed = 'instances' | 'disks' | 'jobs' | 'snapshots';

/**
 * `short`: the first parts of a name. `address`: a network's uuid and an address in it. `place`: a shared
 * disk's `logical_id`, as JSON. `owner`: the uuid of the node that owns an instance. `stale`: that of one
 * with a copy of a disk that it is to remove. `network`: the uuid of one that an instance has a NIC in.
 * `path`: the second part of any disk's `logical_id`. `copy`: the uuid of a node that has a copy of a
 * mirrored disk. `detached`: that of one that has a detached disk. `home`: that of the one an instance is to
 * return to. `unmanaged`: an instance with an address on a NIC that is in no network. `firewall`: a security
 * group that one of an instance's NICs names. `incoming`: the uuid of its migration's target node. `project`:
 * the name of the one that owns an instance or a detached disk. `claim`: a port or minor number that a DRBD
 * disk uses. `instance`: the uuid of a snapshot's instance. Snapshots also have `copy` and `stale`. `behind`:
 * a mirrored disk with a copy that is not in sync. `open`: a job that has not ended.
 */
export type Term =
  | `${'name' | 'short' | 'mac' | 'address' | 'owner' | 'place' | 'stale' | 'network' | 'path' | 'copy' | 'detached' | 'home' | 'claim' | 'instance' | 'firewall' | 'incoming' | 'project'} ${string}`
  | 'unmanaged'
  | 'behind'
  | 'open';

function instanceTerms(instance: Instance): readonly Term[] {
  const { name, owner, home, migration, project } = instance;
  const terms: Term[] = [`name ${name}`, `owner ${owner.node}`];
  if (project !== undefined) terms.push(`project ${project}`);
  if (home !== undefined) terms.push(`home ${home}`);
  if (migration !== undefined) terms.push(`incoming ${migration.node}`);
  for (const { index } of name.matchAll(/\./g)) terms.push(`short ${name.slice(0, index)}`);
  for (const nic of heldNics(instance)) {
    if (instance.rehearsal === undefined) terms.push(`mac ${nic.mac}`);
    for (const group of ownGroups(nic)) terms.push(`firewall ${group}`);
    if (nic.network === null) {
      if (addressesOf(nic).length > 0) terms.push('unmanaged');
      continue;
    }
    terms.push(`network ${nic.network}`);
    for (const address of addressesOf(nic)) terms.push(`address ${nic.network} ${address}`);
  }
  return terms;
}

function diskTerms({ name, dev_type, logical_id, mirror, detached }: Disk): readonly Term[] {
  const terms: Term[] = usesDrbd(dev_type) ? [...drbdClaims(logical_id)] : [`path ${logical_id[1]}`];
  if (name !== null) terms.push(`name ${name}`);
  if (detached?.project !== undefined) terms.push(`project ${detached.project}`);
  if (detached?.node != null) terms.push(`detached ${detached.node}`);
  if (mirror !== undefined && mirror.in_sync.length < mirror.nodes.length) terms.push('behind');
  if (isShared(dev_type)) terms.push(`place ${JSON.stringify(logical_id)}`);
  for (const node of mirror?.nodes ?? []) terms.push(`copy ${node}`);
  for (const node of mirror?.stale ?? []) terms.push(`stale ${node}`);
  return terms;
}

/** By table: all that an object is found by. */
export const terms_of: { readonly [T in Indexed]: (object: Tables[T]) => readonly Term[] } = {
  instances: instanceTerms,
  disks: diskTerms,
  snapshots: ({ instance, copies }) => [
    `instance ${instance}`,
    ...Object.entries(copies).flatMap(([node, status]): Term[] =>
      status === 'stale' ? [`copy ${node}`, `stale ${node}`] : [`copy ${node}`],
    ),
  ],
  jobs: ({ status }) => (isFinal(status) ? [] : ['open']),
};

export type ByTable<Result> = { readonly [T in keyof Tables]?: (object: Tables[T]) => Result };

/** The order of `Draft.oldest`, which leaves out objects whose rank is null. */
export const rank_of: ByTable<number | null> = {
  jobs: (job) => (isFinal(job.status) ? (job.end_timestamp ?? 0) : null),
  requests: ({ index }) => index,
};
