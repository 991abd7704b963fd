/**
 * Defines the secondary indexes of the large tables. Each object has a list of terms, such as `name web1`, by
 * which it can be found without scanning thousands of objects.
 */

import { isShared, usesDrbd } from '../disk-templates.ts';
import { drbdClaims } from '../disks/drbd.ts';
import { ownGroups } from '../firewall/nic-filter.ts';
import { isFinal } from '../jobs/job-status.ts';
import type { Disk, Instance, Tables } from '../model.ts';
import { addressesOf, heldNics } from '../networks/pool.ts';

/** The tables that have secondary indexes. */
export type Indexed = 'instances' | 'disks' | 'jobs' | 'snapshots';

/**
 * An index term, which is a keyword that is usually followed by a space and a value.
 * - `name`, `mac`: the name of an instance or a disk, and a MAC address of an instance.
 * - `short`: the leading labels of an instance's name.
 * - `address`: a network's UUID and an address that an instance has in it.
 * - `network`: the UUID of a network in which an instance has a NIC.
 * - `unmanaged`: an instance with an address on a NIC that is in no network.
 * - `forthcoming`: an instance that is only reserved.
 * - `firewall`: a security group that one of an instance's NICs names.
 * - `device`: a device pool of which an instance has devices.
 * - `owner`: the UUID of the node that owns an instance.
 * - `home`: the UUID of the node to which an instance should return.
 * - `incoming`: the UUID of the target node of an instance's migration.
 * - `project`: the name of the project that owns an instance or a detached disk.
 * - `place`: a shared disk's `logical_id`, as JSON.
 * - `path`: the second part of the `logical_id` of a disk that does not use DRBD.
 * - `claim`: a port or minor number that a DRBD disk uses.
 * - `copy`: the UUID of a node that has a replica of a mirrored disk, or a copy of a snapshot.
 * - `stale`: the UUID of a node that should remove such a replica or copy.
 * - `detached`: the UUID of the node that has a detached disk.
 * - `behind`: a mirrored disk with a replica that is out of sync.
 * - `instance`: the UUID of a snapshot's instance.
 * - `open`: a job that has not ended.
 */
export type Term =
  | `${'name' | 'short' | 'mac' | 'address' | 'owner' | 'place' | 'stale' | 'network' | 'path' | 'copy' | 'detached' | 'home' | 'claim' | 'instance' | 'firewall' | 'incoming' | 'project' | 'device'} ${string}`
  | 'unmanaged'
  | 'forthcoming'
  | 'behind'
  | 'open';

function instanceTerms(instance: Instance): readonly Term[] {
  const { name, owner, home, migration, project } = instance;
  const terms: Term[] = [`name ${name}`, `owner ${owner.node}`];
  if (project !== undefined) terms.push(`project ${project}`);
  for (const pool of new Set(instance.devices?.map((device) => device.pool))) terms.push(`device ${pool}`);
  if (instance.forthcoming) terms.push('forthcoming');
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

/** For each indexed table, the function that returns all index terms of an object. */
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

/**
 * For each table, the number by which `Draft.oldest` sorts an object. Objects whose rank is null are left
 * out.
 */
export const rank_of: ByTable<number | null> = {
  jobs: (job) => (isFinal(job.status) ? (job.end_timestamp ?? 0) : null),
  requests: ({ index }) => index,
};
