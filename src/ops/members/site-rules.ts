/**
 * Pure checks that keep project members (the users of a tenant) from removing, changing or locking an
 * instance that disaster recovery relies on. Instances are replicated to a second cluster (site), which takes
 * them over in a planned switch or, without the first site's help, in a promotion.
 */

import type { StateView } from '../../config/api.ts';
import type { Instance, OpInput } from '../../config/model.ts';
import { OpError } from '../types.ts';
import type { Scope } from './scope.ts';

/**
 * The opcodes that members may run on a standby, which is the stopped copy of another site's instance. They
 * may remove a snapshot, because it would keep a later update from that site from removing a disk.
 */
const on_standby: readonly string[] = ['OP_SNAPSHOT_REMOVE'];
/**
 * The opcodes that members may run on a diverged instance, which is an original whose standby the other site
 * has promoted. They allow saving the data that exists only on its disks.
 */
const on_diverged: readonly string[] = [
  ...on_standby,
  'OP_SNAPSHOT_CREATE',
  'OP_INSTANCE_CLONE',
  'OP_BACKUP_CREATE',
];

function chooses(op: OpInput, { uuid, name, tags }: Instance): boolean {
  const listed = (key: string): readonly unknown[] => [op[key] ?? []].flat();
  const [named, tagged] = [listed('instances'), listed('tags')];
  return (
    named.length + tagged.length === 0 ||
    named.includes(uuid) ||
    named.includes(name) ||
    tags.some((tag) => tagged.includes(tag))
  );
}

function isSwitching(state: StateView, site: string, instance: Instance): boolean {
  return state
    .find('jobs', 'open')
    .flatMap(({ ops }) =>
      ops.filter(({ status, input }) => status === 'running' && input.OP_ID === 'OP_SITE_SWITCH'),
    )
    .some(({ input }) => input['site_name'] === site && !input['dry_run'] && chooses(input, instance));
}

function whyReserved({ state, op }: Scope, instance: Instance): string | null {
  const replica = state.get('site_replicas', instance.uuid);
  if (replica === undefined) return null;
  const { role, site, starting } = replica;
  if (role === 'standby')
    return on_standby.includes(op.OP_ID)
      ? null
      : `is a standby for site ${site}; use it at that site, or ask a cluster administrator`;
  if (role === 'diverged')
    return on_diverged.includes(op.OP_ID)
      ? null
      : `has diverged, because site ${site} has promoted it; you can only clone it, back it up or take a snapshot`;
  return starting || isSwitching(state, site, instance)
    ? 'is moving between sites; try again when that has ended'
    : null;
}

/** @throws OpError if the instance's role in the replication between sites forbids the opcode. */
export function checkSiteRole(scope: Scope, instance: Instance): void {
  const why = whyReserved(scope, instance);
  if (why !== null) throw new OpError('OpPrereqError', `instance ${instance.name} ${why}`, 'wrong_state');
}
