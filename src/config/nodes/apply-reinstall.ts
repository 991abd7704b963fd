/**
 * A reinstalled host takes the place of a node that is confirmed to be off (docs/internals/consensus.md). It
 * is a new node, with its own UUID, Raft member number and key, so no vote, lease or permission to run a
 * guest of the former node is valid for it. It inherits the former node's instances, replicas, snapshots and
 * backup targets.
 */

import { because } from '../../errors/error-info.ts';
import { forgetBackupsOn } from '../backups/lost-targets.ts';
import { secondaryRefusal } from '../copies/secondary.ts';
import { whyTied } from '../devices/pools.ts';
import { endDoubts, promoteMirrors } from '../disks/apply-mirror.ts';
import { carryDifference, protectsDifferences } from '../disks/comparisons.ts';
import { nodesInSync } from '../ha/protected.ts';
import { giveTo } from '../instances/apply-instance.ts';
import { levelHas } from '../levels.ts';
import type { Disk, DiskMirror, Instance, Node, TableName } from '../model.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';

/**
 * Hosts count their boots from 1, so no host ever has this boot number. An instance that is assigned to a
 * node in this boot must therefore be assigned again before it starts, as after a reboot.
 */
const earlier_boot = 0;

const isUsable = ({ offline, health }: Node): boolean =>
  !offline && (health === 'member' || health === 'returning');

export function needConfirmedOff(node: Node): void {
  if (node.word?.boot !== node.boot)
    refuse(
      'in-use',
      `node ${node.name} is not confirmed to be powered off, so no other host can take its place; if its old system is gone: skein node confirm-off ${node.name}`,
      because('node-not-replaceable', { node: node.name }),
    );
}

/**
 * Returns the usable nodes that have an in-sync replica of a disk of which `node` also has one. After a
 * reinstallation of `node`, their replicas are preferred to its own.
 */
export function replicaPartners(state: Pick<Draft, 'get' | 'find'>, node: Node): readonly Node[] {
  const sets = state.find('disks', `copy ${node.uuid}`).map(({ mirror }) => mirror?.in_sync ?? []);
  const uuids = new Set(sets.filter((set) => set.includes(node.uuid)).flat());
  uuids.delete(node.uuid);
  return [...uuids].flatMap((uuid) => state.get('nodes', uuid) ?? []).filter(isUsable);
}

/**
 * Transfers the former node's instances, replicas and other references to the new node, whose UUID is `heir`.
 * Call it while the former node is still in the state.
 */
export function inheritPlace(draft: Draft, former: Node, heir: string, time: number): void {
  for (const instance of draft.find('instances', `owner ${former.uuid}`))
    handToSecondary(draft, instance, former, time);
  endDoubts(draft, former.uuid, time);
  for (const disk of draft.find('disks', `copy ${former.uuid}`)) distrustReplica(draft, disk, former, time);
  if (followsCopies(draft)) forgetBackupsOn(draft, former.uuid);
  renameReferences(draft, former.uuid, heir, referring_tables);
}

const followsCopies = (draft: Draft): boolean =>
  levelHas(draft.cluster().feature_level, 'the protection of the copies on a node that leaves');

/**
 * Lets a host that joins again keep the copies that it had under its former UUID. Like a reinstalled host, it
 * may have lost its directories, so its backups count only from the next one that succeeds.
 */
export function inheritCopies(draft: Draft, former: Node, heir: string): void {
  if (!followsCopies(draft)) return;
  forgetBackupsOn(draft, former.uuid);
  renameReferences(draft, former.uuid, heir, ['snapshots', 'images', 'backup_targets', 'former_disks']);
}

/**
 * Makes the secondary node the instance's primary if it has all the data. It is unknown whether the
 * reinstalled host's disks have survived. Starting the guest there would mark the secondary replica out of
 * sync before the host finds that out.
 */
function handToSecondary(draft: Draft, instance: Instance, former: Node, time: number): void {
  const in_sync = nodesInSync(instance.disks.flatMap((uuid) => draft.get('disks', uuid) ?? []));
  const secondary = draft.get('nodes', [...(in_sync ?? [])].find((uuid) => uuid !== former.uuid) ?? '');
  if (secondary === undefined || !isUsable(secondary) || instance.forthcoming) return;
  const tie = whyTied(instance);
  if (tie !== null)
    refuse(
      'in-use',
      `instance ${instance.name} has a replica in sync on node ${secondary.name}, and must continue there, but ${tie}; run skein instance modify --device INDEX:remove ${instance.name}, and try again`,
    );
  // An instance that should be running must be moved by a failover, which checks the node's memory and the
  // repair policy.
  if (instance.admin_state === 'up')
    refuse(
      'in-use',
      `instance ${instance.name} has a replica in sync on node ${secondary.name}, and must continue there; run skein instance failover ${instance.name} or skein instance shutdown --ignore-offline ${instance.name}, and try again`,
    );
  const text = `${former.word!.by} confirmed that ${former.name} is powered off, and a reinstalled host has taken its place`;
  promoteMirrors(draft, instance, secondary, false, time);
  giveTo(draft, instance, secondary, { time, evidence: { kind: 'word', text } }, null);
}

/**
 * Marks a secondary replica on the reinstalled host out of sync, unless it may be the last good one. In
 * either case the disk's epoch, the counter that invalidates earlier replication sessions, is raised. The
 * host has lost its record of what it agreed to in the old epoch.
 */
function distrustReplica(draft: Draft, disk: Disk, former: Node, time: number): void {
  const { even: _unknown, ...known } = disk.mirror!;
  const instance = draft.instance(disk.instance);
  const owner = draft.node(instance.owner.node);
  const has_failed = instance.disks.some((uuid) => draft.get('disks', uuid)?.mirror?.own_failed);
  const is_needed = protectsDifferences(draft) && secondaryRefusal(draft, instance, 'drop') !== null;
  const is_dispensable = owner.uuid !== former.uuid && isUsable(owner) && !has_failed && !is_needed;
  const epoch = known.epoch + 1;
  carryDifference(draft, disk, epoch);
  const mirror: DiskMirror = {
    ...known,
    epoch,
    since: epoch,
    in_sync: is_dispensable ? [owner.uuid] : known.in_sync,
  };
  draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
}

/**
 * The tables whose objects refer to nodes by UUID. Jobs and the history of failures keep the former node's
 * UUID.
 */
const referring_tables = [
  'instances',
  'disks',
  'snapshots',
  'images',
  'backup_targets',
  'replica_generations',
  'pending_removals',
  'former_disks',
  'aside_replicas',
] as const satisfies readonly TableName[];

function renameReferences(
  draft: Draft,
  from: string,
  to: string,
  tables: readonly (typeof referring_tables)[number][],
): void {
  function renamed(value: unknown): unknown {
    if (value === from) return to;
    if (typeof value !== 'object' || value === null) return value;
    if (Array.isArray(value)) return value.map(renamed);
    const copy = Object.fromEntries(
      Object.entries(value).map(([key, inner]) => [renamed(key), renamed(inner)]),
    );
    // The new host counts its boots from 1 again.
    return copy.node === to && 'boot' in copy ? { ...copy, boot: earlier_boot } : copy;
  }
  for (const table of tables)
    for (const key of draft.keysUnder(table, '')) {
      const object = draft.get(table, key)!;
      if (JSON.stringify(object).includes(JSON.stringify(from)))
        draft.put(table, key, renamed(object) as typeof object);
    }
}
